from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar

from attrs import define as _attrs_define
from attrs import field as _attrs_field

T = TypeVar("T", bound="HeldCount")


@_attrs_define
class HeldCount:
    """
    Attributes:
        channel (str):
        class_ (str):
        expired (int): How many of the held deliveries are past their expiry. If released, they end as `expired`.
        held (int):
    """

    channel: str
    class_: str
    expired: int
    held: int
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        channel = self.channel

        class_ = self.class_

        expired = self.expired

        held = self.held

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "channel": channel,
                "class": class_,
                "expired": expired,
                "held": held,
            }
        )

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        channel = d.pop("channel")

        class_ = d.pop("class")

        expired = d.pop("expired")

        held = d.pop("held")

        held_count = cls(
            channel=channel,
            class_=class_,
            expired=expired,
            held=held,
        )

        held_count.additional_properties = d
        return held_count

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
