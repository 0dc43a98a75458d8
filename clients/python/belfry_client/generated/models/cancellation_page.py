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
        dead_letters (int): Of `ended`, the failed, parked and expired deliveries. No redrive will send them.
        dry_run (bool): Echoes the request. If true, nothing was changed.
        ended (int): Deliveries that had already ended in another state.
        has_more (bool):
        ids (list[str]): Ids of the matching notifications.
        in_flight (int): Deliveries that are being sent right now. No further attempt follows.
        notifications (int): Number of notifications on this page that matched the filter.
        out (int): Of `cancelled` and `ended`, the deliveries that may have reached someone: a provider accepted an
            attempt, an
            attempt's outcome is unknown, or the delivery is part of a digest that was or is being sent.
        cancelled_triggers (list[str] | Unset): Triggers whose unfinished runs were cancelled; see `runs`. With
            `recipient`, only that person's runs were.
        next_cursor (str | Unset): Send as `cursor` to continue. Present when `has_more` is true.
        paused_broadcasts (list[str] | Unset): Broadcasts that were paused because they would have created more matching
            notifications. Only on the first page.
        runs_cancelled (int | Unset): The runs of `cancelled_triggers` that this call ends.
        runs_remaining (int | Unset): Without `runs`, the matching runs that go on and may send more. Only on the first
            page.
        runs_remaining_partial (bool | Unset): Whether more runs may remain than were counted.
    """

    cancelled: int
    cancelled_before: int
    corrected_run: CorrectedRun
    dead_letters: int
    dry_run: bool
    ended: int
    has_more: bool
    ids: list[str]
    in_flight: int
    notifications: int
    out: int
    cancelled_triggers: list[str] | Unset = UNSET
    next_cursor: str | Unset = UNSET
    paused_broadcasts: list[str] | Unset = UNSET
    runs_cancelled: int | Unset = UNSET
    runs_remaining: int | Unset = UNSET
    runs_remaining_partial: bool | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        cancelled = self.cancelled

        cancelled_before = self.cancelled_before

        corrected_run = self.corrected_run.to_dict()

        dead_letters = self.dead_letters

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

        runs_cancelled = self.runs_cancelled

        runs_remaining = self.runs_remaining

        runs_remaining_partial = self.runs_remaining_partial

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "cancelled": cancelled,
                "cancelled_before": cancelled_before,
                "corrected_run": corrected_run,
                "dead_letters": dead_letters,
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
        if runs_cancelled is not UNSET:
            field_dict["runs_cancelled"] = runs_cancelled
        if runs_remaining is not UNSET:
            field_dict["runs_remaining"] = runs_remaining
        if runs_remaining_partial is not UNSET:
            field_dict["runs_remaining_partial"] = runs_remaining_partial

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.corrected_run import CorrectedRun  # noqa: PLC0415

        d = dict(src_dict)
        cancelled = d.pop("cancelled")

        cancelled_before = d.pop("cancelled_before")

        corrected_run = CorrectedRun.from_dict(d.pop("corrected_run"))

        dead_letters = d.pop("dead_letters")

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

        runs_cancelled = d.pop("runs_cancelled", UNSET)

        runs_remaining = d.pop("runs_remaining", UNSET)

        runs_remaining_partial = d.pop("runs_remaining_partial", UNSET)

        cancellation_page = cls(
            cancelled=cancelled,
            cancelled_before=cancelled_before,
            corrected_run=corrected_run,
            dead_letters=dead_letters,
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
            runs_cancelled=runs_cancelled,
            runs_remaining=runs_remaining,
            runs_remaining_partial=runs_remaining_partial,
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
