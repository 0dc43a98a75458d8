from typing import Literal

SuppressionAsked = Literal["complaint", "hard_bounce", "manual", "unsubscribe"]

SUPPRESSION_ASKED_VALUES: set[SuppressionAsked] = {
    "complaint",
    "hard_bounce",
    "manual",
    "unsubscribe",
}


def check_suppression_asked(value: str) -> SuppressionAsked:
    if value in SUPPRESSION_ASKED_VALUES:
        return value
    raise TypeError(f"Unexpected value {value!r}. Expected one of {SUPPRESSION_ASKED_VALUES!r}")
