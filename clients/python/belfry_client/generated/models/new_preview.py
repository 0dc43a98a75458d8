from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar

from attrs import define as _attrs_define

from ..types import UNSET, Unset

T = TypeVar("T", bound="NewPreview")


@_attrs_define
class NewPreview:
    """The position from which to continue a preview.

    Attributes:
        cursor (str | Unset): The `next_cursor` of the previous page.
        ids (bool | Unset): Adds `sendable_ids` and `sendable_hashes`, with which you can find repeated rows on
            different pages.
    """

    cursor: str | Unset = UNSET
    ids: bool | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        cursor = self.cursor

        ids = self.ids

        field_dict: dict[str, Any] = {}

        field_dict.update({})
        if cursor is not UNSET:
            field_dict["cursor"] = cursor
        if ids is not UNSET:
            field_dict["ids"] = ids

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        cursor = d.pop("cursor", UNSET)

        ids = d.pop("ids", UNSET)

        new_preview = cls(
            cursor=cursor,
            ids=ids,
        )

        return new_preview
