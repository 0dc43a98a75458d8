from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar, cast

from attrs import define as _attrs_define

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.imported_device import ImportedDevice
    from ..models.imported_recipient_attributes_type_0 import ImportedRecipientAttributesType0
    from ..models.preferences import Preferences


T = TypeVar("T", bound="ImportedRecipient")


@_attrs_define
class ImportedRecipient:
    """Changes to a profile. Omitted fields and attributes stay, and `null` removes one.

    Attributes:
        id (str): Your ID for the recipient.
        attributes (ImportedRecipientAttributesType0 | None | Unset): Custom attributes, used to select broadcast
            audiences. At most 100 and 32 KiB, with names of 1 to 64
            characters and values of up to 2,000. Numbers and booleans are stored and returned as text.
        avatar_url (None | str | Unset): The URL of the recipient's picture.
        devices (list[ImportedDevice] | Unset): Devices to add. One whose id or token is stored already is skipped, but
            sets the `app` and `push_type` of
            an imported one.
        email (None | str | Unset): `ann@example.com` or `Ann Lee <ann@example.com>`. Internationalized names are
            accepted.
        first_name_only (bool | Unset): Says that `name` is only a first name, so that a stored name which starts with
            it is kept.
        locale (None | str | Unset): A language tag.
        name (None | str | Unset): The display name, for templates and an email's To header.
        phone (None | str | Unset): A phone number in E.164 format.
        preferences (Preferences | Unset): A recipient's preferences: the general ones, or those in one workspace.
        sequence (int | None | Unset): Orders the writes of this profile, such as the user's `updated_at` in
            milliseconds. A field that was set or
            removed with a higher one stays as it is. Unrelated to a trigger's own `sequence`.
        time_zone (None | str | Unset): An IANA time zone.
    """

    id: str
    attributes: ImportedRecipientAttributesType0 | None | Unset = UNSET
    avatar_url: None | str | Unset = UNSET
    devices: list[ImportedDevice] | Unset = UNSET
    email: None | str | Unset = UNSET
    first_name_only: bool | Unset = UNSET
    locale: None | str | Unset = UNSET
    name: None | str | Unset = UNSET
    phone: None | str | Unset = UNSET
    preferences: Preferences | Unset = UNSET
    sequence: int | None | Unset = UNSET
    time_zone: None | str | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        from ..models.imported_recipient_attributes_type_0 import ImportedRecipientAttributesType0  # noqa: PLC0415

        id = self.id

        attributes: dict[str, Any] | None | Unset
        if isinstance(self.attributes, Unset):
            attributes = UNSET
        elif isinstance(self.attributes, ImportedRecipientAttributesType0):
            attributes = self.attributes.to_dict()
        else:
            attributes = self.attributes

        avatar_url: None | str | Unset
        if isinstance(self.avatar_url, Unset):
            avatar_url = UNSET
        else:
            avatar_url = self.avatar_url

        devices: list[dict[str, Any]] | Unset = UNSET
        if not isinstance(self.devices, Unset):
            devices = []
            for devices_item_data in self.devices:
                devices_item = devices_item_data.to_dict()
                devices.append(devices_item)

        email: None | str | Unset
        if isinstance(self.email, Unset):
            email = UNSET
        else:
            email = self.email

        first_name_only = self.first_name_only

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

        preferences: dict[str, Any] | Unset = UNSET
        if not isinstance(self.preferences, Unset):
            preferences = self.preferences.to_dict()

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
                "id": id,
            }
        )
        if attributes is not UNSET:
            field_dict["attributes"] = attributes
        if avatar_url is not UNSET:
            field_dict["avatar_url"] = avatar_url
        if devices is not UNSET:
            field_dict["devices"] = devices
        if email is not UNSET:
            field_dict["email"] = email
        if first_name_only is not UNSET:
            field_dict["first_name_only"] = first_name_only
        if locale is not UNSET:
            field_dict["locale"] = locale
        if name is not UNSET:
            field_dict["name"] = name
        if phone is not UNSET:
            field_dict["phone"] = phone
        if preferences is not UNSET:
            field_dict["preferences"] = preferences
        if sequence is not UNSET:
            field_dict["sequence"] = sequence
        if time_zone is not UNSET:
            field_dict["time_zone"] = time_zone

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.imported_device import ImportedDevice  # noqa: PLC0415
        from ..models.imported_recipient_attributes_type_0 import ImportedRecipientAttributesType0  # noqa: PLC0415
        from ..models.preferences import Preferences  # noqa: PLC0415

        d = dict(src_dict)
        id = d.pop("id")

        def _parse_attributes(data: object) -> ImportedRecipientAttributesType0 | None | Unset:
            if data is None:
                return data
            if isinstance(data, Unset):
                return data
            try:
                if not isinstance(data, dict):
                    raise TypeError()
                attributes_type_0 = ImportedRecipientAttributesType0.from_dict(data)

                return attributes_type_0
            except TypeError, ValueError, AttributeError, KeyError:
                pass
            return cast(ImportedRecipientAttributesType0 | None | Unset, data)

        attributes = _parse_attributes(d.pop("attributes", UNSET))

        def _parse_avatar_url(data: object) -> None | str | Unset:
            if data is None:
                return data
            if isinstance(data, Unset):
                return data
            return cast(None | str | Unset, data)

        avatar_url = _parse_avatar_url(d.pop("avatar_url", UNSET))

        _devices = d.pop("devices", UNSET)
        devices: list[ImportedDevice] | Unset = UNSET
        if _devices is not UNSET:
            devices = []
            for devices_item_data in _devices:
                devices_item = ImportedDevice.from_dict(devices_item_data)

                devices.append(devices_item)

        def _parse_email(data: object) -> None | str | Unset:
            if data is None:
                return data
            if isinstance(data, Unset):
                return data
            return cast(None | str | Unset, data)

        email = _parse_email(d.pop("email", UNSET))

        first_name_only = d.pop("first_name_only", UNSET)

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

        _preferences = d.pop("preferences", UNSET)
        preferences: Preferences | Unset
        if isinstance(_preferences, Unset):
            preferences = UNSET
        else:
            preferences = Preferences.from_dict(_preferences)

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

        imported_recipient = cls(
            id=id,
            attributes=attributes,
            avatar_url=avatar_url,
            devices=devices,
            email=email,
            first_name_only=first_name_only,
            locale=locale,
            name=name,
            phone=phone,
            preferences=preferences,
            sequence=sequence,
            time_zone=time_zone,
        )

        return imported_recipient
