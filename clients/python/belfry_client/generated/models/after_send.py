from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar

from attrs import define as _attrs_define

T = TypeVar("T", bound="AfterSend")


@_attrs_define
class AfterSend:
    """
    Attributes:
        after_send (int): The delivery's `send` number as you last read it. The response is 409 if it has changed.
    """

    after_send: int

    def to_dict(self) -> dict[str, Any]:
        after_send = self.after_send

        field_dict: dict[str, Any] = {}

        field_dict.update(
            {
                "after_send": after_send,
            }
        )

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        after_send = d.pop("after_send")

        after_send = cls(
            after_send=after_send,
        )

        return after_send
