from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar

from attrs import define as _attrs_define

T = TypeVar("T", bound="BroadcastLocalTime")


@_attrs_define
class BroadcastLocalTime:
    """A local time, with a default time zone for recipients whose zone is unknown.

    Attributes:
        at (str): Date and time of day, without an offset.
        zone (str): IANA time zone for rows and stored recipients that have none.
    """

    at: str
    zone: str

    def to_dict(self) -> dict[str, Any]:
        at = self.at

        zone = self.zone

        field_dict: dict[str, Any] = {}

        field_dict.update(
            {
                "at": at,
                "zone": zone,
            }
        )

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        at = d.pop("at")

        zone = d.pop("zone")

        broadcast_local_time = cls(
            at=at,
            zone=zone,
        )

        return broadcast_local_time
