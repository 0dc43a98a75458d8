from __future__ import annotations

import datetime
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar, cast

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.workflow_definition import WorkflowDefinition


T = TypeVar("T", bound="WorkflowView")


@_attrs_define
class WorkflowView:
    """One version of a workflow.

    Attributes:
        definition (WorkflowDefinition): A list of steps that runs once for each recipient of a trigger.
        name (str):
        origin (str): Where a version comes from: the API, the server's workflows folder, an earlier version, or a dry
            run.
        version (str): A hash of the definition.
        problems (list[str] | Unset): Templates that are not published, and invalid expressions that an earlier release
            accepted, each with its step.
        updated_at (datetime.datetime | Unset): When a stored workflow last changed.
        updated_by (str | Unset): The API key or dashboard user that changed it.
        warnings (list[str] | Unset): In the response to storing or publishing: steps that cannot work with this
            environment's settings.
    """

    definition: WorkflowDefinition
    name: str
    origin: str
    version: str
    problems: list[str] | Unset = UNSET
    updated_at: datetime.datetime | Unset = UNSET
    updated_by: str | Unset = UNSET
    warnings: list[str] | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        definition = self.definition.to_dict()

        name = self.name

        origin = self.origin

        version = self.version

        problems: list[str] | Unset = UNSET
        if not isinstance(self.problems, Unset):
            problems = self.problems

        updated_at: str | Unset = UNSET
        if not isinstance(self.updated_at, Unset):
            updated_at = self.updated_at.isoformat()

        updated_by = self.updated_by

        warnings: list[str] | Unset = UNSET
        if not isinstance(self.warnings, Unset):
            warnings = self.warnings

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "definition": definition,
                "name": name,
                "origin": origin,
                "version": version,
            }
        )
        if problems is not UNSET:
            field_dict["problems"] = problems
        if updated_at is not UNSET:
            field_dict["updated_at"] = updated_at
        if updated_by is not UNSET:
            field_dict["updated_by"] = updated_by
        if warnings is not UNSET:
            field_dict["warnings"] = warnings

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.workflow_definition import WorkflowDefinition  # noqa: PLC0415

        d = dict(src_dict)
        definition = WorkflowDefinition.from_dict(d.pop("definition"))

        name = d.pop("name")

        origin = d.pop("origin")

        version = d.pop("version")

        problems = cast(list[str], d.pop("problems", UNSET))

        _updated_at = d.pop("updated_at", UNSET)
        updated_at: datetime.datetime | Unset
        if isinstance(_updated_at, Unset):
            updated_at = UNSET
        else:
            updated_at = datetime.datetime.fromisoformat(_updated_at)

        updated_by = d.pop("updated_by", UNSET)

        warnings = cast(list[str], d.pop("warnings", UNSET))

        workflow_view = cls(
            definition=definition,
            name=name,
            origin=origin,
            version=version,
            problems=problems,
            updated_at=updated_at,
            updated_by=updated_by,
            warnings=warnings,
        )

        workflow_view.additional_properties = d
        return workflow_view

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
