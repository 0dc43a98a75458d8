from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..types import UNSET, Unset

T = TypeVar("T", bound="EffectivePreferenceChannels")


@_attrs_define
class EffectivePreferenceChannels:
    """
    Attributes:
        apns (bool | Unset):
        chat (bool | Unset):
        email (bool | Unset):
        expo (bool | Unset): If unset, Expo follows `apns` and `fcm`: it is off if either of them is.
        fcm (bool | Unset):
        inbox (bool | Unset):
        sms (bool | Unset):
        web_push (bool | Unset):
        webhook (bool | Unset):
        whatsapp (bool | Unset):
    """

    apns: bool | Unset = UNSET
    chat: bool | Unset = UNSET
    email: bool | Unset = UNSET
    expo: bool | Unset = UNSET
    fcm: bool | Unset = UNSET
    inbox: bool | Unset = UNSET
    sms: bool | Unset = UNSET
    web_push: bool | Unset = UNSET
    webhook: bool | Unset = UNSET
    whatsapp: bool | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        apns = self.apns

        chat = self.chat

        email = self.email

        expo = self.expo

        fcm = self.fcm

        inbox = self.inbox

        sms = self.sms

        web_push = self.web_push

        webhook = self.webhook

        whatsapp = self.whatsapp

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update({})
        if apns is not UNSET:
            field_dict["apns"] = apns
        if chat is not UNSET:
            field_dict["chat"] = chat
        if email is not UNSET:
            field_dict["email"] = email
        if expo is not UNSET:
            field_dict["expo"] = expo
        if fcm is not UNSET:
            field_dict["fcm"] = fcm
        if inbox is not UNSET:
            field_dict["inbox"] = inbox
        if sms is not UNSET:
            field_dict["sms"] = sms
        if web_push is not UNSET:
            field_dict["web_push"] = web_push
        if webhook is not UNSET:
            field_dict["webhook"] = webhook
        if whatsapp is not UNSET:
            field_dict["whatsapp"] = whatsapp

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        apns = d.pop("apns", UNSET)

        chat = d.pop("chat", UNSET)

        email = d.pop("email", UNSET)

        expo = d.pop("expo", UNSET)

        fcm = d.pop("fcm", UNSET)

        inbox = d.pop("inbox", UNSET)

        sms = d.pop("sms", UNSET)

        web_push = d.pop("web_push", UNSET)

        webhook = d.pop("webhook", UNSET)

        whatsapp = d.pop("whatsapp", UNSET)

        effective_preference_channels = cls(
            apns=apns,
            chat=chat,
            email=email,
            expo=expo,
            fcm=fcm,
            inbox=inbox,
            sms=sms,
            web_push=web_push,
            webhook=webhook,
            whatsapp=whatsapp,
        )

        effective_preference_channels.additional_properties = d
        return effective_preference_channels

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
