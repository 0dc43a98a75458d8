from __future__ import annotations

import datetime
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar, cast

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.run_failure import RunFailure
    from ..models.run_step import RunStep
    from ..models.unreached import Unreached


T = TypeVar("T", bound="WorkflowRun")


@_attrs_define
class WorkflowRun:
    """One recipient's run of a workflow, step by step.

    Attributes:
        id (str):
        items (list[str]): For a run that continues a batch, the runs that were merged into it, oldest first.
        recipient (str):
        redrives (int): How often the run was redriven.
        started_at (datetime.datetime):
        state (str): `running`, `waiting` or `batched`; once it has ended, `completed`, `stopped`, `throttled`,
            `cancelled`,
            `merged`, `dropped`, `failed` or `discarded`.
        steps (list[RunStep]):
        trigger (str): The trigger that started it. For a run that continues a batch, the trigger of the last item.
        version (str): The version of the workflow that the run started with.
        workflow (str): The workflow's name, or `@topic` for a topic notification.
        continued_in (list[str] | Unset): If it has reached another batch step, the run in which each of its `items`
            continues.
        current_step (str | Unset): The step at which the run waits, which it runs next, or which failed.
        ended_at (datetime.datetime | Unset):
        error (RunFailure | Unset): Why a run failed.
        merged_into (str | Unset): For a merged run, the run that continues its batch.
        unreached (Unreached | Unset): Why a trigger has not reached a person.
        waiting_until (datetime.datetime | Unset): When its delay or wait ends, or its batch closes at the latest.
            Absent until a wait's message has left.
    """

    id: str
    items: list[str]
    recipient: str
    redrives: int
    started_at: datetime.datetime
    state: str
    steps: list[RunStep]
    trigger: str
    version: str
    workflow: str
    continued_in: list[str] | Unset = UNSET
    current_step: str | Unset = UNSET
    ended_at: datetime.datetime | Unset = UNSET
    error: RunFailure | Unset = UNSET
    merged_into: str | Unset = UNSET
    unreached: Unreached | Unset = UNSET
    waiting_until: datetime.datetime | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        id = self.id

        items = self.items

        recipient = self.recipient

        redrives = self.redrives

        started_at = self.started_at.isoformat()

        state = self.state

        steps = []
        for steps_item_data in self.steps:
            steps_item = steps_item_data.to_dict()
            steps.append(steps_item)

        trigger = self.trigger

        version = self.version

        workflow = self.workflow

        continued_in: list[str] | Unset = UNSET
        if not isinstance(self.continued_in, Unset):
            continued_in = self.continued_in

        current_step = self.current_step

        ended_at: str | Unset = UNSET
        if not isinstance(self.ended_at, Unset):
            ended_at = self.ended_at.isoformat()

        error: dict[str, Any] | Unset = UNSET
        if not isinstance(self.error, Unset):
            error = self.error.to_dict()

        merged_into = self.merged_into

        unreached: dict[str, Any] | Unset = UNSET
        if not isinstance(self.unreached, Unset):
            unreached = self.unreached.to_dict()

        waiting_until: str | Unset = UNSET
        if not isinstance(self.waiting_until, Unset):
            waiting_until = self.waiting_until.isoformat()

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "id": id,
                "items": items,
                "recipient": recipient,
                "redrives": redrives,
                "started_at": started_at,
                "state": state,
                "steps": steps,
                "trigger": trigger,
                "version": version,
                "workflow": workflow,
            }
        )
        if continued_in is not UNSET:
            field_dict["continued_in"] = continued_in
        if current_step is not UNSET:
            field_dict["current_step"] = current_step
        if ended_at is not UNSET:
            field_dict["ended_at"] = ended_at
        if error is not UNSET:
            field_dict["error"] = error
        if merged_into is not UNSET:
            field_dict["merged_into"] = merged_into
        if unreached is not UNSET:
            field_dict["unreached"] = unreached
        if waiting_until is not UNSET:
            field_dict["waiting_until"] = waiting_until

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.run_failure import RunFailure  # noqa: PLC0415
        from ..models.run_step import RunStep  # noqa: PLC0415
        from ..models.unreached import Unreached  # noqa: PLC0415

        d = dict(src_dict)
        id = d.pop("id")

        items = cast(list[str], d.pop("items"))

        recipient = d.pop("recipient")

        redrives = d.pop("redrives")

        started_at = datetime.datetime.fromisoformat(d.pop("started_at"))

        state = d.pop("state")

        steps = []
        _steps = d.pop("steps")
        for steps_item_data in _steps:
            steps_item = RunStep.from_dict(steps_item_data)

            steps.append(steps_item)

        trigger = d.pop("trigger")

        version = d.pop("version")

        workflow = d.pop("workflow")

        continued_in = cast(list[str], d.pop("continued_in", UNSET))

        current_step = d.pop("current_step", UNSET)

        _ended_at = d.pop("ended_at", UNSET)
        ended_at: datetime.datetime | Unset
        if isinstance(_ended_at, Unset):
            ended_at = UNSET
        else:
            ended_at = datetime.datetime.fromisoformat(_ended_at)

        _error = d.pop("error", UNSET)
        error: RunFailure | Unset
        if isinstance(_error, Unset):
            error = UNSET
        else:
            error = RunFailure.from_dict(_error)

        merged_into = d.pop("merged_into", UNSET)

        _unreached = d.pop("unreached", UNSET)
        unreached: Unreached | Unset
        if isinstance(_unreached, Unset):
            unreached = UNSET
        else:
            unreached = Unreached.from_dict(_unreached)

        _waiting_until = d.pop("waiting_until", UNSET)
        waiting_until: datetime.datetime | Unset
        if isinstance(_waiting_until, Unset):
            waiting_until = UNSET
        else:
            waiting_until = datetime.datetime.fromisoformat(_waiting_until)

        workflow_run = cls(
            id=id,
            items=items,
            recipient=recipient,
            redrives=redrives,
            started_at=started_at,
            state=state,
            steps=steps,
            trigger=trigger,
            version=version,
            workflow=workflow,
            continued_in=continued_in,
            current_step=current_step,
            ended_at=ended_at,
            error=error,
            merged_into=merged_into,
            unreached=unreached,
            waiting_until=waiting_until,
        )

        workflow_run.additional_properties = d
        return workflow_run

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
