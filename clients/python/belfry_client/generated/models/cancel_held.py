from __future__ import annotations

import datetime
from collections.abc import Mapping
from typing import Any, TypeVar, cast

from attrs import define as _attrs_define

from ..types import UNSET, Unset

T = TypeVar("T", bound="CancelHeld")


@_attrs_define
class CancelHeld:
    """
    Attributes:
        restored_at (datetime.datetime): The `restored_at` of the hold that you reviewed. The response is 409 if a
            different hold is in effect.
        classes (list[str] | Unset): The classes to cancel. Defaults to all.
        cursor (str | Unset): The `next_cursor` of the previous response.
        why (str | Unset): The reason, recorded in the timelines.
    """

    restored_at: datetime.datetime
    classes: list[str] | Unset = UNSET
    cursor: str | Unset = UNSET
    why: str | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        restored_at = self.restored_at.isoformat()

        classes: list[str] | Unset = UNSET
        if not isinstance(self.classes, Unset):
            classes = self.classes

        cursor = self.cursor

        why = self.why

        field_dict: dict[str, Any] = {}

        field_dict.update(
            {
                "restored_at": restored_at,
            }
        )
        if classes is not UNSET:
            field_dict["classes"] = classes
        if cursor is not UNSET:
            field_dict["cursor"] = cursor
        if why is not UNSET:
            field_dict["why"] = why

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        restored_at = datetime.datetime.fromisoformat(d.pop("restored_at"))

        classes = cast(list[str], d.pop("classes", UNSET))

        cursor = d.pop("cursor", UNSET)

        why = d.pop("why", UNSET)

        cancel_held = cls(
            restored_at=restored_at,
            classes=classes,
            cursor=cursor,
            why=why,
        )

        return cancel_held
