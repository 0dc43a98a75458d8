from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar

from attrs import define as _attrs_define

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.workflow_step import WorkflowStep


T = TypeVar("T", bound="WorkflowDefinition")


@_attrs_define
class WorkflowDefinition:
    """A list of steps that runs once for each recipient of a trigger.

    Attributes:
        category (str | Unset): The category of every `send` step that names none. It implies its class.
        class_ (str | Unset): The class of every `send` step that names neither a class nor a category. Required without
            `category`.
        description (str | Unset):
        steps (list[WorkflowStep] | Unset):
        zone (str | Unset): The IANA time zone of recipients whose own is unknown. Defaults to UTC.
    """

    class_: str | Unset = UNSET
    steps: list[WorkflowStep] | Unset = UNSET
    description: str | Unset = UNSET
    zone: str | Unset = UNSET
    category: str | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        category = self.category

        class_ = self.class_

        description = self.description

        steps: list[dict[str, Any]] | Unset = UNSET
        if not isinstance(self.steps, Unset):
            steps = []
            for steps_item_data in self.steps:
                steps_item = steps_item_data.to_dict()
                steps.append(steps_item)

        zone = self.zone

        field_dict: dict[str, Any] = {}

        field_dict.update({})
        if category is not UNSET:
            field_dict["category"] = category
        if class_ is not UNSET:
            field_dict["class"] = class_
        if description is not UNSET:
            field_dict["description"] = description
        if steps is not UNSET:
            field_dict["steps"] = steps
        if zone is not UNSET:
            field_dict["zone"] = zone

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.workflow_step import WorkflowStep  # noqa: PLC0415

        d = dict(src_dict)
        category = d.pop("category", UNSET)

        class_ = d.pop("class", UNSET)

        description = d.pop("description", UNSET)

        _steps = d.pop("steps", UNSET)
        steps: list[WorkflowStep] | Unset = UNSET
        if _steps is not UNSET:
            steps = []
            for steps_item_data in _steps:
                steps_item = WorkflowStep.from_dict(steps_item_data)

                steps.append(steps_item)

        zone = d.pop("zone", UNSET)

        workflow_definition = cls(
            category=category,
            class_=class_,
            description=description,
            steps=steps,
            zone=zone,
        )

        return workflow_definition
