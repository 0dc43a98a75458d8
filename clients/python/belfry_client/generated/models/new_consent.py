from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar

from attrs import define as _attrs_define

T = TypeVar("T", bound="NewConsent")


@_attrs_define
class NewConsent:
    """What a recipient agrees to receive again.

    Attributes:
        category (str): A category or class.
        channel (str):
    """

    category: str
    channel: str

    def to_dict(self) -> dict[str, Any]:
        category = self.category

        channel = self.channel

        field_dict: dict[str, Any] = {}

        field_dict.update(
            {
                "category": category,
                "channel": channel,
            }
        )

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        category = d.pop("category")

        channel = d.pop("channel")

        new_consent = cls(
            category=category,
            channel=channel,
        )

        return new_consent
