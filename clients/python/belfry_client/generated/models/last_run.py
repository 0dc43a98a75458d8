from __future__ import annotations

import datetime
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.field_problem import FieldProblem
    from ..models.run_notification import RunNotification


T = TypeVar("T", bound="LastRun")


@_attrs_define
class LastRun:
    """
    Attributes:
        at (datetime.datetime): When a node processed the run.
        due_at (datetime.datetime): When the run was due.
        outcome (str): The outcome of a run. `refused`: the notification was valid when the schedule was saved but no
            longer is. The
            schedule continues with its next run.
        errors (list[FieldProblem] | Unset): Why the run was rejected: validation errors with pointers into the
            schedule, as they would be reported if it
            were submitted now.
        notification (RunNotification | Unset):
        trigger (str | Unset): The id of the trigger, if one was accepted for a topic or a workflow.
    """

    at: datetime.datetime
    due_at: datetime.datetime
    outcome: str
    errors: list[FieldProblem] | Unset = UNSET
    notification: RunNotification | Unset = UNSET
    trigger: str | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        at = self.at.isoformat()

        due_at = self.due_at.isoformat()

        outcome = self.outcome

        errors: list[dict[str, Any]] | Unset = UNSET
        if not isinstance(self.errors, Unset):
            errors = []
            for errors_item_data in self.errors:
                errors_item = errors_item_data.to_dict()
                errors.append(errors_item)

        notification: dict[str, Any] | Unset = UNSET
        if not isinstance(self.notification, Unset):
            notification = self.notification.to_dict()

        trigger = self.trigger

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "at": at,
                "due_at": due_at,
                "outcome": outcome,
            }
        )
        if errors is not UNSET:
            field_dict["errors"] = errors
        if notification is not UNSET:
            field_dict["notification"] = notification
        if trigger is not UNSET:
            field_dict["trigger"] = trigger

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.field_problem import FieldProblem  # noqa: PLC0415
        from ..models.run_notification import RunNotification  # noqa: PLC0415

        d = dict(src_dict)
        at = datetime.datetime.fromisoformat(d.pop("at"))

        due_at = datetime.datetime.fromisoformat(d.pop("due_at"))

        outcome = d.pop("outcome")

        _errors = d.pop("errors", UNSET)
        errors: list[FieldProblem] | Unset = UNSET
        if _errors is not UNSET:
            errors = []
            for errors_item_data in _errors:
                errors_item = FieldProblem.from_dict(errors_item_data)

                errors.append(errors_item)

        _notification = d.pop("notification", UNSET)
        notification: RunNotification | Unset
        if isinstance(_notification, Unset):
            notification = UNSET
        else:
            notification = RunNotification.from_dict(_notification)

        trigger = d.pop("trigger", UNSET)

        last_run = cls(
            at=at,
            due_at=due_at,
            outcome=outcome,
            errors=errors,
            notification=notification,
            trigger=trigger,
        )

        last_run.additional_properties = d
        return last_run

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
