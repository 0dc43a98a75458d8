from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.audience_rule_attributes import AudienceRuleAttributes


T = TypeVar("T", bound="AudienceRule")


@_attrs_define
class AudienceRule:
    """A selection of stored recipients, as it was requested. Empty for all recipients.

    Attributes:
        attributes (AudienceRuleAttributes | Unset):
        if_ (str | Unset):
        topic (str | Unset):
    """

    attributes: AudienceRuleAttributes | Unset = UNSET
    if_: str | Unset = UNSET
    topic: str | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        attributes: dict[str, Any] | Unset = UNSET
        if not isinstance(self.attributes, Unset):
            attributes = self.attributes.to_dict()

        if_ = self.if_

        topic = self.topic

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update({})
        if attributes is not UNSET:
            field_dict["attributes"] = attributes
        if if_ is not UNSET:
            field_dict["if"] = if_
        if topic is not UNSET:
            field_dict["topic"] = topic

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.audience_rule_attributes import AudienceRuleAttributes  # noqa: PLC0415

        d = dict(src_dict)
        _attributes = d.pop("attributes", UNSET)
        attributes: AudienceRuleAttributes | Unset
        if isinstance(_attributes, Unset):
            attributes = UNSET
        else:
            attributes = AudienceRuleAttributes.from_dict(_attributes)

        if_ = d.pop("if", UNSET)

        topic = d.pop("topic", UNSET)

        audience_rule = cls(
            attributes=attributes,
            if_=if_,
            topic=topic,
        )

        audience_rule.additional_properties = d
        return audience_rule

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
