from __future__ import annotations

import datetime
from collections.abc import Mapping
from typing import Any, TypeVar, cast

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..types import UNSET, Unset

T = TypeVar("T", bound="Pause")


@_attrs_define
class Pause:
    """A stored pause.

    Attributes:
        by (str): Public name of the API key that last set the pause.
        forced (bool):
        id (str): Derived from the paused target and the tenant, so pausing the same thing again gives the same id.
        since (datetime.datetime):
        what (str):
        lets_through (list[str] | Unset): Classes that are still sent because the pause is not forced.
        name (str | Unset):
        tenant (str | Unset): The tenant whose deliveries are held. Absent if the pause applies to all tenants.
        until (datetime.datetime | Unset):
        why (str | Unset):
    """

    by: str
    forced: bool
    id: str
    since: datetime.datetime
    what: str
    lets_through: list[str] | Unset = UNSET
    name: str | Unset = UNSET
    tenant: str | Unset = UNSET
    until: datetime.datetime | Unset = UNSET
    why: str | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        by = self.by

        forced = self.forced

        id = self.id

        since = self.since.isoformat()

        what = self.what

        lets_through: list[str] | Unset = UNSET
        if not isinstance(self.lets_through, Unset):
            lets_through = self.lets_through

        name = self.name

        tenant = self.tenant

        until: str | Unset = UNSET
        if not isinstance(self.until, Unset):
            until = self.until.isoformat()

        why = self.why

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "by": by,
                "forced": forced,
                "id": id,
                "since": since,
                "what": what,
            }
        )
        if lets_through is not UNSET:
            field_dict["lets_through"] = lets_through
        if name is not UNSET:
            field_dict["name"] = name
        if tenant is not UNSET:
            field_dict["tenant"] = tenant
        if until is not UNSET:
            field_dict["until"] = until
        if why is not UNSET:
            field_dict["why"] = why

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        by = d.pop("by")

        forced = d.pop("forced")

        id = d.pop("id")

        since = datetime.datetime.fromisoformat(d.pop("since"))

        what = d.pop("what")

        lets_through = cast(list[str], d.pop("lets_through", UNSET))

        name = d.pop("name", UNSET)

        tenant = d.pop("tenant", UNSET)

        _until = d.pop("until", UNSET)
        until: datetime.datetime | Unset
        if isinstance(_until, Unset):
            until = UNSET
        else:
            until = datetime.datetime.fromisoformat(_until)

        why = d.pop("why", UNSET)

        pause = cls(
            by=by,
            forced=forced,
            id=id,
            since=since,
            what=what,
            lets_through=lets_through,
            name=name,
            tenant=tenant,
            until=until,
            why=why,
        )

        pause.additional_properties = d
        return pause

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
