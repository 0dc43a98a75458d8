from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..types import UNSET, Unset

T = TypeVar("T", bound="AudienceColumn")


@_attrs_define
class AudienceColumn:
    """How a column of the audience was understood. One with neither `field` nor `variable` is not used.

    Attributes:
        name (str):
        field (str | Unset): `id`, or the member of `to` that the column fills.
        variable (str | Unset): The template variable that the column fills.
    """

    name: str
    field: str | Unset = UNSET
    variable: str | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        name = self.name

        field = self.field

        variable = self.variable

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "name": name,
            }
        )
        if field is not UNSET:
            field_dict["field"] = field
        if variable is not UNSET:
            field_dict["variable"] = variable

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        name = d.pop("name")

        field = d.pop("field", UNSET)

        variable = d.pop("variable", UNSET)

        audience_column = cls(
            name=name,
            field=field,
            variable=variable,
        )

        audience_column.additional_properties = d
        return audience_column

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
