from __future__ import annotations

import datetime
from collections.abc import Mapping
from typing import Any, TypeVar

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..types import UNSET, Unset

T = TypeVar("T", bound="StoredDevice")


@_attrs_define
class StoredDevice:
    """A stored device.

    Attributes:
        id (str):
        kind (str):
        registered_at (datetime.datetime): When the device was last registered. The start of 1970 if it has only been
            imported.
        standing (str): A device's status, which decides whether messages are sent to it.
        token (str): The masked token: its last characters, or the push service of a web push subscription.
        activity (str | Unset): The Live Activity whose token this is.
        app (str | Unset):
        environment (str | Unset):
        fault (str | Unset):
        push_type (str | Unset):
        since (datetime.datetime | Unset): When the device became dead or quarantined.
    """

    id: str
    kind: str
    registered_at: datetime.datetime
    standing: str
    token: str
    activity: str | Unset = UNSET
    app: str | Unset = UNSET
    environment: str | Unset = UNSET
    fault: str | Unset = UNSET
    push_type: str | Unset = UNSET
    since: datetime.datetime | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        id = self.id

        kind = self.kind

        registered_at = self.registered_at.isoformat()

        standing = self.standing

        token = self.token

        activity = self.activity

        app = self.app

        environment = self.environment

        fault = self.fault

        push_type = self.push_type

        since: str | Unset = UNSET
        if not isinstance(self.since, Unset):
            since = self.since.isoformat()

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "id": id,
                "kind": kind,
                "registered_at": registered_at,
                "standing": standing,
                "token": token,
            }
        )
        if activity is not UNSET:
            field_dict["activity"] = activity
        if app is not UNSET:
            field_dict["app"] = app
        if environment is not UNSET:
            field_dict["environment"] = environment
        if fault is not UNSET:
            field_dict["fault"] = fault
        if push_type is not UNSET:
            field_dict["push_type"] = push_type
        if since is not UNSET:
            field_dict["since"] = since

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        id = d.pop("id")

        kind = d.pop("kind")

        registered_at = datetime.datetime.fromisoformat(d.pop("registered_at"))

        standing = d.pop("standing")

        token = d.pop("token")

        activity = d.pop("activity", UNSET)

        app = d.pop("app", UNSET)

        environment = d.pop("environment", UNSET)

        fault = d.pop("fault", UNSET)

        push_type = d.pop("push_type", UNSET)

        _since = d.pop("since", UNSET)
        since: datetime.datetime | Unset
        if isinstance(_since, Unset):
            since = UNSET
        else:
            since = datetime.datetime.fromisoformat(_since)

        stored_device = cls(
            id=id,
            kind=kind,
            registered_at=registered_at,
            standing=standing,
            token=token,
            activity=activity,
            app=app,
            environment=environment,
            fault=fault,
            push_type=push_type,
            since=since,
        )

        stored_device.additional_properties = d
        return stored_device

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
