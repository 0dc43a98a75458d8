from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar, cast

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..types import UNSET, Unset

T = TypeVar("T", bound="NewRecipientToken")


@_attrs_define
class NewRecipientToken:
    """
    Attributes:
        can (list[str]):
        lasts (str | Unset):
    """

    can: list[str]
    lasts: str | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        can = self.can

        lasts = self.lasts

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "can": can,
            }
        )
        if lasts is not UNSET:
            field_dict["lasts"] = lasts

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        can = cast(list[str], d.pop("can"))

        lasts = d.pop("lasts", UNSET)

        new_recipient_token = cls(
            can=can,
            lasts=lasts,
        )

        new_recipient_token.additional_properties = d
        return new_recipient_token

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
