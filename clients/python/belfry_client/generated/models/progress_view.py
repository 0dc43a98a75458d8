from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar

from attrs import define as _attrs_define
from attrs import field as _attrs_field

T = TypeVar("T", bound="ProgressView")


@_attrs_define
class ProgressView:
    """Progress through the audience. `walked` rows have been processed and `left` rows remain. Each processed row is
    counted in one of `accepted`, `repeats`, `differing` and `refused`.

        Attributes:
            accepted (int): Rows that created a new notification.
            differing (int): Rows accepted earlier with different content. Nothing is sent again.
            left (int):
            refused (int): Rows that could not be accepted.
            repeats (int): Duplicates of rows accepted earlier: from an earlier upload, from an earlier row with the same
                id, or before a
                node crashed.
            scheduled (int): Accepted rows that are scheduled for their own later send time.
            suppressed (int): Accepted rows that are fully suppressed, so nothing is sent.
            walked (int):
    """

    accepted: int
    differing: int
    left: int
    refused: int
    repeats: int
    scheduled: int
    suppressed: int
    walked: int
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        accepted = self.accepted

        differing = self.differing

        left = self.left

        refused = self.refused

        repeats = self.repeats

        scheduled = self.scheduled

        suppressed = self.suppressed

        walked = self.walked

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "accepted": accepted,
                "differing": differing,
                "left": left,
                "refused": refused,
                "repeats": repeats,
                "scheduled": scheduled,
                "suppressed": suppressed,
                "walked": walked,
            }
        )

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        accepted = d.pop("accepted")

        differing = d.pop("differing")

        left = d.pop("left")

        refused = d.pop("refused")

        repeats = d.pop("repeats")

        scheduled = d.pop("scheduled")

        suppressed = d.pop("suppressed")

        walked = d.pop("walked")

        progress_view = cls(
            accepted=accepted,
            differing=differing,
            left=left,
            refused=refused,
            repeats=repeats,
            scheduled=scheduled,
            suppressed=suppressed,
            walked=walked,
        )

        progress_view.additional_properties = d
        return progress_view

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
