from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar, cast

from attrs import define as _attrs_define

from ..types import UNSET, Unset

T = TypeVar("T", bound="WorkflowSend")


@_attrs_define
class WorkflowSend:
    """Sends a notification. The template gets the trigger's data or, after a batch, `items` and `count`.

    Attributes:
        template (str):
        app (str | Unset): Sends pushes only to the devices that are registered with this `app`.
        category (str | Unset): A stored category, or the name of a class.
        channels (list[str] | Unset): As in a notification. Defaults to the first of the class's channels for which the
            recipient has an address.
        class_ (str | Unset):
        collapse (str | Unset): A template for the notification's collapse key, such as `build-{{ data.build }}`.
        expires_at (str | Unset): A template that gives the time from which the message is no longer sent, such as `{{
            data.starts_at }}`.
            A date lasts to its end.
        version (str | Unset): With `collapse`: a template for the notification's version, which must give an integer.
    """

    template: str
    app: str | Unset = UNSET
    category: str | Unset = UNSET
    channels: list[str] | Unset = UNSET
    class_: str | Unset = UNSET
    collapse: str | Unset = UNSET
    expires_at: str | Unset = UNSET
    version: str | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        template = self.template

        app = self.app

        category = self.category

        channels: list[str] | Unset = UNSET
        if not isinstance(self.channels, Unset):
            channels = self.channels

        class_ = self.class_

        collapse = self.collapse

        expires_at = self.expires_at

        version = self.version

        field_dict: dict[str, Any] = {}

        field_dict.update(
            {
                "template": template,
            }
        )
        if app is not UNSET:
            field_dict["app"] = app
        if category is not UNSET:
            field_dict["category"] = category
        if channels is not UNSET:
            field_dict["channels"] = channels
        if class_ is not UNSET:
            field_dict["class"] = class_
        if collapse is not UNSET:
            field_dict["collapse"] = collapse
        if expires_at is not UNSET:
            field_dict["expires_at"] = expires_at
        if version is not UNSET:
            field_dict["version"] = version

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        template = d.pop("template")

        app = d.pop("app", UNSET)

        category = d.pop("category", UNSET)

        channels = cast(list[str], d.pop("channels", UNSET))

        class_ = d.pop("class", UNSET)

        collapse = d.pop("collapse", UNSET)

        expires_at = d.pop("expires_at", UNSET)

        version = d.pop("version", UNSET)

        workflow_send = cls(
            template=template,
            app=app,
            category=category,
            channels=channels,
            class_=class_,
            collapse=collapse,
            expires_at=expires_at,
            version=version,
        )

        return workflow_send
