from __future__ import annotations

import datetime
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.held_count import HeldCount
    from ..models.held_delivery import HeldDelivery
    from ..models.paused_broadcast import PausedBroadcast


T = TypeVar("T", bound="Held")


@_attrs_define
class Held:
    """The deliveries held after a restore: the total, and details of those that this call examined.

    Attributes:
        counted (list[HeldCount]): The deliveries counted by this call, by class and channel. Continue with
            `next_cursor` for the rest.
        has_more (bool):
        held (int): The total number of held deliveries; a lower bound if there are very many.
        sample (list[HeldDelivery]): Up to 20 of the counted deliveries.
        holds_runs_and_schedules (bool | Unset): True if the workflow runs and schedules from before the restore wait
            for the release, whenever they are due. They
            do after an empty store was restored from Postgres, and `held` does not count them. Absent otherwise.
        newest_due (datetime.datetime | Unset): The latest due time among the counted deliveries.
        next_cursor (str | Unset): Send as `cursor` to continue. Present when `has_more` is true.
        oldest_due (datetime.datetime | Unset): The earliest due time among the counted deliveries.
        paused_broadcasts (list[PausedBroadcast] | Unset): The broadcasts that were paused because the store went back.
            Releasing the hold does not resume them. Only on the
            first page, and absent if there are none.
        restored_at (datetime.datetime | Unset): Deliveries due by this time are held. Absent if there is no hold.
    """

    counted: list[HeldCount]
    has_more: bool
    held: int
    sample: list[HeldDelivery]
    holds_runs_and_schedules: bool | Unset = UNSET
    newest_due: datetime.datetime | Unset = UNSET
    next_cursor: str | Unset = UNSET
    oldest_due: datetime.datetime | Unset = UNSET
    paused_broadcasts: list[PausedBroadcast] | Unset = UNSET
    restored_at: datetime.datetime | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        counted = []
        for counted_item_data in self.counted:
            counted_item = counted_item_data.to_dict()
            counted.append(counted_item)

        has_more = self.has_more

        held = self.held

        sample = []
        for sample_item_data in self.sample:
            sample_item = sample_item_data.to_dict()
            sample.append(sample_item)

        holds_runs_and_schedules = self.holds_runs_and_schedules

        newest_due: str | Unset = UNSET
        if not isinstance(self.newest_due, Unset):
            newest_due = self.newest_due.isoformat()

        next_cursor = self.next_cursor

        oldest_due: str | Unset = UNSET
        if not isinstance(self.oldest_due, Unset):
            oldest_due = self.oldest_due.isoformat()

        paused_broadcasts: list[dict[str, Any]] | Unset = UNSET
        if not isinstance(self.paused_broadcasts, Unset):
            paused_broadcasts = []
            for paused_broadcasts_item_data in self.paused_broadcasts:
                paused_broadcasts_item = paused_broadcasts_item_data.to_dict()
                paused_broadcasts.append(paused_broadcasts_item)

        restored_at: str | Unset = UNSET
        if not isinstance(self.restored_at, Unset):
            restored_at = self.restored_at.isoformat()

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "counted": counted,
                "has_more": has_more,
                "held": held,
                "sample": sample,
            }
        )
        if holds_runs_and_schedules is not UNSET:
            field_dict["holds_runs_and_schedules"] = holds_runs_and_schedules
        if newest_due is not UNSET:
            field_dict["newest_due"] = newest_due
        if next_cursor is not UNSET:
            field_dict["next_cursor"] = next_cursor
        if oldest_due is not UNSET:
            field_dict["oldest_due"] = oldest_due
        if paused_broadcasts is not UNSET:
            field_dict["paused_broadcasts"] = paused_broadcasts
        if restored_at is not UNSET:
            field_dict["restored_at"] = restored_at

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.held_count import HeldCount  # noqa: PLC0415
        from ..models.held_delivery import HeldDelivery  # noqa: PLC0415
        from ..models.paused_broadcast import PausedBroadcast  # noqa: PLC0415

        d = dict(src_dict)
        counted = []
        _counted = d.pop("counted")
        for counted_item_data in _counted:
            counted_item = HeldCount.from_dict(counted_item_data)

            counted.append(counted_item)

        has_more = d.pop("has_more")

        held = d.pop("held")

        sample = []
        _sample = d.pop("sample")
        for sample_item_data in _sample:
            sample_item = HeldDelivery.from_dict(sample_item_data)

            sample.append(sample_item)

        holds_runs_and_schedules = d.pop("holds_runs_and_schedules", UNSET)

        _newest_due = d.pop("newest_due", UNSET)
        newest_due: datetime.datetime | Unset
        if isinstance(_newest_due, Unset):
            newest_due = UNSET
        else:
            newest_due = datetime.datetime.fromisoformat(_newest_due)

        next_cursor = d.pop("next_cursor", UNSET)

        _oldest_due = d.pop("oldest_due", UNSET)
        oldest_due: datetime.datetime | Unset
        if isinstance(_oldest_due, Unset):
            oldest_due = UNSET
        else:
            oldest_due = datetime.datetime.fromisoformat(_oldest_due)

        _paused_broadcasts = d.pop("paused_broadcasts", UNSET)
        paused_broadcasts: list[PausedBroadcast] | Unset = UNSET
        if _paused_broadcasts is not UNSET:
            paused_broadcasts = []
            for paused_broadcasts_item_data in _paused_broadcasts:
                paused_broadcasts_item = PausedBroadcast.from_dict(paused_broadcasts_item_data)

                paused_broadcasts.append(paused_broadcasts_item)

        _restored_at = d.pop("restored_at", UNSET)
        restored_at: datetime.datetime | Unset
        if isinstance(_restored_at, Unset):
            restored_at = UNSET
        else:
            restored_at = datetime.datetime.fromisoformat(_restored_at)

        held = cls(
            counted=counted,
            has_more=has_more,
            held=held,
            sample=sample,
            holds_runs_and_schedules=holds_runs_and_schedules,
            newest_due=newest_due,
            next_cursor=next_cursor,
            oldest_due=oldest_due,
            paused_broadcasts=paused_broadcasts,
            restored_at=restored_at,
        )

        held.additional_properties = d
        return held

    @property
    def additional_keys(self) -> list[str]:
        return list(self.additional_properties.keys())

    def __getitem__(self, key: str) -> Any:
        return self.additional_properties[key]

    def __setitem__(self, key: str, value: Any) -> None:
        self.additional_properties[key] = value

    def __delitem__(self, key: str) -> None:
        del self.additional_properties[key]

    def __contains__(self, key: str) -> bool:
        return key in self.additional_properties
