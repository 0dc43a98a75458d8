from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar

from attrs import define as _attrs_define

from ..types import UNSET, Unset

T = TypeVar("T", bound="LocalSendAt")


@_attrs_define
class LocalSendAt:
    """A local time in the recipient's time zone: `to.time_zone`, or the stored recipient's.

    Attributes:
        local (str): A date and time without an offset. A time skipped by a clock change means the moment of the change;
            one that
            occurs twice means its first occurrence.
        fallback_zone (str | Unset): The IANA time zone for recipients whose time zone is unknown. Without it, such
            recipients are rejected.
    """

    local: str
    fallback_zone: str | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        local = self.local

        fallback_zone = self.fallback_zone

        field_dict: dict[str, Any] = {}

        field_dict.update(
            {
                "local": local,
            }
        )
        if fallback_zone is not UNSET:
            field_dict["fallback_zone"] = fallback_zone

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        local = d.pop("local")

        fallback_zone = d.pop("fallback_zone", UNSET)

        local_send_at = cls(
            local=local,
            fallback_zone=fallback_zone,
        )

        return local_send_at
