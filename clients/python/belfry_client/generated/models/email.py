from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar, cast

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.mailbox import Mailbox
    from ..models.sent_alternative import SentAlternative
    from ..models.sent_attachment import SentAttachment


T = TypeVar("T", bound="Email")


@_attrs_define
class Email:
    """
    Attributes:
        attachments (list[SentAttachment]):
        cc (list[Mailbox]):
        headers (list[list[str]]): Name and value pairs, in order.
        reply_to (list[Mailbox]):
        subject (str):
        text (str):
        to (list[Mailbox]):
        alternatives (list[SentAlternative] | Unset):
        from_ (Mailbox | Unset):
        html (str | Unset):
    """

    attachments: list[SentAttachment]
    cc: list[Mailbox]
    headers: list[list[str]]
    reply_to: list[Mailbox]
    subject: str
    text: str
    to: list[Mailbox]
    alternatives: list[SentAlternative] | Unset = UNSET
    from_: Mailbox | Unset = UNSET
    html: str | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        attachments = []
        for attachments_item_data in self.attachments:
            attachments_item = attachments_item_data.to_dict()
            attachments.append(attachments_item)

        cc = []
        for cc_item_data in self.cc:
            cc_item = cc_item_data.to_dict()
            cc.append(cc_item)

        headers = []
        for headers_item_data in self.headers:
            headers_item = headers_item_data

            headers.append(headers_item)

        reply_to = []
        for reply_to_item_data in self.reply_to:
            reply_to_item = reply_to_item_data.to_dict()
            reply_to.append(reply_to_item)

        subject = self.subject

        text = self.text

        to = []
        for to_item_data in self.to:
            to_item = to_item_data.to_dict()
            to.append(to_item)

        alternatives: list[dict[str, Any]] | Unset = UNSET
        if not isinstance(self.alternatives, Unset):
            alternatives = []
            for alternatives_item_data in self.alternatives:
                alternatives_item = alternatives_item_data.to_dict()
                alternatives.append(alternatives_item)

        from_: dict[str, Any] | Unset = UNSET
        if not isinstance(self.from_, Unset):
            from_ = self.from_.to_dict()

        html = self.html

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "attachments": attachments,
                "cc": cc,
                "headers": headers,
                "reply_to": reply_to,
                "subject": subject,
                "text": text,
                "to": to,
            }
        )
        if alternatives is not UNSET:
            field_dict["alternatives"] = alternatives
        if from_ is not UNSET:
            field_dict["from"] = from_
        if html is not UNSET:
            field_dict["html"] = html

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.mailbox import Mailbox  # noqa: PLC0415
        from ..models.sent_alternative import SentAlternative  # noqa: PLC0415
        from ..models.sent_attachment import SentAttachment  # noqa: PLC0415

        d = dict(src_dict)
        attachments = []
        _attachments = d.pop("attachments")
        for attachments_item_data in _attachments:
            attachments_item = SentAttachment.from_dict(attachments_item_data)

            attachments.append(attachments_item)

        cc = []
        _cc = d.pop("cc")
        for cc_item_data in _cc:
            cc_item = Mailbox.from_dict(cc_item_data)

            cc.append(cc_item)

        headers = []
        _headers = d.pop("headers")
        for headers_item_data in _headers:
            headers_item = cast(list[str], headers_item_data)

            headers.append(headers_item)

        reply_to = []
        _reply_to = d.pop("reply_to")
        for reply_to_item_data in _reply_to:
            reply_to_item = Mailbox.from_dict(reply_to_item_data)

            reply_to.append(reply_to_item)

        subject = d.pop("subject")

        text = d.pop("text")

        to = []
        _to = d.pop("to")
        for to_item_data in _to:
            to_item = Mailbox.from_dict(to_item_data)

            to.append(to_item)

        _alternatives = d.pop("alternatives", UNSET)
        alternatives: list[SentAlternative] | Unset = UNSET
        if _alternatives is not UNSET:
            alternatives = []
            for alternatives_item_data in _alternatives:
                alternatives_item = SentAlternative.from_dict(alternatives_item_data)

                alternatives.append(alternatives_item)

        _from_ = d.pop("from", UNSET)
        from_: Mailbox | Unset
        if isinstance(_from_, Unset):
            from_ = UNSET
        else:
            from_ = Mailbox.from_dict(_from_)

        html = d.pop("html", UNSET)

        email = cls(
            attachments=attachments,
            cc=cc,
            headers=headers,
            reply_to=reply_to,
            subject=subject,
            text=text,
            to=to,
            alternatives=alternatives,
            from_=from_,
            html=html,
        )

        email.additional_properties = d
        return email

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
