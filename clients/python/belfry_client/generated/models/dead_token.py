from __future__ import annotations

import datetime
from collections.abc import Mapping
from typing import Any, TypeVar

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..types import UNSET, Unset

T = TypeVar("T", bound="DeadToken")


@_attrs_define
class DeadToken:
    """A provider's report that a device token is invalid.

    Attributes:
        delivery (str):
        fault (str):
        heard_at (datetime.datetime):
        kind (str):
        notification (str): The notification that was being sent.
        token_sha256 (str): SHA-256 of the token, or of the `endpoint` of a Web Push subscription. Use it to find the
            token in your own
            records.
        app (str | Unset):
        device (str | Unset): The device's id, if the token belonged to a stored device.
        environment (str | Unset):
        recipient (str | Unset): The recipient's name, if the token belonged to a stored device.
        since (datetime.datetime | Unset): When the token became invalid, if the provider reported that.
    """

    delivery: str
    fault: str
    heard_at: datetime.datetime
    kind: str
    notification: str
    token_sha256: str
    app: str | Unset = UNSET
    device: str | Unset = UNSET
    environment: str | Unset = UNSET
    recipient: str | Unset = UNSET
    since: datetime.datetime | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        delivery = self.delivery

        fault = self.fault

        heard_at = self.heard_at.isoformat()

        kind = self.kind

        notification = self.notification

        token_sha256 = self.token_sha256

        app = self.app

        device = self.device

        environment = self.environment

        recipient = self.recipient

        since: str | Unset = UNSET
        if not isinstance(self.since, Unset):
            since = self.since.isoformat()

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "delivery": delivery,
                "fault": fault,
                "heard_at": heard_at,
                "kind": kind,
                "notification": notification,
                "token_sha256": token_sha256,
            }
        )
        if app is not UNSET:
            field_dict["app"] = app
        if device is not UNSET:
            field_dict["device"] = device
        if environment is not UNSET:
            field_dict["environment"] = environment
        if recipient is not UNSET:
            field_dict["recipient"] = recipient
        if since is not UNSET:
            field_dict["since"] = since

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        delivery = d.pop("delivery")

        fault = d.pop("fault")

        heard_at = datetime.datetime.fromisoformat(d.pop("heard_at"))

        kind = d.pop("kind")

        notification = d.pop("notification")

        token_sha256 = d.pop("token_sha256")

        app = d.pop("app", UNSET)

        device = d.pop("device", UNSET)

        environment = d.pop("environment", UNSET)

        recipient = d.pop("recipient", UNSET)

        _since = d.pop("since", UNSET)
        since: datetime.datetime | Unset
        if isinstance(_since, Unset):
            since = UNSET
        else:
            since = datetime.datetime.fromisoformat(_since)

        dead_token = cls(
            delivery=delivery,
            fault=fault,
            heard_at=heard_at,
            kind=kind,
            notification=notification,
            token_sha256=token_sha256,
            app=app,
            device=device,
            environment=environment,
            recipient=recipient,
            since=since,
        )

        dead_token.additional_properties = d
        return dead_token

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
