from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar

from attrs import define as _attrs_define
from attrs import field as _attrs_field

if TYPE_CHECKING:
    from ..models.dead_event_attributes import DeadEventAttributes


T = TypeVar("T", bound="DeadEvent")


@_attrs_define
class DeadEvent:
    """
    Attributes:
        attributes (DeadEventAttributes):
        body (str):
    """

    attributes: DeadEventAttributes
    body: str
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        attributes = self.attributes.to_dict()

        body = self.body

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "attributes": attributes,
                "body": body,
            }
        )

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.dead_event_attributes import DeadEventAttributes  # noqa: PLC0415

        d = dict(src_dict)
        attributes = DeadEventAttributes.from_dict(d.pop("attributes"))

        body = d.pop("body")

        dead_event = cls(
            attributes=attributes,
            body=body,
        )

        dead_event.additional_properties = d
        return dead_event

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
