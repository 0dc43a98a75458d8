from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.exported_notification_content import ExportedNotificationContent
    from ..models.exported_notification_to import ExportedNotificationTo
    from ..models.notification import Notification


T = TypeVar("T", bound="ExportedNotification")


@_attrs_define
class ExportedNotification:
    """
    Attributes:
        notification (Notification): A notification and its current state.
        content (ExportedNotificationContent | Unset): The source of the message: `template` with its data, or `inline`.
        to (ExportedNotificationTo | Unset): The unmasked addresses. `to` and `content` are present while the content is
            stored, but never for a login code
            or for a copy of someone else's email.
    """

    notification: Notification
    content: ExportedNotificationContent | Unset = UNSET
    to: ExportedNotificationTo | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        notification = self.notification.to_dict()

        content: dict[str, Any] | Unset = UNSET
        if not isinstance(self.content, Unset):
            content = self.content.to_dict()

        to: dict[str, Any] | Unset = UNSET
        if not isinstance(self.to, Unset):
            to = self.to.to_dict()

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "notification": notification,
            }
        )
        if content is not UNSET:
            field_dict["content"] = content
        if to is not UNSET:
            field_dict["to"] = to

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.exported_notification_content import ExportedNotificationContent  # noqa: PLC0415
        from ..models.exported_notification_to import ExportedNotificationTo  # noqa: PLC0415
        from ..models.notification import Notification  # noqa: PLC0415

        d = dict(src_dict)
        notification = Notification.from_dict(d.pop("notification"))

        _content = d.pop("content", UNSET)
        content: ExportedNotificationContent | Unset
        if isinstance(_content, Unset):
            content = UNSET
        else:
            content = ExportedNotificationContent.from_dict(_content)

        _to = d.pop("to", UNSET)
        to: ExportedNotificationTo | Unset
        if isinstance(_to, Unset):
            to = UNSET
        else:
            to = ExportedNotificationTo.from_dict(_to)

        exported_notification = cls(
            notification=notification,
            content=content,
            to=to,
        )

        exported_notification.additional_properties = d
        return exported_notification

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
