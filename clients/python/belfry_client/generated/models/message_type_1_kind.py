from typing import Literal

MessageType1Kind = Literal["sms"]

MESSAGE_TYPE_1_KIND_VALUES: set[MessageType1Kind] = {
    "sms",
}


def check_message_type_1_kind(value: str) -> MessageType1Kind:
    if value in MESSAGE_TYPE_1_KIND_VALUES:
        return value
    raise TypeError(f"Unexpected value {value!r}. Expected one of {MESSAGE_TYPE_1_KIND_VALUES!r}")
