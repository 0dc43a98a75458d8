from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar

from attrs import define as _attrs_define

from ..types import UNSET, Unset

T = TypeVar("T", bound="WorkflowBatchWindows")


@_attrs_define
class WorkflowBatchWindows:
    """A window for each frequency. The recipient's frequency for the category of the next `send` step selects one, and
    `instant` skips the batch. A missing window defaults to the other.

        Attributes:
            daily (str | Unset):
            weekly (str | Unset):
    """

    daily: str | Unset = UNSET
    weekly: str | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        daily = self.daily

        weekly = self.weekly

        field_dict: dict[str, Any] = {}

        field_dict.update({})
        if daily is not UNSET:
            field_dict["daily"] = daily
        if weekly is not UNSET:
            field_dict["weekly"] = weekly

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        daily = d.pop("daily", UNSET)

        weekly = d.pop("weekly", UNSET)

        workflow_batch_windows = cls(
            daily=daily,
            weekly=weekly,
        )

        return workflow_batch_windows
