from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar, cast

from attrs import define as _attrs_define

from ..types import UNSET, Unset

T = TypeVar("T", bound="TriggerAudience")


@_attrs_define
class TriggerAudience:
    """At least one topic or recipient. A person who is reached in several ways gets one run.

    Attributes:
        recipients (list[str] | Unset): Recipient ids. An invalid one is reported in the trigger's status and does not
            affect the others.
        topics (list[str] | Unset):
    """

    recipients: list[str] | Unset = UNSET
    topics: list[str] | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        recipients: list[str] | Unset = UNSET
        if not isinstance(self.recipients, Unset):
            recipients = self.recipients

        topics: list[str] | Unset = UNSET
        if not isinstance(self.topics, Unset):
            topics = self.topics

        field_dict: dict[str, Any] = {}

        field_dict.update({})
        if recipients is not UNSET:
            field_dict["recipients"] = recipients
        if topics is not UNSET:
            field_dict["topics"] = topics

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        recipients = cast(list[str], d.pop("recipients", UNSET))

        topics = cast(list[str], d.pop("topics", UNSET))

        trigger_audience = cls(
            recipients=recipients,
            topics=topics,
        )

        return trigger_audience
