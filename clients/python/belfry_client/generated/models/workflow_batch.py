from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar

from attrs import define as _attrs_define

from ..types import UNSET, Unset

T = TypeVar("T", bound="WorkflowBatch")


@_attrs_define
class WorkflowBatch:
    """Merges a recipient's runs that have the same key.

    Attributes:
        window (str): A duration, or a time of day or cron expression in the recipient's time zone.
        drop_if (str | Unset): Items for which this condition holds when the batch closes are left out.
        key (str | Unset): A template such as `{{ data.document }}`.
        max_items (int | Unset): The batch closes as soon as it has this many items. Defaults to 100.
    """

    window: str
    drop_if: str | Unset = UNSET
    key: str | Unset = UNSET
    max_items: int | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        window = self.window

        drop_if = self.drop_if

        key = self.key

        max_items = self.max_items

        field_dict: dict[str, Any] = {}

        field_dict.update(
            {
                "window": window,
            }
        )
        if drop_if is not UNSET:
            field_dict["drop_if"] = drop_if
        if key is not UNSET:
            field_dict["key"] = key
        if max_items is not UNSET:
            field_dict["max_items"] = max_items

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        window = d.pop("window")

        drop_if = d.pop("drop_if", UNSET)

        key = d.pop("key", UNSET)

        max_items = d.pop("max_items", UNSET)

        workflow_batch = cls(
            window=window,
            drop_if=drop_if,
            key=key,
            max_items=max_items,
        )

        return workflow_batch
