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
        category (str | Unset): A stored category, or the name of a class.
        channels (list[str] | Unset): As in a notification. Defaults to the first of the class's channels for which the
            recipient has an address.
        class_ (str | Unset):
    """

    template: str
    channels: list[str] | Unset = UNSET
    class_: str | Unset = UNSET
    category: str | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        template = self.template

        category = self.category

        channels: list[str] | Unset = UNSET
        if not isinstance(self.channels, Unset):
            channels = self.channels

        class_ = self.class_

        field_dict: dict[str, Any] = {}

        field_dict.update(
            {
                "template": template,
            }
        )
        if category is not UNSET:
            field_dict["category"] = category
        if channels is not UNSET:
            field_dict["channels"] = channels
        if class_ is not UNSET:
            field_dict["class"] = class_

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        template = d.pop("template")

        category = d.pop("category", UNSET)

        channels = cast(list[str], d.pop("channels", UNSET))

        class_ = d.pop("class", UNSET)

        workflow_send = cls(
            template=template,
            category=category,
            channels=channels,
            class_=class_,
        )

        return workflow_send
