from __future__ import annotations

import datetime
from collections.abc import Mapping
from typing import Any, TypeVar, cast

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..types import UNSET, Unset

T = TypeVar("T", bound="TemplateSummary")


@_attrs_define
class TemplateSummary:
    """
    Attributes:
        channels (list[str]):
        description (str):
        name (str):
        base_origin (None | str | Unset): The origin of the template that applies when none is published. Absent if
            there is none.
        latest (None | str | Unset): The most recently saved version.
        live (None | str | Unset): The published version.
        origin (None | str | Unset): Where the version that is sent now comes from: `stored`, `folder`, `override` (a
            folder template with a built-in
            one's name) or `built-in`. Absent if there are only drafts.
        updated_at (datetime.datetime | None | Unset): When `latest` was first saved.
        updated_by (None | str | Unset):
    """

    channels: list[str]
    description: str
    name: str
    base_origin: None | str | Unset = UNSET
    latest: None | str | Unset = UNSET
    live: None | str | Unset = UNSET
    origin: None | str | Unset = UNSET
    updated_at: datetime.datetime | None | Unset = UNSET
    updated_by: None | str | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        channels = self.channels

        description = self.description

        name = self.name

        base_origin: None | str | Unset
        if isinstance(self.base_origin, Unset):
            base_origin = UNSET
        else:
            base_origin = self.base_origin

        latest: None | str | Unset
        if isinstance(self.latest, Unset):
            latest = UNSET
        else:
            latest = self.latest

        live: None | str | Unset
        if isinstance(self.live, Unset):
            live = UNSET
        else:
            live = self.live

        origin: None | str | Unset
        if isinstance(self.origin, Unset):
            origin = UNSET
        else:
            origin = self.origin

        updated_at: None | str | Unset
        if isinstance(self.updated_at, Unset):
            updated_at = UNSET
        elif isinstance(self.updated_at, datetime.datetime):
            updated_at = self.updated_at.isoformat()
        else:
            updated_at = self.updated_at

        updated_by: None | str | Unset
        if isinstance(self.updated_by, Unset):
            updated_by = UNSET
        else:
            updated_by = self.updated_by

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "channels": channels,
                "description": description,
                "name": name,
            }
        )
        if base_origin is not UNSET:
            field_dict["base_origin"] = base_origin
        if latest is not UNSET:
            field_dict["latest"] = latest
        if live is not UNSET:
            field_dict["live"] = live
        if origin is not UNSET:
            field_dict["origin"] = origin
        if updated_at is not UNSET:
            field_dict["updated_at"] = updated_at
        if updated_by is not UNSET:
            field_dict["updated_by"] = updated_by

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        channels = cast(list[str], d.pop("channels"))

        description = d.pop("description")

        name = d.pop("name")

        def _parse_base_origin(data: object) -> None | str | Unset:
            if data is None:
                return data
            if isinstance(data, Unset):
                return data
            return cast(None | str | Unset, data)

        base_origin = _parse_base_origin(d.pop("base_origin", UNSET))

        def _parse_latest(data: object) -> None | str | Unset:
            if data is None:
                return data
            if isinstance(data, Unset):
                return data
            return cast(None | str | Unset, data)

        latest = _parse_latest(d.pop("latest", UNSET))

        def _parse_live(data: object) -> None | str | Unset:
            if data is None:
                return data
            if isinstance(data, Unset):
                return data
            return cast(None | str | Unset, data)

        live = _parse_live(d.pop("live", UNSET))

        def _parse_origin(data: object) -> None | str | Unset:
            if data is None:
                return data
            if isinstance(data, Unset):
                return data
            return cast(None | str | Unset, data)

        origin = _parse_origin(d.pop("origin", UNSET))

        def _parse_updated_at(data: object) -> datetime.datetime | None | Unset:
            if data is None:
                return data
            if isinstance(data, Unset):
                return data
            try:
                if not isinstance(data, str):
                    raise TypeError()
                updated_at_type_0 = datetime.datetime.fromisoformat(data)

                return updated_at_type_0
            except TypeError, ValueError, AttributeError, KeyError:
                pass
            return cast(datetime.datetime | None | Unset, data)

        updated_at = _parse_updated_at(d.pop("updated_at", UNSET))

        def _parse_updated_by(data: object) -> None | str | Unset:
            if data is None:
                return data
            if isinstance(data, Unset):
                return data
            return cast(None | str | Unset, data)

        updated_by = _parse_updated_by(d.pop("updated_by", UNSET))

        template_summary = cls(
            channels=channels,
            description=description,
            name=name,
            base_origin=base_origin,
            latest=latest,
            live=live,
            origin=origin,
            updated_at=updated_at,
            updated_by=updated_by,
        )

        template_summary.additional_properties = d
        return template_summary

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
