from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar

from attrs import define as _attrs_define
from attrs import field as _attrs_field

T = TypeVar("T", bound="ConnectionLimit")


@_attrs_define
class ConnectionLimit:
    """How a provider's `connections` limit a broadcast.

    Attributes:
        concurrent_calls (int): The calls that each node makes to the provider at a time for this class. The others are
            kept for higher priorities.
        duration_ms (int): The time that one node needs for this page, if each call takes 100 ms.
        provider (str):
    """

    concurrent_calls: int
    duration_ms: int
    provider: str
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        concurrent_calls = self.concurrent_calls

        duration_ms = self.duration_ms

        provider = self.provider

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "concurrent_calls": concurrent_calls,
                "duration_ms": duration_ms,
                "provider": provider,
            }
        )

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        concurrent_calls = d.pop("concurrent_calls")

        duration_ms = d.pop("duration_ms")

        provider = d.pop("provider")

        connection_limit = cls(
            concurrent_calls=concurrent_calls,
            duration_ms=duration_ms,
            provider=provider,
        )

        connection_limit.additional_properties = d
        return connection_limit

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
