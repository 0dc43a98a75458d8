from __future__ import annotations

import datetime
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar, cast

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.consent import Consent
    from ..models.effective_preference import EffectivePreference
    from ..models.quiet_hours import QuietHours
    from ..models.stored_preferences_categories import StoredPreferencesCategories
    from ..models.stored_preferences_frequency import StoredPreferencesFrequency
    from ..models.stored_preferences_row_only import StoredPreferencesRowOnly
    from ..models.switches import Switches


T = TypeVar("T", bound="StoredPreferences")


@_attrs_define
class StoredPreferences:
    """A recipient's stored preferences and their effective result.

    Attributes:
        categories (StoredPreferencesCategories): By category or class. It also shows the values in `row_only`.
        consents (list[Consent]): The latest 50, oldest first.
        effective (list[EffectivePreference]): The result for every class and category.
        every (Switches): On/off settings by channel. A more specific setting takes precedence, and an omitted one falls
            back to a more
            general one.
        frequency (StoredPreferencesFrequency):
        recipient (str):
        row_only (StoredPreferencesRowOnly): The settings in `categories` that apply to their own row only.
        brand (str | Unset): The workspace whose settings these are. Absent for the general ones.
        changed_at (datetime.datetime | Unset): When the preferences last changed. Absent if the recipient has none.
        changed_by (str | Unset): The public name of the API key that made the change, `page` if the recipient made it
            on the preferences page, or
            `recipient` if they made it with their token. `erasure` marks the opt-outs that an erasure kept.
            Not shown to the holder of a token.
        effective_quiet_hours (QuietHours | Unset): A daily period, which may span midnight.
        quiet_hours (QuietHours | Unset): A daily period, which may span midnight.
        workspaces (list[str] | Unset): The workspaces in which the recipient has settings. Not shown to a token with a
            brand.
    """

    categories: StoredPreferencesCategories
    consents: list[Consent]
    effective: list[EffectivePreference]
    every: Switches
    frequency: StoredPreferencesFrequency
    recipient: str
    row_only: StoredPreferencesRowOnly
    brand: str | Unset = UNSET
    changed_at: datetime.datetime | Unset = UNSET
    changed_by: str | Unset = UNSET
    effective_quiet_hours: QuietHours | Unset = UNSET
    quiet_hours: QuietHours | Unset = UNSET
    workspaces: list[str] | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        categories = self.categories.to_dict()

        consents = []
        for consents_item_data in self.consents:
            consents_item = consents_item_data.to_dict()
            consents.append(consents_item)

        effective = []
        for effective_item_data in self.effective:
            effective_item = effective_item_data.to_dict()
            effective.append(effective_item)

        every = self.every.to_dict()

        frequency = self.frequency.to_dict()

        recipient = self.recipient

        row_only = self.row_only.to_dict()

        brand = self.brand

        changed_at: str | Unset = UNSET
        if not isinstance(self.changed_at, Unset):
            changed_at = self.changed_at.isoformat()

        changed_by = self.changed_by

        effective_quiet_hours: dict[str, Any] | Unset = UNSET
        if not isinstance(self.effective_quiet_hours, Unset):
            effective_quiet_hours = self.effective_quiet_hours.to_dict()

        quiet_hours: dict[str, Any] | Unset = UNSET
        if not isinstance(self.quiet_hours, Unset):
            quiet_hours = self.quiet_hours.to_dict()

        workspaces: list[str] | Unset = UNSET
        if not isinstance(self.workspaces, Unset):
            workspaces = self.workspaces

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "categories": categories,
                "consents": consents,
                "effective": effective,
                "every": every,
                "frequency": frequency,
                "recipient": recipient,
                "row_only": row_only,
            }
        )
        if brand is not UNSET:
            field_dict["brand"] = brand
        if changed_at is not UNSET:
            field_dict["changed_at"] = changed_at
        if changed_by is not UNSET:
            field_dict["changed_by"] = changed_by
        if effective_quiet_hours is not UNSET:
            field_dict["effective_quiet_hours"] = effective_quiet_hours
        if quiet_hours is not UNSET:
            field_dict["quiet_hours"] = quiet_hours
        if workspaces is not UNSET:
            field_dict["workspaces"] = workspaces

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.consent import Consent  # noqa: PLC0415
        from ..models.effective_preference import EffectivePreference  # noqa: PLC0415
        from ..models.quiet_hours import QuietHours  # noqa: PLC0415
        from ..models.stored_preferences_categories import StoredPreferencesCategories  # noqa: PLC0415
        from ..models.stored_preferences_frequency import StoredPreferencesFrequency  # noqa: PLC0415
        from ..models.stored_preferences_row_only import StoredPreferencesRowOnly  # noqa: PLC0415
        from ..models.switches import Switches  # noqa: PLC0415

        d = dict(src_dict)
        categories = StoredPreferencesCategories.from_dict(d.pop("categories"))

        consents = []
        _consents = d.pop("consents")
        for consents_item_data in _consents:
            consents_item = Consent.from_dict(consents_item_data)

            consents.append(consents_item)

        effective = []
        _effective = d.pop("effective")
        for effective_item_data in _effective:
            effective_item = EffectivePreference.from_dict(effective_item_data)

            effective.append(effective_item)

        every = Switches.from_dict(d.pop("every"))

        frequency = StoredPreferencesFrequency.from_dict(d.pop("frequency"))

        recipient = d.pop("recipient")

        row_only = StoredPreferencesRowOnly.from_dict(d.pop("row_only"))

        brand = d.pop("brand", UNSET)

        _changed_at = d.pop("changed_at", UNSET)
        changed_at: datetime.datetime | Unset
        if isinstance(_changed_at, Unset):
            changed_at = UNSET
        else:
            changed_at = datetime.datetime.fromisoformat(_changed_at)

        changed_by = d.pop("changed_by", UNSET)

        _effective_quiet_hours = d.pop("effective_quiet_hours", UNSET)
        effective_quiet_hours: QuietHours | Unset
        if isinstance(_effective_quiet_hours, Unset):
            effective_quiet_hours = UNSET
        else:
            effective_quiet_hours = QuietHours.from_dict(_effective_quiet_hours)

        _quiet_hours = d.pop("quiet_hours", UNSET)
        quiet_hours: QuietHours | Unset
        if isinstance(_quiet_hours, Unset):
            quiet_hours = UNSET
        else:
            quiet_hours = QuietHours.from_dict(_quiet_hours)

        workspaces = cast(list[str], d.pop("workspaces", UNSET))

        stored_preferences = cls(
            categories=categories,
            consents=consents,
            effective=effective,
            every=every,
            frequency=frequency,
            recipient=recipient,
            row_only=row_only,
            brand=brand,
            changed_at=changed_at,
            changed_by=changed_by,
            effective_quiet_hours=effective_quiet_hours,
            quiet_hours=quiet_hours,
            workspaces=workspaces,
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
