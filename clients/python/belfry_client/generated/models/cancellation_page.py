from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar, cast

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.corrected_run import CorrectedRun


T = TypeVar("T", bound="CancellationPage")


@_attrs_define
class CancellationPage:
    """The result of one page of a bulk cancellation. Counts are of deliveries unless stated otherwise.

    Attributes:
        cancelled (int): Deliveries that are cancelled. Nothing more is sent for them.
        cancelled_before (int): Of `cancelled`, the deliveries that were already cancelled before this call.
        corrected_run (CorrectedRun):
        dry_run (bool): Echoes the request. If true, nothing was changed.
        ended (int): Deliveries that had already ended in another state.
        has_more (bool):
        ids (list[str]): Ids of the matching notifications.
        in_flight (int): Deliveries that are being sent right now. No further attempt follows.
        notifications (int): Number of notifications on this page that matched the filter.
        out (int): Of `cancelled` and `ended`, the deliveries that may have reached someone: a provider accepted an
            attempt, an
            attempt's outcome is unknown, or the delivery is part of a digest that was or is being sent.
        cancelled_triggers (list[str] | Unset): Triggers whose unfinished runs were cancelled, if the only filter is
            `workflow`.
        next_cursor (str | Unset): Send this as `cursor` to continue. Present if `has_more` is true. A page can be empty
            and still be followed by
            more.
        paused_broadcasts (list[str] | Unset): Broadcasts that were paused because they would have created more matching
            notifications. Only on the first page.
    """

    cancelled: int
    cancelled_before: int
    corrected_run: CorrectedRun
    dry_run: bool
    ended: int
    has_more: bool
    ids: list[str]
    in_flight: int
    notifications: int
    out: int
    next_cursor: str | Unset = UNSET
    paused_broadcasts: list[str] | Unset = UNSET
    cancelled_triggers: list[str] | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        cancelled = self.cancelled

        cancelled_before = self.cancelled_before

        corrected_run = self.corrected_run.to_dict()

        dry_run = self.dry_run

        ended = self.ended

        has_more = self.has_more

        ids = self.ids

        in_flight = self.in_flight

        notifications = self.notifications

        out = self.out

        cancelled_triggers: list[str] | Unset = UNSET
        if not isinstance(self.cancelled_triggers, Unset):
            cancelled_triggers = self.cancelled_triggers

        next_cursor = self.next_cursor

        paused_broadcasts: list[str] | Unset = UNSET
        if not isinstance(self.paused_broadcasts, Unset):
            paused_broadcasts = self.paused_broadcasts

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "cancelled": cancelled,
                "cancelled_before": cancelled_before,
                "corrected_run": corrected_run,
                "dry_run": dry_run,
                "ended": ended,
                "has_more": has_more,
                "ids": ids,
                "in_flight": in_flight,
                "notifications": notifications,
                "out": out,
            }
        )
        if cancelled_triggers is not UNSET:
            field_dict["cancelled_triggers"] = cancelled_triggers
        if next_cursor is not UNSET:
            field_dict["next_cursor"] = next_cursor
        if paused_broadcasts is not UNSET:
            field_dict["paused_broadcasts"] = paused_broadcasts

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.corrected_run import CorrectedRun  # noqa: PLC0415

        d = dict(src_dict)
        cancelled = d.pop("cancelled")

        cancelled_before = d.pop("cancelled_before")

        corrected_run = CorrectedRun.from_dict(d.pop("corrected_run"))

        dry_run = d.pop("dry_run")

        ended = d.pop("ended")

        has_more = d.pop("has_more")

        ids = cast(list[str], d.pop("ids"))

        in_flight = d.pop("in_flight")

        notifications = d.pop("notifications")

        out = d.pop("out")

        cancelled_triggers = cast(list[str], d.pop("cancelled_triggers", UNSET))

        next_cursor = d.pop("next_cursor", UNSET)

        paused_broadcasts = cast(list[str], d.pop("paused_broadcasts", UNSET))

        cancellation_page = cls(
            cancelled=cancelled,
            cancelled_before=cancelled_before,
            corrected_run=corrected_run,
            dry_run=dry_run,
            ended=ended,
            has_more=has_more,
            ids=ids,
            in_flight=in_flight,
            notifications=notifications,
            out=out,
            cancelled_triggers=cancelled_triggers,
            next_cursor=next_cursor,
            paused_broadcasts=paused_broadcasts,
        )

        cancellation_page.additional_properties = d
        return cancellation_page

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
