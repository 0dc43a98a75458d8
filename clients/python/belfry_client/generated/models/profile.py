from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar

from attrs import define as _attrs_define

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.profile_attributes import ProfileAttributes


T = TypeVar("T", bound="Profile")


@_attrs_define
class Profile:
    """A recipient's stored details, excluding devices.

    Attributes:
        attributes (ProfileAttributes | Unset): Custom attributes, used to select broadcast audiences. At most 100 and
            32 KiB, with names of 1 to 64
            characters and values of up to 2,000. Numbers and booleans are stored and returned as text.
        avatar_url (str | Unset): The URL of the recipient's picture.
        email (str | Unset): `ann@example.com` or `Ann Lee <ann@example.com>`. Internationalized names are accepted.
        locale (str | Unset): A language tag.
        name (str | Unset): The display name, for templates and an email's To header.
        phone (str | Unset): A phone number in E.164 format.
        sequence (int | Unset): Orders the writes of this profile, such as the user's `updated_at` in milliseconds. A
            field that was set or
            removed with a higher one stays as it is. Unrelated to a trigger's own `sequence`.
        time_zone (str | Unset): An IANA time zone.
    """

    attributes: ProfileAttributes | Unset = UNSET
    avatar_url: str | Unset = UNSET
    email: str | Unset = UNSET
    locale: str | Unset = UNSET
    name: str | Unset = UNSET
    phone: str | Unset = UNSET
    sequence: int | Unset = UNSET
    time_zone: str | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        attributes: dict[str, Any] | Unset = UNSET
        if not isinstance(self.attributes, Unset):
            attributes = self.attributes.to_dict()

        avatar_url = self.avatar_url

        email = self.email

        locale = self.locale

        name = self.name

        phone = self.phone

        sequence = self.sequence

        time_zone = self.time_zone

        field_dict: dict[str, Any] = {}

        field_dict.update({})
        if attributes is not UNSET:
            field_dict["attributes"] = attributes
        if avatar_url is not UNSET:
            field_dict["avatar_url"] = avatar_url
        if email is not UNSET:
            field_dict["email"] = email
        if locale is not UNSET:
            field_dict["locale"] = locale
        if name is not UNSET:
            field_dict["name"] = name
        if phone is not UNSET:
            field_dict["phone"] = phone
        if sequence is not UNSET:
            field_dict["sequence"] = sequence
        if time_zone is not UNSET:
            field_dict["time_zone"] = time_zone

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.profile_attributes import ProfileAttributes  # noqa: PLC0415

        d = dict(src_dict)
        _attributes = d.pop("attributes", UNSET)
        attributes: ProfileAttributes | Unset
        if isinstance(_attributes, Unset):
            attributes = UNSET
        else:
            attributes = ProfileAttributes.from_dict(_attributes)

        avatar_url = d.pop("avatar_url", UNSET)

        email = d.pop("email", UNSET)

        locale = d.pop("locale", UNSET)

        name = d.pop("name", UNSET)

        phone = d.pop("phone", UNSET)

        sequence = d.pop("sequence", UNSET)

        time_zone = d.pop("time_zone", UNSET)

        profile = cls(
            attributes=attributes,
            avatar_url=avatar_url,
            email=email,
            locale=locale,
            name=name,
            phone=phone,
            sequence=sequence,
            time_zone=time_zone,
        )

        return profile
