from __future__ import annotations

import datetime
from collections.abc import Mapping
from typing import Any, TypeVar, cast

from attrs import define as _attrs_define

T = TypeVar("T", bound="InboxSnooze")


@_attrs_define
class InboxSnooze:
    """
    Attributes:
        ids (list[str]):
        until (datetime.datetime): A time in the past ends the snooze.
    """

    ids: list[str]
    until: datetime.datetime

    def to_dict(self) -> dict[str, Any]:
        ids = self.ids

        until = self.until.isoformat()

        field_dict: dict[str, Any] = {}

        field_dict.update(
            {
                "ids": ids,
                "until": until,
            }
        )

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        ids = cast(list[str], d.pop("ids"))

        until = datetime.datetime.fromisoformat(d.pop("until"))

        inbox_snooze = cls(
            ids=ids,
            until=until,
        )

        return inbox_snooze
