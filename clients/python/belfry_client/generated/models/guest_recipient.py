from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar, cast

from attrs import define as _attrs_define

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.guest_recipient_attributes_type_0 import GuestRecipientAttributesType0


T = TypeVar("T", bound="GuestRecipient")


@_attrs_define
class GuestRecipient:
    """Someone who has no ID yet, and is left out of broadcasts to stored recipients.

    Attributes:
        email (None | str): `ann@example.com` or `Ann Lee <ann@example.com>`. Internationalized names are accepted.
        attributes (GuestRecipientAttributesType0 | None | Unset): Custom attributes, used to select broadcast
            audiences. At most 100 and 32 KiB, with names of 1 to 64
            characters and values of up to 2,000. Numbers and booleans are stored and returned as text.
        avatar_url (None | str | Unset): The URL of the recipient's picture.
        locale (None | str | Unset): A language tag.
        name (None | str | Unset): The display name, for templates and an email's To header.
        phone (None | str | Unset): A phone number in E.164 format.
        sequence (int | None | Unset): Orders the writes of this profile, such as the user's `updated_at` in
            milliseconds. A field that was set or
            removed with a higher one stays as it is. Unrelated to a trigger's own `sequence`.
        time_zone (None | str | Unset): An IANA time zone.
    """

    email: None | str
    attributes: GuestRecipientAttributesType0 | None | Unset = UNSET
    avatar_url: None | str | Unset = UNSET
    locale: None | str | Unset = UNSET
    name: None | str | Unset = UNSET
    phone: None | str | Unset = UNSET
    sequence: int | None | Unset = UNSET
    time_zone: None | str | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        from ..models.guest_recipient_attributes_type_0 import GuestRecipientAttributesType0  # noqa: PLC0415

        email: None | str
        email = self.email

        attributes: dict[str, Any] | None | Unset
        if isinstance(self.attributes, Unset):
            attributes = UNSET
        elif isinstance(self.attributes, GuestRecipientAttributesType0):
            attributes = self.attributes.to_dict()
        else:
            attributes = self.attributes

        avatar_url: None | str | Unset
        if isinstance(self.avatar_url, Unset):
            avatar_url = UNSET
        else:
            avatar_url = self.avatar_url

        locale: None | str | Unset
        if isinstance(self.locale, Unset):
            locale = UNSET
        else:
            locale = self.locale

        name: None | str | Unset
        if isinstance(self.name, Unset):
            name = UNSET
        else:
            name = self.name

        phone: None | str | Unset
        if isinstance(self.phone, Unset):
            phone = UNSET
        else:
            phone = self.phone

        sequence: int | None | Unset
        if isinstance(self.sequence, Unset):
            sequence = UNSET
        else:
            sequence = self.sequence

        time_zone: None | str | Unset
        if isinstance(self.time_zone, Unset):
            time_zone = UNSET
        else:
            time_zone = self.time_zone

        field_dict: dict[str, Any] = {}

        field_dict.update(
            {
                "email": email,
            }
        )
        if attributes is not UNSET:
            field_dict["attributes"] = attributes
        if avatar_url is not UNSET:
            field_dict["avatar_url"] = avatar_url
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
        from ..models.guest_recipient_attributes_type_0 import GuestRecipientAttributesType0  # noqa: PLC0415

        d = dict(src_dict)

        def _parse_email(data: object) -> None | str:
            if data is None:
                return data
            return cast(None | str, data)

        email = _parse_email(d.pop("email"))

        def _parse_attributes(data: object) -> GuestRecipientAttributesType0 | None | Unset:
            if data is None:
                return data
            if isinstance(data, Unset):
                return data
            try:
                if not isinstance(data, dict):
                    raise TypeError()
                attributes_type_0 = GuestRecipientAttributesType0.from_dict(data)

                return attributes_type_0
            except TypeError, ValueError, AttributeError, KeyError:
                pass
            return cast(GuestRecipientAttributesType0 | None | Unset, data)

        attributes = _parse_attributes(d.pop("attributes", UNSET))

        def _parse_avatar_url(data: object) -> None | str | Unset:
            if data is None:
                return data
            if isinstance(data, Unset):
                return data
            return cast(None | str | Unset, data)

        avatar_url = _parse_avatar_url(d.pop("avatar_url", UNSET))

        def _parse_locale(data: object) -> None | str | Unset:
            if data is None:
                return data
            if isinstance(data, Unset):
                return data
            return cast(None | str | Unset, data)

        locale = _parse_locale(d.pop("locale", UNSET))

        def _parse_name(data: object) -> None | str | Unset:
            if data is None:
                return data
            if isinstance(data, Unset):
                return data
            return cast(None | str | Unset, data)

        name = _parse_name(d.pop("name", UNSET))

        def _parse_phone(data: object) -> None | str | Unset:
            if data is None:
                return data
            if isinstance(data, Unset):
                return data
            return cast(None | str | Unset, data)

        phone = _parse_phone(d.pop("phone", UNSET))

        def _parse_sequence(data: object) -> int | None | Unset:
            if data is None:
                return data
            if isinstance(data, Unset):
                return data
            return cast(int | None | Unset, data)

        sequence = _parse_sequence(d.pop("sequence", UNSET))

        def _parse_time_zone(data: object) -> None | str | Unset:
            if data is None:
                return data
            if isinstance(data, Unset):
                return data
            return cast(None | str | Unset, data)

        time_zone = _parse_time_zone(d.pop("time_zone", UNSET))

        guest_recipient = cls(
            email=email,
            attributes=attributes,
            avatar_url=avatar_url,
            locale=locale,
            name=name,
            phone=phone,
            sequence=sequence,
            time_zone=time_zone,
        )

        return guest_recipient
