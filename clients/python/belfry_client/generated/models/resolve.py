from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar

from attrs import define as _attrs_define

from ..models.resolved_to import ResolvedTo, check_resolved_to
from ..types import UNSET, Unset

T = TypeVar("T", bound="Resolve")


@_attrs_define
class Resolve:
    """
    Attributes:
        to (ResolvedTo):
        why (str | Unset): The reason, recorded in the timeline.
    """

    to: ResolvedTo
    why: str | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        to: str = self.to

        why = self.why

        field_dict: dict[str, Any] = {}

        field_dict.update(
            {
                "to": to,
            }
        )
        if why is not UNSET:
            field_dict["why"] = why

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        to = check_resolved_to(d.pop("to"))

        why = d.pop("why", UNSET)

        resolve = cls(
            to=to,
            why=why,
        )

        return resolve
