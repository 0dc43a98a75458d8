from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar

from attrs import define as _attrs_define

from ..types import UNSET, Unset

T = TypeVar("T", bound="NewInboxToken")


@_attrs_define
class NewInboxToken:
    """
    Attributes:
        brand (str | Unset): Limits the token to this brand's data, and to inbox messages without a brand.
        lasts (str | Unset): The token's lifetime, from `1s` to `1h`. Defaults to `15m`.
    """

    brand: str | Unset = UNSET
    lasts: str | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        brand = self.brand

        lasts = self.lasts

        field_dict: dict[str, Any] = {}

        field_dict.update({})
        if brand is not UNSET:
            field_dict["brand"] = brand
        if lasts is not UNSET:
            field_dict["lasts"] = lasts

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        brand = d.pop("brand", UNSET)

        lasts = d.pop("lasts", UNSET)

        new_inbox_token = cls(
            brand=brand,
            lasts=lasts,
        )

        return new_inbox_token
