from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..models.message_type_1_kind import MessageType1Kind, check_message_type_1_kind
from ..types import UNSET, Unset

T = TypeVar("T", bound="MessageType1")


@_attrs_define
class MessageType1:
    """
    Attributes:
        kind (MessageType1Kind):
        text (str):
        from_ (str | Unset): The brand's sender, if it has one.
    """

    kind: MessageType1Kind
    text: str
    from_: str | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        kind: str = self.kind

        text = self.text

        from_ = self.from_

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "kind": kind,
                "text": text,
            }
        )
        if from_ is not UNSET:
            field_dict["from"] = from_

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        kind = check_message_type_1_kind(d.pop("kind"))

        text = d.pop("text")

        from_ = d.pop("from", UNSET)

        message_type_1 = cls(
            kind=kind,
            text=text,
            from_=from_,
        )

        message_type_1.additional_properties = d
        return message_type_1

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
