from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar, cast

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.notification import Notification


T = TypeVar("T", bound="Cancellation")


@_attrs_define
class Cancellation:
    """The result of a cancellation.

    Attributes:
        cancelled (list[str]): Deliveries that were cancelled and will not be sent.
        ended (list[str]): Deliveries that had already ended.
        in_flight (list[str]): Deliveries that are being sent at this moment; no further attempt follows.
        notification (Notification): A notification and its current state.
        dead_letters (list[str] | Unset): Of `ended`, the failed, parked and expired deliveries. No redrive will send
            them.
    """

    cancelled: list[str]
    ended: list[str]
    in_flight: list[str]
    notification: Notification
    dead_letters: list[str] | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        cancelled = self.cancelled

        ended = self.ended

        in_flight = self.in_flight

        notification = self.notification.to_dict()

        dead_letters: list[str] | Unset = UNSET
        if not isinstance(self.dead_letters, Unset):
            dead_letters = self.dead_letters

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "cancelled": cancelled,
                "ended": ended,
                "in_flight": in_flight,
                "notification": notification,
            }
        )
        if dead_letters is not UNSET:
            field_dict["dead_letters"] = dead_letters

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.notification import Notification  # noqa: PLC0415

        d = dict(src_dict)
        cancelled = cast(list[str], d.pop("cancelled"))

        ended = cast(list[str], d.pop("ended"))

        in_flight = cast(list[str], d.pop("in_flight"))

        notification = Notification.from_dict(d.pop("notification"))

        dead_letters = cast(list[str], d.pop("dead_letters", UNSET))

        cancellation = cls(
            cancelled=cancelled,
            ended=ended,
            in_flight=in_flight,
            notification=notification,
            dead_letters=dead_letters,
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
