from __future__ import annotations

import datetime
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar

from attrs import define as _attrs_define

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.broadcast_local_time import BroadcastLocalTime
    from ..models.broadcast_notification import BroadcastNotification
    from ..models.broadcast_rate import BroadcastRate


T = TypeVar("T", bound="NewBroadcast")


@_attrs_define
class NewBroadcast:
    """The content and settings of a new broadcast.

    Attributes:
        name (str): A display name.
        notification (BroadcastNotification): The notification fields that are the same for all rows.
        canary (int | Unset): The broadcast pauses automatically after this many rows, so that you can check the
            results.
        local_time (BroadcastLocalTime | Unset): A local time, with a default time zone for recipients whose zone is
            unknown.
        partial (bool | Unset): The same as `notification.partial`: a row without an address on some channels is sent on
            the others.
        rate (BroadcastRate | Unset): A rate, in rows per period.
        starts_at (datetime.datetime | Unset): Once the broadcast is started, no row is processed before this time. At
            most 90 days ahead.
    """

    name: str
    notification: BroadcastNotification
    canary: int | Unset = UNSET
    local_time: BroadcastLocalTime | Unset = UNSET
    partial: bool | Unset = UNSET
    rate: BroadcastRate | Unset = UNSET
    starts_at: datetime.datetime | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        name = self.name

        notification = self.notification.to_dict()

        canary = self.canary

        local_time: dict[str, Any] | Unset = UNSET
        if not isinstance(self.local_time, Unset):
            local_time = self.local_time.to_dict()

        partial = self.partial

        rate: dict[str, Any] | Unset = UNSET
        if not isinstance(self.rate, Unset):
            rate = self.rate.to_dict()

        starts_at: str | Unset = UNSET
        if not isinstance(self.starts_at, Unset):
            starts_at = self.starts_at.isoformat()

        field_dict: dict[str, Any] = {}

        field_dict.update(
            {
                "name": name,
                "notification": notification,
            }
        )
        if canary is not UNSET:
            field_dict["canary"] = canary
        if local_time is not UNSET:
            field_dict["local_time"] = local_time
        if partial is not UNSET:
            field_dict["partial"] = partial
        if rate is not UNSET:
            field_dict["rate"] = rate
        if starts_at is not UNSET:
            field_dict["starts_at"] = starts_at

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.broadcast_local_time import BroadcastLocalTime  # noqa: PLC0415
        from ..models.broadcast_notification import BroadcastNotification  # noqa: PLC0415
        from ..models.broadcast_rate import BroadcastRate  # noqa: PLC0415

        d = dict(src_dict)
        name = d.pop("name")

        notification = BroadcastNotification.from_dict(d.pop("notification"))

        canary = d.pop("canary", UNSET)

        _local_time = d.pop("local_time", UNSET)
        local_time: BroadcastLocalTime | Unset
        if isinstance(_local_time, Unset):
            local_time = UNSET
        else:
            local_time = BroadcastLocalTime.from_dict(_local_time)

        partial = d.pop("partial", UNSET)

        _rate = d.pop("rate", UNSET)
        rate: BroadcastRate | Unset
        if isinstance(_rate, Unset):
            rate = UNSET
        else:
            rate = BroadcastRate.from_dict(_rate)

        _starts_at = d.pop("starts_at", UNSET)
        starts_at: datetime.datetime | Unset
        if isinstance(_starts_at, Unset):
            starts_at = UNSET
        else:
            starts_at = datetime.datetime.fromisoformat(_starts_at)

        new_broadcast = cls(
            name=name,
            notification=notification,
            canary=canary,
            local_time=local_time,
            partial=partial,
            rate=rate,
            starts_at=starts_at,
        )

        return new_broadcast
