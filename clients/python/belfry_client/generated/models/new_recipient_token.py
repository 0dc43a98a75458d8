from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar, cast

from attrs import define as _attrs_define

from ..types import UNSET, Unset

T = TypeVar("T", bound="NewRecipientToken")


@_attrs_define
class NewRecipientToken:
    """
    Attributes:
        can (list[str]): What the token may read and change.
        app (str | Unset): Limits the token to this app's devices, and to the inbox messages for it or for all apps.
            `devices` requires it.
        brand (str | Unset): Limits the token to this brand's data, and to inbox messages without a brand.
        lasts (str | Unset): The token's lifetime, from `1s` to `1h`. Defaults to `15m`.
    """

    can: list[str]
    app: str | Unset = UNSET
    brand: str | Unset = UNSET
    lasts: str | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        can = self.can

        app = self.app

        brand = self.brand

        lasts = self.lasts

        field_dict: dict[str, Any] = {}

        field_dict.update(
            {
                "can": can,
            }
        )
        if app is not UNSET:
            field_dict["app"] = app
        if brand is not UNSET:
            field_dict["brand"] = brand
        if lasts is not UNSET:
            field_dict["lasts"] = lasts

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        can = cast(list[str], d.pop("can"))

        app = d.pop("app", UNSET)

        brand = d.pop("brand", UNSET)

        lasts = d.pop("lasts", UNSET)

        new_recipient_token = cls(
            can=can,
            app=app,
            brand=brand,
            lasts=lasts,
        )

        return new_recipient_token
