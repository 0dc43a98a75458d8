from typing import Literal

MessageType6Kind = Literal["whatsapp"]

MESSAGE_TYPE_6_KIND_VALUES: set[MessageType6Kind] = {
    "whatsapp",
}


def check_message_type_6_kind(value: str) -> MessageType6Kind:
    if value in MESSAGE_TYPE_6_KIND_VALUES:
        return value
    raise TypeError(f"Unexpected value {value!r}. Expected one of {MESSAGE_TYPE_6_KIND_VALUES!r}")
