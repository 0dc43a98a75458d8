from __future__ import annotations

import datetime
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar, cast

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.delivery import Delivery
    from ..models.left_out import LeftOut
    from ..models.notification_metadata import NotificationMetadata
    from ..models.notification_skipped_channels import NotificationSkippedChannels
    from ..models.sending_step import SendingStep
    from ..models.template import Template


T = TypeVar("T", bound="Notification")


@_attrs_define
class Notification:
    """A notification and its current state.

    Attributes:
        class_ (str):
        created_at (datetime.datetime):
        deliveries (list[Delivery]):
        expires_at (datetime.datetime):
        id (str):
        remembered_until (datetime.datetime): Duplicate requests are recognised until this time.
        repeats (int): The number of duplicate requests recognised so far.
        state (str):
        asked_by (str | Unset): Public name of the API key that sent the request or created the schedule or broadcast.
            For an event, the name of
            its source.
        brand (str | Unset): The id of its brand.
        category (str | Unset): Absent if the notification has only a class.
        collapse (str | Unset):
        digest (str | Unset): The caller's digest key. Notifications with the same key are batched together.
        display_state (str | Unset): `in_digest` if `state` is `cancelled` because the notification was merged into a
            digest; `accepted` or
            `delivered` if `state` is `suppressed`, or `bounced` for a dead device, but another delivery was sent.
            Show it to people instead of `state`.
        event_id (str | Unset): The id of the event that the notification was created from.
        gathered (list[str] | Unset): For a digest: the notifications that it contains, oldest first.
        group (str | Unset):
        in_digests (list[str] | Unset): The digests that this notification's deliveries were merged into.
        left_out (list[LeftOut] | Unset): The recipient's devices that were skipped because their tokens were dead or
            quarantined when the notification
            was accepted.
        metadata (NotificationMetadata | Unset):
        recipient (str | Unset): The caller's own id for the recipient, if the request gave one.
        reference (str | Unset):
        scope (str | Unset):
        send_at (datetime.datetime | Unset):
        skipped_channels (NotificationSkippedChannels | Unset): The channels that were left out, each with its reason:
            `no_address` (with `partial`), `no_provider` or
            `unsupported`.
        template (Template | Unset): The template version that was pinned when the notification was accepted.
        traceparent (str | Unset):
        version (int | Unset):
        workflow (SendingStep | Unset): The workflow step that created a notification.
    """

    class_: str
    created_at: datetime.datetime
    deliveries: list[Delivery]
    expires_at: datetime.datetime
    id: str
    remembered_until: datetime.datetime
    repeats: int
    state: str
    asked_by: str | Unset = UNSET
    brand: str | Unset = UNSET
    category: str | Unset = UNSET
    collapse: str | Unset = UNSET
    digest: str | Unset = UNSET
    display_state: str | Unset = UNSET
    event_id: str | Unset = UNSET
    gathered: list[str] | Unset = UNSET
    group: str | Unset = UNSET
    in_digests: list[str] | Unset = UNSET
    left_out: list[LeftOut] | Unset = UNSET
    metadata: NotificationMetadata | Unset = UNSET
    recipient: str | Unset = UNSET
    reference: str | Unset = UNSET
    scope: str | Unset = UNSET
    send_at: datetime.datetime | Unset = UNSET
    skipped_channels: NotificationSkippedChannels | Unset = UNSET
    template: Template | Unset = UNSET
    traceparent: str | Unset = UNSET
    version: int | Unset = UNSET
    workflow: SendingStep | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        class_ = self.class_

        created_at = self.created_at.isoformat()

        deliveries = []
        for deliveries_item_data in self.deliveries:
            deliveries_item = deliveries_item_data.to_dict()
            deliveries.append(deliveries_item)

        expires_at = self.expires_at.isoformat()

        id = self.id

        remembered_until = self.remembered_until.isoformat()

        repeats = self.repeats

        state = self.state

        asked_by = self.asked_by

        brand = self.brand

        category = self.category

        collapse = self.collapse

        digest = self.digest

        display_state = self.display_state

        event_id = self.event_id

        gathered: list[str] | Unset = UNSET
        if not isinstance(self.gathered, Unset):
            gathered = self.gathered

        group = self.group

        in_digests: list[str] | Unset = UNSET
        if not isinstance(self.in_digests, Unset):
            in_digests = self.in_digests

        left_out: list[dict[str, Any]] | Unset = UNSET
        if not isinstance(self.left_out, Unset):
            left_out = []
            for left_out_item_data in self.left_out:
                left_out_item = left_out_item_data.to_dict()
                left_out.append(left_out_item)

        metadata: dict[str, Any] | Unset = UNSET
        if not isinstance(self.metadata, Unset):
            metadata = self.metadata.to_dict()

        recipient = self.recipient

        reference = self.reference

        scope = self.scope

        send_at: str | Unset = UNSET
        if not isinstance(self.send_at, Unset):
            send_at = self.send_at.isoformat()

        skipped_channels: dict[str, Any] | Unset = UNSET
        if not isinstance(self.skipped_channels, Unset):
            skipped_channels = self.skipped_channels.to_dict()

        template: dict[str, Any] | Unset = UNSET
        if not isinstance(self.template, Unset):
            template = self.template.to_dict()

        traceparent = self.traceparent

        version = self.version

        workflow: dict[str, Any] | Unset = UNSET
        if not isinstance(self.workflow, Unset):
            workflow = self.workflow.to_dict()

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "class": class_,
                "created_at": created_at,
                "deliveries": deliveries,
                "expires_at": expires_at,
                "id": id,
                "remembered_until": remembered_until,
                "repeats": repeats,
                "state": state,
            }
        )
        if asked_by is not UNSET:
            field_dict["asked_by"] = asked_by
        if brand is not UNSET:
            field_dict["brand"] = brand
        if category is not UNSET:
            field_dict["category"] = category
        if collapse is not UNSET:
            field_dict["collapse"] = collapse
        if digest is not UNSET:
            field_dict["digest"] = digest
        if display_state is not UNSET:
            field_dict["display_state"] = display_state
        if event_id is not UNSET:
            field_dict["event_id"] = event_id
        if gathered is not UNSET:
            field_dict["gathered"] = gathered
        if group is not UNSET:
            field_dict["group"] = group
        if in_digests is not UNSET:
            field_dict["in_digests"] = in_digests
        if left_out is not UNSET:
            field_dict["left_out"] = left_out
        if metadata is not UNSET:
            field_dict["metadata"] = metadata
        if recipient is not UNSET:
            field_dict["recipient"] = recipient
        if reference is not UNSET:
            field_dict["reference"] = reference
        if scope is not UNSET:
            field_dict["scope"] = scope
        if send_at is not UNSET:
            field_dict["send_at"] = send_at
        if skipped_channels is not UNSET:
            field_dict["skipped_channels"] = skipped_channels
        if template is not UNSET:
            field_dict["template"] = template
        if traceparent is not UNSET:
            field_dict["traceparent"] = traceparent
        if version is not UNSET:
            field_dict["version"] = version
        if workflow is not UNSET:
            field_dict["workflow"] = workflow

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.delivery import Delivery  # noqa: PLC0415
        from ..models.left_out import LeftOut  # noqa: PLC0415
        from ..models.notification_metadata import NotificationMetadata  # noqa: PLC0415
        from ..models.notification_skipped_channels import NotificationSkippedChannels  # noqa: PLC0415
        from ..models.sending_step import SendingStep  # noqa: PLC0415
        from ..models.template import Template  # noqa: PLC0415

        d = dict(src_dict)
        class_ = d.pop("class")

        created_at = datetime.datetime.fromisoformat(d.pop("created_at"))

        deliveries = []
        _deliveries = d.pop("deliveries")
        for deliveries_item_data in _deliveries:
            deliveries_item = Delivery.from_dict(deliveries_item_data)

            deliveries.append(deliveries_item)

        expires_at = datetime.datetime.fromisoformat(d.pop("expires_at"))

        id = d.pop("id")

        remembered_until = datetime.datetime.fromisoformat(d.pop("remembered_until"))

        repeats = d.pop("repeats")

        state = d.pop("state")

        asked_by = d.pop("asked_by", UNSET)

        brand = d.pop("brand", UNSET)

        category = d.pop("category", UNSET)

        collapse = d.pop("collapse", UNSET)

        digest = d.pop("digest", UNSET)

        display_state = d.pop("display_state", UNSET)

        event_id = d.pop("event_id", UNSET)

        gathered = cast(list[str], d.pop("gathered", UNSET))

        group = d.pop("group", UNSET)

        in_digests = cast(list[str], d.pop("in_digests", UNSET))

        _left_out = d.pop("left_out", UNSET)
        left_out: list[LeftOut] | Unset = UNSET
        if _left_out is not UNSET:
            left_out = []
            for left_out_item_data in _left_out:
                left_out_item = LeftOut.from_dict(left_out_item_data)

                left_out.append(left_out_item)

        _metadata = d.pop("metadata", UNSET)
        metadata: NotificationMetadata | Unset
        if isinstance(_metadata, Unset):
            metadata = UNSET
        else:
            metadata = NotificationMetadata.from_dict(_metadata)

        recipient = d.pop("recipient", UNSET)

        reference = d.pop("reference", UNSET)

        scope = d.pop("scope", UNSET)

        _send_at = d.pop("send_at", UNSET)
        send_at: datetime.datetime | Unset
        if isinstance(_send_at, Unset):
            send_at = UNSET
        else:
            send_at = datetime.datetime.fromisoformat(_send_at)

        _skipped_channels = d.pop("skipped_channels", UNSET)
        skipped_channels: NotificationSkippedChannels | Unset
        if isinstance(_skipped_channels, Unset):
            skipped_channels = UNSET
        else:
            skipped_channels = NotificationSkippedChannels.from_dict(_skipped_channels)

        _template = d.pop("template", UNSET)
        template: Template | Unset
        if isinstance(_template, Unset):
            template = UNSET
        else:
            template = Template.from_dict(_template)

        traceparent = d.pop("traceparent", UNSET)

        version = d.pop("version", UNSET)

        _workflow = d.pop("workflow", UNSET)
        workflow: SendingStep | Unset
        if isinstance(_workflow, Unset):
            workflow = UNSET
        else:
            workflow = SendingStep.from_dict(_workflow)

        notification = cls(
            class_=class_,
            created_at=created_at,
            deliveries=deliveries,
            expires_at=expires_at,
            id=id,
            remembered_until=remembered_until,
            repeats=repeats,
            state=state,
            asked_by=asked_by,
            brand=brand,
            category=category,
            collapse=collapse,
            digest=digest,
            display_state=display_state,
            event_id=event_id,
            gathered=gathered,
            group=group,
            in_digests=in_digests,
            left_out=left_out,
            metadata=metadata,
            recipient=recipient,
            reference=reference,
            scope=scope,
            send_at=send_at,
            skipped_channels=skipped_channels,
            template=template,
            traceparent=traceparent,
            version=version,
            workflow=workflow,
        )

        notification.additional_properties = d
        return notification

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
