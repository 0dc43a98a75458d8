from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.dead_event_attributes import DeadEventAttributes
    from ..models.dead_event_headers import DeadEventHeaders


T = TypeVar("T", bound="DeadEvent")


@_attrs_define
class DeadEvent:
    """
    Attributes:
        attributes (DeadEventAttributes):
        body (str): Empty if the body is not UTF-8. It is then in `body_base64`.
        headers (DeadEventHeaders): Up to 8 KiB of headers. The longest are left out.
        body_base64 (str | Unset):
        message_id (str | Unset):
        subject (str | Unset):
    """

    attributes: DeadEventAttributes
    body: str
    headers: DeadEventHeaders
    body_base64: str | Unset = UNSET
    message_id: str | Unset = UNSET
    subject: str | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        attributes = self.attributes.to_dict()

        body = self.body

        headers = self.headers.to_dict()

        body_base64 = self.body_base64

        message_id = self.message_id

        subject = self.subject

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "attributes": attributes,
                "body": body,
                "headers": headers,
            }
        )
        if body_base64 is not UNSET:
            field_dict["body_base64"] = body_base64
        if message_id is not UNSET:
            field_dict["message_id"] = message_id
        if subject is not UNSET:
            field_dict["subject"] = subject

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.dead_event_attributes import DeadEventAttributes  # noqa: PLC0415
        from ..models.dead_event_headers import DeadEventHeaders  # noqa: PLC0415

        d = dict(src_dict)
        attributes = DeadEventAttributes.from_dict(d.pop("attributes"))

        body = d.pop("body")

        headers = DeadEventHeaders.from_dict(d.pop("headers"))

        body_base64 = d.pop("body_base64", UNSET)

        message_id = d.pop("message_id", UNSET)

        subject = d.pop("subject", UNSET)

        dead_event = cls(
            attributes=attributes,
            body=body,
            headers=headers,
            body_base64=body_base64,
            message_id=message_id,
            subject=subject,
        )

        dead_event.additional_properties = d
        return dead_event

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
