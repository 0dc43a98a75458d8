from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar

from attrs import define as _attrs_define

from ..models.suppressed_channel import SuppressedChannel, check_suppressed_channel

T = TypeVar("T", bound="SuppressionQuery")


@_attrs_define
class SuppressionQuery:
    """The address to look up.

    Attributes:
        address (str):
        channel (SuppressedChannel):
    """

    address: str
    channel: SuppressedChannel

    def to_dict(self) -> dict[str, Any]:
        address = self.address

        channel: str = self.channel

        field_dict: dict[str, Any] = {}

        field_dict.update(
            {
                "address": address,
                "channel": channel,
            }
        )

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        address = d.pop("address")

        channel = check_suppressed_channel(d.pop("channel"))

        suppression_query = cls(
            address=address,
            channel=channel,
        )

        return suppression_query
