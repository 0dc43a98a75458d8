from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar

from attrs import define as _attrs_define

from ..types import UNSET, Unset

T = TypeVar("T", bound="PushAction")


@_attrs_define
class PushAction:
    """
    Attributes:
        id (str):
        title (str):
        icon (str | Unset):
        link (str | Unset):
    """

    id: str
    title: str
    icon: str | Unset = UNSET
    link: str | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        id = self.id

        title = self.title

        icon = self.icon

        link = self.link

        field_dict: dict[str, Any] = {}

        field_dict.update(
            {
                "id": id,
                "title": title,
            }
        )
        if icon is not UNSET:
            field_dict["icon"] = icon
        if link is not UNSET:
            field_dict["link"] = link

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        id = d.pop("id")

        title = d.pop("title")

        icon = d.pop("icon", UNSET)

        link = d.pop("link", UNSET)

        push_action = cls(
            id=id,
            title=title,
            icon=icon,
            link=link,
        )

        return push_action
