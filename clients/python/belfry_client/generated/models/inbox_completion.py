from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar

from attrs import define as _attrs_define

from ..types import UNSET, Unset

T = TypeVar("T", bound="InboxCompletion")


@_attrs_define
class InboxCompletion:
    """
    Attributes:
        action (str): The `id` of one of the message's `content.actions`.
        id (str):
        completed (bool | Unset): Defaults to `true`.
    """

    action: str
    id: str
    completed: bool | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        action = self.action

        id = self.id

        completed = self.completed

        field_dict: dict[str, Any] = {}

        field_dict.update(
            {
                "action": action,
                "id": id,
            }
        )
        if completed is not UNSET:
            field_dict["completed"] = completed

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        action = d.pop("action")

        id = d.pop("id")

        completed = d.pop("completed", UNSET)

        inbox_completion = cls(
            action=action,
            id=id,
            completed=completed,
        )

        return inbox_completion
