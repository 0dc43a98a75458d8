from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar

from attrs import define as _attrs_define

from ..types import UNSET, Unset

T = TypeVar("T", bound="WorkflowWait")


@_attrs_define
class WorkflowWait:
    """Waits for either an `event` or a `condition`. Later steps read `steps.NAME.matched` and the event's `.data`.

    Attributes:
        condition (str | Unset): A condition on an earlier message, such as `steps.mail.clicked`.
        event (str | Unset):
        timeout (str | Unset): Optional with `until`. The wait ends at the earlier of the two.
        until (str | Unset): A template that gives the time at which the wait ends, such as `{{ data.starts_at }}`.
    """

    condition: str | Unset = UNSET
    event: str | Unset = UNSET
    timeout: str | Unset = UNSET
    until: str | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        condition = self.condition

        event = self.event

        timeout = self.timeout

        until = self.until

        field_dict: dict[str, Any] = {}

        field_dict.update({})
        if condition is not UNSET:
            field_dict["condition"] = condition
        if event is not UNSET:
            field_dict["event"] = event
        if timeout is not UNSET:
            field_dict["timeout"] = timeout
        if until is not UNSET:
            field_dict["until"] = until

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        condition = d.pop("condition", UNSET)

        event = d.pop("event", UNSET)

        timeout = d.pop("timeout", UNSET)

        until = d.pop("until", UNSET)

        workflow_wait = cls(
            condition=condition,
            event=event,
            timeout=timeout,
            until=until,
        )

        return workflow_wait
