from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.trigger_data_data import TriggerDataData


T = TypeVar("T", bound="TriggerData")


@_attrs_define
class TriggerData:
    """
    Attributes:
        data (TriggerDataData): The trigger's `data`. Empty if it is withheld.
        data_withheld (bool | Unset): True if the workflow sends a login code, or in a class that keeps no content.
            Nobody can read the data then.
    """

    data: TriggerDataData
    data_withheld: bool | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        data = self.data.to_dict()

        data_withheld = self.data_withheld

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "data": data,
            }
        )
        if data_withheld is not UNSET:
            field_dict["data_withheld"] = data_withheld

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.trigger_data_data import TriggerDataData  # noqa: PLC0415

        d = dict(src_dict)
        data = TriggerDataData.from_dict(d.pop("data"))

        data_withheld = d.pop("data_withheld", UNSET)

        trigger_data = cls(
            data=data,
            data_withheld=data_withheld,
        )

        trigger_data.additional_properties = d
        return trigger_data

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
