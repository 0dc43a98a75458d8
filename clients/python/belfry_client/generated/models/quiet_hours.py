from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar

from attrs import define as _attrs_define

from ..types import UNSET, Unset

T = TypeVar("T", bound="QuietHours")


@_attrs_define
class QuietHours:
    """A daily period, which may span midnight.

    Attributes:
        end (str):
        start (str):
        time_zone (str | Unset): Defaults to the recipient's time zone, or else UTC.
    """

    end: str
    start: str
    time_zone: str | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        end = self.end

        start = self.start

        time_zone = self.time_zone

        field_dict: dict[str, Any] = {}

        field_dict.update(
            {
                "end": end,
                "start": start,
            }
        )
        if time_zone is not UNSET:
            field_dict["time_zone"] = time_zone

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        end = d.pop("end")

        start = d.pop("start")

        time_zone = d.pop("time_zone", UNSET)

        quiet_hours = cls(
            end=end,
            start=start,
            time_zone=time_zone,
        )

        return quiet_hours
