from __future__ import annotations

import datetime
from collections.abc import Mapping
from typing import Any, TypeVar

from attrs import define as _attrs_define
from attrs import field as _attrs_field

T = TypeVar("T", bound="Remembered")


@_attrs_define
class Remembered:
    """What remains of a notification after its record has been deleted.

    Attributes:
        id (str):
        remembered_until (datetime.datetime):
        state (str): The notification's final state.
    """

    id: str
    remembered_until: datetime.datetime
    state: str
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        id = self.id

        remembered_until = self.remembered_until.isoformat()

        state = self.state

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "id": id,
                "remembered_until": remembered_until,
                "state": state,
            }
        )

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        id = d.pop("id")

        remembered_until = datetime.datetime.fromisoformat(d.pop("remembered_until"))

        state = d.pop("state")

        remembered = cls(
            id=id,
            remembered_until=remembered_until,
            state=state,
        )

        remembered.additional_properties = d
        return remembered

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
