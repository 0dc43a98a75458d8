from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar

from attrs import define as _attrs_define

from ..types import UNSET, Unset

T = TypeVar("T", bound="Switches")


@_attrs_define
class Switches:
    """On/off settings by channel. A more specific setting takes precedence, and an omitted one falls back to a more
    general one.

        Attributes:
            all_ (bool | Unset): Applies to every channel that is not set individually.
            apns (bool | Unset):
            chat (bool | Unset):
            email (bool | Unset):
            expo (bool | Unset): If unset, Expo follows `apns` and `fcm`: it is off if either of them is.
            fcm (bool | Unset):
            inbox (bool | Unset):
            push (bool | Unset): Sets `apns`, `fcm` and `web_push`. Responses show those three fields instead.
            sms (bool | Unset):
            web_push (bool | Unset):
            webhook (bool | Unset):
            whatsapp (bool | Unset):
    """

    all_: bool | Unset = UNSET
    apns: bool | Unset = UNSET
    chat: bool | Unset = UNSET
    email: bool | Unset = UNSET
    expo: bool | Unset = UNSET
    fcm: bool | Unset = UNSET
    inbox: bool | Unset = UNSET
    push: bool | Unset = UNSET
    sms: bool | Unset = UNSET
    web_push: bool | Unset = UNSET
    webhook: bool | Unset = UNSET
    whatsapp: bool | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        all_ = self.all_

        apns = self.apns

        chat = self.chat

        email = self.email

        expo = self.expo

        fcm = self.fcm

        inbox = self.inbox

        push = self.push

        sms = self.sms

        web_push = self.web_push

        webhook = self.webhook

        whatsapp = self.whatsapp

        field_dict: dict[str, Any] = {}

        field_dict.update({})
        if all_ is not UNSET:
            field_dict["all"] = all_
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
        if push is not UNSET:
            field_dict["push"] = push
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
        all_ = d.pop("all", UNSET)

        apns = d.pop("apns", UNSET)

        chat = d.pop("chat", UNSET)

        email = d.pop("email", UNSET)

        expo = d.pop("expo", UNSET)

        fcm = d.pop("fcm", UNSET)

        inbox = d.pop("inbox", UNSET)

        push = d.pop("push", UNSET)

        sms = d.pop("sms", UNSET)

        web_push = d.pop("web_push", UNSET)

        webhook = d.pop("webhook", UNSET)

        whatsapp = d.pop("whatsapp", UNSET)

        switches = cls(
            all_=all_,
            apns=apns,
            chat=chat,
            email=email,
            expo=expo,
            fcm=fcm,
            inbox=inbox,
            push=push,
            sms=sms,
            web_push=web_push,
            webhook=webhook,
            whatsapp=whatsapp,
        )

        return switches
