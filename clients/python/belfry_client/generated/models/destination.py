from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.slack_target import SlackTarget


T = TypeVar("T", bound="Destination")


@_attrs_define
class Destination:
    """A stored destination.

    Attributes:
        address (str): For display. URLs, Telegram chats and email addresses are masked.
        channel (str):
        id (str):
        brand (str | Unset): Absent if it gets the messages of every brand.
        gone (bool | Unset): Present if the platform has reported the webhook as deleted. Nothing is sent until the URL
            is replaced.
        slack (SlackTarget | Unset): A conversation in the brand's Slack workspace: exactly one of `channel`, `user` and
            `email`.
    """

    address: str
    channel: str
    id: str
    brand: str | Unset = UNSET
    gone: bool | Unset = UNSET
    slack: SlackTarget | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        address = self.address

        channel = self.channel

        id = self.id

        brand = self.brand

        gone = self.gone

        slack: dict[str, Any] | Unset = UNSET
        if not isinstance(self.slack, Unset):
            slack = self.slack.to_dict()

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "address": address,
                "channel": channel,
                "id": id,
            }
        )
        if brand is not UNSET:
            field_dict["brand"] = brand
        if gone is not UNSET:
            field_dict["gone"] = gone
        if slack is not UNSET:
            field_dict["slack"] = slack

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.slack_target import SlackTarget  # noqa: PLC0415

        d = dict(src_dict)
        address = d.pop("address")

        channel = d.pop("channel")

        id = d.pop("id")

        brand = d.pop("brand", UNSET)

        gone = d.pop("gone", UNSET)

        _slack = d.pop("slack", UNSET)
        slack: SlackTarget | Unset
        if isinstance(_slack, Unset):
            slack = UNSET
        else:
            slack = SlackTarget.from_dict(_slack)

        destination = cls(
            address=address,
            channel=channel,
            id=id,
            brand=brand,
            gone=gone,
            slack=slack,
        )

        destination.additional_properties = d
        return destination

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
