from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar, cast

from attrs import define as _attrs_define

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.preferences_categories import PreferencesCategories
    from ..models.preferences_class_enabled import PreferencesClassEnabled
    from ..models.preferences_frequency import PreferencesFrequency
    from ..models.preferences_row_only import PreferencesRowOnly
    from ..models.quiet_hours import QuietHours
    from ..models.switch_name import SwitchName
    from ..models.switches import Switches


T = TypeVar("T", bound="Preferences")


@_attrs_define
class Preferences:
    """A recipient's preferences: the general ones, or those in one workspace.

    Attributes:
        categories (PreferencesCategories | Unset): Settings by category or class. A class's cover its categories.
            Required classes cannot be turned off.
        class_enabled (PreferencesClassEnabled | Unset): By class. False turns the class off with all its categories,
            channels and opt-ins, and true restores what was
            there. Allowed only in a `PATCH`.
        every (Switches | Unset): On/off settings by channel. A more specific setting takes precedence, and an omitted
            one falls back to a more
            general one.
        frequency (PreferencesFrequency | Unset): How often to send, by category or class. `null` removes a choice.
        quiet_hours (None | QuietHours | Unset): A daily period in which messages wait, except those of required classes
            and the inbox. `null` removes it.
        row_only (PreferencesRowOnly | Unset): Settings that apply to one row of a screen only, by category or class. A
            class's do not change its existing
            categories. In a `PATCH`, turning one back on restores what was there.
        unset (list[SwitchName] | Unset): Stored switches to remove, so that they fall back to more general ones.
            Applied before the other fields.
    """

    categories: PreferencesCategories | Unset = UNSET
    class_enabled: PreferencesClassEnabled | Unset = UNSET
    every: Switches | Unset = UNSET
    frequency: PreferencesFrequency | Unset = UNSET
    quiet_hours: None | QuietHours | Unset = UNSET
    row_only: PreferencesRowOnly | Unset = UNSET
    unset: list[SwitchName] | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        from ..models.quiet_hours import QuietHours  # noqa: PLC0415

        categories: dict[str, Any] | Unset = UNSET
        if not isinstance(self.categories, Unset):
            categories = self.categories.to_dict()

        class_enabled: dict[str, Any] | Unset = UNSET
        if not isinstance(self.class_enabled, Unset):
            class_enabled = self.class_enabled.to_dict()

        every: dict[str, Any] | Unset = UNSET
        if not isinstance(self.every, Unset):
            every = self.every.to_dict()

        frequency: dict[str, Any] | Unset = UNSET
        if not isinstance(self.frequency, Unset):
            frequency = self.frequency.to_dict()

        quiet_hours: dict[str, Any] | None | Unset
        if isinstance(self.quiet_hours, Unset):
            quiet_hours = UNSET
        elif isinstance(self.quiet_hours, QuietHours):
            quiet_hours = self.quiet_hours.to_dict()
        else:
            quiet_hours = self.quiet_hours

        row_only: dict[str, Any] | Unset = UNSET
        if not isinstance(self.row_only, Unset):
            row_only = self.row_only.to_dict()

        unset: list[dict[str, Any]] | Unset = UNSET
        if not isinstance(self.unset, Unset):
            unset = []
            for unset_item_data in self.unset:
                unset_item = unset_item_data.to_dict()
                unset.append(unset_item)

        field_dict: dict[str, Any] = {}

        field_dict.update({})
        if categories is not UNSET:
            field_dict["categories"] = categories
        if class_enabled is not UNSET:
            field_dict["class_enabled"] = class_enabled
        if every is not UNSET:
            field_dict["every"] = every
        if frequency is not UNSET:
            field_dict["frequency"] = frequency
        if quiet_hours is not UNSET:
            field_dict["quiet_hours"] = quiet_hours
        if row_only is not UNSET:
            field_dict["row_only"] = row_only
        if unset is not UNSET:
            field_dict["unset"] = unset

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.preferences_categories import PreferencesCategories  # noqa: PLC0415
        from ..models.preferences_class_enabled import PreferencesClassEnabled  # noqa: PLC0415
        from ..models.preferences_frequency import PreferencesFrequency  # noqa: PLC0415
        from ..models.preferences_row_only import PreferencesRowOnly  # noqa: PLC0415
        from ..models.quiet_hours import QuietHours  # noqa: PLC0415
        from ..models.switch_name import SwitchName  # noqa: PLC0415
        from ..models.switches import Switches  # noqa: PLC0415

        d = dict(src_dict)
        _categories = d.pop("categories", UNSET)
        categories: PreferencesCategories | Unset
        if isinstance(_categories, Unset):
            categories = UNSET
        else:
            categories = PreferencesCategories.from_dict(_categories)

        _class_enabled = d.pop("class_enabled", UNSET)
        class_enabled: PreferencesClassEnabled | Unset
        if isinstance(_class_enabled, Unset):
            class_enabled = UNSET
        else:
            class_enabled = PreferencesClassEnabled.from_dict(_class_enabled)

        _every = d.pop("every", UNSET)
        every: Switches | Unset
        if isinstance(_every, Unset):
            every = UNSET
        else:
            every = Switches.from_dict(_every)

        _frequency = d.pop("frequency", UNSET)
        frequency: PreferencesFrequency | Unset
        if isinstance(_frequency, Unset):
            frequency = UNSET
        else:
            frequency = PreferencesFrequency.from_dict(_frequency)

        def _parse_quiet_hours(data: object) -> None | QuietHours | Unset:
            if data is None:
                return data
            if isinstance(data, Unset):
                return data
            try:
                if not isinstance(data, dict):
                    raise TypeError()
                quiet_hours_type_0 = QuietHours.from_dict(data)

                return quiet_hours_type_0
            except TypeError, ValueError, AttributeError, KeyError:
                pass
            return cast(None | QuietHours | Unset, data)

        quiet_hours = _parse_quiet_hours(d.pop("quiet_hours", UNSET))

        _row_only = d.pop("row_only", UNSET)
        row_only: PreferencesRowOnly | Unset
        if isinstance(_row_only, Unset):
            row_only = UNSET
        else:
            row_only = PreferencesRowOnly.from_dict(_row_only)

        _unset = d.pop("unset", UNSET)
        unset: list[SwitchName] | Unset = UNSET
        if _unset is not UNSET:
            unset = []
            for unset_item_data in _unset:
                unset_item = SwitchName.from_dict(unset_item_data)

                unset.append(unset_item)

        preferences = cls(
            categories=categories,
            class_enabled=class_enabled,
            every=every,
            frequency=frequency,
            quiet_hours=quiet_hours,
            row_only=row_only,
            unset=unset,
        )

        return preferences
