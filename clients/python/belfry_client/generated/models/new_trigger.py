from __future__ import annotations

import datetime
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar, cast

from attrs import define as _attrs_define

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.attachment import Attachment
    from ..models.inline_recipient import InlineRecipient
    from ..models.new_trigger_data import NewTriggerData
    from ..models.new_trigger_metadata import NewTriggerMetadata
    from ..models.trigger_audience import TriggerAudience


T = TypeVar("T", bound="NewTrigger")


@_attrs_define
class NewTrigger:
    """A request to run a workflow once for each person in an audience.

    Attributes:
        to (TriggerAudience): At least one topic or recipient. A person who is reached in several ways gets one run.
        actor (InlineRecipient | str | Unset): The recipient who caused the event. They get no run. An object is merged
            into their profile.
        attachments (list[Attachment] | Unset): Files for every email of the trigger, at most 10 MiB in total after
            decoding. A batch merges only triggers
            with the same attachments.
        bcc (list[str] | Unset): Like `cc`, but the emails do not show these addresses.
        brand (str | Unset): The id of a stored brand. Every message of the trigger uses the brand as it is now.
        cancel_key (str | Unset): Your name for cancelling the trigger's runs later. Several triggers can share one.
        cc (list[str] | Unset): With exactly one recipient: addresses that get a copy of each email. A batch merges only
            triggers with the
            same copies.
        data (NewTriggerData | Unset): The data for the workflow's templates, conditions and keys. At most 128 KiB.
        exclude (list[str] | Unset): Other recipients who get no run.
        group (str | Unset): The `group` of the trigger's notifications. A batch keeps it if all of its items have the
            same.
        metadata (NewTriggerMetadata | Unset): The `metadata` of the trigger's notifications, at most 4 KiB. A batch
            keeps it if all of its items have the
            same.
        partial (bool | Unset): Skips the recipients whose inline profile is invalid, and ignores an actor's invalid
            profile, instead of
            refusing the trigger. The response lists them in `invalid_profiles`.
        reference (str | Unset): The `reference` of the trigger's notifications. A batch keeps it if all of its items
            have the same.
        replace (bool | Unset): Cancels the earlier triggers with this `cancel_key`, and their unsent messages. Of
            concurrent ones exactly
            one stays, and a repeat changes nothing.
        scope (str | Unset): The `scope` of the trigger's notifications, which caps use. A batch merges only triggers
            with the same.
        sequence (int | Unset): With `replace`: orders the triggers and cancellations of the `cancel_key`, such as a
            row's version or an
            event's time. A trigger that arrives after a higher one, or after a cancellation with the same or a higher
            one, is `superseded`: it sends nothing and changes no profile.
        start_at (datetime.datetime | Unset): When the runs start, at most three years ahead. The topics are read then.
            Until then, the trigger can be
            replaced and cancelled. A time that has passed means now.
    """

    to: TriggerAudience
    actor: InlineRecipient | str | Unset = UNSET
    attachments: list[Attachment] | Unset = UNSET
    bcc: list[str] | Unset = UNSET
    brand: str | Unset = UNSET
    cancel_key: str | Unset = UNSET
    cc: list[str] | Unset = UNSET
    data: NewTriggerData | Unset = UNSET
    exclude: list[str] | Unset = UNSET
    group: str | Unset = UNSET
    metadata: NewTriggerMetadata | Unset = UNSET
    partial: bool | Unset = UNSET
    reference: str | Unset = UNSET
    replace: bool | Unset = UNSET
    scope: str | Unset = UNSET
    sequence: int | Unset = UNSET
    start_at: datetime.datetime | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        from ..models.inline_recipient import InlineRecipient  # noqa: PLC0415

        to = self.to.to_dict()

        actor: dict[str, Any] | str | Unset
        if isinstance(self.actor, Unset):
            actor = UNSET
        elif isinstance(self.actor, InlineRecipient):
            actor = self.actor.to_dict()
        else:
            actor = self.actor

        attachments: list[dict[str, Any]] | Unset = UNSET
        if not isinstance(self.attachments, Unset):
            attachments = []
            for attachments_item_data in self.attachments:
                attachments_item = attachments_item_data.to_dict()
                attachments.append(attachments_item)

        bcc: list[str] | Unset = UNSET
        if not isinstance(self.bcc, Unset):
            bcc = self.bcc

        brand = self.brand

        cancel_key = self.cancel_key

        cc: list[str] | Unset = UNSET
        if not isinstance(self.cc, Unset):
            cc = self.cc

        data: dict[str, Any] | Unset = UNSET
        if not isinstance(self.data, Unset):
            data = self.data.to_dict()

        exclude: list[str] | Unset = UNSET
        if not isinstance(self.exclude, Unset):
            exclude = self.exclude

        group = self.group

        metadata: dict[str, Any] | Unset = UNSET
        if not isinstance(self.metadata, Unset):
            metadata = self.metadata.to_dict()

        partial = self.partial

        reference = self.reference

        replace = self.replace

        scope = self.scope

        sequence = self.sequence

        start_at: str | Unset = UNSET
        if not isinstance(self.start_at, Unset):
            start_at = self.start_at.isoformat()

        field_dict: dict[str, Any] = {}

        field_dict.update(
            {
                "to": to,
            }
        )
        if actor is not UNSET:
            field_dict["actor"] = actor
        if attachments is not UNSET:
            field_dict["attachments"] = attachments
        if bcc is not UNSET:
            field_dict["bcc"] = bcc
        if brand is not UNSET:
            field_dict["brand"] = brand
        if cancel_key is not UNSET:
            field_dict["cancel_key"] = cancel_key
        if cc is not UNSET:
            field_dict["cc"] = cc
        if data is not UNSET:
            field_dict["data"] = data
        if exclude is not UNSET:
            field_dict["exclude"] = exclude
        if group is not UNSET:
            field_dict["group"] = group
        if metadata is not UNSET:
            field_dict["metadata"] = metadata
        if partial is not UNSET:
            field_dict["partial"] = partial
        if reference is not UNSET:
            field_dict["reference"] = reference
        if replace is not UNSET:
            field_dict["replace"] = replace
        if scope is not UNSET:
            field_dict["scope"] = scope
        if sequence is not UNSET:
            field_dict["sequence"] = sequence
        if start_at is not UNSET:
            field_dict["start_at"] = start_at

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.attachment import Attachment  # noqa: PLC0415
        from ..models.inline_recipient import InlineRecipient  # noqa: PLC0415
        from ..models.new_trigger_data import NewTriggerData  # noqa: PLC0415
        from ..models.new_trigger_metadata import NewTriggerMetadata  # noqa: PLC0415
        from ..models.trigger_audience import TriggerAudience  # noqa: PLC0415

        d = dict(src_dict)
        to = TriggerAudience.from_dict(d.pop("to"))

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

        _attachments = d.pop("attachments", UNSET)
        attachments: list[Attachment] | Unset = UNSET
        if _attachments is not UNSET:
            attachments = []
            for attachments_item_data in _attachments:
                attachments_item = Attachment.from_dict(attachments_item_data)

                attachments.append(attachments_item)

        bcc = cast(list[str], d.pop("bcc", UNSET))

        brand = d.pop("brand", UNSET)

        cancel_key = d.pop("cancel_key", UNSET)

        cc = cast(list[str], d.pop("cc", UNSET))

        _data = d.pop("data", UNSET)
        data: NewTriggerData | Unset
        if isinstance(_data, Unset):
            data = UNSET
        else:
            data = NewTriggerData.from_dict(_data)

        exclude = cast(list[str], d.pop("exclude", UNSET))

        group = d.pop("group", UNSET)

        _metadata = d.pop("metadata", UNSET)
        metadata: NewTriggerMetadata | Unset
        if isinstance(_metadata, Unset):
            metadata = UNSET
        else:
            metadata = NewTriggerMetadata.from_dict(_metadata)

        partial = d.pop("partial", UNSET)

        reference = d.pop("reference", UNSET)

        replace = d.pop("replace", UNSET)

        scope = d.pop("scope", UNSET)

        sequence = d.pop("sequence", UNSET)

        _start_at = d.pop("start_at", UNSET)
        start_at: datetime.datetime | Unset
        if isinstance(_start_at, Unset):
            start_at = UNSET
        else:
            start_at = datetime.datetime.fromisoformat(_start_at)

        new_trigger = cls(
            to=to,
            actor=actor,
            attachments=attachments,
            bcc=bcc,
            brand=brand,
            cancel_key=cancel_key,
            cc=cc,
            data=data,
            exclude=exclude,
            group=group,
            metadata=metadata,
            partial=partial,
            reference=reference,
            replace=replace,
            scope=scope,
            sequence=sequence,
            start_at=start_at,
        )

        return new_trigger
