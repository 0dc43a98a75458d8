from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar, cast

from attrs import define as _attrs_define
from attrs import field as _attrs_field

if TYPE_CHECKING:
    from ..models.notification import Notification


T = TypeVar("T", bound="Cancellation")


@_attrs_define
class Cancellation:
    """The result of a cancellation.

    Attributes:
        cancelled (list[str]): Deliveries that were cancelled and will not be sent.
        dead_letters (list[str]): Of `ended`, the failed, parked and expired deliveries. No redrive will send them.
        ended (list[str]): Deliveries that had already ended.
        in_flight (list[str]): Deliveries that are being sent at this moment; no further attempt follows.
        notification (Notification): A notification and its current state.
    """

    cancelled: list[str]
    dead_letters: list[str]
    ended: list[str]
    in_flight: list[str]
    notification: Notification
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        cancelled = self.cancelled

        dead_letters = self.dead_letters

        ended = self.ended

        in_flight = self.in_flight

        notification = self.notification.to_dict()

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "cancelled": cancelled,
                "dead_letters": dead_letters,
                "ended": ended,
                "in_flight": in_flight,
                "notification": notification,
            }
        )

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.notification import Notification  # noqa: PLC0415

        d = dict(src_dict)
        cancelled = cast(list[str], d.pop("cancelled"))

        dead_letters = cast(list[str], d.pop("dead_letters"))

        ended = cast(list[str], d.pop("ended"))

        in_flight = cast(list[str], d.pop("in_flight"))

        notification = Notification.from_dict(d.pop("notification"))

        cancellation = cls(
            cancelled=cancelled,
            dead_letters=dead_letters,
            ended=ended,
            in_flight=in_flight,
            notification=notification,
        )

        cancellation.additional_properties = d
        return cancellation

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
