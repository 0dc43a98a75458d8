from __future__ import annotations

import datetime
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar, cast

from attrs import define as _attrs_define

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.broadcast_notification_content import BroadcastNotificationContent
    from ..models.broadcast_notification_data import BroadcastNotificationData
    from ..models.broadcast_notification_metadata import BroadcastNotificationMetadata


T = TypeVar("T", bound="BroadcastNotification")


@_attrs_define
class BroadcastNotification:
    """The notification fields that are the same for all rows.

    Attributes:
        app (str | Unset): Sends pushes only to the devices that are registered with this `app`. With `to`, use
            `to.app`.
        brand (str | Unset): The id of the brand to send with. Defaults to the brand named `default`, if there is one.
        category (str | Unset):
        channels (list[str] | Unset):
        class_ (str | Unset):
        collapse (str | Unset):
        content (BroadcastNotificationContent | Unset):
        data (BroadcastNotificationData | Unset):
        expires_at (datetime.datetime | Unset):
        group (str | Unset):
        metadata (BroadcastNotificationMetadata | Unset):
        partial (bool | Unset):
        reference (str | Unset):
        scope (str | Unset):
        template (str | Unset):
        version (int | Unset):
    """

    app: str | Unset = UNSET
    brand: str | Unset = UNSET
    category: str | Unset = UNSET
    channels: list[str] | Unset = UNSET
    class_: str | Unset = UNSET
    collapse: str | Unset = UNSET
    content: BroadcastNotificationContent | Unset = UNSET
    data: BroadcastNotificationData | Unset = UNSET
    expires_at: datetime.datetime | Unset = UNSET
    group: str | Unset = UNSET
    metadata: BroadcastNotificationMetadata | Unset = UNSET
    partial: bool | Unset = UNSET
    reference: str | Unset = UNSET
    scope: str | Unset = UNSET
    template: str | Unset = UNSET
    version: int | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        app = self.app

        brand = self.brand

        category = self.category

        channels: list[str] | Unset = UNSET
        if not isinstance(self.channels, Unset):
            channels = self.channels

        class_ = self.class_

        collapse = self.collapse

        content: dict[str, Any] | Unset = UNSET
        if not isinstance(self.content, Unset):
            content = self.content.to_dict()

        data: dict[str, Any] | Unset = UNSET
        if not isinstance(self.data, Unset):
            data = self.data.to_dict()

        expires_at: str | Unset = UNSET
        if not isinstance(self.expires_at, Unset):
            expires_at = self.expires_at.isoformat()

        group = self.group

        metadata: dict[str, Any] | Unset = UNSET
        if not isinstance(self.metadata, Unset):
            metadata = self.metadata.to_dict()

        partial = self.partial

        reference = self.reference

        scope = self.scope

        template = self.template

        version = self.version

        field_dict: dict[str, Any] = {}

        field_dict.update({})
        if app is not UNSET:
            field_dict["app"] = app
        if brand is not UNSET:
            field_dict["brand"] = brand
        if category is not UNSET:
            field_dict["category"] = category
        if channels is not UNSET:
            field_dict["channels"] = channels
        if class_ is not UNSET:
            field_dict["class"] = class_
        if collapse is not UNSET:
            field_dict["collapse"] = collapse
        if content is not UNSET:
            field_dict["content"] = content
        if data is not UNSET:
            field_dict["data"] = data
        if expires_at is not UNSET:
            field_dict["expires_at"] = expires_at
        if group is not UNSET:
            field_dict["group"] = group
        if metadata is not UNSET:
            field_dict["metadata"] = metadata
        if partial is not UNSET:
            field_dict["partial"] = partial
        if reference is not UNSET:
            field_dict["reference"] = reference
        if scope is not UNSET:
            field_dict["scope"] = scope
        if template is not UNSET:
            field_dict["template"] = template
        if version is not UNSET:
            field_dict["version"] = version

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.broadcast_notification_content import BroadcastNotificationContent  # noqa: PLC0415
        from ..models.broadcast_notification_data import BroadcastNotificationData  # noqa: PLC0415
        from ..models.broadcast_notification_metadata import BroadcastNotificationMetadata  # noqa: PLC0415

        d = dict(src_dict)
        app = d.pop("app", UNSET)

        brand = d.pop("brand", UNSET)

        category = d.pop("category", UNSET)

        channels = cast(list[str], d.pop("channels", UNSET))

        class_ = d.pop("class", UNSET)

        collapse = d.pop("collapse", UNSET)

        _content = d.pop("content", UNSET)
        content: BroadcastNotificationContent | Unset
        if isinstance(_content, Unset):
            content = UNSET
        else:
            content = BroadcastNotificationContent.from_dict(_content)

        _data = d.pop("data", UNSET)
        data: BroadcastNotificationData | Unset
        if isinstance(_data, Unset):
            data = UNSET
        else:
            data = BroadcastNotificationData.from_dict(_data)

        _expires_at = d.pop("expires_at", UNSET)
        expires_at: datetime.datetime | Unset
        if isinstance(_expires_at, Unset):
            expires_at = UNSET
        else:
            expires_at = datetime.datetime.fromisoformat(_expires_at)

        group = d.pop("group", UNSET)

        _metadata = d.pop("metadata", UNSET)
        metadata: BroadcastNotificationMetadata | Unset
        if isinstance(_metadata, Unset):
            metadata = UNSET
        else:
            metadata = BroadcastNotificationMetadata.from_dict(_metadata)

        partial = d.pop("partial", UNSET)

        reference = d.pop("reference", UNSET)

        scope = d.pop("scope", UNSET)

        template = d.pop("template", UNSET)

        version = d.pop("version", UNSET)

        broadcast_notification = cls(
            app=app,
            brand=brand,
            category=category,
            channels=channels,
            class_=class_,
            collapse=collapse,
            content=content,
            data=data,
            expires_at=expires_at,
            group=group,
            metadata=metadata,
            partial=partial,
            reference=reference,
            scope=scope,
            template=template,
            version=version,
        )

        return broadcast_notification
