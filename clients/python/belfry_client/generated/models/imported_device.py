from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar

from attrs import define as _attrs_define

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.imported_device_subscription import ImportedDeviceSubscription


T = TypeVar("T", bound="ImportedDevice")


@_attrs_define
class ImportedDevice:
    """A push device: a `token` or, for `web_push`, the `subscription` object from the browser.

    Attributes:
        id (str): Your ID for the device.
        kind (str):
        activity (str | Unset): For `apns`: your name for the Live Activity whose token this is. It gets only pushes
            with that `to.activity`.
        app (str | Unset):
        environment (str | Unset):
        push_type (str | Unset):
        subscription (ImportedDeviceSubscription | Unset):
        token (str | Unset):
    """

    id: str
    kind: str
    activity: str | Unset = UNSET
    app: str | Unset = UNSET
    environment: str | Unset = UNSET
    push_type: str | Unset = UNSET
    subscription: ImportedDeviceSubscription | Unset = UNSET
    token: str | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        id = self.id

        kind = self.kind

        activity = self.activity

        app = self.app

        environment = self.environment

        push_type = self.push_type

        subscription: dict[str, Any] | Unset = UNSET
        if not isinstance(self.subscription, Unset):
            subscription = self.subscription.to_dict()

        token = self.token

        field_dict: dict[str, Any] = {}

        field_dict.update(
            {
                "id": id,
                "kind": kind,
            }
        )
        if activity is not UNSET:
            field_dict["activity"] = activity
        if app is not UNSET:
            field_dict["app"] = app
        if environment is not UNSET:
            field_dict["environment"] = environment
        if push_type is not UNSET:
            field_dict["push_type"] = push_type
        if subscription is not UNSET:
            field_dict["subscription"] = subscription
        if token is not UNSET:
            field_dict["token"] = token

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.imported_device_subscription import ImportedDeviceSubscription  # noqa: PLC0415

        d = dict(src_dict)
        id = d.pop("id")

        kind = d.pop("kind")

        activity = d.pop("activity", UNSET)

        app = d.pop("app", UNSET)

        environment = d.pop("environment", UNSET)

        push_type = d.pop("push_type", UNSET)

        _subscription = d.pop("subscription", UNSET)
        subscription: ImportedDeviceSubscription | Unset
        if isinstance(_subscription, Unset):
            subscription = UNSET
        else:
            subscription = ImportedDeviceSubscription.from_dict(_subscription)

        token = d.pop("token", UNSET)

        imported_device = cls(
            id=id,
            kind=kind,
            activity=activity,
            app=app,
            environment=environment,
            push_type=push_type,
            subscription=subscription,
            token=token,
        )

        return imported_device
