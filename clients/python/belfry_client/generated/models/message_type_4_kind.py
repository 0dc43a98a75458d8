from typing import Literal

MessageType4Kind = Literal["chat"]

MESSAGE_TYPE_4_KIND_VALUES: set[MessageType4Kind] = {
    "chat",
}


def check_message_type_4_kind(value: str) -> MessageType4Kind:
    if value in MESSAGE_TYPE_4_KIND_VALUES:
        return value
    raise TypeError(f"Unexpected value {value!r}. Expected one of {MESSAGE_TYPE_4_KIND_VALUES!r}")
