from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar, cast

from attrs import define as _attrs_define
from attrs import field as _attrs_field

T = TypeVar("T", bound="RunEventData")


@_attrs_define
class RunEventData:
    """How a workflow run ended.

    Attributes:
        merged_into (None | str): For a `merged` run, the id of the run that continues its batch.
        recipient (None | str): Null once the run has expired or the person has been erased.
        run (str):
        state (str): `completed`, `stopped`, `throttled`, `cancelled`, `merged`, `dropped` or `failed`.
        trigger (str):
        version (str): The version of the workflow that the run used.
        workflow (str):
    """

    merged_into: None | str
    recipient: None | str
    run: str
    state: str
    trigger: str
    version: str
    workflow: str
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        merged_into: None | str
        merged_into = self.merged_into

        recipient: None | str
        recipient = self.recipient

        run = self.run

        state = self.state

        trigger = self.trigger

        version = self.version

        workflow = self.workflow

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "merged_into": merged_into,
                "recipient": recipient,
                "run": run,
                "state": state,
                "trigger": trigger,
                "version": version,
                "workflow": workflow,
            }
        )

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)

        def _parse_merged_into(data: object) -> None | str:
            if data is None:
                return data
            return cast(None | str, data)

        merged_into = _parse_merged_into(d.pop("merged_into"))

        def _parse_recipient(data: object) -> None | str:
            if data is None:
                return data
            return cast(None | str, data)

        recipient = _parse_recipient(d.pop("recipient"))

        run = d.pop("run")

        state = d.pop("state")

        trigger = d.pop("trigger")

        version = d.pop("version")

        workflow = d.pop("workflow")

        run_event_data = cls(
            merged_into=merged_into,
            recipient=recipient,
            run=run,
            state=state,
            trigger=trigger,
            version=version,
            workflow=workflow,
        )

        run_event_data.additional_properties = d
        return run_event_data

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
