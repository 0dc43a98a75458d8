from __future__ import annotations

import datetime
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.delivery_device import DeliveryDevice
    from ..models.timeline_entry import TimelineEntry


T = TypeVar("T", bound="Delivery")


@_attrs_define
class Delivery:
    """A delivery and its current state.

    Attributes:
        address (str): The address, masked.
        attempts (int): The number of provider calls within the current send.
        channel (str):
        ended (bool): Whether the delivery has ended. Only a receipt or a manual action can still change it.
        expires_at (datetime.datetime):
        id (str):
        may_have_arrived (bool): Whether a copy may have arrived: a provider call of any send was accepted or has an
            unknown outcome, or a
            receipt or an operator marked the delivery as *delivered*.
        notification (str):
        provider (str):
        reason (str): The delivery's status and its cause, as one human-readable sentence.
        send (int): Number of the current send, for `after_send`.
        slot (str): Identifies the address within the notification: `to`, `cc/0`, `device/2`.
        state (str):
        clicked_at (datetime.datetime | Unset): When a link in the email was first clicked.
        device (DeliveryDevice | Unset): A delivery's target device, as it was when the notification was accepted.
        display_state (str | Unset): `in_digest` if `state` is `cancelled` because the delivery was merged into the
            digest `folded_into`. Show it to
            people instead of `state`.
        due_at (datetime.datetime | Unset): For a waiting delivery, when it is next attempted. If it waits for a cap or
            quiet hours, this assumes that the
            configuration does not change.
        ended_at (datetime.datetime | Unset):
        folded_into (str | Unset): The digest that this delivery was merged into, if any.
        matches (bool | Unset): In the results of a search by address: whether this delivery is to that address.
        message_key (str | Unset): For email: the part before the `@` in the current send's Message-ID. Present when a
            whole notification is read,
            exported or archived.
        opened_at (datetime.datetime | Unset): When the email's images were first loaded, possibly by a proxy.
        provider_ref (str | Unset): The provider's id for the message.
        timeline (list[TimelineEntry] | Unset): The delivery's events, in order. Omitted in lists.
        timeline_left_out (int | Unset): The number of entries omitted from the middle of a long timeline.
        unsubscribed_at (datetime.datetime | Unset): When the recipient first opted out through this email.
    """

    address: str
    attempts: int
    channel: str
    ended: bool
    expires_at: datetime.datetime
    id: str
    may_have_arrived: bool
    notification: str
    provider: str
    reason: str
    send: int
    slot: str
    state: str
    clicked_at: datetime.datetime | Unset = UNSET
    device: DeliveryDevice | Unset = UNSET
    display_state: str | Unset = UNSET
    due_at: datetime.datetime | Unset = UNSET
    ended_at: datetime.datetime | Unset = UNSET
    folded_into: str | Unset = UNSET
    matches: bool | Unset = UNSET
    message_key: str | Unset = UNSET
    opened_at: datetime.datetime | Unset = UNSET
    provider_ref: str | Unset = UNSET
    timeline: list[TimelineEntry] | Unset = UNSET
    timeline_left_out: int | Unset = UNSET
    unsubscribed_at: datetime.datetime | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        address = self.address

        attempts = self.attempts

        channel = self.channel

        ended = self.ended

        expires_at = self.expires_at.isoformat()

        id = self.id

        may_have_arrived = self.may_have_arrived

        notification = self.notification

        provider = self.provider

        reason = self.reason

        send = self.send

        slot = self.slot

        state = self.state

        clicked_at: str | Unset = UNSET
        if not isinstance(self.clicked_at, Unset):
            clicked_at = self.clicked_at.isoformat()

        device: dict[str, Any] | Unset = UNSET
        if not isinstance(self.device, Unset):
            device = self.device.to_dict()

        display_state = self.display_state

        due_at: str | Unset = UNSET
        if not isinstance(self.due_at, Unset):
            due_at = self.due_at.isoformat()

        ended_at: str | Unset = UNSET
        if not isinstance(self.ended_at, Unset):
            ended_at = self.ended_at.isoformat()

        folded_into = self.folded_into

        matches = self.matches

        message_key = self.message_key

        opened_at: str | Unset = UNSET
        if not isinstance(self.opened_at, Unset):
            opened_at = self.opened_at.isoformat()

        provider_ref = self.provider_ref

        timeline: list[dict[str, Any]] | Unset = UNSET
        if not isinstance(self.timeline, Unset):
            timeline = []
            for timeline_item_data in self.timeline:
                timeline_item = timeline_item_data.to_dict()
                timeline.append(timeline_item)

        timeline_left_out = self.timeline_left_out

        unsubscribed_at: str | Unset = UNSET
        if not isinstance(self.unsubscribed_at, Unset):
            unsubscribed_at = self.unsubscribed_at.isoformat()

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "address": address,
                "attempts": attempts,
                "channel": channel,
                "ended": ended,
                "expires_at": expires_at,
                "id": id,
                "may_have_arrived": may_have_arrived,
                "notification": notification,
                "provider": provider,
                "reason": reason,
                "send": send,
                "slot": slot,
                "state": state,
            }
        )
        if clicked_at is not UNSET:
            field_dict["clicked_at"] = clicked_at
        if device is not UNSET:
            field_dict["device"] = device
        if display_state is not UNSET:
            field_dict["display_state"] = display_state
        if due_at is not UNSET:
            field_dict["due_at"] = due_at
        if ended_at is not UNSET:
            field_dict["ended_at"] = ended_at
        if folded_into is not UNSET:
            field_dict["folded_into"] = folded_into
        if matches is not UNSET:
            field_dict["matches"] = matches
        if message_key is not UNSET:
            field_dict["message_key"] = message_key
        if opened_at is not UNSET:
            field_dict["opened_at"] = opened_at
        if provider_ref is not UNSET:
            field_dict["provider_ref"] = provider_ref
        if timeline is not UNSET:
            field_dict["timeline"] = timeline
        if timeline_left_out is not UNSET:
            field_dict["timeline_left_out"] = timeline_left_out
        if unsubscribed_at is not UNSET:
            field_dict["unsubscribed_at"] = unsubscribed_at

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.delivery_device import DeliveryDevice  # noqa: PLC0415
        from ..models.timeline_entry import TimelineEntry  # noqa: PLC0415

        d = dict(src_dict)
        address = d.pop("address")

        attempts = d.pop("attempts")

        channel = d.pop("channel")

        ended = d.pop("ended")

        expires_at = datetime.datetime.fromisoformat(d.pop("expires_at"))

        id = d.pop("id")

        may_have_arrived = d.pop("may_have_arrived")

        notification = d.pop("notification")

        provider = d.pop("provider")

        reason = d.pop("reason")

        send = d.pop("send")

        slot = d.pop("slot")

        state = d.pop("state")

        _clicked_at = d.pop("clicked_at", UNSET)
        clicked_at: datetime.datetime | Unset
        if isinstance(_clicked_at, Unset):
            clicked_at = UNSET
        else:
            clicked_at = datetime.datetime.fromisoformat(_clicked_at)

        _device = d.pop("device", UNSET)
        device: DeliveryDevice | Unset
        if isinstance(_device, Unset):
            device = UNSET
        else:
            device = DeliveryDevice.from_dict(_device)

        display_state = d.pop("display_state", UNSET)

        _due_at = d.pop("due_at", UNSET)
        due_at: datetime.datetime | Unset
        if isinstance(_due_at, Unset):
            due_at = UNSET
        else:
            due_at = datetime.datetime.fromisoformat(_due_at)

        _ended_at = d.pop("ended_at", UNSET)
        ended_at: datetime.datetime | Unset
        if isinstance(_ended_at, Unset):
            ended_at = UNSET
        else:
            ended_at = datetime.datetime.fromisoformat(_ended_at)

        folded_into = d.pop("folded_into", UNSET)

        matches = d.pop("matches", UNSET)

        message_key = d.pop("message_key", UNSET)

        _opened_at = d.pop("opened_at", UNSET)
        opened_at: datetime.datetime | Unset
        if isinstance(_opened_at, Unset):
            opened_at = UNSET
        else:
            opened_at = datetime.datetime.fromisoformat(_opened_at)

        provider_ref = d.pop("provider_ref", UNSET)

        _timeline = d.pop("timeline", UNSET)
        timeline: list[TimelineEntry] | Unset = UNSET
        if _timeline is not UNSET:
            timeline = []
            for timeline_item_data in _timeline:
                timeline_item = TimelineEntry.from_dict(timeline_item_data)

                timeline.append(timeline_item)

        timeline_left_out = d.pop("timeline_left_out", UNSET)

        _unsubscribed_at = d.pop("unsubscribed_at", UNSET)
        unsubscribed_at: datetime.datetime | Unset
        if isinstance(_unsubscribed_at, Unset):
            unsubscribed_at = UNSET
        else:
            unsubscribed_at = datetime.datetime.fromisoformat(_unsubscribed_at)

        delivery = cls(
            address=address,
            attempts=attempts,
            channel=channel,
            ended=ended,
            expires_at=expires_at,
            id=id,
            may_have_arrived=may_have_arrived,
            notification=notification,
            provider=provider,
            reason=reason,
            send=send,
            slot=slot,
            state=state,
            clicked_at=clicked_at,
            device=device,
            display_state=display_state,
            due_at=due_at,
            ended_at=ended_at,
            folded_into=folded_into,
            matches=matches,
            message_key=message_key,
            opened_at=opened_at,
            provider_ref=provider_ref,
            timeline=timeline,
            timeline_left_out=timeline_left_out,
            unsubscribed_at=unsubscribed_at,
        )

        delivery.additional_properties = d
        return delivery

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
