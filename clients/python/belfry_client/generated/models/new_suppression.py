from __future__ import annotations

import datetime
from collections.abc import Mapping
from typing import Any, TypeVar

from attrs import define as _attrs_define

from ..models.suppressed_channel import SuppressedChannel, check_suppressed_channel
from ..models.suppression_asked import SuppressionAsked, check_suppression_asked
from ..types import UNSET, Unset

T = TypeVar("T", bound="NewSuppression")


@_attrs_define
class NewSuppression:
    """Blocks all messages, or those of one category, to an address.

    Attributes:
        address (str): An email address without a display name, a phone number in E.164 format, a webhook address, or a
            chat
            identifier.
        channel (SuppressedChannel):
        brand (str | Unset): Blocks only the messages of this workspace. Allowed with `unsubscribe` and `manual`.
        category (str | Unset): Blocks only this category, or this class and its categories. Not allowed with
            `hard_bounce`.
        keep_longer (bool | Unset): If true, an existing suppression that lasts longer stays unchanged, so that requests
            may arrive in any order.
        kind (SuppressionAsked | Unset):
        note (str | Unset): A free-text note.
        restore_token (str | Unset): Restores a listed suppression as it was, but never weakens a stored one. `address`
            may then be masked, and the
            other fields have no effect.
        until (datetime.datetime | Unset): When the suppression expires.
    """

    address: str
    channel: SuppressedChannel
    brand: str | Unset = UNSET
    category: str | Unset = UNSET
    keep_longer: bool | Unset = UNSET
    kind: SuppressionAsked | Unset = UNSET
    note: str | Unset = UNSET
    restore_token: str | Unset = UNSET
    until: datetime.datetime | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        address = self.address

        channel: str = self.channel

        brand = self.brand

        category = self.category

        keep_longer = self.keep_longer

        kind: str | Unset = UNSET
        if not isinstance(self.kind, Unset):
            kind = self.kind

        note = self.note

        restore_token = self.restore_token

        until: str | Unset = UNSET
        if not isinstance(self.until, Unset):
            until = self.until.isoformat()

        field_dict: dict[str, Any] = {}

        field_dict.update(
            {
                "address": address,
                "channel": channel,
            }
        )
        if brand is not UNSET:
            field_dict["brand"] = brand
        if category is not UNSET:
            field_dict["category"] = category
        if keep_longer is not UNSET:
            field_dict["keep_longer"] = keep_longer
        if kind is not UNSET:
            field_dict["kind"] = kind
        if note is not UNSET:
            field_dict["note"] = note
        if restore_token is not UNSET:
            field_dict["restore_token"] = restore_token
        if until is not UNSET:
            field_dict["until"] = until

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        address = d.pop("address")

        channel = check_suppressed_channel(d.pop("channel"))

        brand = d.pop("brand", UNSET)

        category = d.pop("category", UNSET)

        keep_longer = d.pop("keep_longer", UNSET)

        _kind = d.pop("kind", UNSET)
        kind: SuppressionAsked | Unset
        if isinstance(_kind, Unset):
            kind = UNSET
        else:
            kind = check_suppression_asked(_kind)

        note = d.pop("note", UNSET)

        restore_token = d.pop("restore_token", UNSET)

        _until = d.pop("until", UNSET)
        until: datetime.datetime | Unset
        if isinstance(_until, Unset):
            until = UNSET
        else:
            until = datetime.datetime.fromisoformat(_until)

        new_suppression = cls(
            address=address,
            channel=channel,
            brand=brand,
            category=category,
            keep_longer=keep_longer,
            kind=kind,
            note=note,
            restore_token=restore_token,
            until=until,
        )

        return new_suppression
