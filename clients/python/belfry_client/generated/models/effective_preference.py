from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar, cast

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.effective_preference_channels import EffectivePreferenceChannels


T = TypeVar("T", bound="EffectivePreference")


@_attrs_define
class EffectivePreference:
    """The combined result of a recipient's preferences and a class's defaults.

    Attributes:
        category (str):
        channels (EffectivePreferenceChannels):
        required (bool): Whether the class cannot be turned off.
        channels_in_use (list[str] | Unset): The channels to offer on a settings page: those that the class, its
            escalation or a workflow uses and that have a
            provider.
        title (str | Unset): The class's entry in `titles` for the request's `Accept-Language`, or else its name with
            spaces for `_` and `-`.
    """

    category: str
    channels: EffectivePreferenceChannels
    required: bool
    channels_in_use: list[str] | Unset = UNSET
    title: str | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        category = self.category

        channels = self.channels.to_dict()

        required = self.required

        channels_in_use: list[str] | Unset = UNSET
        if not isinstance(self.channels_in_use, Unset):
            channels_in_use = self.channels_in_use

        title = self.title

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "category": category,
                "channels": channels,
                "required": required,
            }
        )
        if channels_in_use is not UNSET:
            field_dict["channels_in_use"] = channels_in_use
        if title is not UNSET:
            field_dict["title"] = title

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.effective_preference_channels import EffectivePreferenceChannels  # noqa: PLC0415

        d = dict(src_dict)
        category = d.pop("category")

        channels = EffectivePreferenceChannels.from_dict(d.pop("channels"))

        required = d.pop("required")

        channels_in_use = cast(list[str], d.pop("channels_in_use", UNSET))

        title = d.pop("title", UNSET)

        effective_preference = cls(
            category=category,
            channels=channels,
            required=required,
            channels_in_use=channels_in_use,
            title=title,
        )

        effective_preference.additional_properties = d
        return effective_preference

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
