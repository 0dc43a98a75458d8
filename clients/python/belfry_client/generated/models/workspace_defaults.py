from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar

from attrs import define as _attrs_define

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.switches import Switches
    from ..models.workspace_defaults_categories import WorkspaceDefaultsCategories
    from ..models.workspace_defaults_frequency import WorkspaceDefaultsFrequency


T = TypeVar("T", bound="WorkspaceDefaults")


@_attrs_define
class WorkspaceDefaults:
    """What applies in a workspace to recipients without a setting of their own.

    Attributes:
        categories (WorkspaceDefaultsCategories | Unset): Settings by category or class. A class's cover its categories.
            Required classes cannot be turned off.
        every (Switches | Unset): On/off settings by channel. A more specific setting takes precedence, and an omitted
            one falls back to a more
            general one.
        frequency (WorkspaceDefaultsFrequency | Unset): How often to send, by category or class. `null` removes a
            choice.
    """

    categories: WorkspaceDefaultsCategories | Unset = UNSET
    every: Switches | Unset = UNSET
    frequency: WorkspaceDefaultsFrequency | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        categories: dict[str, Any] | Unset = UNSET
        if not isinstance(self.categories, Unset):
            categories = self.categories.to_dict()

        every: dict[str, Any] | Unset = UNSET
        if not isinstance(self.every, Unset):
            every = self.every.to_dict()

        frequency: dict[str, Any] | Unset = UNSET
        if not isinstance(self.frequency, Unset):
            frequency = self.frequency.to_dict()

        field_dict: dict[str, Any] = {}

        field_dict.update({})
        if categories is not UNSET:
            field_dict["categories"] = categories
        if every is not UNSET:
            field_dict["every"] = every
        if frequency is not UNSET:
            field_dict["frequency"] = frequency

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.switches import Switches  # noqa: PLC0415
        from ..models.workspace_defaults_categories import WorkspaceDefaultsCategories  # noqa: PLC0415
        from ..models.workspace_defaults_frequency import WorkspaceDefaultsFrequency  # noqa: PLC0415

        d = dict(src_dict)
        _categories = d.pop("categories", UNSET)
        categories: WorkspaceDefaultsCategories | Unset
        if isinstance(_categories, Unset):
            categories = UNSET
        else:
            categories = WorkspaceDefaultsCategories.from_dict(_categories)

        _every = d.pop("every", UNSET)
        every: Switches | Unset
        if isinstance(_every, Unset):
            every = UNSET
        else:
            every = Switches.from_dict(_every)

        _frequency = d.pop("frequency", UNSET)
        frequency: WorkspaceDefaultsFrequency | Unset
        if isinstance(_frequency, Unset):
            frequency = UNSET
        else:
            frequency = WorkspaceDefaultsFrequency.from_dict(_frequency)

        workspace_defaults = cls(
            categories=categories,
            every=every,
            frequency=frequency,
        )

        return workspace_defaults
