from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar, cast

from attrs import define as _attrs_define

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.switches import Switches


T = TypeVar("T", bound="RowOnly")


@_attrs_define
class RowOnly:
    """Settings that apply to one row of a screen: a category, or a class's messages without a category. `all` is not
    allowed.

        Attributes:
            all_ (bool | Unset): Applies to every channel that is not set individually.
            apns (bool | Unset):
            chat (bool | Unset):
            email (bool | Unset):
            expo (bool | Unset): If unset, Expo follows `apns` and `fcm`: it is off if either of them is.
            fcm (bool | Unset):
            inbox (bool | Unset):
            push (bool | Unset): Sets `apns`, `fcm` and `web_push`. Responses show those three fields instead.
            replaces (Switches | Unset): On/off settings by channel. A more specific setting takes precedence, and an
                omitted one falls back to a more
                general one.
            sms (bool | Unset):
            unaffected (list[str] | Unset): The class's categories that an opt-out does not cover. Any other, such as one
                created later, inherits it.
                Defaults to those of the stored opt-out, or else the class's current categories. Not allowed in a `PATCH`.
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
    replaces: Switches | Unset = UNSET
    sms: bool | Unset = UNSET
    unaffected: list[str] | Unset = UNSET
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

        replaces: dict[str, Any] | Unset = UNSET
        if not isinstance(self.replaces, Unset):
            replaces = self.replaces.to_dict()

        sms = self.sms

        unaffected: list[str] | Unset = UNSET
        if not isinstance(self.unaffected, Unset):
            unaffected = self.unaffected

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
        if replaces is not UNSET:
            field_dict["replaces"] = replaces
        if sms is not UNSET:
            field_dict["sms"] = sms
        if unaffected is not UNSET:
            field_dict["unaffected"] = unaffected
        if web_push is not UNSET:
            field_dict["web_push"] = web_push
        if webhook is not UNSET:
            field_dict["webhook"] = webhook
        if whatsapp is not UNSET:
            field_dict["whatsapp"] = whatsapp

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.switches import Switches  # noqa: PLC0415

        d = dict(src_dict)
        all_ = d.pop("all", UNSET)

        apns = d.pop("apns", UNSET)

        chat = d.pop("chat", UNSET)

        email = d.pop("email", UNSET)

        expo = d.pop("expo", UNSET)

        fcm = d.pop("fcm", UNSET)

        inbox = d.pop("inbox", UNSET)

        push = d.pop("push", UNSET)

        _replaces = d.pop("replaces", UNSET)
        replaces: Switches | Unset
        if isinstance(_replaces, Unset):
            replaces = UNSET
        else:
            replaces = Switches.from_dict(_replaces)

        sms = d.pop("sms", UNSET)

        unaffected = cast(list[str], d.pop("unaffected", UNSET))

        web_push = d.pop("web_push", UNSET)

        webhook = d.pop("webhook", UNSET)

        whatsapp = d.pop("whatsapp", UNSET)

        row_only = cls(
            all_=all_,
            apns=apns,
            chat=chat,
            email=email,
            expo=expo,
            fcm=fcm,
            inbox=inbox,
            push=push,
            replaces=replaces,
            sms=sms,
            unaffected=unaffected,
            web_push=web_push,
            webhook=webhook,
            whatsapp=whatsapp,
        )

        return row_only
