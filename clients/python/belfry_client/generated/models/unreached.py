from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..types import UNSET, Unset

T = TypeVar("T", bound="Unreached")


@_attrs_define
class Unreached:
    """Why a trigger has not reached a person.

    Attributes:
        kind (str): `pending` while a message can still be sent, and then `unknown`, `missed` or `not_wanted`.
        reason (str): What happened on each channel, for people. The wording may change.
        cause (str | Unset): For `missed`, a stable identifier such as `no_address` or `suppressed`.
    """

    kind: str
    reason: str
    cause: str | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        kind = self.kind

        reason = self.reason

        cause = self.cause

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "kind": kind,
                "reason": reason,
            }
        )
        if cause is not UNSET:
            field_dict["cause"] = cause

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        kind = d.pop("kind")

        reason = d.pop("reason")

        cause = d.pop("cause", UNSET)

        unreached = cls(
            kind=kind,
            reason=reason,
            cause=cause,
        )

        unreached.additional_properties = d
        return unreached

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
