from __future__ import annotations

import datetime
from collections.abc import Mapping
from typing import Any, TypeVar, cast

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..types import UNSET, Unset

T = TypeVar("T", bound="RecipientToken")


@_attrs_define
class RecipientToken:
    """
    Attributes:
        can (list[str]):
        expires_at (datetime.datetime):
        recipient (str):
        token (str): Send it as `Authorization: Bearer`, never in a URL.
        app (str | Unset):
        brand (str | Unset):
    """

    can: list[str]
    expires_at: datetime.datetime
    recipient: str
    token: str
    app: str | Unset = UNSET
    brand: str | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        can = self.can

        expires_at = self.expires_at.isoformat()

        recipient = self.recipient

        token = self.token

        app = self.app

        brand = self.brand

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "can": can,
                "expires_at": expires_at,
                "recipient": recipient,
                "token": token,
            }
        )
        if app is not UNSET:
            field_dict["app"] = app
        if brand is not UNSET:
            field_dict["brand"] = brand

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        can = cast(list[str], d.pop("can"))

        expires_at = datetime.datetime.fromisoformat(d.pop("expires_at"))

        recipient = d.pop("recipient")

        token = d.pop("token")

        app = d.pop("app", UNSET)

        brand = d.pop("brand", UNSET)

        recipient_token = cls(
            can=can,
            expires_at=expires_at,
            recipient=recipient,
            token=token,
            app=app,
            brand=brand,
        )

        recipient_token.additional_properties = d
        return recipient_token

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
