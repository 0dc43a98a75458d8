from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar

from attrs import define as _attrs_define

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.filter_ import Filter


T = TypeVar("T", bound="NewCancellation")


@_attrs_define
class NewCancellation:
    """
    Attributes:
        filter_ (Filter): Selects the notifications to cancel. At least one filter is required, and all must match.
        cursor (str | Unset): The `next_cursor` of a previous response for the same filter.
        dry_run (bool | Unset): Only count what would be cancelled.
        runs (bool | Unset): Also ends the unfinished runs of the matching triggers. The filter may then have only
            `workflow`, `recipient`,
            `reference`, `group` and the times, which are those of the triggers. Defaults to true if `workflow` is the only
            filter, and otherwise to false.
        why (str | Unset): The reason, recorded in the timelines. Required unless `dry_run` is set.
    """

    filter_: Filter
    cursor: str | Unset = UNSET
    dry_run: bool | Unset = UNSET
    runs: bool | Unset = UNSET
    why: str | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        filter_ = self.filter_.to_dict()

        cursor = self.cursor

        dry_run = self.dry_run

        runs = self.runs

        why = self.why

        field_dict: dict[str, Any] = {}

        field_dict.update(
            {
                "filter": filter_,
            }
        )
        if cursor is not UNSET:
            field_dict["cursor"] = cursor
        if dry_run is not UNSET:
            field_dict["dry_run"] = dry_run
        if runs is not UNSET:
            field_dict["runs"] = runs
        if why is not UNSET:
            field_dict["why"] = why

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.filter_ import Filter  # noqa: PLC0415

        d = dict(src_dict)
        filter_ = Filter.from_dict(d.pop("filter"))

        cursor = d.pop("cursor", UNSET)

        dry_run = d.pop("dry_run", UNSET)

        runs = d.pop("runs", UNSET)

        why = d.pop("why", UNSET)

        new_cancellation = cls(
            filter_=filter_,
            cursor=cursor,
            dry_run=dry_run,
            runs=runs,
            why=why,
        )

        return new_cancellation
