from typing import Literal

MessageType3Kind = Literal["webhook"]

MESSAGE_TYPE_3_KIND_VALUES: set[MessageType3Kind] = {
    "webhook",
}


def check_message_type_3_kind(value: str) -> MessageType3Kind:
    if value in MESSAGE_TYPE_3_KIND_VALUES:
        return value
    raise TypeError(f"Unexpected value {value!r}. Expected one of {MESSAGE_TYPE_3_KIND_VALUES!r}")
