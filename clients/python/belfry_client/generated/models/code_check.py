from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar

from attrs import define as _attrs_define

from ..types import UNSET, Unset

T = TypeVar("T", bound="CodeCheck")


@_attrs_define
class CodeCheck:
    """
    Attributes:
        code (str): The code as the user typed it. Spaces and hyphens are ignored.
        purpose (str):
        recipient (str):
        binding (str | Unset): The text that the code was requested with, if any. Build it from what you are about to
            carry out.
    """

    code: str
    purpose: str
    recipient: str
    binding: str | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        code = self.code

        purpose = self.purpose

        recipient = self.recipient

        binding = self.binding

        field_dict: dict[str, Any] = {}

        field_dict.update(
            {
                "code": code,
                "purpose": purpose,
                "recipient": recipient,
            }
        )
        if binding is not UNSET:
            field_dict["binding"] = binding

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        code = d.pop("code")

        purpose = d.pop("purpose")

        recipient = d.pop("recipient")

        binding = d.pop("binding", UNSET)

        code_check = cls(
            code=code,
            purpose=purpose,
            recipient=recipient,
            binding=binding,
        )

        return code_check
