from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar

from attrs import define as _attrs_define
from attrs import field as _attrs_field

T = TypeVar("T", bound="RedrivePreview")


@_attrs_define
class RedrivePreview:
    """The number of matching dead letters per verdict: `safe`, `already` (done), `impossible`, or one or more of
    `may_repeat`, `expired`, `over_cap`, `suppressed`. The kind `expired` also has `at_most_once` (may have arrived),
    `login_code`, `outdated` and `other_channel`, and every kind has `cancelled` and `replaced`. These are never sent.

    """

    additional_properties: dict[str, int] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        redrive_preview = cls()

        redrive_preview.additional_properties = d
        return redrive_preview

    @property
    def additional_keys(self) -> list[str]:
        return list(self.additional_properties.keys())

    def __getitem__(self, key: str) -> int:
        return self.additional_properties[key]

    def __setitem__(self, key: str, value: int) -> None:
        self.additional_properties[key] = value

    def __delitem__(self, key: str) -> None:
        del self.additional_properties[key]

    def __contains__(self, key: str) -> bool:
        return key in self.additional_properties
