from typing import Literal

MessageType0Kind = Literal["email"]

MESSAGE_TYPE_0_KIND_VALUES: set[MessageType0Kind] = {
    "email",
}


def check_message_type_0_kind(value: str) -> MessageType0Kind:
    if value in MESSAGE_TYPE_0_KIND_VALUES:
        return value
    raise TypeError(f"Unexpected value {value!r}. Expected one of {MESSAGE_TYPE_0_KIND_VALUES!r}")
