from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar

from attrs import define as _attrs_define

T = TypeVar("T", bound="CodeCheck")


@_attrs_define
class CodeCheck:
    """
    Attributes:
        code (str): The code as the user typed it. Spaces and hyphens are ignored.
        purpose (str):
        recipient (str):
    """

    code: str
    purpose: str
    recipient: str

    def to_dict(self) -> dict[str, Any]:
        code = self.code

        purpose = self.purpose

        recipient = self.recipient

        field_dict: dict[str, Any] = {}

        field_dict.update(
            {
                "code": code,
                "purpose": purpose,
                "recipient": recipient,
            }
        )

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        code = d.pop("code")

        purpose = d.pop("purpose")

        recipient = d.pop("recipient")

        code_check = cls(
            code=code,
            purpose=purpose,
            recipient=recipient,
        )

        return code_check
