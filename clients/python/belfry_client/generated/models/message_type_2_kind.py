from typing import Literal

MessageType2Kind = Literal["push"]

MESSAGE_TYPE_2_KIND_VALUES: set[MessageType2Kind] = {
    "push",
}


def check_message_type_2_kind(value: str) -> MessageType2Kind:
    if value in MESSAGE_TYPE_2_KIND_VALUES:
        return value
    raise TypeError(f"Unexpected value {value!r}. Expected one of {MESSAGE_TYPE_2_KIND_VALUES!r}")
