from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar

from attrs import define as _attrs_define

from ..types import UNSET, Unset

T = TypeVar("T", bound="NewTopicDetails")


@_attrs_define
class NewTopicDetails:
    """
    Attributes:
        brand (str | Unset): Tokens and hosted pages that are limited to a brand reach only that brand's topics.
        title (str | Unset): What recipients see in place of the topic's name.
    """

    brand: str | Unset = UNSET
    title: str | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        brand = self.brand

        title = self.title

        field_dict: dict[str, Any] = {}

        field_dict.update({})
        if brand is not UNSET:
            field_dict["brand"] = brand
        if title is not UNSET:
            field_dict["title"] = title

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        brand = d.pop("brand", UNSET)

        title = d.pop("title", UNSET)

        new_topic_details = cls(
            brand=brand,
            title=title,
        )

        return new_topic_details
