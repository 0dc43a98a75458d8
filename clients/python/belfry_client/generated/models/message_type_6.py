from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..models.message_type_6_kind import MessageType6Kind, check_message_type_6_kind

T = TypeVar("T", bound="MessageType6")


@_attrs_define
class MessageType6:
    """
    Attributes:
        kind (MessageType6Kind):
        payload (str): JSON text in the format of `content.whatsapp`.
    """

    kind: MessageType6Kind
    payload: str
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        kind: str = self.kind

        payload = self.payload

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "kind": kind,
                "payload": payload,
            }
        )

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        kind = check_message_type_6_kind(d.pop("kind"))

        payload = d.pop("payload")

        message_type_6 = cls(
            kind=kind,
            payload=payload,
        )

        message_type_6.additional_properties = d
        return message_type_6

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
