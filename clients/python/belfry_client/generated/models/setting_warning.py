from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..types import UNSET, Unset

T = TypeVar("T", bound="SettingWarning")


@_attrs_define
class SettingWarning:
    """
    Attributes:
        key (str):
        message (str):
        serious (bool): Whether `belfry doctor` fails because of it.
        latent (bool | Unset): Present if only `belfry doctor` reports it so far, because it has affected no message and
            may be a step of the set-up.
    """

    key: str
    message: str
    serious: bool
    latent: bool | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        key = self.key

        message = self.message

        serious = self.serious

        latent = self.latent

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "key": key,
                "message": message,
                "serious": serious,
            }
        )
        if latent is not UNSET:
            field_dict["latent"] = latent

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        key = d.pop("key")

        message = d.pop("message")

        serious = d.pop("serious")

        latent = d.pop("latent", UNSET)

        setting_warning = cls(
            key=key,
            message=message,
            serious=serious,
            latent=latent,
        )

        setting_warning.additional_properties = d
        return setting_warning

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
