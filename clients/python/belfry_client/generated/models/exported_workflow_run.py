from __future__ import annotations

import datetime
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar, cast

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.exported_workflow_run_data import ExportedWorkflowRunData


T = TypeVar("T", bound="ExportedWorkflowRun")


@_attrs_define
class ExportedWorkflowRun:
    """A workflow run for the person. One that waits in an open batch has the state `batched`.

    Attributes:
        data (ExportedWorkflowRunData): The trigger's data. Empty if it is withheld.
        id (str):
        started_at (datetime.datetime):
        state (str):
        steps (list[str]): One sentence per step.
        trigger (str):
        workflow (str):
        data_withheld (bool | Unset): True if the workflow sends a login code, or in a class that keeps no content.
    """

    data: ExportedWorkflowRunData
    id: str
    started_at: datetime.datetime
    state: str
    steps: list[str]
    trigger: str
    workflow: str
    data_withheld: bool | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        data = self.data.to_dict()

        id = self.id

        started_at = self.started_at.isoformat()

        state = self.state

        steps = self.steps

        trigger = self.trigger

        workflow = self.workflow

        data_withheld = self.data_withheld

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "data": data,
                "id": id,
                "started_at": started_at,
                "state": state,
                "steps": steps,
                "trigger": trigger,
                "workflow": workflow,
            }
        )
        if data_withheld is not UNSET:
            field_dict["data_withheld"] = data_withheld

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.exported_workflow_run_data import ExportedWorkflowRunData  # noqa: PLC0415

        d = dict(src_dict)
        data = ExportedWorkflowRunData.from_dict(d.pop("data"))

        id = d.pop("id")

        started_at = datetime.datetime.fromisoformat(d.pop("started_at"))

        state = d.pop("state")

        steps = cast(list[str], d.pop("steps"))

        trigger = d.pop("trigger")

        workflow = d.pop("workflow")

        data_withheld = d.pop("data_withheld", UNSET)

        exported_workflow_run = cls(
            data=data,
            id=id,
            started_at=started_at,
            state=state,
            steps=steps,
            trigger=trigger,
            workflow=workflow,
            data_withheld=data_withheld,
        )

        exported_workflow_run.additional_properties = d
        return exported_workflow_run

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
