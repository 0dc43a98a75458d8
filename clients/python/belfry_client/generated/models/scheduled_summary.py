from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..types import UNSET, Unset

T = TypeVar("T", bound="ScheduledSummary")


@_attrs_define
class ScheduledSummary:
    """A summary of the scheduled notification, without addresses or content.

    Attributes:
        class_ (str): Empty if the schedule triggers a workflow, or names only a category.
        brand (str | Unset): The id of its brand.
        category (str | Unset):
        group (str | Unset):
        recipient (str | Unset): Your own id for the recipient.
        reference (str | Unset):
        scope (str | Unset):
        template (str | Unset):
        topic (str | Unset): The topic whose subscribers are notified.
        workflow (str | Unset): The workflow that is triggered.
    """

    class_: str
    brand: str | Unset = UNSET
    category: str | Unset = UNSET
    group: str | Unset = UNSET
    recipient: str | Unset = UNSET
    reference: str | Unset = UNSET
    scope: str | Unset = UNSET
    template: str | Unset = UNSET
    topic: str | Unset = UNSET
    workflow: str | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        class_ = self.class_

        brand = self.brand

        category = self.category

        group = self.group

        recipient = self.recipient

        reference = self.reference

        scope = self.scope

        template = self.template

        topic = self.topic

        workflow = self.workflow

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "class": class_,
            }
        )
        if brand is not UNSET:
            field_dict["brand"] = brand
        if category is not UNSET:
            field_dict["category"] = category
        if group is not UNSET:
            field_dict["group"] = group
        if recipient is not UNSET:
            field_dict["recipient"] = recipient
        if reference is not UNSET:
            field_dict["reference"] = reference
        if scope is not UNSET:
            field_dict["scope"] = scope
        if template is not UNSET:
            field_dict["template"] = template
        if topic is not UNSET:
            field_dict["topic"] = topic
        if workflow is not UNSET:
            field_dict["workflow"] = workflow

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        class_ = d.pop("class")

        brand = d.pop("brand", UNSET)

        category = d.pop("category", UNSET)

        group = d.pop("group", UNSET)

        recipient = d.pop("recipient", UNSET)

        reference = d.pop("reference", UNSET)

        scope = d.pop("scope", UNSET)

        template = d.pop("template", UNSET)

        topic = d.pop("topic", UNSET)

        workflow = d.pop("workflow", UNSET)

        scheduled_summary = cls(
            class_=class_,
            brand=brand,
            category=category,
            group=group,
            recipient=recipient,
            reference=reference,
            scope=scope,
            template=template,
            topic=topic,
            workflow=workflow,
        )

        scheduled_summary.additional_properties = d
        return scheduled_summary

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
