from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar

from attrs import define as _attrs_define

from ..types import UNSET, Unset

T = TypeVar("T", bound="InboxMarkAll")


@_attrs_define
class InboxMarkAll:
    """
    Attributes:
        state (str): `read` or `archived`.
        app (str | Unset): Leaves out the messages that were sent with another `to.app`.
        brand (str | Unset): Comma-separated, like `class` and `category`.
        category (str | Unset):
        class_ (str | Unset):
        up_to (str | Unset): The newest message to mark: usually the first one that the recipient was shown.
    """

    state: str
    app: str | Unset = UNSET
    brand: str | Unset = UNSET
    category: str | Unset = UNSET
    class_: str | Unset = UNSET
    up_to: str | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        state = self.state

        app = self.app

        brand = self.brand

        category = self.category

        class_ = self.class_

        up_to = self.up_to

        field_dict: dict[str, Any] = {}

        field_dict.update(
            {
                "state": state,
            }
        )
        if app is not UNSET:
            field_dict["app"] = app
        if brand is not UNSET:
            field_dict["brand"] = brand
        if category is not UNSET:
            field_dict["category"] = category
        if class_ is not UNSET:
            field_dict["class"] = class_
        if up_to is not UNSET:
            field_dict["up_to"] = up_to

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        state = d.pop("state")

        app = d.pop("app", UNSET)

        brand = d.pop("brand", UNSET)

        category = d.pop("category", UNSET)

        class_ = d.pop("class", UNSET)

        up_to = d.pop("up_to", UNSET)

        inbox_mark_all = cls(
            state=state,
            app=app,
            brand=brand,
            category=category,
            class_=class_,
            up_to=up_to,
        )

        return inbox_mark_all
