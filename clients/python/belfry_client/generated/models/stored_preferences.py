from __future__ import annotations

import datetime
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.effective_preference import EffectivePreference
    from ..models.stored_preferences_categories import StoredPreferencesCategories
    from ..models.switches import Switches


T = TypeVar("T", bound="StoredPreferences")


@_attrs_define
class StoredPreferences:
    """A recipient's stored preferences and their effective result.

    Attributes:
        categories (StoredPreferencesCategories):
        effective (list[EffectivePreference]): The result for every configured class, from the preferences and the
            class's defaults. A suppressed address
            receives nothing regardless: a recipient who unsubscribed through a link resubscribes through that link, or when
            that suppression is lifted.
        every (Switches): On/off settings by channel. A more specific setting takes precedence, and an omitted one falls
            back to a more
            general one.
        recipient (str):
        changed_at (datetime.datetime | Unset): When the preferences last changed. Absent if the recipient has none.
        changed_by (str | Unset): The public name of the API key that made the change, `page` if the recipient made it
            on the preferences page, or
            `recipient` if they made it with their token. Not shown to the holder of a token.
    """

    categories: StoredPreferencesCategories
    effective: list[EffectivePreference]
    every: Switches
    recipient: str
    changed_at: datetime.datetime | Unset = UNSET
    changed_by: str | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        categories = self.categories.to_dict()

        effective = []
        for effective_item_data in self.effective:
            effective_item = effective_item_data.to_dict()
            effective.append(effective_item)

        every = self.every.to_dict()

        recipient = self.recipient

        changed_at: str | Unset = UNSET
        if not isinstance(self.changed_at, Unset):
            changed_at = self.changed_at.isoformat()

        changed_by = self.changed_by

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "categories": categories,
                "effective": effective,
                "every": every,
                "recipient": recipient,
            }
        )
        if changed_at is not UNSET:
            field_dict["changed_at"] = changed_at
        if changed_by is not UNSET:
            field_dict["changed_by"] = changed_by

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.effective_preference import EffectivePreference  # noqa: PLC0415
        from ..models.stored_preferences_categories import StoredPreferencesCategories  # noqa: PLC0415
        from ..models.switches import Switches  # noqa: PLC0415

        d = dict(src_dict)
        categories = StoredPreferencesCategories.from_dict(d.pop("categories"))

        effective = []
        _effective = d.pop("effective")
        for effective_item_data in _effective:
            effective_item = EffectivePreference.from_dict(effective_item_data)

            effective.append(effective_item)

        every = Switches.from_dict(d.pop("every"))

        recipient = d.pop("recipient")

        _changed_at = d.pop("changed_at", UNSET)
        changed_at: datetime.datetime | Unset
        if isinstance(_changed_at, Unset):
            changed_at = UNSET
        else:
            changed_at = datetime.datetime.fromisoformat(_changed_at)

        changed_by = d.pop("changed_by", UNSET)

        stored_preferences = cls(
            categories=categories,
            effective=effective,
            every=every,
            recipient=recipient,
            changed_at=changed_at,
            changed_by=changed_by,
        )

        stored_preferences.additional_properties = d
        return stored_preferences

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
