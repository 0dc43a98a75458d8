from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar

from attrs import define as _attrs_define

from ..types import UNSET, Unset

T = TypeVar("T", bound="BroadcastRate")


@_attrs_define
class BroadcastRate:
    """A rate, in rows per period.

    Attributes:
        rows (int):
        per (str | Unset): The period, from `1s` to `1d`. Defaults to `1s`.
    """

    rows: int
    per: str | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        rows = self.rows

        per = self.per

        field_dict: dict[str, Any] = {}

        field_dict.update(
            {
                "rows": rows,
            }
        )
        if per is not UNSET:
            field_dict["per"] = per

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        rows = d.pop("rows")

        per = d.pop("per", UNSET)

        broadcast_rate = cls(
            rows=rows,
            per=per,
        )

        return broadcast_rate
