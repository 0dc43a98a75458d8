from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar, cast

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.event_workflow_step import EventWorkflowStep
    from ..models.reply_event_data_metadata_type_0 import ReplyEventDataMetadataType0
    from ..models.reply_event_data_trigger_data import ReplyEventDataTriggerData


T = TypeVar("T", bound="ReplyEventData")


@_attrs_define
class ReplyEventData:
    """What a person answered by SMS or WhatsApp, and the last message to them from that sender. A late reply, which comes
    more than 72 hours after that message, has only its `recipient` and `brand`.

        Attributes:
            brand (None | str):
            group (None | str):
            metadata (None | ReplyEventDataMetadataType0): The request's `metadata`.
            recipient (None | str): Your id for the person. Null if the request named only an address.
            reference (None | str):
            scope (None | str):
            template (None | str):
            button (None | str): The payload of the button that the person pressed.
            channel (str):
            class_ (None | str):
            delivery (None | str):
            from_ (None | str): The person's number. Null if the provider withholds it.
            keyword (None | str): `stop` or `start`, if the text also acted as one.
            notification (None | str):
            text (str): At most 4,096 characters.
            to (str): Your number.
            trigger (None | str): For a workflow's message, the id of its trigger. Null after a batch of several, or once
                the trigger has expired.
            workflow (EventWorkflowStep | Unset): The workflow step that sent a message.
            trigger_data (ReplyEventDataTriggerData | Unset): That trigger's `data`. Absent if `trigger` is null.
    """

    brand: None | str
    group: None | str
    metadata: None | ReplyEventDataMetadataType0
    recipient: None | str
    reference: None | str
    scope: None | str
    template: None | str
    button: None | str
    channel: str
    class_: None | str
    delivery: None | str
    from_: None | str
    keyword: None | str
    notification: None | str
    text: str
    to: str
    trigger: None | str
    workflow: EventWorkflowStep | Unset = UNSET
    trigger_data: ReplyEventDataTriggerData | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        from ..models.reply_event_data_metadata_type_0 import ReplyEventDataMetadataType0  # noqa: PLC0415

        brand: None | str
        brand = self.brand

        group: None | str
        group = self.group

        metadata: dict[str, Any] | None
        if isinstance(self.metadata, ReplyEventDataMetadataType0):
            metadata = self.metadata.to_dict()
        else:
            metadata = self.metadata

        recipient: None | str
        recipient = self.recipient

        reference: None | str
        reference = self.reference

        scope: None | str
        scope = self.scope

        template: None | str
        template = self.template

        button: None | str
        button = self.button

        channel = self.channel

        class_: None | str
        class_ = self.class_

        delivery: None | str
        delivery = self.delivery

        from_: None | str
        from_ = self.from_

        keyword: None | str
        keyword = self.keyword

        notification: None | str
        notification = self.notification

        text = self.text

        to = self.to

        trigger: None | str
        trigger = self.trigger

        workflow: dict[str, Any] | Unset = UNSET
        if not isinstance(self.workflow, Unset):
            workflow = self.workflow.to_dict()

        trigger_data: dict[str, Any] | Unset = UNSET
        if not isinstance(self.trigger_data, Unset):
            trigger_data = self.trigger_data.to_dict()

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "brand": brand,
                "group": group,
                "metadata": metadata,
                "recipient": recipient,
                "reference": reference,
                "scope": scope,
                "template": template,
                "button": button,
                "channel": channel,
                "class": class_,
                "delivery": delivery,
                "from": from_,
                "keyword": keyword,
                "notification": notification,
                "text": text,
                "to": to,
                "trigger": trigger,
            }
        )
        if workflow is not UNSET:
            field_dict["workflow"] = workflow
        if trigger_data is not UNSET:
            field_dict["trigger_data"] = trigger_data

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.event_workflow_step import EventWorkflowStep  # noqa: PLC0415
        from ..models.reply_event_data_metadata_type_0 import ReplyEventDataMetadataType0  # noqa: PLC0415
        from ..models.reply_event_data_trigger_data import ReplyEventDataTriggerData  # noqa: PLC0415

        d = dict(src_dict)

        def _parse_brand(data: object) -> None | str:
            if data is None:
                return data
            return cast(None | str, data)

        brand = _parse_brand(d.pop("brand"))

        def _parse_group(data: object) -> None | str:
            if data is None:
                return data
            return cast(None | str, data)

        group = _parse_group(d.pop("group"))

        def _parse_metadata(data: object) -> None | ReplyEventDataMetadataType0:
            if data is None:
                return data
            try:
                if not isinstance(data, dict):
                    raise TypeError()
                metadata_type_0 = ReplyEventDataMetadataType0.from_dict(data)

                return metadata_type_0
            except TypeError, ValueError, AttributeError, KeyError:
                pass
            return cast(None | ReplyEventDataMetadataType0, data)

        metadata = _parse_metadata(d.pop("metadata"))

        def _parse_recipient(data: object) -> None | str:
            if data is None:
                return data
            return cast(None | str, data)

        recipient = _parse_recipient(d.pop("recipient"))

        def _parse_reference(data: object) -> None | str:
            if data is None:
                return data
            return cast(None | str, data)

        reference = _parse_reference(d.pop("reference"))

        def _parse_scope(data: object) -> None | str:
            if data is None:
                return data
            return cast(None | str, data)

        scope = _parse_scope(d.pop("scope"))

        def _parse_template(data: object) -> None | str:
            if data is None:
                return data
            return cast(None | str, data)

        template = _parse_template(d.pop("template"))

        def _parse_button(data: object) -> None | str:
            if data is None:
                return data
            return cast(None | str, data)

        button = _parse_button(d.pop("button"))

        channel = d.pop("channel")

        def _parse_class_(data: object) -> None | str:
            if data is None:
                return data
            return cast(None | str, data)

        class_ = _parse_class_(d.pop("class"))

        def _parse_delivery(data: object) -> None | str:
            if data is None:
                return data
            return cast(None | str, data)

        delivery = _parse_delivery(d.pop("delivery"))

        def _parse_from_(data: object) -> None | str:
            if data is None:
                return data
            return cast(None | str, data)

        from_ = _parse_from_(d.pop("from"))

        def _parse_keyword(data: object) -> None | str:
            if data is None:
                return data
            return cast(None | str, data)

        keyword = _parse_keyword(d.pop("keyword"))

        def _parse_notification(data: object) -> None | str:
            if data is None:
                return data
            return cast(None | str, data)

        notification = _parse_notification(d.pop("notification"))

        text = d.pop("text")

        to = d.pop("to")

        def _parse_trigger(data: object) -> None | str:
            if data is None:
                return data
            return cast(None | str, data)

        trigger = _parse_trigger(d.pop("trigger"))

        _workflow = d.pop("workflow", UNSET)
        workflow: EventWorkflowStep | Unset
        if isinstance(_workflow, Unset):
            workflow = UNSET
        else:
            workflow = EventWorkflowStep.from_dict(_workflow)

        _trigger_data = d.pop("trigger_data", UNSET)
        trigger_data: ReplyEventDataTriggerData | Unset
        if isinstance(_trigger_data, Unset):
            trigger_data = UNSET
        else:
            trigger_data = ReplyEventDataTriggerData.from_dict(_trigger_data)

        reply_event_data = cls(
            brand=brand,
            group=group,
            metadata=metadata,
            recipient=recipient,
            reference=reference,
            scope=scope,
            template=template,
            button=button,
            channel=channel,
            class_=class_,
            delivery=delivery,
            from_=from_,
            keyword=keyword,
            notification=notification,
            text=text,
            to=to,
            trigger=trigger,
            workflow=workflow,
            trigger_data=trigger_data,
        )

        reply_event_data.additional_properties = d
        return reply_event_data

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
