from __future__ import annotations

import datetime
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.exported_workflow_trigger_data import ExportedWorkflowTriggerData
    from ..models.exported_workflow_trigger_labels import ExportedWorkflowTriggerLabels


T = TypeVar("T", bound="ExportedWorkflowTrigger")


@_attrs_define
class ExportedWorkflowTrigger:
    """A trigger whose actor or only recipient is the person.

    Attributes:
        created_at (datetime.datetime):
        data (ExportedWorkflowTriggerData): The trigger's data. Empty if it is withheld.
        id (str):
        is_actor (bool): Whether the person is the trigger's actor.
        workflow (str):
        data_withheld (bool | Unset): True if the workflow sends a login code, or in a class that keeps no content.
        labels (ExportedWorkflowTriggerLabels | Unset): The trigger's `reference`, `group`, `scope` and `metadata`, if
            it has any.
    """

    created_at: datetime.datetime
    data: ExportedWorkflowTriggerData
    id: str
    is_actor: bool
    workflow: str
    data_withheld: bool | Unset = UNSET
    labels: ExportedWorkflowTriggerLabels | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        created_at = self.created_at.isoformat()

        data = self.data.to_dict()

        id = self.id

        is_actor = self.is_actor

        workflow = self.workflow

        data_withheld = self.data_withheld

        labels: dict[str, Any] | Unset = UNSET
        if not isinstance(self.labels, Unset):
            labels = self.labels.to_dict()

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "created_at": created_at,
                "data": data,
                "id": id,
                "is_actor": is_actor,
                "workflow": workflow,
            }
        )
        if data_withheld is not UNSET:
            field_dict["data_withheld"] = data_withheld
        if labels is not UNSET:
            field_dict["labels"] = labels

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.exported_workflow_trigger_data import ExportedWorkflowTriggerData  # noqa: PLC0415
        from ..models.exported_workflow_trigger_labels import ExportedWorkflowTriggerLabels  # noqa: PLC0415

        d = dict(src_dict)
        created_at = datetime.datetime.fromisoformat(d.pop("created_at"))

        data = ExportedWorkflowTriggerData.from_dict(d.pop("data"))

        id = d.pop("id")

        is_actor = d.pop("is_actor")

        workflow = d.pop("workflow")

        data_withheld = d.pop("data_withheld", UNSET)

        _labels = d.pop("labels", UNSET)
        labels: ExportedWorkflowTriggerLabels | Unset
        if isinstance(_labels, Unset):
            labels = UNSET
        else:
            labels = ExportedWorkflowTriggerLabels.from_dict(_labels)

        exported_workflow_trigger = cls(
            created_at=created_at,
            data=data,
            id=id,
            is_actor=is_actor,
            workflow=workflow,
            data_withheld=data_withheld,
            labels=labels,
        )

        exported_workflow_trigger.additional_properties = d
        return exported_workflow_trigger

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
