from __future__ import annotations

import datetime
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar

from attrs import define as _attrs_define

from ..models.channel_asked import ChannelAsked, check_channel_asked
from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.content import Content
    from ..models.local_send_at import LocalSendAt
    from ..models.new_notification_data import NewNotificationData
    from ..models.new_notification_metadata import NewNotificationMetadata
    from ..models.recipient import Recipient


T = TypeVar("T", bound="NewNotification")


@_attrs_define
class NewNotification:
    """A request to send one notification to one recipient. Give either `template` or `content`, not both.

    Attributes:
        to (Recipient): The recipient and their addresses. At least one address must be usable by a channel.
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
        data (NewNotificationData | Unset): The data that the template is rendered with. Numbers keep their full
            precision.
        digest (str | Unset): In a class that batches into digests: notifications with the same value go into the same
            digest.
        expires_at (datetime.datetime | Unset): The notification is not sent after this time, or after the class's
            expiry if that is earlier.
        group (str | Unset): The group that the notification belongs to, for searching and cancelling.
        intent_at (datetime.datetime | Unset): When your system decided to send the notification. The request is
            rejected if this is older than the
            deduplication window.
        metadata (NewNotificationMetadata | Unset): Your own metadata; at most 4 KiB of JSON.
        partial (bool | Unset): Skips those of `channels` on which the recipient has no address, instead of refusing the
            request. The response
            lists them in `skipped_channels`. At least one channel must remain.
        reference (str | Unset): Your own identifier for the notification, for searching.
        scope (str | Unset): What the notification is about, such as `order:42`. Used by caps.
        send_at (datetime.datetime | LocalSendAt | Unset): The earliest time to send: a timestamp, or a local time in
            the recipient's time zone. At most 90 days ahead; a time
            in the past means now.
        template (str | Unset): The name of a template.
        unique (str | Unset): A business key. Requests with the same value in the same class are duplicates, whatever
            their `Idempotency-Key`.
        version (int | Unset): With `collapse`: an unsent notification to the same address with a lower version ends as
            superseded.
    """

    to: Recipient
    brand: str | Unset = UNSET
    category: str | Unset = UNSET
    channels: list[ChannelAsked] | Unset = UNSET
    class_: str | Unset = UNSET
    collapse: str | Unset = UNSET
    content: Content | Unset = UNSET
    data: NewNotificationData | Unset = UNSET
    digest: str | Unset = UNSET
    expires_at: datetime.datetime | Unset = UNSET
    group: str | Unset = UNSET
    intent_at: datetime.datetime | Unset = UNSET
    metadata: NewNotificationMetadata | Unset = UNSET
    partial: bool | Unset = UNSET
    reference: str | Unset = UNSET
    scope: str | Unset = UNSET
    send_at: datetime.datetime | LocalSendAt | Unset = UNSET
    template: str | Unset = UNSET
    unique: str | Unset = UNSET
    version: int | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        to = self.to.to_dict()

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

        expires_at: str | Unset = UNSET
        if not isinstance(self.expires_at, Unset):
            expires_at = self.expires_at.isoformat()

        group = self.group

        intent_at: str | Unset = UNSET
        if not isinstance(self.intent_at, Unset):
            intent_at = self.intent_at.isoformat()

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

        unique = self.unique

        version = self.version

        field_dict: dict[str, Any] = {}

        field_dict.update(
            {
                "to": to,
            }
        )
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
        if expires_at is not UNSET:
            field_dict["expires_at"] = expires_at
        if group is not UNSET:
            field_dict["group"] = group
        if intent_at is not UNSET:
            field_dict["intent_at"] = intent_at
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
        if unique is not UNSET:
            field_dict["unique"] = unique
        if version is not UNSET:
            field_dict["version"] = version

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.content import Content  # noqa: PLC0415
        from ..models.local_send_at import LocalSendAt  # noqa: PLC0415
        from ..models.new_notification_data import NewNotificationData  # noqa: PLC0415
        from ..models.new_notification_metadata import NewNotificationMetadata  # noqa: PLC0415
        from ..models.recipient import Recipient  # noqa: PLC0415

        d = dict(src_dict)
        to = Recipient.from_dict(d.pop("to"))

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
        data: NewNotificationData | Unset
        if isinstance(_data, Unset):
            data = UNSET
        else:
            data = NewNotificationData.from_dict(_data)

        digest = d.pop("digest", UNSET)

        _expires_at = d.pop("expires_at", UNSET)
        expires_at: datetime.datetime | Unset
        if isinstance(_expires_at, Unset):
            expires_at = UNSET
        else:
            expires_at = datetime.datetime.fromisoformat(_expires_at)

        group = d.pop("group", UNSET)

        _intent_at = d.pop("intent_at", UNSET)
        intent_at: datetime.datetime | Unset
        if isinstance(_intent_at, Unset):
            intent_at = UNSET
        else:
            intent_at = datetime.datetime.fromisoformat(_intent_at)

        _metadata = d.pop("metadata", UNSET)
        metadata: NewNotificationMetadata | Unset
        if isinstance(_metadata, Unset):
            metadata = UNSET
        else:
            metadata = NewNotificationMetadata.from_dict(_metadata)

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

        unique = d.pop("unique", UNSET)

        version = d.pop("version", UNSET)

        new_notification = cls(
            to=to,
            brand=brand,
            category=category,
            channels=channels,
            class_=class_,
            collapse=collapse,
            content=content,
            data=data,
            digest=digest,
            expires_at=expires_at,
            group=group,
            intent_at=intent_at,
            metadata=metadata,
            partial=partial,
            reference=reference,
            scope=scope,
            send_at=send_at,
            template=template,
            unique=unique,
            version=version,
        )

        return new_notification
