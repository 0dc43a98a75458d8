from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar, cast

from attrs import define as _attrs_define

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.preferences_categories import PreferencesCategories
    from ..models.preferences_frequency import PreferencesFrequency
    from ..models.quiet_hours import QuietHours
    from ..models.switches import Switches


T = TypeVar("T", bound="Preferences")


@_attrs_define
class Preferences:
    """A recipient's preferences: the general ones, or those in one workspace.

    Attributes:
        categories (PreferencesCategories | Unset): Settings by category or class. A class's cover its categories.
            Required classes cannot be turned off.
        every (Switches | Unset): On/off settings by channel. A more specific setting takes precedence, and an omitted
            one falls back to a more
            general one.
        frequency (PreferencesFrequency | Unset): How often to send, by category or class. `null` removes a choice.
        quiet_hours (None | QuietHours | Unset): A daily period in which messages wait, except those of required classes
            and the inbox. `null` removes it.
    """

    categories: PreferencesCategories | Unset = UNSET
    every: Switches | Unset = UNSET
    frequency: PreferencesFrequency | Unset = UNSET
    quiet_hours: None | QuietHours | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        from ..models.quiet_hours import QuietHours  # noqa: PLC0415

        categories: dict[str, Any] | Unset = UNSET
        if not isinstance(self.categories, Unset):
            categories = self.categories.to_dict()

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

        field_dict: dict[str, Any] = {}

        field_dict.update({})
        if categories is not UNSET:
            field_dict["categories"] = categories
        if every is not UNSET:
            field_dict["every"] = every
        if frequency is not UNSET:
            field_dict["frequency"] = frequency
        if quiet_hours is not UNSET:
            field_dict["quiet_hours"] = quiet_hours

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.preferences_categories import PreferencesCategories  # noqa: PLC0415
        from ..models.preferences_frequency import PreferencesFrequency  # noqa: PLC0415
        from ..models.quiet_hours import QuietHours  # noqa: PLC0415
        from ..models.switches import Switches  # noqa: PLC0415

        d = dict(src_dict)
        _categories = d.pop("categories", UNSET)
        categories: PreferencesCategories | Unset
        if isinstance(_categories, Unset):
            categories = UNSET
        else:
            categories = PreferencesCategories.from_dict(_categories)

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
            except (TypeError, ValueError, AttributeError, KeyError):
                pass
            return cast(None | QuietHours | Unset, data)

        quiet_hours = _parse_quiet_hours(d.pop("quiet_hours", UNSET))

        preferences = cls(
            categories=categories,
            every=every,
            frequency=frequency,
            quiet_hours=quiet_hours,
        )

        return preferences
