from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar, cast

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.delivery_event_data_metadata_type_0 import DeliveryEventDataMetadataType0
    from ..models.event_workflow_step import EventWorkflowStep


T = TypeVar("T", bound="DeliveryEventData")


@_attrs_define
class DeliveryEventData:
    """What happened to a delivery.

    Attributes:
        brand (None | str):
        group (None | str):
        metadata (DeliveryEventDataMetadataType0 | None): The request's `metadata`.
        recipient (None | str): Your id for the person. Null if the request named only an address.
        reference (None | str):
        scope (None | str):
        template (None | str):
        channel (str):
        class_ (str):
        delivery (str):
        notification (str):
        reason (None | str): A sentence that explains the state. Null if the delivery has changed again since the event.
        revision (int): Grows with each change of the delivery. Use it to order the delivery's events.
        state (str):
        workflow (EventWorkflowStep | Unset): The workflow step that sent a message.
    """

    brand: None | str
    group: None | str
    metadata: DeliveryEventDataMetadataType0 | None
    recipient: None | str
    reference: None | str
    scope: None | str
    template: None | str
    channel: str
    class_: str
    delivery: str
    notification: str
    reason: None | str
    revision: int
    state: str
    workflow: EventWorkflowStep | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        from ..models.delivery_event_data_metadata_type_0 import DeliveryEventDataMetadataType0  # noqa: PLC0415

        brand: None | str
        brand = self.brand

        group: None | str
        group = self.group

        metadata: dict[str, Any] | None
        if isinstance(self.metadata, DeliveryEventDataMetadataType0):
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

        channel = self.channel

        class_ = self.class_

        delivery = self.delivery

        notification = self.notification

        reason: None | str
        reason = self.reason

        revision = self.revision

        state = self.state

        workflow: dict[str, Any] | Unset = UNSET
        if not isinstance(self.workflow, Unset):
            workflow = self.workflow.to_dict()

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
                "channel": channel,
                "class": class_,
                "delivery": delivery,
                "notification": notification,
                "reason": reason,
                "revision": revision,
                "state": state,
            }
        )
        if workflow is not UNSET:
            field_dict["workflow"] = workflow

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.delivery_event_data_metadata_type_0 import DeliveryEventDataMetadataType0  # noqa: PLC0415
        from ..models.event_workflow_step import EventWorkflowStep  # noqa: PLC0415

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

        def _parse_metadata(data: object) -> DeliveryEventDataMetadataType0 | None:
            if data is None:
                return data
            try:
                if not isinstance(data, dict):
                    raise TypeError()
                metadata_type_0 = DeliveryEventDataMetadataType0.from_dict(data)

                return metadata_type_0
            except TypeError, ValueError, AttributeError, KeyError:
                pass
            return cast(DeliveryEventDataMetadataType0 | None, data)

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

        channel = d.pop("channel")

        class_ = d.pop("class")

        delivery = d.pop("delivery")

        notification = d.pop("notification")

        def _parse_reason(data: object) -> None | str:
            if data is None:
                return data
            return cast(None | str, data)

        reason = _parse_reason(d.pop("reason"))

        revision = d.pop("revision")

        state = d.pop("state")

        _workflow = d.pop("workflow", UNSET)
        workflow: EventWorkflowStep | Unset
        if isinstance(_workflow, Unset):
            workflow = UNSET
        else:
            workflow = EventWorkflowStep.from_dict(_workflow)

        delivery_event_data = cls(
            brand=brand,
            group=group,
            metadata=metadata,
            recipient=recipient,
            reference=reference,
            scope=scope,
            template=template,
            channel=channel,
            class_=class_,
            delivery=delivery,
            notification=notification,
            reason=reason,
            revision=revision,
            state=state,
            workflow=workflow,
        )

        delivery_event_data.additional_properties = d
        return delivery_event_data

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
