from __future__ import annotations

import datetime
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.message_type_0 import MessageType0
    from ..models.message_type_1 import MessageType1
    from ..models.message_type_2 import MessageType2
    from ..models.message_type_3 import MessageType3
    from ..models.message_type_4 import MessageType4
    from ..models.message_type_5 import MessageType5
    from ..models.message_type_6 import MessageType6


T = TypeVar("T", bound="OutboxMessage")


@_attrs_define
class OutboxMessage:
    """
    Attributes:
        at (datetime.datetime):
        channel (str):
        delivery (str):
        message (MessageType0 | MessageType1 | MessageType2 | MessageType3 | MessageType4 | MessageType5 |
            MessageType6): A rendered message.
        notification (str):
        seen_token (str): The token that a real channel's payload carries. A device uses it to report that the message
            was seen.
        send_key (str): The same on every copy of one send.
        seq (int): Sequence number that increases with every message. Use it as `after`.
        to (str):
        collapse (str | Unset):
    """

    at: datetime.datetime
    channel: str
    delivery: str
    message: MessageType0 | MessageType1 | MessageType2 | MessageType3 | MessageType4 | MessageType5 | MessageType6
    notification: str
    seen_token: str
    send_key: str
    seq: int
    to: str
    collapse: str | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        from ..models.message_type_0 import MessageType0  # noqa: PLC0415
        from ..models.message_type_1 import MessageType1  # noqa: PLC0415
        from ..models.message_type_2 import MessageType2  # noqa: PLC0415
        from ..models.message_type_3 import MessageType3  # noqa: PLC0415
        from ..models.message_type_4 import MessageType4  # noqa: PLC0415
        from ..models.message_type_5 import MessageType5  # noqa: PLC0415

        at = self.at.isoformat()

        channel = self.channel

        delivery = self.delivery

        message: dict[str, Any]
        if isinstance(self.message, MessageType0):
            message = self.message.to_dict()
        elif isinstance(self.message, MessageType1):
            message = self.message.to_dict()
        elif isinstance(self.message, MessageType2):
            message = self.message.to_dict()
        elif isinstance(self.message, MessageType3):
            message = self.message.to_dict()
        elif isinstance(self.message, MessageType4):
            message = self.message.to_dict()
        elif isinstance(self.message, MessageType5):
            message = self.message.to_dict()
        else:
            message = self.message.to_dict()

        notification = self.notification

        seen_token = self.seen_token

        send_key = self.send_key

        seq = self.seq

        to = self.to

        collapse = self.collapse

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "at": at,
                "channel": channel,
                "delivery": delivery,
                "message": message,
                "notification": notification,
                "seen_token": seen_token,
                "send_key": send_key,
                "seq": seq,
                "to": to,
            }
        )
        if collapse is not UNSET:
            field_dict["collapse"] = collapse

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.message_type_0 import MessageType0  # noqa: PLC0415
        from ..models.message_type_1 import MessageType1  # noqa: PLC0415
        from ..models.message_type_2 import MessageType2  # noqa: PLC0415
        from ..models.message_type_3 import MessageType3  # noqa: PLC0415
        from ..models.message_type_4 import MessageType4  # noqa: PLC0415
        from ..models.message_type_5 import MessageType5  # noqa: PLC0415
        from ..models.message_type_6 import MessageType6  # noqa: PLC0415

        d = dict(src_dict)
        at = datetime.datetime.fromisoformat(d.pop("at"))

        channel = d.pop("channel")

        delivery = d.pop("delivery")

        def _parse_message(
            data: object,
        ) -> MessageType0 | MessageType1 | MessageType2 | MessageType3 | MessageType4 | MessageType5 | MessageType6:
            try:
                if not isinstance(data, dict):
                    raise TypeError()
                componentsschemas_message_type_0 = MessageType0.from_dict(data)

                return componentsschemas_message_type_0
            except TypeError, ValueError, AttributeError, KeyError:
                pass
            try:
                if not isinstance(data, dict):
                    raise TypeError()
                componentsschemas_message_type_1 = MessageType1.from_dict(data)

                return componentsschemas_message_type_1
            except TypeError, ValueError, AttributeError, KeyError:
                pass
            try:
                if not isinstance(data, dict):
                    raise TypeError()
                componentsschemas_message_type_2 = MessageType2.from_dict(data)

                return componentsschemas_message_type_2
            except TypeError, ValueError, AttributeError, KeyError:
                pass
            try:
                if not isinstance(data, dict):
                    raise TypeError()
                componentsschemas_message_type_3 = MessageType3.from_dict(data)

                return componentsschemas_message_type_3
            except TypeError, ValueError, AttributeError, KeyError:
                pass
            try:
                if not isinstance(data, dict):
                    raise TypeError()
                componentsschemas_message_type_4 = MessageType4.from_dict(data)

                return componentsschemas_message_type_4
            except TypeError, ValueError, AttributeError, KeyError:
                pass
            try:
                if not isinstance(data, dict):
                    raise TypeError()
                componentsschemas_message_type_5 = MessageType5.from_dict(data)

                return componentsschemas_message_type_5
            except TypeError, ValueError, AttributeError, KeyError:
                pass
            if not isinstance(data, dict):
                raise TypeError()
            componentsschemas_message_type_6 = MessageType6.from_dict(data)

            return componentsschemas_message_type_6

        message = _parse_message(d.pop("message"))

        notification = d.pop("notification")

        seen_token = d.pop("seen_token")

        send_key = d.pop("send_key")

        seq = d.pop("seq")

        to = d.pop("to")

        collapse = d.pop("collapse", UNSET)

        outbox_message = cls(
            at=at,
            channel=channel,
            delivery=delivery,
            message=message,
            notification=notification,
            seen_token=seen_token,
            send_key=send_key,
            seq=seq,
            to=to,
            collapse=collapse,
        )

        outbox_message.additional_properties = d
        return outbox_message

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
