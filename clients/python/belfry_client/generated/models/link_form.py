from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from .. import types
from ..types import UNSET, Unset

T = TypeVar("T", bound="LinkForm")


@_attrs_define
class LinkForm:
    """The form sent by the unsubscribe page or by a mail client's one-click unsubscribe.

    Attributes:
        list_unsubscribe (str | Unset): `One-Click` (RFC 8058) unsubscribes, as does an empty body.
        action (str | Unset): `unsubscribe` or `resubscribe`, from the page's buttons. With the suffix `_workspace` or
            `_all`, it covers every
            category in the link's workspace, or everywhere.
    """

    list_unsubscribe: str | Unset = UNSET
    action: str | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        list_unsubscribe = self.list_unsubscribe

        action = self.action

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update({})
        if list_unsubscribe is not UNSET:
            field_dict["List-Unsubscribe"] = list_unsubscribe
        if action is not UNSET:
            field_dict["action"] = action

        return field_dict

    def to_multipart(self) -> types.RequestFiles:
        files: types.RequestFiles = []

        if not isinstance(self.list_unsubscribe, Unset):
            files.append(("List-Unsubscribe", (None, str(self.list_unsubscribe).encode(), "text/plain")))

        if not isinstance(self.action, Unset):
            files.append(("action", (None, str(self.action).encode(), "text/plain")))

        for prop_name, prop in self.additional_properties.items():
            files.append((prop_name, (None, str(prop).encode(), "text/plain")))

        return files

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        list_unsubscribe = d.pop("List-Unsubscribe", UNSET)

        action = d.pop("action", UNSET)

        link_form = cls(
            list_unsubscribe=list_unsubscribe,
            action=action,
        )

        link_form.additional_properties = d
        return link_form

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
