from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar, cast

from attrs import define as _attrs_define

from ..types import UNSET, Unset

T = TypeVar("T", bound="NewExport")


@_attrs_define
class NewExport:
    """The person to export. Requires at least one of `recipient` and `addresses`, as for an erasure.

    Attributes:
        addresses (list[str] | Unset):
        cursor (str | Unset): The `next_cursor` of the previous call.
        recipient (str | Unset):
    """

    addresses: list[str] | Unset = UNSET
    cursor: str | Unset = UNSET
    recipient: str | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        addresses: list[str] | Unset = UNSET
        if not isinstance(self.addresses, Unset):
            addresses = self.addresses

        cursor = self.cursor

        recipient = self.recipient

        field_dict: dict[str, Any] = {}

        field_dict.update({})
        if addresses is not UNSET:
            field_dict["addresses"] = addresses
        if cursor is not UNSET:
            field_dict["cursor"] = cursor
        if recipient is not UNSET:
            field_dict["recipient"] = recipient

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        addresses = cast(list[str], d.pop("addresses", UNSET))

        cursor = d.pop("cursor", UNSET)

        recipient = d.pop("recipient", UNSET)

        new_export = cls(
            addresses=addresses,
            cursor=cursor,
            recipient=recipient,
        )

        return new_export
