from typing import Literal

PushUrgency = Literal["high", "low", "normal"]

PUSH_URGENCY_VALUES: set[PushUrgency] = {
    "high",
    "low",
    "normal",
}


def check_push_urgency(value: str) -> PushUrgency:
    if value in PUSH_URGENCY_VALUES:
        return value
    raise TypeError(f"Unexpected value {value!r}. Expected one of {PUSH_URGENCY_VALUES!r}")
