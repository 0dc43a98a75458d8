from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar

from attrs import define as _attrs_define

from ..types import UNSET, Unset

T = TypeVar("T", bound="WorkflowDelayFields")


@_attrs_define
class WorkflowDelayFields:
    """Has `duration`, `local_time` or both; or else `until`, optionally with `before` or `after`, and
    `local_time`.

        Attributes:
            after (str | Unset):
            before (str | Unset):
            duration (str | Unset):
            if_past (str | Unset): With `until`: `skip` skips the next step if the delay's end has already passed, and sets
                `steps.NAME.past`.
                After an outage, it also skips that step if the next delay with `until` has ended too.
            local_time (str | Unset): A time of day such as `09:00`, or a cron expression, in the recipient's time zone.
                With `until`, it replaces
                the time of day, and `before` and `after` are whole days.
            until (str | Unset): A template that gives a time, such as `{{ data.starts_at }}`.
    """

    after: str | Unset = UNSET
    before: str | Unset = UNSET
    duration: str | Unset = UNSET
    if_past: str | Unset = UNSET
    local_time: str | Unset = UNSET
    until: str | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        after = self.after

        before = self.before

        duration = self.duration

        if_past = self.if_past

        local_time = self.local_time

        until = self.until

        field_dict: dict[str, Any] = {}

        field_dict.update({})
        if after is not UNSET:
            field_dict["after"] = after
        if before is not UNSET:
            field_dict["before"] = before
        if duration is not UNSET:
            field_dict["duration"] = duration
        if if_past is not UNSET:
            field_dict["if_past"] = if_past
        if local_time is not UNSET:
            field_dict["local_time"] = local_time
        if until is not UNSET:
            field_dict["until"] = until

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        after = d.pop("after", UNSET)

        before = d.pop("before", UNSET)

        duration = d.pop("duration", UNSET)

        if_past = d.pop("if_past", UNSET)

        local_time = d.pop("local_time", UNSET)

        until = d.pop("until", UNSET)

        workflow_delay_fields = cls(
            after=after,
            before=before,
            duration=duration,
            if_past=if_past,
            local_time=local_time,
            until=until,
        )

        return workflow_delay_fields
