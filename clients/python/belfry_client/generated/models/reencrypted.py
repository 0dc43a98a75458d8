from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.encryption_key import EncryptionKey


T = TypeVar("T", bound="Reencrypted")


@_attrs_define
class Reencrypted:
    """What one call found, and how much of it the call then changed.

    Attributes:
        deleted (int):
        has_more (bool):
        keys (list[EncryptionKey]): The key that encrypts, then the other available keys, then any missing ones.
        rewritten (int):
        unencrypted_snapshots (int):
        next_cursor (str | Unset): Send as `cursor` to continue. Present when `has_more` is true.
    """

    deleted: int
    has_more: bool
    keys: list[EncryptionKey]
    rewritten: int
    unencrypted_snapshots: int
    next_cursor: str | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        deleted = self.deleted

        has_more = self.has_more

        keys = []
        for keys_item_data in self.keys:
            keys_item = keys_item_data.to_dict()
            keys.append(keys_item)

        rewritten = self.rewritten

        unencrypted_snapshots = self.unencrypted_snapshots

        next_cursor = self.next_cursor

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "deleted": deleted,
                "has_more": has_more,
                "keys": keys,
                "rewritten": rewritten,
                "unencrypted_snapshots": unencrypted_snapshots,
            }
        )
        if next_cursor is not UNSET:
            field_dict["next_cursor"] = next_cursor

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.encryption_key import EncryptionKey  # noqa: PLC0415

        d = dict(src_dict)
        deleted = d.pop("deleted")

        has_more = d.pop("has_more")

        keys = []
        _keys = d.pop("keys")
        for keys_item_data in _keys:
            keys_item = EncryptionKey.from_dict(keys_item_data)

            keys.append(keys_item)

        rewritten = d.pop("rewritten")

        unencrypted_snapshots = d.pop("unencrypted_snapshots")

        next_cursor = d.pop("next_cursor", UNSET)

        reencrypted = cls(
            deleted=deleted,
            has_more=has_more,
            keys=keys,
            rewritten=rewritten,
            unencrypted_snapshots=unencrypted_snapshots,
            next_cursor=next_cursor,
        )

        reencrypted.additional_properties = d
        return reencrypted

    @property
    def additional_keys(self) -> list[str]:
        return list(self.additional_properties.keys())

    def __getitem__(self, key: str) -> Any:
        return self.additional_properties[key]

    def __setitem__(self, key: str, value: Any) -> None:
        self.additional_properties[key] = value

    def __delitem__(self, key: str) -> None:
        del self.additional_properties[key]

    def __contains__(self, key: str) -> bool:
        return key in self.additional_properties
