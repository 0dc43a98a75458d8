from typing import Literal

MessageType5Kind = Literal["inbox"]

MESSAGE_TYPE_5_KIND_VALUES: set[MessageType5Kind] = {
    "inbox",
}


def check_message_type_5_kind(value: str) -> MessageType5Kind:
    if value in MESSAGE_TYPE_5_KIND_VALUES:
        return value
    raise TypeError(f"Unexpected value {value!r}. Expected one of {MESSAGE_TYPE_5_KIND_VALUES!r}")
