from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar, cast

from attrs import define as _attrs_define

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.workflow_step import WorkflowStep


T = TypeVar("T", bound="WorkflowDefinition")


@_attrs_define
class WorkflowDefinition:
    """A list of steps that runs once for each recipient of a trigger.

    Attributes:
        steps (list[WorkflowStep]):
        category (str | Unset): The category of every `send` step that names none. It implies its class.
        class_ (str | Unset): The class of every `send` step that names neither a class nor a category. Defaults to that
            of `category`.
        description (str | Unset):
        exit_on (list[str] | Unset): Events that end the recipient's run at any step, and cancel its unsent messages.
        keep_messages (bool | Unset): Whether cancelling a run spares the messages that it has accepted and that have
            not left yet, such as a receipt.
            Defaults to true, unless a step has `expires_at`. `replace` and `exit_on` always stop them.
        zone (str | Unset): The IANA time zone of recipients whose own is unknown. Defaults to UTC.
    """

    steps: list[WorkflowStep]
    category: str | Unset = UNSET
    class_: str | Unset = UNSET
    description: str | Unset = UNSET
    exit_on: list[str] | Unset = UNSET
    keep_messages: bool | Unset = UNSET
    zone: str | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        steps = []
        for steps_item_data in self.steps:
            steps_item = steps_item_data.to_dict()
            steps.append(steps_item)

        category = self.category

        class_ = self.class_

        description = self.description

        exit_on: list[str] | Unset = UNSET
        if not isinstance(self.exit_on, Unset):
            exit_on = self.exit_on

        keep_messages = self.keep_messages

        zone = self.zone

        field_dict: dict[str, Any] = {}

        field_dict.update(
            {
                "steps": steps,
            }
        )
        if category is not UNSET:
            field_dict["category"] = category
        if class_ is not UNSET:
            field_dict["class"] = class_
        if description is not UNSET:
            field_dict["description"] = description
        if exit_on is not UNSET:
            field_dict["exit_on"] = exit_on
        if keep_messages is not UNSET:
            field_dict["keep_messages"] = keep_messages
        if zone is not UNSET:
            field_dict["zone"] = zone

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.workflow_step import WorkflowStep  # noqa: PLC0415

        d = dict(src_dict)
        steps = []
        _steps = d.pop("steps")
        for steps_item_data in _steps:
            steps_item = WorkflowStep.from_dict(steps_item_data)

            steps.append(steps_item)

        category = d.pop("category", UNSET)

        class_ = d.pop("class", UNSET)

        description = d.pop("description", UNSET)

        exit_on = cast(list[str], d.pop("exit_on", UNSET))

        keep_messages = d.pop("keep_messages", UNSET)

        zone = d.pop("zone", UNSET)

        workflow_definition = cls(
            steps=steps,
            category=category,
            class_=class_,
            description=description,
            exit_on=exit_on,
            keep_messages=keep_messages,
            zone=zone,
        )

        return workflow_definition
