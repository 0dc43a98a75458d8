from __future__ import annotations

import datetime
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.event_route import EventRoute
    from ..models.event_source_outcomes import EventSourceOutcomes
    from ..models.unrouted_type import UnroutedType


T = TypeVar("T", bound="EventSource")


@_attrs_define
class EventSource:
    """
    Attributes:
        name (str):
        outcomes (EventSourceOutcomes): The number of events with each outcome, such as `accepted` or `unrouted`, that
            this node has read since it started.
        routes (list[EventRoute]): The routes that apply to this source.
        unrouted_types (list[UnroutedType]): The latest 20 types for which this node found no route, newest first.
        lag (int | Unset): The number of events waiting to be consumed. Only a node with the `worker` role reports this
            field and
            `trouble`.
        paused_by (str | Unset):
        paused_since (datetime.datetime | Unset):
        trouble (str | Unset):
    """

    name: str
    outcomes: EventSourceOutcomes
    routes: list[EventRoute]
    unrouted_types: list[UnroutedType]
    lag: int | Unset = UNSET
    paused_by: str | Unset = UNSET
    paused_since: datetime.datetime | Unset = UNSET
    trouble: str | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        name = self.name

        outcomes = self.outcomes.to_dict()

        routes = []
        for routes_item_data in self.routes:
            routes_item = routes_item_data.to_dict()
            routes.append(routes_item)

        unrouted_types = []
        for unrouted_types_item_data in self.unrouted_types:
            unrouted_types_item = unrouted_types_item_data.to_dict()
            unrouted_types.append(unrouted_types_item)

        lag = self.lag

        paused_by = self.paused_by

        paused_since: str | Unset = UNSET
        if not isinstance(self.paused_since, Unset):
            paused_since = self.paused_since.isoformat()

        trouble = self.trouble

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "name": name,
                "outcomes": outcomes,
                "routes": routes,
                "unrouted_types": unrouted_types,
            }
        )
        if lag is not UNSET:
            field_dict["lag"] = lag
        if paused_by is not UNSET:
            field_dict["paused_by"] = paused_by
        if paused_since is not UNSET:
            field_dict["paused_since"] = paused_since
        if trouble is not UNSET:
            field_dict["trouble"] = trouble

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.event_route import EventRoute  # noqa: PLC0415
        from ..models.event_source_outcomes import EventSourceOutcomes  # noqa: PLC0415
        from ..models.unrouted_type import UnroutedType  # noqa: PLC0415

        d = dict(src_dict)
        name = d.pop("name")

        outcomes = EventSourceOutcomes.from_dict(d.pop("outcomes"))

        routes = []
        _routes = d.pop("routes")
        for routes_item_data in _routes:
            routes_item = EventRoute.from_dict(routes_item_data)

            routes.append(routes_item)

        unrouted_types = []
        _unrouted_types = d.pop("unrouted_types")
        for unrouted_types_item_data in _unrouted_types:
            unrouted_types_item = UnroutedType.from_dict(unrouted_types_item_data)

            unrouted_types.append(unrouted_types_item)

        lag = d.pop("lag", UNSET)

        paused_by = d.pop("paused_by", UNSET)

        _paused_since = d.pop("paused_since", UNSET)
        paused_since: datetime.datetime | Unset
        if isinstance(_paused_since, Unset):
            paused_since = UNSET
        else:
            paused_since = datetime.datetime.fromisoformat(_paused_since)

        trouble = d.pop("trouble", UNSET)

        event_source = cls(
            name=name,
            outcomes=outcomes,
            routes=routes,
            unrouted_types=unrouted_types,
            lag=lag,
            paused_by=paused_by,
            paused_since=paused_since,
            trouble=trouble,
        )

        event_source.additional_properties = d
        return event_source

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
