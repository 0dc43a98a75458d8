from __future__ import annotations

import datetime
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar, cast

from attrs import define as _attrs_define

from ..models.channel_asked import ChannelAsked, check_channel_asked
from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.content import Content
    from ..models.inline_recipient import InlineRecipient
    from ..models.local_send_at import LocalSendAt
    from ..models.new_topic_notification_data import NewTopicNotificationData
    from ..models.new_topic_notification_metadata import NewTopicNotificationMetadata


T = TypeVar("T", bound="NewTopicNotification")


@_attrs_define
class NewTopicNotification:
    """The body of `POST /v1/notifications` without `to`, `unique` and `intent_at`, and with `app`, `actor` and `exclude`.
    `data` and `content` can have at most 128 KiB.

        Attributes:
            actor (InlineRecipient | str | Unset): The recipient who caused the event. They get no run. An object is merged
                into their profile.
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
            data (NewTopicNotificationData | Unset): The data that the template is rendered with. Numbers keep their full
                precision.
            digest (str | Unset): In a class that batches into digests: notifications with the same value go into the same
                digest.
            exclude (list[str] | Unset): Other recipients who get no run.
            expires_at (datetime.datetime | Unset): The notification is not sent after this time, or after the class's
                expiry if that is earlier.
            group (str | Unset): The group that the notification belongs to, for searching and cancelling.
            metadata (NewTopicNotificationMetadata | Unset): Your own metadata; at most 4 KiB of JSON.
            partial (bool | Unset): Skips those of `channels` on which the recipient has no address, instead of refusing the
                request. The response
                lists them in `skipped_channels`. At least one channel must remain.
            reference (str | Unset): Your own identifier for the notification, for searching.
            scope (str | Unset): What the notification is about, such as `order:42`. Used by caps.
            send_at (datetime.datetime | LocalSendAt | Unset): The earliest time to send: a timestamp, or a local time in
                the recipient's time zone. At most 90 days ahead; a time
                in the past means now.
            template (str | Unset): The name of a template.
            version (int | Unset): With `collapse`: an unsent notification to the same address with a lower version ends as
                superseded.
    """

    actor: InlineRecipient | str | Unset = UNSET
    app: str | Unset = UNSET
    brand: str | Unset = UNSET
    category: str | Unset = UNSET
    channels: list[ChannelAsked] | Unset = UNSET
    class_: str | Unset = UNSET
    collapse: str | Unset = UNSET
    content: Content | Unset = UNSET
    data: NewTopicNotificationData | Unset = UNSET
    digest: str | Unset = UNSET
    exclude: list[str] | Unset = UNSET
    expires_at: datetime.datetime | Unset = UNSET
    group: str | Unset = UNSET
    metadata: NewTopicNotificationMetadata | Unset = UNSET
    partial: bool | Unset = UNSET
    reference: str | Unset = UNSET
    scope: str | Unset = UNSET
    send_at: datetime.datetime | LocalSendAt | Unset = UNSET
    template: str | Unset = UNSET
    version: int | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        from ..models.inline_recipient import InlineRecipient  # noqa: PLC0415

        actor: dict[str, Any] | str | Unset
        if isinstance(self.actor, Unset):
            actor = UNSET
        elif isinstance(self.actor, InlineRecipient):
            actor = self.actor.to_dict()
        else:
            actor = self.actor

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

        exclude: list[str] | Unset = UNSET
        if not isinstance(self.exclude, Unset):
            exclude = self.exclude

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

        send_at: dict[str, Any] | str | Unset
        if isinstance(self.send_at, Unset):
            send_at = UNSET
        elif isinstance(self.send_at, datetime.datetime):
            send_at = self.send_at.isoformat()
        else:
            send_at = self.send_at.to_dict()

        template = self.template

        version = self.version

        field_dict: dict[str, Any] = {}

        field_dict.update({})
        if actor is not UNSET:
            field_dict["actor"] = actor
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
        if exclude is not UNSET:
            field_dict["exclude"] = exclude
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
        if send_at is not UNSET:
            field_dict["send_at"] = send_at
        if template is not UNSET:
            field_dict["template"] = template
        if version is not UNSET:
            field_dict["version"] = version

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.content import Content  # noqa: PLC0415
        from ..models.inline_recipient import InlineRecipient  # noqa: PLC0415
        from ..models.local_send_at import LocalSendAt  # noqa: PLC0415
        from ..models.new_topic_notification_data import NewTopicNotificationData  # noqa: PLC0415
        from ..models.new_topic_notification_metadata import NewTopicNotificationMetadata  # noqa: PLC0415

        d = dict(src_dict)

        def _parse_actor(data: object) -> InlineRecipient | str | Unset:
            if isinstance(data, Unset):
                return data
            try:
                if not isinstance(data, dict):
                    raise TypeError()
                actor_type_1 = InlineRecipient.from_dict(data)

                return actor_type_1
            except TypeError, ValueError, AttributeError, KeyError:
                pass
            return cast(InlineRecipient | str | Unset, data)

        actor = _parse_actor(d.pop("actor", UNSET))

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
        data: NewTopicNotificationData | Unset
        if isinstance(_data, Unset):
            data = UNSET
        else:
            data = NewTopicNotificationData.from_dict(_data)

        digest = d.pop("digest", UNSET)

        exclude = cast(list[str], d.pop("exclude", UNSET))

        _expires_at = d.pop("expires_at", UNSET)
        expires_at: datetime.datetime | Unset
        if isinstance(_expires_at, Unset):
            expires_at = UNSET
        else:
            expires_at = datetime.datetime.fromisoformat(_expires_at)

        group = d.pop("group", UNSET)

        _metadata = d.pop("metadata", UNSET)
        metadata: NewTopicNotificationMetadata | Unset
        if isinstance(_metadata, Unset):
            metadata = UNSET
        else:
            metadata = NewTopicNotificationMetadata.from_dict(_metadata)

        partial = d.pop("partial", UNSET)

        reference = d.pop("reference", UNSET)

        scope = d.pop("scope", UNSET)

        def _parse_send_at(data: object) -> datetime.datetime | LocalSendAt | Unset:
            if isinstance(data, Unset):
                return data
            try:
                if not isinstance(data, str):
                    raise TypeError()
                send_at_type_0 = datetime.datetime.fromisoformat(data)

                return send_at_type_0
            except TypeError, ValueError, AttributeError, KeyError:
                pass
            if not isinstance(data, dict):
                raise TypeError()
            send_at_type_1 = LocalSendAt.from_dict(data)

            return send_at_type_1

        send_at = _parse_send_at(d.pop("send_at", UNSET))

        template = d.pop("template", UNSET)

        version = d.pop("version", UNSET)

        new_topic_notification = cls(
            actor=actor,
            app=app,
            brand=brand,
            category=category,
            channels=channels,
            class_=class_,
            collapse=collapse,
            content=content,
            data=data,
            digest=digest,
            exclude=exclude,
            expires_at=expires_at,
            group=group,
            metadata=metadata,
            partial=partial,
            reference=reference,
            scope=scope,
            send_at=send_at,
            template=template,
            version=version,
        )

        return new_topic_notification
