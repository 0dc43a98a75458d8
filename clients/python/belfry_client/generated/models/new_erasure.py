from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar, cast

from attrs import define as _attrs_define

from ..types import UNSET, Unset

T = TypeVar("T", bound="NewErasure")


@_attrs_define
class NewErasure:
    """The person to erase. Requires at least one of `recipient` and `addresses`.

    Attributes:
        addresses (list[str] | Unset): Email addresses, phone numbers in E.164 format, or webhook or chat destinations.
            The addresses of a stored
            recipient do not have to be listed.
        purposes (list[str] | Unset): The purposes whose login codes are erased. Defaults to `login`. Codes for other
            purposes expire on their own.
        recipient (str | Unset): The recipient's name as used in notifications. The recipient does not have to be
            stored.
    """

    addresses: list[str] | Unset = UNSET
    purposes: list[str] | Unset = UNSET
    recipient: str | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        addresses: list[str] | Unset = UNSET
        if not isinstance(self.addresses, Unset):
            addresses = self.addresses

        purposes: list[str] | Unset = UNSET
        if not isinstance(self.purposes, Unset):
            purposes = self.purposes

        recipient = self.recipient

        field_dict: dict[str, Any] = {}

        field_dict.update({})
        if addresses is not UNSET:
            field_dict["addresses"] = addresses
        if purposes is not UNSET:
            field_dict["purposes"] = purposes
        if recipient is not UNSET:
            field_dict["recipient"] = recipient

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        addresses = cast(list[str], d.pop("addresses", UNSET))

        purposes = cast(list[str], d.pop("purposes", UNSET))

        recipient = d.pop("recipient", UNSET)

        new_erasure = cls(
            addresses=addresses,
            purposes=purposes,
            recipient=recipient,
        )

        return new_erasure
