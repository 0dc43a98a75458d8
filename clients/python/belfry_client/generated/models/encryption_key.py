from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..types import UNSET, Unset

T = TypeVar("T", bound="EncryptionKey")


@_attrs_define
class EncryptionKey:
    """
    Attributes:
        id (str): Identifies the key without revealing it.
        missing (bool):
        records (int): The number of records found that need this key.
        position (int | Unset): The key's position in `encryption.keys_file`, from 1. Absent for the store's own key and
            for a missing one.
    """

    id: str
    missing: bool
    records: int
    position: int | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        id = self.id

        missing = self.missing

        records = self.records

        position = self.position

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "id": id,
                "missing": missing,
                "records": records,
            }
        )
        if position is not UNSET:
            field_dict["position"] = position

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        id = d.pop("id")

        missing = d.pop("missing")

        records = d.pop("records")

        position = d.pop("position", UNSET)

        encryption_key = cls(
            id=id,
            missing=missing,
            records=records,
            position=position,
        )

        encryption_key.additional_properties = d
        return encryption_key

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
