from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.stored_device import StoredDevice
    from ..models.stored_recipient_attributes import StoredRecipientAttributes


T = TypeVar("T", bound="StoredRecipient")


@_attrs_define
class StoredRecipient:
    """A stored recipient.

    Attributes:
        devices (list[StoredDevice]): The recipient's devices, ordered by id.
        id (str):
        attributes (StoredRecipientAttributes | Unset):
        avatar_url (str | Unset):
        email (str | Unset): The email address, masked.
        locale (str | Unset):
        name (str | Unset):
        phone (str | Unset): The phone number, masked.
        time_zone (str | Unset):
    """

    devices: list[StoredDevice]
    id: str
    attributes: StoredRecipientAttributes | Unset = UNSET
    avatar_url: str | Unset = UNSET
    email: str | Unset = UNSET
    locale: str | Unset = UNSET
    name: str | Unset = UNSET
    phone: str | Unset = UNSET
    time_zone: str | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        devices = []
        for devices_item_data in self.devices:
            devices_item = devices_item_data.to_dict()
            devices.append(devices_item)

        id = self.id

        attributes: dict[str, Any] | Unset = UNSET
        if not isinstance(self.attributes, Unset):
            attributes = self.attributes.to_dict()

        avatar_url = self.avatar_url

        email = self.email

        locale = self.locale

        name = self.name

        phone = self.phone

        time_zone = self.time_zone

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "devices": devices,
                "id": id,
            }
        )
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
        if time_zone is not UNSET:
            field_dict["time_zone"] = time_zone

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.stored_device import StoredDevice  # noqa: PLC0415
        from ..models.stored_recipient_attributes import StoredRecipientAttributes  # noqa: PLC0415

        d = dict(src_dict)
        devices = []
        _devices = d.pop("devices")
        for devices_item_data in _devices:
            devices_item = StoredDevice.from_dict(devices_item_data)

            devices.append(devices_item)

        id = d.pop("id")

        _attributes = d.pop("attributes", UNSET)
        attributes: StoredRecipientAttributes | Unset
        if isinstance(_attributes, Unset):
            attributes = UNSET
        else:
            attributes = StoredRecipientAttributes.from_dict(_attributes)

        avatar_url = d.pop("avatar_url", UNSET)

        email = d.pop("email", UNSET)

        locale = d.pop("locale", UNSET)

        name = d.pop("name", UNSET)

        phone = d.pop("phone", UNSET)

        time_zone = d.pop("time_zone", UNSET)

        stored_recipient = cls(
            devices=devices,
            id=id,
            attributes=attributes,
            avatar_url=avatar_url,
            email=email,
            locale=locale,
            name=name,
            phone=phone,
            time_zone=time_zone,
        )

        stored_recipient.additional_properties = d
        return stored_recipient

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
