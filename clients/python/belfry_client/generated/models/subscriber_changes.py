from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar, cast

from attrs import define as _attrs_define

from ..types import UNSET, Unset

T = TypeVar("T", bound="SubscriberChanges")


@_attrs_define
class SubscriberChanges:
    """Recipient IDs to subscribe and to unsubscribe, at most 1,000 in total. Requires at least one of the two lists, and
    no ID can be in both.

        Attributes:
            add (list[str] | Unset): The recipients to subscribe. They do not have to be stored yet.
            remove (list[str] | Unset): The recipients to unsubscribe.
    """

    add: list[str] | Unset = UNSET
    remove: list[str] | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        add: list[str] | Unset = UNSET
        if not isinstance(self.add, Unset):
            add = self.add

        remove: list[str] | Unset = UNSET
        if not isinstance(self.remove, Unset):
            remove = self.remove

        field_dict: dict[str, Any] = {}

        field_dict.update({})
        if add is not UNSET:
            field_dict["add"] = add
        if remove is not UNSET:
            field_dict["remove"] = remove

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        add = cast(list[str], d.pop("add", UNSET))

        remove = cast(list[str], d.pop("remove", UNSET))

        subscriber_changes = cls(
            add=add,
            remove=remove,
        )

        return subscriber_changes
