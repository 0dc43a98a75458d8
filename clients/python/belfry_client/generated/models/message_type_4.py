from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..models.message_type_4_kind import MessageType4Kind, check_message_type_4_kind
from ..types import UNSET, Unset

T = TypeVar("T", bound="MessageType4")


@_attrs_define
class MessageType4:
    """
    Attributes:
        kind (MessageType4Kind):
        text (str):
        blocks (str | Unset): The JSON text of the Block Kit blocks that Slack shows instead of `text`.
    """

    kind: MessageType4Kind
    text: str
    blocks: str | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        kind: str = self.kind

        text = self.text

        blocks = self.blocks

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "kind": kind,
                "text": text,
            }
        )
        if blocks is not UNSET:
            field_dict["blocks"] = blocks

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        kind = check_message_type_4_kind(d.pop("kind"))

        text = d.pop("text")

        blocks = d.pop("blocks", UNSET)

        message_type_4 = cls(
            kind=kind,
            text=text,
            blocks=blocks,
        )

        message_type_4.additional_properties = d
        return message_type_4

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
