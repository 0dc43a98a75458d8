from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar, cast

from attrs import define as _attrs_define

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.alternative import Alternative
    from ..models.attachment import Attachment
    from ..models.content_headers import ContentHeaders
    from ..models.content_whatsapp import ContentWhatsapp
    from ..models.push import Push
    from ..models.raw_header import RawHeader


T = TypeVar("T", bound="Content")


@_attrs_define
class Content:
    """Message content given directly in the request. Each channel needs its own fields: email needs `subject` and `text`
    or `html`, SMS needs `sms`, devices need `push`, and webhooks need `webhook`.

        Attributes:
            alternatives (list[Alternative] | Unset): Further forms of the email's body beside `text` and `html`, such as a
                calendar invitation or AMP.
            attachments (list[Attachment] | Unset): At most 10 MiB in total after decoding.
            bcc (list[str] | Unset):
            cc (list[str] | Unset): Each copy is a separate delivery. One to the recipient's own address is dropped.
            from_ (str | Unset): The sender. Defaults to the provider's configured sender.
            headers (ContentHeaders | Unset): At most 50 headers, by name. Headers that Belfry sets itself (From, To,
                Subject, Date, Message-ID, Content-* and
                the like) are not allowed.
            html (str | Unset):
            push (Push | Unset): A push notification. Requires at least one of `title`, `body`, `data` or a platform-
                specific part. It becomes APNs'
                `aps`, FCM's message, or for web push the JSON that the service worker receives. Belfry adds a per-delivery
                `belfry`
                object (`id`, and `seen` for `POST /v1/deliveries/{id}/seen`); for FCM, these are `belfry_id` and `belfry_seen`
                in
                the data. The whole payload may be at most 4096 bytes for APNs and FCM (5120 for VoIP) and 3993 for web push.
            raw_headers (list[RawHeader] | Unset): Email headers that are written after `headers`, in this order. A name may
                repeat, and an ASCII value is written
                as given, so it may contain RFC 2047 encoded words.
            reply_to (list[str] | Unset):
            sms (str | Unset):
            subject (str | Unset):
            text (str | Unset):
            webhook (Any | Unset): Any JSON; sent byte for byte as written here.
            whatsapp (ContentWhatsapp | Unset): Either `text`, or an approved template: `template` and `language` for Meta,
                `content_sid` for Twilio. A
                template takes `parameters` (a list or an object of strings) and Meta's `components`, or a login `code`.
    """

    alternatives: list[Alternative] | Unset = UNSET
    attachments: list[Attachment] | Unset = UNSET
    bcc: list[str] | Unset = UNSET
    cc: list[str] | Unset = UNSET
    from_: str | Unset = UNSET
    headers: ContentHeaders | Unset = UNSET
    html: str | Unset = UNSET
    push: Push | Unset = UNSET
    raw_headers: list[RawHeader] | Unset = UNSET
    reply_to: list[str] | Unset = UNSET
    sms: str | Unset = UNSET
    subject: str | Unset = UNSET
    text: str | Unset = UNSET
    webhook: Any | Unset = UNSET
    whatsapp: ContentWhatsapp | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        alternatives: list[dict[str, Any]] | Unset = UNSET
        if not isinstance(self.alternatives, Unset):
            alternatives = []
            for alternatives_item_data in self.alternatives:
                alternatives_item = alternatives_item_data.to_dict()
                alternatives.append(alternatives_item)

        attachments: list[dict[str, Any]] | Unset = UNSET
        if not isinstance(self.attachments, Unset):
            attachments = []
            for attachments_item_data in self.attachments:
                attachments_item = attachments_item_data.to_dict()
                attachments.append(attachments_item)

        bcc: list[str] | Unset = UNSET
        if not isinstance(self.bcc, Unset):
            bcc = self.bcc

        cc: list[str] | Unset = UNSET
        if not isinstance(self.cc, Unset):
            cc = self.cc

        from_ = self.from_

        headers: dict[str, Any] | Unset = UNSET
        if not isinstance(self.headers, Unset):
            headers = self.headers.to_dict()

        html = self.html

        push: dict[str, Any] | Unset = UNSET
        if not isinstance(self.push, Unset):
            push = self.push.to_dict()

        raw_headers: list[dict[str, Any]] | Unset = UNSET
        if not isinstance(self.raw_headers, Unset):
            raw_headers = []
            for raw_headers_item_data in self.raw_headers:
                raw_headers_item = raw_headers_item_data.to_dict()
                raw_headers.append(raw_headers_item)

        reply_to: list[str] | Unset = UNSET
        if not isinstance(self.reply_to, Unset):
            reply_to = self.reply_to

        sms = self.sms

        subject = self.subject

        text = self.text

        webhook = self.webhook

        whatsapp: dict[str, Any] | Unset = UNSET
        if not isinstance(self.whatsapp, Unset):
            whatsapp = self.whatsapp.to_dict()

        field_dict: dict[str, Any] = {}

        field_dict.update({})
        if alternatives is not UNSET:
            field_dict["alternatives"] = alternatives
        if attachments is not UNSET:
            field_dict["attachments"] = attachments
        if bcc is not UNSET:
            field_dict["bcc"] = bcc
        if cc is not UNSET:
            field_dict["cc"] = cc
        if from_ is not UNSET:
            field_dict["from"] = from_
        if headers is not UNSET:
            field_dict["headers"] = headers
        if html is not UNSET:
            field_dict["html"] = html
        if push is not UNSET:
            field_dict["push"] = push
        if raw_headers is not UNSET:
            field_dict["raw_headers"] = raw_headers
        if reply_to is not UNSET:
            field_dict["reply_to"] = reply_to
        if sms is not UNSET:
            field_dict["sms"] = sms
        if subject is not UNSET:
            field_dict["subject"] = subject
        if text is not UNSET:
            field_dict["text"] = text
        if webhook is not UNSET:
            field_dict["webhook"] = webhook
        if whatsapp is not UNSET:
            field_dict["whatsapp"] = whatsapp

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.alternative import Alternative  # noqa: PLC0415
        from ..models.attachment import Attachment  # noqa: PLC0415
        from ..models.content_headers import ContentHeaders  # noqa: PLC0415
        from ..models.content_whatsapp import ContentWhatsapp  # noqa: PLC0415
        from ..models.push import Push  # noqa: PLC0415
        from ..models.raw_header import RawHeader  # noqa: PLC0415

        d = dict(src_dict)
        _alternatives = d.pop("alternatives", UNSET)
        alternatives: list[Alternative] | Unset = UNSET
        if _alternatives is not UNSET:
            alternatives = []
            for alternatives_item_data in _alternatives:
                alternatives_item = Alternative.from_dict(alternatives_item_data)

                alternatives.append(alternatives_item)

        _attachments = d.pop("attachments", UNSET)
        attachments: list[Attachment] | Unset = UNSET
        if _attachments is not UNSET:
            attachments = []
            for attachments_item_data in _attachments:
                attachments_item = Attachment.from_dict(attachments_item_data)

                attachments.append(attachments_item)

        bcc = cast(list[str], d.pop("bcc", UNSET))

        cc = cast(list[str], d.pop("cc", UNSET))

        from_ = d.pop("from", UNSET)

        _headers = d.pop("headers", UNSET)
        headers: ContentHeaders | Unset
        if isinstance(_headers, Unset):
            headers = UNSET
        else:
            headers = ContentHeaders.from_dict(_headers)

        html = d.pop("html", UNSET)

        _push = d.pop("push", UNSET)
        push: Push | Unset
        if isinstance(_push, Unset):
            push = UNSET
        else:
            push = Push.from_dict(_push)

        _raw_headers = d.pop("raw_headers", UNSET)
        raw_headers: list[RawHeader] | Unset = UNSET
        if _raw_headers is not UNSET:
            raw_headers = []
            for raw_headers_item_data in _raw_headers:
                raw_headers_item = RawHeader.from_dict(raw_headers_item_data)

                raw_headers.append(raw_headers_item)

        reply_to = cast(list[str], d.pop("reply_to", UNSET))

        sms = d.pop("sms", UNSET)

        subject = d.pop("subject", UNSET)

        text = d.pop("text", UNSET)

        webhook = d.pop("webhook", UNSET)

        _whatsapp = d.pop("whatsapp", UNSET)
        whatsapp: ContentWhatsapp | Unset
        if isinstance(_whatsapp, Unset):
            whatsapp = UNSET
        else:
            whatsapp = ContentWhatsapp.from_dict(_whatsapp)

        content = cls(
            alternatives=alternatives,
            attachments=attachments,
            bcc=bcc,
            cc=cc,
            from_=from_,
            headers=headers,
            html=html,
            push=push,
            raw_headers=raw_headers,
            reply_to=reply_to,
            sms=sms,
            subject=subject,
            text=text,
            webhook=webhook,
            whatsapp=whatsapp,
        )

        return content
