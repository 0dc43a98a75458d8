from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar

from attrs import define as _attrs_define

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.device import Device


T = TypeVar("T", bound="CodeAddresses")


@_attrs_define
class CodeAddresses:
    """Where to send the code. Omitted fields are taken from the stored recipient.

    Attributes:
        app (str | Unset): Sends a push only to the devices of this app.
        devices (list[Device] | Unset):
        email (str | Unset):
        locale (str | Unset):
        phone (str | Unset):
        time_zone (str | Unset):
    """

    app: str | Unset = UNSET
    devices: list[Device] | Unset = UNSET
    email: str | Unset = UNSET
    locale: str | Unset = UNSET
    phone: str | Unset = UNSET
    time_zone: str | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        app = self.app

        devices: list[dict[str, Any]] | Unset = UNSET
        if not isinstance(self.devices, Unset):
            devices = []
            for devices_item_data in self.devices:
                devices_item = devices_item_data.to_dict()
                devices.append(devices_item)

        email = self.email

        locale = self.locale

        phone = self.phone

        time_zone = self.time_zone

        field_dict: dict[str, Any] = {}

        field_dict.update({})
        if app is not UNSET:
            field_dict["app"] = app
        if devices is not UNSET:
            field_dict["devices"] = devices
        if email is not UNSET:
            field_dict["email"] = email
        if locale is not UNSET:
            field_dict["locale"] = locale
        if phone is not UNSET:
            field_dict["phone"] = phone
        if time_zone is not UNSET:
            field_dict["time_zone"] = time_zone

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.device import Device  # noqa: PLC0415

        d = dict(src_dict)
        app = d.pop("app", UNSET)

        _devices = d.pop("devices", UNSET)
        devices: list[Device] | Unset = UNSET
        if _devices is not UNSET:
            devices = []
            for devices_item_data in _devices:
                devices_item = Device.from_dict(devices_item_data)

                devices.append(devices_item)

        email = d.pop("email", UNSET)

        locale = d.pop("locale", UNSET)

        phone = d.pop("phone", UNSET)

        time_zone = d.pop("time_zone", UNSET)

        code_addresses = cls(
            app=app,
            devices=devices,
            email=email,
            locale=locale,
            phone=phone,
            time_zone=time_zone,
        )

        return code_addresses
