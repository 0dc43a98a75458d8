from __future__ import annotations

import datetime
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.last_run import LastRun
    from ..models.missed_runs import MissedRuns
    from ..models.next_run import NextRun
    from ..models.scheduled_summary import ScheduledSummary


T = TypeVar("T", bound="Schedule")


@_attrs_define
class Schedule:
    """A schedule and its current state.

    Attributes:
        changed_at (datetime.datetime):
        changed_by (str): Public name of the API key that last created or updated the schedule.
        created_at (datetime.datetime):
        cron (str):
        missed (MissedRuns): How to handle runs missed while no node was running.
        missed_runs (int): The number of runs skipped because no node was running, since the schedule was created.
        name (str):
        next_runs (list[NextRun]): The next five runs, in order. Empty if the schedule is paused or over.
        notification (ScheduledSummary): A summary of the scheduled notification, without addresses or content.
        state (str): The state of a schedule. `over` means that it has no future runs.
        time_zone (str):
        last_run (LastRun | Unset):
        paused_by (str | Unset): Public name of the API key that paused the schedule.
        paused_since (datetime.datetime | Unset):
        until (datetime.datetime | Unset):
    """

    changed_at: datetime.datetime
    changed_by: str
    created_at: datetime.datetime
    cron: str
    missed: MissedRuns
    missed_runs: int
    name: str
    next_runs: list[NextRun]
    notification: ScheduledSummary
    state: str
    time_zone: str
    last_run: LastRun | Unset = UNSET
    paused_by: str | Unset = UNSET
    paused_since: datetime.datetime | Unset = UNSET
    until: datetime.datetime | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        changed_at = self.changed_at.isoformat()

        changed_by = self.changed_by

        created_at = self.created_at.isoformat()

        cron = self.cron

        missed = self.missed.to_dict()

        missed_runs = self.missed_runs

        name = self.name

        next_runs = []
        for next_runs_item_data in self.next_runs:
            next_runs_item = next_runs_item_data.to_dict()
            next_runs.append(next_runs_item)

        notification = self.notification.to_dict()

        state = self.state

        time_zone = self.time_zone

        last_run: dict[str, Any] | Unset = UNSET
        if not isinstance(self.last_run, Unset):
            last_run = self.last_run.to_dict()

        paused_by = self.paused_by

        paused_since: str | Unset = UNSET
        if not isinstance(self.paused_since, Unset):
            paused_since = self.paused_since.isoformat()

        until: str | Unset = UNSET
        if not isinstance(self.until, Unset):
            until = self.until.isoformat()

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "changed_at": changed_at,
                "changed_by": changed_by,
                "created_at": created_at,
                "cron": cron,
                "missed": missed,
                "missed_runs": missed_runs,
                "name": name,
                "next_runs": next_runs,
                "notification": notification,
                "state": state,
                "time_zone": time_zone,
            }
        )
        if last_run is not UNSET:
            field_dict["last_run"] = last_run
        if paused_by is not UNSET:
            field_dict["paused_by"] = paused_by
        if paused_since is not UNSET:
            field_dict["paused_since"] = paused_since
        if until is not UNSET:
            field_dict["until"] = until

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.last_run import LastRun  # noqa: PLC0415
        from ..models.missed_runs import MissedRuns  # noqa: PLC0415
        from ..models.next_run import NextRun  # noqa: PLC0415
        from ..models.scheduled_summary import ScheduledSummary  # noqa: PLC0415

        d = dict(src_dict)
        changed_at = datetime.datetime.fromisoformat(d.pop("changed_at"))

        changed_by = d.pop("changed_by")

        created_at = datetime.datetime.fromisoformat(d.pop("created_at"))

        cron = d.pop("cron")

        missed = MissedRuns.from_dict(d.pop("missed"))

        missed_runs = d.pop("missed_runs")

        name = d.pop("name")

        next_runs = []
        _next_runs = d.pop("next_runs")
        for next_runs_item_data in _next_runs:
            next_runs_item = NextRun.from_dict(next_runs_item_data)

            next_runs.append(next_runs_item)

        notification = ScheduledSummary.from_dict(d.pop("notification"))

        state = d.pop("state")

        time_zone = d.pop("time_zone")

        _last_run = d.pop("last_run", UNSET)
        last_run: LastRun | Unset
        if isinstance(_last_run, Unset):
            last_run = UNSET
        else:
            last_run = LastRun.from_dict(_last_run)

        paused_by = d.pop("paused_by", UNSET)

        _paused_since = d.pop("paused_since", UNSET)
        paused_since: datetime.datetime | Unset
        if isinstance(_paused_since, Unset):
            paused_since = UNSET
        else:
            paused_since = datetime.datetime.fromisoformat(_paused_since)

        _until = d.pop("until", UNSET)
        until: datetime.datetime | Unset
        if isinstance(_until, Unset):
            until = UNSET
        else:
            until = datetime.datetime.fromisoformat(_until)

        schedule = cls(
            changed_at=changed_at,
            changed_by=changed_by,
            created_at=created_at,
            cron=cron,
            missed=missed,
            missed_runs=missed_runs,
            name=name,
            next_runs=next_runs,
            notification=notification,
            state=state,
            time_zone=time_zone,
            last_run=last_run,
            paused_by=paused_by,
            paused_since=paused_since,
            until=until,
        )

        schedule.additional_properties = d
        return schedule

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
