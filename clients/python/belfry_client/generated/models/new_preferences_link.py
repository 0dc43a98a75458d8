from __future__ import annotations

import datetime
from collections.abc import Mapping
from typing import Any, TypeVar

from attrs import define as _attrs_define

from ..types import UNSET, Unset

T = TypeVar("T", bound="NewPreferencesLink")


@_attrs_define
class NewPreferencesLink:
    """Options for a new preferences link.

    Attributes:
        brand (str | Unset): The id of the brand that the page shows. Defaults to the brand named `default`, if there is
            one.
            For a workspace, the page changes the settings in it.
        locale (str | Unset): The page's language, as a language tag. Defaults to the browser's preferred language.
        until (datetime.datetime | Unset): When the link expires: at most 180 days from now. Defaults to one day from
            now.
    """

    brand: str | Unset = UNSET
    locale: str | Unset = UNSET
    until: datetime.datetime | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        brand = self.brand

        locale = self.locale

        until: str | Unset = UNSET
        if not isinstance(self.until, Unset):
            until = self.until.isoformat()

        field_dict: dict[str, Any] = {}

        field_dict.update({})
        if brand is not UNSET:
            field_dict["brand"] = brand
        if locale is not UNSET:
            field_dict["locale"] = locale
        if until is not UNSET:
            field_dict["until"] = until

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        brand = d.pop("brand", UNSET)

        locale = d.pop("locale", UNSET)

        _until = d.pop("until", UNSET)
        until: datetime.datetime | Unset
        if isinstance(_until, Unset):
            until = UNSET
        else:
            until = datetime.datetime.fromisoformat(_until)

        new_preferences_link = cls(
            brand=brand,
            locale=locale,
            until=until,
        )

        return new_preferences_link
