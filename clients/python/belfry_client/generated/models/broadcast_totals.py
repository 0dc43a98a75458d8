from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar

from attrs import define as _attrs_define
from attrs import field as _attrs_field

T = TypeVar("T", bound="BroadcastTotals")


@_attrs_define
class BroadcastTotals:
    """The whole broadcast, from the counters of the last 90 days. They count each channel of a notification, and lack the
    last seconds of a node that was killed.

        Attributes:
            delivered (int): Confirmed by a receipt or by what the recipient did, and not bounced later.
            sent (int): A provider or the inbox took it. It may have bounced since.
    """

    delivered: int
    sent: int
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        delivered = self.delivered

        sent = self.sent

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "delivered": delivered,
                "sent": sent,
            }
        )

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        delivered = d.pop("delivered")

        sent = d.pop("sent")

        broadcast_totals = cls(
            delivered=delivered,
            sent=sent,
        )

        broadcast_totals.additional_properties = d
        return broadcast_totals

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
