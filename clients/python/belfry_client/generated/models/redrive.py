from __future__ import annotations

import datetime
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar

from attrs import define as _attrs_define
from attrs import field as _attrs_field

if TYPE_CHECKING:
    from ..models.new_redrive import NewRedrive
    from ..models.redrive_preview import RedrivePreview


T = TypeVar("T", bound="Redrive")


@_attrs_define
class Redrive:
    """
    Attributes:
        already (int): Dead letters that had already been handled when their turn came.
        asked (NewRedrive): Selects the dead letters to redrive (all, if no filter is given) and sets how they are
            redriven.
        by (str):
        created_at (datetime.datetime):
        found (int):
        frozen (int): The number of matching dead letters selected for the redrive. Each ends up counted in `redriven`,
            `already` or
            `left`.
        id (str):
        left (int): Dead letters that changed after the preview and were skipped. They remain dead letters.
        preview (RedrivePreview): The number of matching dead letters per verdict: `safe`, `already` (done),
            `impossible`, or one or more of
            `may_repeat`, `expired`, `over_cap`, `suppressed`. The kind `expired` also has `at_most_once` (may have
            arrived),
            `login_code`, `outdated` and `other_channel`, and every kind has `cancelled` and `replaced`. These are never
            sent.
        redriven (int):
        state (str): `previewing`, `ready`, `running`, `canary`, `done` or `aborted`.
    """

    already: int
    asked: NewRedrive
    by: str
    created_at: datetime.datetime
    found: int
    frozen: int
    id: str
    left: int
    preview: RedrivePreview
    redriven: int
    state: str
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        already = self.already

        asked = self.asked.to_dict()

        by = self.by

        created_at = self.created_at.isoformat()

        found = self.found

        frozen = self.frozen

        id = self.id

        left = self.left

        preview = self.preview.to_dict()

        redriven = self.redriven

        state = self.state

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "already": already,
                "asked": asked,
                "by": by,
                "created_at": created_at,
                "found": found,
                "frozen": frozen,
                "id": id,
                "left": left,
                "preview": preview,
                "redriven": redriven,
                "state": state,
            }
        )

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.new_redrive import NewRedrive  # noqa: PLC0415
        from ..models.redrive_preview import RedrivePreview  # noqa: PLC0415

        d = dict(src_dict)
        already = d.pop("already")

        asked = NewRedrive.from_dict(d.pop("asked"))

        by = d.pop("by")

        created_at = datetime.datetime.fromisoformat(d.pop("created_at"))

        found = d.pop("found")

        frozen = d.pop("frozen")

        id = d.pop("id")

        left = d.pop("left")

        preview = RedrivePreview.from_dict(d.pop("preview"))

        redriven = d.pop("redriven")

        state = d.pop("state")

        redrive = cls(
            already=already,
            asked=asked,
            by=by,
            created_at=created_at,
            found=found,
            frozen=frozen,
            id=id,
            left=left,
            preview=preview,
            redriven=redriven,
            state=state,
        )

        redrive.additional_properties = d
        return redrive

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
