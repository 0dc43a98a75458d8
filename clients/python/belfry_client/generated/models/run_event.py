from __future__ import annotations

import datetime
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.run_event_data import RunEventData


T = TypeVar("T", bound="RunEvent")


@_attrs_define
class RunEvent:
    """A workflow run ended. Published if the sink's `events` lists `run`.

    Attributes:
        data (RunEventData): How a workflow run ended.
        datacontenttype (str):
        id (str): The same in every copy of the event. Use it to drop duplicates.
        source (str): `/belfry/TENANT/ENVIRONMENT`
        specversion (str):
        time (datetime.datetime): When it happened.
        type_ (str):
        subject (str | Unset): The id of the notification, run or brand that the event is about. A late reply has none.
        traceparent (str | Unset): The W3C trace context of the original request, if it had one.
    """

    data: RunEventData
    datacontenttype: str
    id: str
    source: str
    specversion: str
    time: datetime.datetime
    type_: str
    subject: str | Unset = UNSET
    traceparent: str | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        data = self.data.to_dict()

        datacontenttype = self.datacontenttype

        id = self.id

        source = self.source

        specversion = self.specversion

        time = self.time.isoformat()

        type_ = self.type_

        subject = self.subject

        traceparent = self.traceparent

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "data": data,
                "datacontenttype": datacontenttype,
                "id": id,
                "source": source,
                "specversion": specversion,
                "time": time,
                "type": type_,
            }
        )
        if subject is not UNSET:
            field_dict["subject"] = subject
        if traceparent is not UNSET:
            field_dict["traceparent"] = traceparent

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.run_event_data import RunEventData  # noqa: PLC0415

        d = dict(src_dict)
        data = RunEventData.from_dict(d.pop("data"))

        datacontenttype = d.pop("datacontenttype")

        id = d.pop("id")

        source = d.pop("source")

        specversion = d.pop("specversion")

        time = datetime.datetime.fromisoformat(d.pop("time"))

        type_ = d.pop("type")

        subject = d.pop("subject", UNSET)

        traceparent = d.pop("traceparent", UNSET)

        run_event = cls(
            data=data,
            datacontenttype=datacontenttype,
            id=id,
            source=source,
            specversion=specversion,
            time=time,
            type_=type_,
            subject=subject,
            traceparent=traceparent,
        )

        run_event.additional_properties = d
        return run_event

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
