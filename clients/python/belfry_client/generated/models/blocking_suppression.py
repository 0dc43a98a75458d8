from __future__ import annotations

import datetime
from collections.abc import Mapping
from typing import Any, TypeVar

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..types import UNSET, Unset

T = TypeVar("T", bound="BlockingSuppression")


@_attrs_define
class BlockingSuppression:
    """A suppression of the recipient's stored address that blocks a category.

    Attributes:
        can_lift (bool): Whether this caller can undo it by resubscribing.
        channel (str):
        kind (str):
        since (datetime.datetime):
        brand (str | Unset):
        category (str | Unset):
    """

    can_lift: bool
    channel: str
    kind: str
    since: datetime.datetime
    brand: str | Unset = UNSET
    category: str | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        can_lift = self.can_lift

        channel = self.channel

        kind = self.kind

        since = self.since.isoformat()

        brand = self.brand

        category = self.category

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "can_lift": can_lift,
                "channel": channel,
                "kind": kind,
                "since": since,
            }
        )
        if brand is not UNSET:
            field_dict["brand"] = brand
        if category is not UNSET:
            field_dict["category"] = category

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        can_lift = d.pop("can_lift")

        channel = d.pop("channel")

        kind = d.pop("kind")

        since = datetime.datetime.fromisoformat(d.pop("since"))

        brand = d.pop("brand", UNSET)

        category = d.pop("category", UNSET)

        blocking_suppression = cls(
            can_lift=can_lift,
            channel=channel,
            kind=kind,
            since=since,
            brand=brand,
            category=category,
        )

        blocking_suppression.additional_properties = d
        return blocking_suppression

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
