from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..types import UNSET, Unset

T = TypeVar("T", bound="HeldCancelled")


@_attrs_define
class HeldCancelled:
    """The result of one cancel call, counted in deliveries.

    Attributes:
        cancelled (int): Deliveries that were cancelled and will not be sent.
        has_more (bool):
        left (int): Deliveries that are still held because their class was not among those named.
        next_cursor (str | Unset): Send as `cursor` to continue. Present when `has_more` is true.
    """

    cancelled: int
    has_more: bool
    left: int
    next_cursor: str | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        cancelled = self.cancelled

        has_more = self.has_more

        left = self.left

        next_cursor = self.next_cursor

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "cancelled": cancelled,
                "has_more": has_more,
                "left": left,
            }
        )
        if next_cursor is not UNSET:
            field_dict["next_cursor"] = next_cursor

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        cancelled = d.pop("cancelled")

        has_more = d.pop("has_more")

        left = d.pop("left")

        next_cursor = d.pop("next_cursor", UNSET)

        held_cancelled = cls(
            cancelled=cancelled,
            has_more=has_more,
            left=left,
            next_cursor=next_cursor,
        )

        held_cancelled.additional_properties = d
        return held_cancelled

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
