from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar

from attrs import define as _attrs_define

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.workflow_batch_windows import WorkflowBatchWindows


T = TypeVar("T", bound="WorkflowBatch")


@_attrs_define
class WorkflowBatch:
    """Merges a recipient's runs that have the same key.

    Attributes:
        drop_if (str | Unset): Items for which this condition holds when the batch closes are left out.
        drop_muted (bool | Unset): Leaves out the items whose topics the recipient has all muted or left, unless the
            trigger named the recipient.
        key (str | Unset): A template such as `{{ data.document }}`.
        max_items (int | Unset): The batch closes as soon as it has this many items. Defaults to 100, or to 1,000 with a
            cron window.
        rebatch (bool | Unset): Also batches the items of an earlier batch step that has an `if`. Implied by `windows`.
        window (str | Unset): A duration, or a time of day or cron expression in the recipient's time zone. `windows`
            overrides it.
        windows (WorkflowBatchWindows | Unset): A window for each frequency. The recipient's frequency for the category
            of the next `send` step selects one, and
            `instant` skips the batch. A missing window defaults to the other.
    """

    drop_if: str | Unset = UNSET
    drop_muted: bool | Unset = UNSET
    key: str | Unset = UNSET
    max_items: int | Unset = UNSET
    rebatch: bool | Unset = UNSET
    window: str | Unset = UNSET
    windows: WorkflowBatchWindows | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        drop_if = self.drop_if

        drop_muted = self.drop_muted

        key = self.key

        max_items = self.max_items

        rebatch = self.rebatch

        window = self.window

        windows: dict[str, Any] | Unset = UNSET
        if not isinstance(self.windows, Unset):
            windows = self.windows.to_dict()

        field_dict: dict[str, Any] = {}

        field_dict.update({})
        if drop_if is not UNSET:
            field_dict["drop_if"] = drop_if
        if drop_muted is not UNSET:
            field_dict["drop_muted"] = drop_muted
        if key is not UNSET:
            field_dict["key"] = key
        if max_items is not UNSET:
            field_dict["max_items"] = max_items
        if rebatch is not UNSET:
            field_dict["rebatch"] = rebatch
        if window is not UNSET:
            field_dict["window"] = window
        if windows is not UNSET:
            field_dict["windows"] = windows

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.workflow_batch_windows import WorkflowBatchWindows  # noqa: PLC0415

        d = dict(src_dict)
        drop_if = d.pop("drop_if", UNSET)

        drop_muted = d.pop("drop_muted", UNSET)

        key = d.pop("key", UNSET)

        max_items = d.pop("max_items", UNSET)

        rebatch = d.pop("rebatch", UNSET)

        window = d.pop("window", UNSET)

        _windows = d.pop("windows", UNSET)
        windows: WorkflowBatchWindows | Unset
        if isinstance(_windows, Unset):
            windows = UNSET
        else:
            windows = WorkflowBatchWindows.from_dict(_windows)

        workflow_batch = cls(
            drop_if=drop_if,
            drop_muted=drop_muted,
            key=key,
            max_items=max_items,
            rebatch=rebatch,
            window=window,
            windows=windows,
        )

        return workflow_batch
