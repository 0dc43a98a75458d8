from __future__ import annotations

import datetime
from collections.abc import Mapping
from typing import Any, TypeVar

from attrs import define as _attrs_define

T = TypeVar("T", bound="ReleaseHeld")


@_attrs_define
class ReleaseHeld:
    """
    Attributes:
        restored_at (datetime.datetime): The `restored_at` of the hold that you reviewed. The response is 409 if a
            different hold is in effect.
    """

    restored_at: datetime.datetime

    def to_dict(self) -> dict[str, Any]:
        restored_at = self.restored_at.isoformat()

        field_dict: dict[str, Any] = {}

        field_dict.update(
            {
                "restored_at": restored_at,
            }
        )

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        restored_at = datetime.datetime.fromisoformat(d.pop("restored_at"))

        release_held = cls(
            restored_at=restored_at,
        )

        return release_held
