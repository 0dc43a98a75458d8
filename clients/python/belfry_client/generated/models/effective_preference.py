from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar, cast

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.blocking_suppression import BlockingSuppression
    from ..models.effective_preference_channels import EffectivePreferenceChannels
    from ..models.effective_preference_receives import EffectivePreferenceReceives


T = TypeVar("T", bound="EffectivePreference")


@_attrs_define
class EffectivePreference:
    """The combined result of a recipient's preferences and the defaults, for one class or category.

    Attributes:
        category (str):
        channels (EffectivePreferenceChannels):
        channels_in_use (list[str]): The channels to offer on a settings page: those on which it was sent, and those
            with a provider that the class,
            its escalation or a workflow uses.
        class_ (str): Equal to `category` for a class.
        frequencies (list[str]): The frequencies to offer, if any.
        frequency (str):
        in_use (bool): Whether a settings page should list it: false for a class that the tenant does not send without a
            category.
        receives (EffectivePreferenceReceives):
        required (bool): Whether the class cannot be turned off.
        suppressions (list[BlockingSuppression]):
        title (str): The entry in `titles` for the request's `Accept-Language`, or else its name with spaces for `_` and
            `-`.
        class_enabled (bool | Unset): False if the recipient has refused the whole class. Absent for a category, for a
            required class, and in a
            workspace that inherits the refusal.
    """

    category: str
    channels: EffectivePreferenceChannels
    channels_in_use: list[str]
    class_: str
    frequencies: list[str]
    frequency: str
    in_use: bool
    receives: EffectivePreferenceReceives
    required: bool
    suppressions: list[BlockingSuppression]
    title: str
    class_enabled: bool | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        category = self.category

        channels = self.channels.to_dict()

        channels_in_use = self.channels_in_use

        class_ = self.class_

        frequencies = self.frequencies

        frequency = self.frequency

        in_use = self.in_use

        receives = self.receives.to_dict()

        required = self.required

        suppressions = []
        for suppressions_item_data in self.suppressions:
            suppressions_item = suppressions_item_data.to_dict()
            suppressions.append(suppressions_item)

        title = self.title

        class_enabled = self.class_enabled

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "category": category,
                "channels": channels,
                "channels_in_use": channels_in_use,
                "class": class_,
                "frequencies": frequencies,
                "frequency": frequency,
                "in_use": in_use,
                "receives": receives,
                "required": required,
                "suppressions": suppressions,
                "title": title,
            }
        )
        if class_enabled is not UNSET:
            field_dict["class_enabled"] = class_enabled

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.blocking_suppression import BlockingSuppression  # noqa: PLC0415
        from ..models.effective_preference_channels import EffectivePreferenceChannels  # noqa: PLC0415
        from ..models.effective_preference_receives import EffectivePreferenceReceives  # noqa: PLC0415

        d = dict(src_dict)
        category = d.pop("category")

        channels = EffectivePreferenceChannels.from_dict(d.pop("channels"))

        channels_in_use = cast(list[str], d.pop("channels_in_use"))

        class_ = d.pop("class")

        frequencies = cast(list[str], d.pop("frequencies"))

        frequency = d.pop("frequency")

        in_use = d.pop("in_use")

        receives = EffectivePreferenceReceives.from_dict(d.pop("receives"))

        required = d.pop("required")

        suppressions = []
        _suppressions = d.pop("suppressions")
        for suppressions_item_data in _suppressions:
            suppressions_item = BlockingSuppression.from_dict(suppressions_item_data)

            suppressions.append(suppressions_item)

        title = d.pop("title")

        class_enabled = d.pop("class_enabled", UNSET)

        effective_preference = cls(
            category=category,
            channels=channels,
            channels_in_use=channels_in_use,
            class_=class_,
            frequencies=frequencies,
            frequency=frequency,
            in_use=in_use,
            receives=receives,
            required=required,
            suppressions=suppressions,
            title=title,
            class_enabled=class_enabled,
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
