from __future__ import annotations

import datetime
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar

from attrs import define as _attrs_define

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.missed_runs import MissedRuns
    from ..models.new_schedule_trigger import NewScheduleTrigger
    from ..models.scheduled_notification import ScheduledNotification


T = TypeVar("T", bound="NewSchedule")


@_attrs_define
class NewSchedule:
    """The definition of a recurring notification.

    Attributes:
        cron (str): Minute, hour, day of the month, month and day of the week, as in a crontab: numbers, names (`mon-
            fri`), lists,
            ranges and steps; or `@hourly`, `@daily`, `@weekly`, `@monthly`, `@yearly`. `L` is the last day of the month.
        time_zone (str): The IANA time zone of the cron times. A local time skipped by a clock change runs at the moment
            of the change;
            one that occurs twice runs at its first occurrence.
        enabled (bool | Unset): `false` pauses the schedule, as `/pause` does. If absent, an existing schedule keeps its
            state and a new one is
            active.
        missed (MissedRuns | Unset): How to handle runs missed while no node was running.
        notification (ScheduledNotification | Unset): The notification to send on each run. It has the same format as
            the body of `POST /v1/notifications`, without the fields that set the timing or identify the notification. At
            most 32 KiB.
        topic (str | Unset): Sends `notification`, which then has no `to`, to those who subscribe to this topic at each
            run.
        trigger (NewScheduleTrigger | Unset): With `workflow`: the trigger, as `POST /v1/workflows/{name}/trigger`
            accepts it.
        until (datetime.datetime | Unset): The last moment at which the schedule may run.
        workflow (str | Unset): Triggers this workflow at each run.
    """

    cron: str
    time_zone: str
    enabled: bool | Unset = UNSET
    missed: MissedRuns | Unset = UNSET
    notification: ScheduledNotification | Unset = UNSET
    topic: str | Unset = UNSET
    trigger: NewScheduleTrigger | Unset = UNSET
    until: datetime.datetime | Unset = UNSET
    workflow: str | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        cron = self.cron

        time_zone = self.time_zone

        enabled = self.enabled

        missed: dict[str, Any] | Unset = UNSET
        if not isinstance(self.missed, Unset):
            missed = self.missed.to_dict()

        notification: dict[str, Any] | Unset = UNSET
        if not isinstance(self.notification, Unset):
            notification = self.notification.to_dict()

        topic = self.topic

        trigger: dict[str, Any] | Unset = UNSET
        if not isinstance(self.trigger, Unset):
            trigger = self.trigger.to_dict()

        until: str | Unset = UNSET
        if not isinstance(self.until, Unset):
            until = self.until.isoformat()

        workflow = self.workflow

        field_dict: dict[str, Any] = {}

        field_dict.update(
            {
                "cron": cron,
                "time_zone": time_zone,
            }
        )
        if enabled is not UNSET:
            field_dict["enabled"] = enabled
        if missed is not UNSET:
            field_dict["missed"] = missed
        if notification is not UNSET:
            field_dict["notification"] = notification
        if topic is not UNSET:
            field_dict["topic"] = topic
        if trigger is not UNSET:
            field_dict["trigger"] = trigger
        if until is not UNSET:
            field_dict["until"] = until
        if workflow is not UNSET:
            field_dict["workflow"] = workflow

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.missed_runs import MissedRuns  # noqa: PLC0415
        from ..models.new_schedule_trigger import NewScheduleTrigger  # noqa: PLC0415
        from ..models.scheduled_notification import ScheduledNotification  # noqa: PLC0415

        d = dict(src_dict)
        cron = d.pop("cron")

        time_zone = d.pop("time_zone")

        enabled = d.pop("enabled", UNSET)

        _missed = d.pop("missed", UNSET)
        missed: MissedRuns | Unset
        if isinstance(_missed, Unset):
            missed = UNSET
        else:
            missed = MissedRuns.from_dict(_missed)

        _notification = d.pop("notification", UNSET)
        notification: ScheduledNotification | Unset
        if isinstance(_notification, Unset):
            notification = UNSET
        else:
            notification = ScheduledNotification.from_dict(_notification)

        topic = d.pop("topic", UNSET)

        _trigger = d.pop("trigger", UNSET)
        trigger: NewScheduleTrigger | Unset
        if isinstance(_trigger, Unset):
            trigger = UNSET
        else:
            trigger = NewScheduleTrigger.from_dict(_trigger)

        _until = d.pop("until", UNSET)
        until: datetime.datetime | Unset
        if isinstance(_until, Unset):
            until = UNSET
        else:
            until = datetime.datetime.fromisoformat(_until)

        workflow = d.pop("workflow", UNSET)

        new_schedule = cls(
            cron=cron,
            time_zone=time_zone,
            enabled=enabled,
            missed=missed,
            notification=notification,
            topic=topic,
            trigger=trigger,
            until=until,
            workflow=workflow,
        )

        return new_schedule
