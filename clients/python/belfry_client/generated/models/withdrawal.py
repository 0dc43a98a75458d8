from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..types import UNSET, Unset

T = TypeVar("T", bound="Withdrawal")


@_attrs_define
class Withdrawal:
    """
    Attributes:
        done (bool): `false` if messages remain, which Belfry removes in the background.
        messages_already_sent (int | Unset): Notifications that may already have arrived on some channel.
        messages_cancelled (int | Unset): Notifications with a delivery that was stopped, dead letters included. Those
            of a large audience are stopped in
            the background, and not all counted.
        messages_in_flight (int | Unset): Notifications that are being sent at this moment. No further attempt follows.
    """

    done: bool
    messages_already_sent: int | Unset = UNSET
    messages_cancelled: int | Unset = UNSET
    messages_in_flight: int | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        done = self.done

        messages_already_sent = self.messages_already_sent

        messages_cancelled = self.messages_cancelled

        messages_in_flight = self.messages_in_flight

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "done": done,
            }
        )
        if messages_already_sent is not UNSET:
            field_dict["messages_already_sent"] = messages_already_sent
        if messages_cancelled is not UNSET:
            field_dict["messages_cancelled"] = messages_cancelled
        if messages_in_flight is not UNSET:
            field_dict["messages_in_flight"] = messages_in_flight

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        done = d.pop("done")

        messages_already_sent = d.pop("messages_already_sent", UNSET)

        messages_cancelled = d.pop("messages_cancelled", UNSET)

        messages_in_flight = d.pop("messages_in_flight", UNSET)

        withdrawal = cls(
            done=done,
            messages_already_sent=messages_already_sent,
            messages_cancelled=messages_cancelled,
            messages_in_flight=messages_in_flight,
        )

        withdrawal.additional_properties = d
        return withdrawal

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
