from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar

from attrs import define as _attrs_define

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.preferences_categories import PreferencesCategories
    from ..models.switches import Switches


T = TypeVar("T", bound="Preferences")


@_attrs_define
class Preferences:
    """A recipient's preferences.

    Attributes:
        categories (PreferencesCategories | Unset): Settings by class. Classes that are `required` cannot be turned off.
        every (Switches | Unset): On/off settings by channel. A more specific setting takes precedence, and an omitted
            one falls back to a more
            general one.
    """

    categories: PreferencesCategories | Unset = UNSET
    every: Switches | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        categories: dict[str, Any] | Unset = UNSET
        if not isinstance(self.categories, Unset):
            categories = self.categories.to_dict()

        every: dict[str, Any] | Unset = UNSET
        if not isinstance(self.every, Unset):
            every = self.every.to_dict()

        field_dict: dict[str, Any] = {}

        field_dict.update({})
        if categories is not UNSET:
            field_dict["categories"] = categories
        if every is not UNSET:
            field_dict["every"] = every

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.preferences_categories import PreferencesCategories  # noqa: PLC0415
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

        preferences = cls(
            categories=categories,
            every=every,
        )

        return preferences
