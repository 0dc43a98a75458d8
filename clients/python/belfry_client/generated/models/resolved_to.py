from typing import Literal

ResolvedTo = Literal["delivered", "failed"]

RESOLVED_TO_VALUES: set[ResolvedTo] = {
    "delivered",
    "failed",
}


def check_resolved_to(value: str) -> ResolvedTo:
    if value in RESOLVED_TO_VALUES:
        return value
    raise TypeError(f"Unexpected value {value!r}. Expected one of {RESOLVED_TO_VALUES!r}")
