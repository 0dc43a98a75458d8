from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..types import UNSET, Unset

T = TypeVar("T", bound="InboxGroup")


@_attrs_define
class InboxGroup:
    """A snoozed message counts only as snoozed.

    Attributes:
        archived (int):
        category (str):
        class_ (str):
        read (int):
        snoozed (int):
        unread (int):
        app (str | Unset): Absent for the messages that were sent without `to.app`.
        brand (str | Unset): Absent if the brand is unknown.
    """

    archived: int
    category: str
    class_: str
    read: int
    snoozed: int
    unread: int
    app: str | Unset = UNSET
    brand: str | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        archived = self.archived

        category = self.category

        class_ = self.class_

        read = self.read

        snoozed = self.snoozed

        unread = self.unread

        app = self.app

        brand = self.brand

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "archived": archived,
                "category": category,
                "class": class_,
                "read": read,
                "snoozed": snoozed,
                "unread": unread,
            }
        )
        if app is not UNSET:
            field_dict["app"] = app
        if brand is not UNSET:
            field_dict["brand"] = brand

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        archived = d.pop("archived")

        category = d.pop("category")

        class_ = d.pop("class")

        read = d.pop("read")

        snoozed = d.pop("snoozed")

        unread = d.pop("unread")

        app = d.pop("app", UNSET)

        brand = d.pop("brand", UNSET)

        inbox_group = cls(
            archived=archived,
            category=category,
            class_=class_,
            read=read,
            snoozed=snoozed,
            unread=unread,
            app=app,
            brand=brand,
        )

        inbox_group.additional_properties = d
        return inbox_group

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
