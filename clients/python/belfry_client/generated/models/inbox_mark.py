from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar, cast

from attrs import define as _attrs_define

T = TypeVar("T", bound="InboxMark")


@_attrs_define
class InboxMark:
    """
    Attributes:
        ids (list[str]):
        state (str):
    """

    ids: list[str]
    state: str

    def to_dict(self) -> dict[str, Any]:
        ids = self.ids

        state = self.state

        field_dict: dict[str, Any] = {}

        field_dict.update(
            {
                "ids": ids,
                "state": state,
            }
        )

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        ids = cast(list[str], d.pop("ids"))

        state = d.pop("state")

        inbox_mark = cls(
            ids=ids,
            state=state,
        )

        return inbox_mark
