from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..types import UNSET, Unset

T = TypeVar("T", bound="RecipientTopic")


@_attrs_define
class RecipientTopic:
    """A topic that a recipient subscribes to, has muted, or both.

    Attributes:
        muted (bool):
        subscribed (bool):
        topic (str):
        brand (str | Unset):
        title (str | Unset):
    """

    muted: bool
    subscribed: bool
    topic: str
    brand: str | Unset = UNSET
    title: str | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        muted = self.muted

        subscribed = self.subscribed

        topic = self.topic

        brand = self.brand

        title = self.title

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "muted": muted,
                "subscribed": subscribed,
                "topic": topic,
            }
        )
        if brand is not UNSET:
            field_dict["brand"] = brand
        if title is not UNSET:
            field_dict["title"] = title

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        muted = d.pop("muted")

        subscribed = d.pop("subscribed")

        topic = d.pop("topic")

        brand = d.pop("brand", UNSET)

        title = d.pop("title", UNSET)

        recipient_topic = cls(
            muted=muted,
            subscribed=subscribed,
            topic=topic,
            brand=brand,
            title=title,
        )

        recipient_topic.additional_properties = d
        return recipient_topic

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
