from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar

from attrs import define as _attrs_define

from ..types import UNSET, Unset

T = TypeVar("T", bound="NewInboxToken")


@_attrs_define
class NewInboxToken:
    """
    Attributes:
        lasts (str | Unset): The token's lifetime, from `1s` to `1h`. Defaults to `15m`.
    """

    lasts: str | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        lasts = self.lasts

        field_dict: dict[str, Any] = {}

        field_dict.update({})
        if lasts is not UNSET:
            field_dict["lasts"] = lasts

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        lasts = d.pop("lasts", UNSET)

        new_inbox_token = cls(
            lasts=lasts,
        )

        return new_inbox_token
