from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.broadcast_totals import BroadcastTotals


T = TypeVar("T", bound="BroadcastResults")


@_attrs_define
class BroadcastResults:
    """The numbers of notifications on one page. Each counts once, by the best result among its channels.

    Attributes:
        group (str): The `group` by which a search finds these notifications.
        has_more (bool):
        missed (int): Failed, expired, bounced, or not sent because of a blocked address or a cap. Once the broadcast is
            done, the
            first page also counts the rows of its file that could not be read.
        not_wanted (int): Cancelled or replaced, or the recipient has opted out.
        sent (int): A provider or the inbox took it, and no bounce is known.
        unknown (int): It may have arrived.
        waiting (int): Queued, scheduled, deferred or being sent. Rows that the broadcast has not reached are in its
            `progress.left`.
        category (str | Unset): Their category, or else their class. Absent if the page is empty.
        next_cursor (str | Unset): Send as `cursor` to continue. Present when `has_more` is true.
        totals (BroadcastTotals | Unset): The whole broadcast, from the counters of the last 90 days. They count each
            channel of a notification, and lack the
            last seconds of a node that was killed.
    """

    group: str
    has_more: bool
    missed: int
    not_wanted: int
    sent: int
    unknown: int
    waiting: int
    category: str | Unset = UNSET
    next_cursor: str | Unset = UNSET
    totals: BroadcastTotals | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        group = self.group

        has_more = self.has_more

        missed = self.missed

        not_wanted = self.not_wanted

        sent = self.sent

        unknown = self.unknown

        waiting = self.waiting

        category = self.category

        next_cursor = self.next_cursor

        totals: dict[str, Any] | Unset = UNSET
        if not isinstance(self.totals, Unset):
            totals = self.totals.to_dict()

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "group": group,
                "has_more": has_more,
                "missed": missed,
                "not_wanted": not_wanted,
                "sent": sent,
                "unknown": unknown,
                "waiting": waiting,
            }
        )
        if category is not UNSET:
            field_dict["category"] = category
        if next_cursor is not UNSET:
            field_dict["next_cursor"] = next_cursor
        if totals is not UNSET:
            field_dict["totals"] = totals

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.broadcast_totals import BroadcastTotals  # noqa: PLC0415

        d = dict(src_dict)
        group = d.pop("group")

        has_more = d.pop("has_more")

        missed = d.pop("missed")

        not_wanted = d.pop("not_wanted")

        sent = d.pop("sent")

        unknown = d.pop("unknown")

        waiting = d.pop("waiting")

        category = d.pop("category", UNSET)

        next_cursor = d.pop("next_cursor", UNSET)

        _totals = d.pop("totals", UNSET)
        totals: BroadcastTotals | Unset
        if isinstance(_totals, Unset):
            totals = UNSET
        else:
            totals = BroadcastTotals.from_dict(_totals)

        broadcast_results = cls(
            group=group,
            has_more=has_more,
            missed=missed,
            not_wanted=not_wanted,
            sent=sent,
            unknown=unknown,
            waiting=waiting,
            category=category,
            next_cursor=next_cursor,
            totals=totals,
        )

        broadcast_results.additional_properties = d
        return broadcast_results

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
