from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar, cast

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from .. import types
from ..types import UNSET, Unset

T = TypeVar("T", bound="PreferencesForm")


@_attrs_define
class PreferencesForm:
    """The form sent by the preferences page.

    Attributes:
        frequency (list[str] | Unset): Choices such as `comments/daily`.
        mute (str | Unset): A topic to mute. The fields for topics are sent without `shown` and `on`.
        on (list[str] | Unset): The shown options that are turned on.
        quiet_end (str | Unset):
        quiet_start (str | Unset): A time such as `22:00`. With an empty start and end, the quiet hours are removed.
        shown (list[str] | Unset): The options that the page showed, such as `marketing/email`.
        time_zone (str | Unset):
        topics_after (str | Unset): The list of topics starts after this one.
        unmute (str | Unset): A topic to unmute.
    """

    frequency: list[str] | Unset = UNSET
    mute: str | Unset = UNSET
    on: list[str] | Unset = UNSET
    quiet_end: str | Unset = UNSET
    quiet_start: str | Unset = UNSET
    shown: list[str] | Unset = UNSET
    time_zone: str | Unset = UNSET
    topics_after: str | Unset = UNSET
    unmute: str | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        frequency: list[str] | Unset = UNSET
        if not isinstance(self.frequency, Unset):
            frequency = self.frequency

        mute = self.mute

        on: list[str] | Unset = UNSET
        if not isinstance(self.on, Unset):
            on = self.on

        quiet_end = self.quiet_end

        quiet_start = self.quiet_start

        shown: list[str] | Unset = UNSET
        if not isinstance(self.shown, Unset):
            shown = self.shown

        time_zone = self.time_zone

        topics_after = self.topics_after

        unmute = self.unmute

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update({})
        if frequency is not UNSET:
            field_dict["frequency"] = frequency
        if mute is not UNSET:
            field_dict["mute"] = mute
        if on is not UNSET:
            field_dict["on"] = on
        if quiet_end is not UNSET:
            field_dict["quiet_end"] = quiet_end
        if quiet_start is not UNSET:
            field_dict["quiet_start"] = quiet_start
        if shown is not UNSET:
            field_dict["shown"] = shown
        if time_zone is not UNSET:
            field_dict["time_zone"] = time_zone
        if topics_after is not UNSET:
            field_dict["topics_after"] = topics_after
        if unmute is not UNSET:
            field_dict["unmute"] = unmute

        return field_dict

    def to_multipart(self) -> types.RequestFiles:
        files: types.RequestFiles = []

        if not isinstance(self.frequency, Unset):
            for frequency_item_element in self.frequency:
                files.append(("frequency", (None, str(frequency_item_element).encode(), "text/plain")))

        if not isinstance(self.mute, Unset):
            files.append(("mute", (None, str(self.mute).encode(), "text/plain")))

        if not isinstance(self.on, Unset):
            for on_item_element in self.on:
                files.append(("on", (None, str(on_item_element).encode(), "text/plain")))

        if not isinstance(self.quiet_end, Unset):
            files.append(("quiet_end", (None, str(self.quiet_end).encode(), "text/plain")))

        if not isinstance(self.quiet_start, Unset):
            files.append(("quiet_start", (None, str(self.quiet_start).encode(), "text/plain")))

        if not isinstance(self.shown, Unset):
            for shown_item_element in self.shown:
                files.append(("shown", (None, str(shown_item_element).encode(), "text/plain")))

        if not isinstance(self.time_zone, Unset):
            files.append(("time_zone", (None, str(self.time_zone).encode(), "text/plain")))

        if not isinstance(self.topics_after, Unset):
            files.append(("topics_after", (None, str(self.topics_after).encode(), "text/plain")))

        if not isinstance(self.unmute, Unset):
            files.append(("unmute", (None, str(self.unmute).encode(), "text/plain")))

        for prop_name, prop in self.additional_properties.items():
            files.append((prop_name, (None, str(prop).encode(), "text/plain")))

        return files

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        frequency = cast(list[str], d.pop("frequency", UNSET))

        mute = d.pop("mute", UNSET)

        on = cast(list[str], d.pop("on", UNSET))

        quiet_end = d.pop("quiet_end", UNSET)

        quiet_start = d.pop("quiet_start", UNSET)

        shown = cast(list[str], d.pop("shown", UNSET))

        time_zone = d.pop("time_zone", UNSET)

        topics_after = d.pop("topics_after", UNSET)

        unmute = d.pop("unmute", UNSET)

        preferences_form = cls(
            frequency=frequency,
            mute=mute,
            on=on,
            quiet_end=quiet_end,
            quiet_start=quiet_start,
            shown=shown,
            time_zone=time_zone,
            topics_after=topics_after,
            unmute=unmute,
        )

        preferences_form.additional_properties = d
        return preferences_form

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
