from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar

from attrs import define as _attrs_define

from ..types import UNSET, Unset

T = TypeVar("T", bound="MissedRuns")


@_attrs_define
class MissedRuns:
    """How to handle runs missed while no node was running.

    Attributes:
        policy (str): `latest`: the latest missed run is sent, unless its class's expiry has passed since its time.
            `skip`: missed runs are not sent. `catch_up`: the most recent missed runs are sent once a node is running again.
        most (int | Unset): With `catch_up`: the maximum number of most recent missed runs to send. Runs older than 7
            days are never sent.
    """

    policy: str
    most: int | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        policy = self.policy

        most = self.most

        field_dict: dict[str, Any] = {}

        field_dict.update(
            {
                "policy": policy,
            }
        )
        if most is not UNSET:
            field_dict["most"] = most

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        policy = d.pop("policy")

        most = d.pop("most", UNSET)

        missed_runs = cls(
            policy=policy,
            most=most,
        )

        return missed_runs
