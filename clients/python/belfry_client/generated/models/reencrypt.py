from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar

from attrs import define as _attrs_define

from ..types import UNSET, Unset

T = TypeVar("T", bound="Reencrypt")


@_attrs_define
class Reencrypt:
    """
    Attributes:
        cursor (str | Unset): The `next_cursor` of the previous response.
        delete_unreadable (str | Unset): The id of a lost key. Its records that cannot be decrypted are deleted
            permanently.
        dry_run (bool | Unset): Only count the records that need each key.
    """

    cursor: str | Unset = UNSET
    delete_unreadable: str | Unset = UNSET
    dry_run: bool | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        cursor = self.cursor

        delete_unreadable = self.delete_unreadable

        dry_run = self.dry_run

        field_dict: dict[str, Any] = {}

        field_dict.update({})
        if cursor is not UNSET:
            field_dict["cursor"] = cursor
        if delete_unreadable is not UNSET:
            field_dict["delete_unreadable"] = delete_unreadable
        if dry_run is not UNSET:
            field_dict["dry_run"] = dry_run

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        cursor = d.pop("cursor", UNSET)

        delete_unreadable = d.pop("delete_unreadable", UNSET)

        dry_run = d.pop("dry_run", UNSET)

        reencrypt = cls(
            cursor=cursor,
            delete_unreadable=delete_unreadable,
            dry_run=dry_run,
        )

        return reencrypt
