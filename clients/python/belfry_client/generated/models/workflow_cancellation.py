from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..types import UNSET, Unset

T = TypeVar("T", bound="WorkflowCancellation")


@_attrs_define
class WorkflowCancellation:
    """What a cancellation did.

    Attributes:
        batch_items_removed (int): Runs that were items of an open batch.
        runs_already_ended (int): Runs that had ended before the request, among those that it examined.
        runs_cancelled (int): Runs that were waiting or had failed.
        runs_pending (int): Runs that will be ended in the background. One that is in the middle of a `send` step may
            still send.
        triggers (int): Triggers that have the key, except those with a higher `sequence`.
        unfinished_fan_outs (int): Those of them that were still creating runs. The cancellation also covers the runs
            that did not exist yet.
        messages_already_sent (int | Unset): Notifications that it covers and that may already have arrived. Absent if
            none.
        messages_cancelled (int | Unset): Unsent notifications that are cancelled too, dead letters included; see
            `keep_messages`. Absent if none.
        messages_in_flight (int | Unset): Notifications that it covers and that are being sent at this moment. No
            further attempt follows. Absent if none.
    """

    batch_items_removed: int
    runs_already_ended: int
    runs_cancelled: int
    runs_pending: int
    triggers: int
    unfinished_fan_outs: int
    messages_already_sent: int | Unset = UNSET
    messages_cancelled: int | Unset = UNSET
    messages_in_flight: int | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        batch_items_removed = self.batch_items_removed

        runs_already_ended = self.runs_already_ended

        runs_cancelled = self.runs_cancelled

        runs_pending = self.runs_pending

        triggers = self.triggers

        unfinished_fan_outs = self.unfinished_fan_outs

        messages_already_sent = self.messages_already_sent

        messages_cancelled = self.messages_cancelled

        messages_in_flight = self.messages_in_flight

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "batch_items_removed": batch_items_removed,
                "runs_already_ended": runs_already_ended,
                "runs_cancelled": runs_cancelled,
                "runs_pending": runs_pending,
                "triggers": triggers,
                "unfinished_fan_outs": unfinished_fan_outs,
            }
        )
        if messages_already_sent is not UNSET:
            field_dict["messages_already_sent"] = messages_already_sent
        if messages_cancelled is not UNSET:
            field_dict["messages_cancelled"] = messages_cancelled
        if messages_in_flight is not UNSET:
            field_dict["messages_in_flight"] = messages_in_flight

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        batch_items_removed = d.pop("batch_items_removed")

        runs_already_ended = d.pop("runs_already_ended")

        runs_cancelled = d.pop("runs_cancelled")

        runs_pending = d.pop("runs_pending")

        triggers = d.pop("triggers")

        unfinished_fan_outs = d.pop("unfinished_fan_outs")

        messages_already_sent = d.pop("messages_already_sent", UNSET)

        messages_cancelled = d.pop("messages_cancelled", UNSET)

        messages_in_flight = d.pop("messages_in_flight", UNSET)

        workflow_cancellation = cls(
            batch_items_removed=batch_items_removed,
            runs_already_ended=runs_already_ended,
            runs_cancelled=runs_cancelled,
            runs_pending=runs_pending,
            triggers=triggers,
            unfinished_fan_outs=unfinished_fan_outs,
            messages_already_sent=messages_already_sent,
            messages_cancelled=messages_cancelled,
            messages_in_flight=messages_in_flight,
        )

        workflow_cancellation.additional_properties = d
        return workflow_cancellation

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
