from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar

from attrs import define as _attrs_define

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.device_subscription import DeviceSubscription


T = TypeVar("T", bound="Device")


@_attrs_define
class Device:
    """A push device: a `token` or, for `web_push`, the `subscription` object from the browser.

    Attributes:
        kind (str):
        activity (str | Unset): For `apns`: your name for the Live Activity whose token this is. It gets only pushes
            with that `to.activity`.
        app (str | Unset):
        environment (str | Unset):
        previous_token (str | Unset): In a registration: the token that this installation last registered, for any user.
            Another recipient's
            device with that token is removed.
        push_type (str | Unset):
        subscription (DeviceSubscription | Unset):
        token (str | Unset):
    """

    kind: str
    activity: str | Unset = UNSET
    app: str | Unset = UNSET
    environment: str | Unset = UNSET
    previous_token: str | Unset = UNSET
    push_type: str | Unset = UNSET
    subscription: DeviceSubscription | Unset = UNSET
    token: str | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        kind = self.kind

        activity = self.activity

        app = self.app

        environment = self.environment

        previous_token = self.previous_token

        push_type = self.push_type

        subscription: dict[str, Any] | Unset = UNSET
        if not isinstance(self.subscription, Unset):
            subscription = self.subscription.to_dict()

        token = self.token

        field_dict: dict[str, Any] = {}

        field_dict.update(
            {
                "kind": kind,
            }
        )
        if activity is not UNSET:
            field_dict["activity"] = activity
        if app is not UNSET:
            field_dict["app"] = app
        if environment is not UNSET:
            field_dict["environment"] = environment
        if previous_token is not UNSET:
            field_dict["previous_token"] = previous_token
        if push_type is not UNSET:
            field_dict["push_type"] = push_type
        if subscription is not UNSET:
            field_dict["subscription"] = subscription
        if token is not UNSET:
            field_dict["token"] = token

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.device_subscription import DeviceSubscription  # noqa: PLC0415

        d = dict(src_dict)
        kind = d.pop("kind")

        activity = d.pop("activity", UNSET)

        app = d.pop("app", UNSET)

        environment = d.pop("environment", UNSET)

        previous_token = d.pop("previous_token", UNSET)

        push_type = d.pop("push_type", UNSET)

        _subscription = d.pop("subscription", UNSET)
        subscription: DeviceSubscription | Unset
        if isinstance(_subscription, Unset):
            subscription = UNSET
        else:
            subscription = DeviceSubscription.from_dict(_subscription)

        token = d.pop("token", UNSET)

        device = cls(
            kind=kind,
            activity=activity,
            app=app,
            environment=environment,
            previous_token=previous_token,
            push_type=push_type,
            subscription=subscription,
            token=token,
        )

        return device
