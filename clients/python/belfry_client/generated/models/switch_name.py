from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar

from attrs import define as _attrs_define

from ..types import UNSET, Unset

T = TypeVar("T", bound="SwitchName")


@_attrs_define
class SwitchName:
    """One of a recipient's switches.

    Attributes:
        channel (str): A channel, `push` or `all`.
        category (str | Unset): A category or class. Omit it for a switch in `every`.
    """

    channel: str
    category: str | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        channel = self.channel

        category = self.category

        field_dict: dict[str, Any] = {}

        field_dict.update(
            {
                "channel": channel,
            }
        )
        if category is not UNSET:
            field_dict["category"] = category

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        channel = d.pop("channel")

        category = d.pop("category", UNSET)

        switch_name = cls(
            channel=channel,
            category=category,
        )

        return switch_name
