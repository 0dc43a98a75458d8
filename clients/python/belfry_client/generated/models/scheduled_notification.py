from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar

from attrs import define as _attrs_define

from ..models.channel_asked import ChannelAsked, check_channel_asked
from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.content import Content
    from ..models.recipient import Recipient
    from ..models.scheduled_notification_data import ScheduledNotificationData
    from ..models.scheduled_notification_metadata import ScheduledNotificationMetadata


T = TypeVar("T", bound="ScheduledNotification")


@_attrs_define
class ScheduledNotification:
    """The notification to send on each run. It has the same format as the body of `POST /v1/notifications`, without the
    fields that set the timing or identify the notification. At most 32 KiB.

        Attributes:
            app (str | Unset): Sends pushes only to the devices that are registered with this `app`. With `to`, use
                `to.app`.
            brand (str | Unset): The id of the brand to send with. Defaults to the brand named `default`, if there is one.
            category (str | Unset): The category that the recipient can opt out of, such as `mentions`. It implies its
                class.
            channels (list[ChannelAsked] | Unset): The channels to send on. Defaults to the first of the class's channels
                for which the recipient has an address.
            class_ (str | Unset): A configured class: `code`, `security`, `receipt`, `transactional`, `digest`, `marketing`,
                or one of your own.
                Required unless `category` is set.
            collapse (str | Unset): A collapse key: a later notification with the same key replaces an earlier one on the
                device. It supersedes
                unsent notifications only together with `version`.
            content (Content | Unset): Message content given directly in the request. Each channel needs its own fields:
                email needs `subject` and `text`
                or `html`, SMS needs `sms`, devices need `push`, and webhooks need `webhook`.
            data (ScheduledNotificationData | Unset): The data that the template is rendered with. Numbers keep their full
                precision.
            digest (str | Unset): In a class that batches into digests: notifications with the same value go into the same
                digest.
            group (str | Unset): The group that the notification belongs to, for searching and cancelling.
            metadata (ScheduledNotificationMetadata | Unset): Your own metadata; at most 4 KiB of JSON.
            partial (bool | Unset): Skips those of `channels` on which the recipient has no address, instead of refusing the
                request. The response
                lists them in `skipped_channels`. At least one channel must remain.
            reference (str | Unset): Your own identifier for the notification, for searching.
            scope (str | Unset): What the notification is about, such as `order:42`. Used by caps.
            template (str | Unset): The name of a template.
            to (Recipient | Unset): The recipient and their addresses. At least one address must be usable by a channel.
            version (int | Unset): With `collapse`: an unsent notification to the same address with a lower version ends as
                superseded.
    """

    app: str | Unset = UNSET
    brand: str | Unset = UNSET
    category: str | Unset = UNSET
    channels: list[ChannelAsked] | Unset = UNSET
    class_: str | Unset = UNSET
    collapse: str | Unset = UNSET
    content: Content | Unset = UNSET
    data: ScheduledNotificationData | Unset = UNSET
    digest: str | Unset = UNSET
    group: str | Unset = UNSET
    metadata: ScheduledNotificationMetadata | Unset = UNSET
    partial: bool | Unset = UNSET
    reference: str | Unset = UNSET
    scope: str | Unset = UNSET
    template: str | Unset = UNSET
    to: Recipient | Unset = UNSET
    version: int | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        app = self.app

        brand = self.brand

        category = self.category

        channels: list[str] | Unset = UNSET
        if not isinstance(self.channels, Unset):
            channels = []
            for channels_item_data in self.channels:
                channels_item: str = channels_item_data
                channels.append(channels_item)

        class_ = self.class_

        collapse = self.collapse

        content: dict[str, Any] | Unset = UNSET
        if not isinstance(self.content, Unset):
            content = self.content.to_dict()

        data: dict[str, Any] | Unset = UNSET
        if not isinstance(self.data, Unset):
            data = self.data.to_dict()

        digest = self.digest

        group = self.group

        metadata: dict[str, Any] | Unset = UNSET
        if not isinstance(self.metadata, Unset):
            metadata = self.metadata.to_dict()

        partial = self.partial

        reference = self.reference

        scope = self.scope

        template = self.template

        to: dict[str, Any] | Unset = UNSET
        if not isinstance(self.to, Unset):
            to = self.to.to_dict()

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
        if digest is not UNSET:
            field_dict["digest"] = digest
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
        if to is not UNSET:
            field_dict["to"] = to
        if version is not UNSET:
            field_dict["version"] = version

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.content import Content  # noqa: PLC0415
        from ..models.recipient import Recipient  # noqa: PLC0415
        from ..models.scheduled_notification_data import ScheduledNotificationData  # noqa: PLC0415
        from ..models.scheduled_notification_metadata import ScheduledNotificationMetadata  # noqa: PLC0415

        d = dict(src_dict)
        app = d.pop("app", UNSET)

        brand = d.pop("brand", UNSET)

        category = d.pop("category", UNSET)

        _channels = d.pop("channels", UNSET)
        channels: list[ChannelAsked] | Unset = UNSET
        if _channels is not UNSET:
            channels = []
            for channels_item_data in _channels:
                channels_item = check_channel_asked(channels_item_data)

                channels.append(channels_item)

        class_ = d.pop("class", UNSET)

        collapse = d.pop("collapse", UNSET)

        _content = d.pop("content", UNSET)
        content: Content | Unset
        if isinstance(_content, Unset):
            content = UNSET
        else:
            content = Content.from_dict(_content)

        _data = d.pop("data", UNSET)
        data: ScheduledNotificationData | Unset
        if isinstance(_data, Unset):
            data = UNSET
        else:
            data = ScheduledNotificationData.from_dict(_data)

        digest = d.pop("digest", UNSET)

        group = d.pop("group", UNSET)

        _metadata = d.pop("metadata", UNSET)
        metadata: ScheduledNotificationMetadata | Unset
        if isinstance(_metadata, Unset):
            metadata = UNSET
        else:
            metadata = ScheduledNotificationMetadata.from_dict(_metadata)

        partial = d.pop("partial", UNSET)

        reference = d.pop("reference", UNSET)

        scope = d.pop("scope", UNSET)

        template = d.pop("template", UNSET)

        _to = d.pop("to", UNSET)
        to: Recipient | Unset
        if isinstance(_to, Unset):
            to = UNSET
        else:
            to = Recipient.from_dict(_to)

        version = d.pop("version", UNSET)

        scheduled_notification = cls(
            app=app,
            brand=brand,
            category=category,
            channels=channels,
            class_=class_,
            collapse=collapse,
            content=content,
            data=data,
            digest=digest,
            group=group,
            metadata=metadata,
            partial=partial,
            reference=reference,
            scope=scope,
            template=template,
            to=to,
            version=version,
        )

        return scheduled_notification
