from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar

from attrs import define as _attrs_define

T = TypeVar("T", bound="CodeHolder")


@_attrs_define
class CodeHolder:
    """
    Attributes:
        purpose (str):
        recipient (str):
    """

    purpose: str
    recipient: str

    def to_dict(self) -> dict[str, Any]:
        purpose = self.purpose

        recipient = self.recipient

        field_dict: dict[str, Any] = {}

        field_dict.update(
            {
                "purpose": purpose,
                "recipient": recipient,
            }
        )

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        purpose = d.pop("purpose")

        recipient = d.pop("recipient")

        code_holder = cls(
            purpose=purpose,
            recipient=recipient,
        )

        return code_holder
