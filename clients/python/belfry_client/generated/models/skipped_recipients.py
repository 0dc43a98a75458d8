from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar, cast

from attrs import define as _attrs_define
from attrs import field as _attrs_field

T = TypeVar("T", bound="SkippedRecipients")


@_attrs_define
class SkippedRecipients:
    """Who got no run, and why. A person is counted once for each topic or list through which they were reached.

    Attributes:
        empty_topics (list[str]): Topics that had no subscribers or did not exist.
        excluded (int): The actor, and those in `exclude`.
        invalid_recipients (list[int]): The indexes in `to.recipients` of values that are not recipient ids or, with
            `partial`, valid profiles.
        muted (int): Subscribers who have muted the topic.
        other_region (int): Recipients who belong to another region.
    """

    empty_topics: list[str]
    excluded: int
    invalid_recipients: list[int]
    muted: int
    other_region: int
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        empty_topics = self.empty_topics

        excluded = self.excluded

        invalid_recipients = self.invalid_recipients

        muted = self.muted

        other_region = self.other_region

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "empty_topics": empty_topics,
                "excluded": excluded,
                "invalid_recipients": invalid_recipients,
                "muted": muted,
                "other_region": other_region,
            }
        )

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        empty_topics = cast(list[str], d.pop("empty_topics"))

        excluded = d.pop("excluded")

        invalid_recipients = cast(list[int], d.pop("invalid_recipients"))

        muted = d.pop("muted")

        other_region = d.pop("other_region")

        skipped_recipients = cls(
            empty_topics=empty_topics,
            excluded=excluded,
            invalid_recipients=invalid_recipients,
            muted=muted,
            other_region=other_region,
        )

        skipped_recipients.additional_properties = d
        return skipped_recipients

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
