from __future__ import annotations

import datetime
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.dead_event import DeadEvent


T = TypeVar("T", bound="DeadLetter")


@_attrs_define
class DeadLetter:
    """
    Attributes:
        id (str): The event's id (`evt_…`) or the delivery's id.
        kind (str): `event` or `delivery`, or `expired` in a list that asks for that kind.
        reason (str):
        since (datetime.datetime):
        channel (str | Unset):
        class_ (str | Unset):
        event (DeadEvent | Unset):
        event_id (str | Unset): Events only: the id that the publisher gave the event, if it could be read. The same
            goes for `event_type`.
        event_type (str | Unset):
        notification (str | Unset): Deliveries only, as are `class`, `channel` and `state`: the notification's id.
        position (str | Unset):
        source (str | Unset): Events only: the configured name of the source. `position` is the event's position in that
            source.
        state (str | Unset):
    """

    id: str
    kind: str
    reason: str
    since: datetime.datetime
    channel: str | Unset = UNSET
    class_: str | Unset = UNSET
    event: DeadEvent | Unset = UNSET
    event_id: str | Unset = UNSET
    event_type: str | Unset = UNSET
    notification: str | Unset = UNSET
    position: str | Unset = UNSET
    source: str | Unset = UNSET
    state: str | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        id = self.id

        kind = self.kind

        reason = self.reason

        since = self.since.isoformat()

        channel = self.channel

        class_ = self.class_

        event: dict[str, Any] | Unset = UNSET
        if not isinstance(self.event, Unset):
            event = self.event.to_dict()

        event_id = self.event_id

        event_type = self.event_type

        notification = self.notification

        position = self.position

        source = self.source

        state = self.state

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "id": id,
                "kind": kind,
                "reason": reason,
                "since": since,
            }
        )
        if channel is not UNSET:
            field_dict["channel"] = channel
        if class_ is not UNSET:
            field_dict["class"] = class_
        if event is not UNSET:
            field_dict["event"] = event
        if event_id is not UNSET:
            field_dict["event_id"] = event_id
        if event_type is not UNSET:
            field_dict["event_type"] = event_type
        if notification is not UNSET:
            field_dict["notification"] = notification
        if position is not UNSET:
            field_dict["position"] = position
        if source is not UNSET:
            field_dict["source"] = source
        if state is not UNSET:
            field_dict["state"] = state

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.dead_event import DeadEvent  # noqa: PLC0415

        d = dict(src_dict)
        id = d.pop("id")

        kind = d.pop("kind")

        reason = d.pop("reason")

        since = datetime.datetime.fromisoformat(d.pop("since"))

        channel = d.pop("channel", UNSET)

        class_ = d.pop("class", UNSET)

        _event = d.pop("event", UNSET)
        event: DeadEvent | Unset
        if isinstance(_event, Unset):
            event = UNSET
        else:
            event = DeadEvent.from_dict(_event)

        event_id = d.pop("event_id", UNSET)

        event_type = d.pop("event_type", UNSET)

        notification = d.pop("notification", UNSET)

        position = d.pop("position", UNSET)

        source = d.pop("source", UNSET)

        state = d.pop("state", UNSET)

        dead_letter = cls(
            id=id,
            kind=kind,
            reason=reason,
            since=since,
            channel=channel,
            class_=class_,
            event=event,
            event_id=event_id,
            event_type=event_type,
            notification=notification,
            position=position,
            source=source,
            state=state,
        )

        dead_letter.additional_properties = d
        return dead_letter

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
