from __future__ import annotations

import datetime
from collections.abc import Mapping
from typing import Any, TypeVar

from attrs import define as _attrs_define

from ..types import UNSET, Unset

T = TypeVar("T", bound="NewPause")


@_attrs_define
class NewPause:
    """What to pause.

    Attributes:
        what (str):
        forced (bool | Unset): Also holds the classes that pauses normally let through (`pause_exempt`: login codes,
            security alerts).
        name (str | Unset): The name of the channel, configured provider or class, template, group or workflow, or an
            API key's public name.
            Omit it if `what` is `all`.
        tenant (str | Unset): Limits the pause to this tenant. A key that is not an operator key only ever pauses its
            own tenant, whether or
            not this is set.
        until (datetime.datetime | Unset): When the pause ends automatically, at most a year ahead. If omitted, it lasts
            until it is lifted.
        why (str | Unset): A human-readable reason.
    """

    what: str
    forced: bool | Unset = UNSET
    name: str | Unset = UNSET
    tenant: str | Unset = UNSET
    until: datetime.datetime | Unset = UNSET
    why: str | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        what = self.what

        forced = self.forced

        name = self.name

        tenant = self.tenant

        until: str | Unset = UNSET
        if not isinstance(self.until, Unset):
            until = self.until.isoformat()

        why = self.why

        field_dict: dict[str, Any] = {}

        field_dict.update(
            {
                "what": what,
            }
        )
        if forced is not UNSET:
            field_dict["forced"] = forced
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
        what = d.pop("what")

        forced = d.pop("forced", UNSET)

        name = d.pop("name", UNSET)

        tenant = d.pop("tenant", UNSET)

        _until = d.pop("until", UNSET)
        until: datetime.datetime | Unset
        if isinstance(_until, Unset):
            until = UNSET
        else:
            until = datetime.datetime.fromisoformat(_until)

        why = d.pop("why", UNSET)

        new_pause = cls(
            what=what,
            forced=forced,
            name=name,
            tenant=tenant,
            until=until,
            why=why,
        )

        return new_pause
