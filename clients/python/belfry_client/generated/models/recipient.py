from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar

from attrs import define as _attrs_define

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.device import Device


T = TypeVar("T", bound="Recipient")


@_attrs_define
class Recipient:
    """The recipient and their addresses. At least one address must be usable by a channel.

    Attributes:
        activity (str | Unset): Sends the push only to the tokens of this Live Activity. It must have `apns.push_type`
            `liveactivity`.
        app (str | Unset): Sends pushes only to the devices that are registered with this `app`. One in `devices` that
            names none gets it.
        chat (str | Unset):
        devices (list[Device] | Unset):
        email (str | Unset): `ann@example.com` or `Ann Lee <ann@example.com>`. Internationalized names are accepted.
        locale (str | Unset): A language tag.
        phone (str | Unset): A phone number in E.164 format.
        recipient (str | Unset): Your own id for the recipient; also the address for the inbox channel.
        time_zone (str | Unset): An IANA time zone.
        webhook (str | Unset): A URL, or `endpoint:` followed by the name of a registered endpoint.
    """

    activity: str | Unset = UNSET
    app: str | Unset = UNSET
    chat: str | Unset = UNSET
    devices: list[Device] | Unset = UNSET
    email: str | Unset = UNSET
    locale: str | Unset = UNSET
    phone: str | Unset = UNSET
    recipient: str | Unset = UNSET
    time_zone: str | Unset = UNSET
    webhook: str | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        activity = self.activity

        app = self.app

        chat = self.chat

        devices: list[dict[str, Any]] | Unset = UNSET
        if not isinstance(self.devices, Unset):
            devices = []
            for devices_item_data in self.devices:
                devices_item = devices_item_data.to_dict()
                devices.append(devices_item)

        email = self.email

        locale = self.locale

        phone = self.phone

        recipient = self.recipient

        time_zone = self.time_zone

        webhook = self.webhook

        field_dict: dict[str, Any] = {}

        field_dict.update({})
        if activity is not UNSET:
            field_dict["activity"] = activity
        if app is not UNSET:
            field_dict["app"] = app
        if chat is not UNSET:
            field_dict["chat"] = chat
        if devices is not UNSET:
            field_dict["devices"] = devices
        if email is not UNSET:
            field_dict["email"] = email
        if locale is not UNSET:
            field_dict["locale"] = locale
        if phone is not UNSET:
            field_dict["phone"] = phone
        if recipient is not UNSET:
            field_dict["recipient"] = recipient
        if time_zone is not UNSET:
            field_dict["time_zone"] = time_zone
        if webhook is not UNSET:
            field_dict["webhook"] = webhook

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.device import Device  # noqa: PLC0415

        d = dict(src_dict)
        activity = d.pop("activity", UNSET)

        app = d.pop("app", UNSET)

        chat = d.pop("chat", UNSET)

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

        recipient = d.pop("recipient", UNSET)

        time_zone = d.pop("time_zone", UNSET)

        webhook = d.pop("webhook", UNSET)

        recipient = cls(
            activity=activity,
            app=app,
            chat=chat,
            devices=devices,
            email=email,
            locale=locale,
            phone=phone,
            recipient=recipient,
            time_zone=time_zone,
            webhook=webhook,
        )

        return recipient
