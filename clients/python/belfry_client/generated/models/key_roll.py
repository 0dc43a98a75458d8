from __future__ import annotations

import datetime
from collections.abc import Mapping
from typing import Any, TypeVar

from attrs import define as _attrs_define

from ..types import UNSET, Unset

T = TypeVar("T", bound="KeyRoll")


@_attrs_define
class KeyRoll:
    """
    Attributes:
        expires_at (datetime.datetime | Unset): When the new key stops working. By default, it has the lifetime that the
            old key had.
        overlap (str | Unset): How long the old key keeps working, from `0s` to `90d`. Defaults to `24h`. It never
            outlives its own expiry.
        same_as (str | Unset): The key that this roll has created in another region, to use it here too. Requires an
            operator key.
    """

    expires_at: datetime.datetime | Unset = UNSET
    overlap: str | Unset = UNSET
    same_as: str | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        expires_at: str | Unset = UNSET
        if not isinstance(self.expires_at, Unset):
            expires_at = self.expires_at.isoformat()

        overlap = self.overlap

        same_as = self.same_as

        field_dict: dict[str, Any] = {}

        field_dict.update({})
        if expires_at is not UNSET:
            field_dict["expires_at"] = expires_at
        if overlap is not UNSET:
            field_dict["overlap"] = overlap
        if same_as is not UNSET:
            field_dict["same_as"] = same_as

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        _expires_at = d.pop("expires_at", UNSET)
        expires_at: datetime.datetime | Unset
        if isinstance(_expires_at, Unset):
            expires_at = UNSET
        else:
            expires_at = datetime.datetime.fromisoformat(_expires_at)

        overlap = d.pop("overlap", UNSET)

        same_as = d.pop("same_as", UNSET)

        key_roll = cls(
            expires_at=expires_at,
            overlap=overlap,
            same_as=same_as,
        )

        return key_roll
