from __future__ import annotations

import datetime
from collections.abc import Mapping
from typing import Any, TypeVar

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..types import UNSET, Unset

T = TypeVar("T", bound="CodeStatus")


@_attrs_define
class CodeStatus:
    """
    Attributes:
        tries_left (int):
        capped_until (datetime.datetime | Unset): Further requests for a code are rejected until this time.
        locked_until (datetime.datetime | Unset):
        valid_until (datetime.datetime | Unset): When the newest code expires. Absent if there is no valid code.
    """

    tries_left: int
    capped_until: datetime.datetime | Unset = UNSET
    locked_until: datetime.datetime | Unset = UNSET
    valid_until: datetime.datetime | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        tries_left = self.tries_left

        capped_until: str | Unset = UNSET
        if not isinstance(self.capped_until, Unset):
            capped_until = self.capped_until.isoformat()

        locked_until: str | Unset = UNSET
        if not isinstance(self.locked_until, Unset):
            locked_until = self.locked_until.isoformat()

        valid_until: str | Unset = UNSET
        if not isinstance(self.valid_until, Unset):
            valid_until = self.valid_until.isoformat()

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "tries_left": tries_left,
            }
        )
        if capped_until is not UNSET:
            field_dict["capped_until"] = capped_until
        if locked_until is not UNSET:
            field_dict["locked_until"] = locked_until
        if valid_until is not UNSET:
            field_dict["valid_until"] = valid_until

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        tries_left = d.pop("tries_left")

        _capped_until = d.pop("capped_until", UNSET)
        capped_until: datetime.datetime | Unset
        if isinstance(_capped_until, Unset):
            capped_until = UNSET
        else:
            capped_until = datetime.datetime.fromisoformat(_capped_until)

        _locked_until = d.pop("locked_until", UNSET)
        locked_until: datetime.datetime | Unset
        if isinstance(_locked_until, Unset):
            locked_until = UNSET
        else:
            locked_until = datetime.datetime.fromisoformat(_locked_until)

        _valid_until = d.pop("valid_until", UNSET)
        valid_until: datetime.datetime | Unset
        if isinstance(_valid_until, Unset):
            valid_until = UNSET
        else:
            valid_until = datetime.datetime.fromisoformat(_valid_until)

        code_status = cls(
            tries_left=tries_left,
            capped_until=capped_until,
            locked_until=locked_until,
            valid_until=valid_until,
        )

        code_status.additional_properties = d
        return code_status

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
