from __future__ import annotations

import datetime
from collections.abc import Mapping
from typing import Any, TypeVar

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..types import UNSET, Unset

T = TypeVar("T", bound="MissedGroup")


@_attrs_define
class MissedGroup:
    """The misses that have one class, cause and state.

    Attributes:
        cause (str): A stable identifier, such as `no_address` or `run_failed`.
        class_ (str):
        count (int): Includes messages that were sent later, as by a redrive.
        description (str): The cause, for people. The wording may change.
        last_at (datetime.datetime):
        last_id (str | Unset): The notification, trigger or broadcast of the latest miss. Absent for schedules and
            events.
        state (str | Unset): For deliveries, the state in which they ended.
    """

    cause: str
    class_: str
    count: int
    description: str
    last_at: datetime.datetime
    last_id: str | Unset = UNSET
    state: str | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        cause = self.cause

        class_ = self.class_

        count = self.count

        description = self.description

        last_at = self.last_at.isoformat()

        last_id = self.last_id

        state = self.state

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "cause": cause,
                "class": class_,
                "count": count,
                "description": description,
                "last_at": last_at,
            }
        )
        if last_id is not UNSET:
            field_dict["last_id"] = last_id
        if state is not UNSET:
            field_dict["state"] = state

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        cause = d.pop("cause")

        class_ = d.pop("class")

        count = d.pop("count")

        description = d.pop("description")

        last_at = datetime.datetime.fromisoformat(d.pop("last_at"))

        last_id = d.pop("last_id", UNSET)

        state = d.pop("state", UNSET)

        missed_group = cls(
            cause=cause,
            class_=class_,
            count=count,
            description=description,
            last_at=last_at,
            last_id=last_id,
            state=state,
        )

        missed_group.additional_properties = d
        return missed_group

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
