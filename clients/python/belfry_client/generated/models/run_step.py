from __future__ import annotations

import datetime
from collections.abc import Mapping
from typing import Any, TypeVar

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..types import UNSET, Unset

T = TypeVar("T", bound="RunStep")


@_attrs_define
class RunStep:
    """What happened at one step of a run.

    Attributes:
        kind (str): `send`, `delay`, `batch`, `throttle`, `stop_if`, `branch`, `wait_for` or `fetch`.
        name (str):
        outcome (str): `accepted`, `skipped`, `no_address`, `no_provider`, `waiting`, `delayed`, `batched`, `merged`,
            `dropped`, `passed`,
            `throttled`, `stopped`, `cancelled`, `failed`, `pending`, `not_reached`, `branched`, `not_taken`, `matched`,
            `timed_out`, `fetched` or `fetch_failed`.
        sentence (str): The outcome and its reason, for people. The wording may change.
        arm (int | Unset): The arm that a branch took, counted from 0.
        at (datetime.datetime | Unset): When the run reached the step.
        clicked_at (datetime.datetime | Unset):
        delivered_at (datetime.datetime | Unset):
        event (str | Unset): The event that a `wait_for` step names.
        failed_at (datetime.datetime | Unset):
        notification (str | Unset): The id of the notification that the step created.
        opened_at (datetime.datetime | Unset):
        response (Any | Unset): What a `fetch` step received. Only when an API key with `admin` gets a single run.
        seen_at (datetime.datetime | Unset):
        sent_at (datetime.datetime | Unset):
    """

    kind: str
    name: str
    outcome: str
    sentence: str
    arm: int | Unset = UNSET
    at: datetime.datetime | Unset = UNSET
    clicked_at: datetime.datetime | Unset = UNSET
    delivered_at: datetime.datetime | Unset = UNSET
    event: str | Unset = UNSET
    failed_at: datetime.datetime | Unset = UNSET
    notification: str | Unset = UNSET
    opened_at: datetime.datetime | Unset = UNSET
    response: Any | Unset = UNSET
    seen_at: datetime.datetime | Unset = UNSET
    sent_at: datetime.datetime | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        kind = self.kind

        name = self.name

        outcome = self.outcome

        sentence = self.sentence

        arm = self.arm

        at: str | Unset = UNSET
        if not isinstance(self.at, Unset):
            at = self.at.isoformat()

        clicked_at: str | Unset = UNSET
        if not isinstance(self.clicked_at, Unset):
            clicked_at = self.clicked_at.isoformat()

        delivered_at: str | Unset = UNSET
        if not isinstance(self.delivered_at, Unset):
            delivered_at = self.delivered_at.isoformat()

        event = self.event

        failed_at: str | Unset = UNSET
        if not isinstance(self.failed_at, Unset):
            failed_at = self.failed_at.isoformat()

        notification = self.notification

        opened_at: str | Unset = UNSET
        if not isinstance(self.opened_at, Unset):
            opened_at = self.opened_at.isoformat()

        response = self.response

        seen_at: str | Unset = UNSET
        if not isinstance(self.seen_at, Unset):
            seen_at = self.seen_at.isoformat()

        sent_at: str | Unset = UNSET
        if not isinstance(self.sent_at, Unset):
            sent_at = self.sent_at.isoformat()

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "kind": kind,
                "name": name,
                "outcome": outcome,
                "sentence": sentence,
            }
        )
        if arm is not UNSET:
            field_dict["arm"] = arm
        if at is not UNSET:
            field_dict["at"] = at
        if clicked_at is not UNSET:
            field_dict["clicked_at"] = clicked_at
        if delivered_at is not UNSET:
            field_dict["delivered_at"] = delivered_at
        if event is not UNSET:
            field_dict["event"] = event
        if failed_at is not UNSET:
            field_dict["failed_at"] = failed_at
        if notification is not UNSET:
            field_dict["notification"] = notification
        if opened_at is not UNSET:
            field_dict["opened_at"] = opened_at
        if response is not UNSET:
            field_dict["response"] = response
        if seen_at is not UNSET:
            field_dict["seen_at"] = seen_at
        if sent_at is not UNSET:
            field_dict["sent_at"] = sent_at

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        kind = d.pop("kind")

        name = d.pop("name")

        outcome = d.pop("outcome")

        sentence = d.pop("sentence")

        arm = d.pop("arm", UNSET)

        _at = d.pop("at", UNSET)
        at: datetime.datetime | Unset
        if isinstance(_at, Unset):
            at = UNSET
        else:
            at = datetime.datetime.fromisoformat(_at)

        _clicked_at = d.pop("clicked_at", UNSET)
        clicked_at: datetime.datetime | Unset
        if isinstance(_clicked_at, Unset):
            clicked_at = UNSET
        else:
            clicked_at = datetime.datetime.fromisoformat(_clicked_at)

        _delivered_at = d.pop("delivered_at", UNSET)
        delivered_at: datetime.datetime | Unset
        if isinstance(_delivered_at, Unset):
            delivered_at = UNSET
        else:
            delivered_at = datetime.datetime.fromisoformat(_delivered_at)

        event = d.pop("event", UNSET)

        _failed_at = d.pop("failed_at", UNSET)
        failed_at: datetime.datetime | Unset
        if isinstance(_failed_at, Unset):
            failed_at = UNSET
        else:
            failed_at = datetime.datetime.fromisoformat(_failed_at)

        notification = d.pop("notification", UNSET)

        _opened_at = d.pop("opened_at", UNSET)
        opened_at: datetime.datetime | Unset
        if isinstance(_opened_at, Unset):
            opened_at = UNSET
        else:
            opened_at = datetime.datetime.fromisoformat(_opened_at)

        response = d.pop("response", UNSET)

        _seen_at = d.pop("seen_at", UNSET)
        seen_at: datetime.datetime | Unset
        if isinstance(_seen_at, Unset):
            seen_at = UNSET
        else:
            seen_at = datetime.datetime.fromisoformat(_seen_at)

        _sent_at = d.pop("sent_at", UNSET)
        sent_at: datetime.datetime | Unset
        if isinstance(_sent_at, Unset):
            sent_at = UNSET
        else:
            sent_at = datetime.datetime.fromisoformat(_sent_at)

        run_step = cls(
            kind=kind,
            name=name,
            outcome=outcome,
            sentence=sentence,
            arm=arm,
            at=at,
            clicked_at=clicked_at,
            delivered_at=delivered_at,
            event=event,
            failed_at=failed_at,
            notification=notification,
            opened_at=opened_at,
            response=response,
            seen_at=seen_at,
            sent_at=sent_at,
        )

        run_step.additional_properties = d
        return run_step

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
