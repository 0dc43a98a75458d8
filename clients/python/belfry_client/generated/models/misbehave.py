from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar

from attrs import define as _attrs_define

from ..types import UNSET, Unset

T = TypeVar("T", bound="Misbehave")


@_attrs_define
class Misbehave:
    """Fault injection: how many of the outbox's next calls fail in each way. 0 turns a fault off.

    Attributes:
        crash_mid_send (int | Unset):
        fail_next (int | Unset):
        time_out_after_accept (int | Unset):
    """

    crash_mid_send: int | Unset = UNSET
    fail_next: int | Unset = UNSET
    time_out_after_accept: int | Unset = UNSET

    def to_dict(self) -> dict[str, Any]:
        crash_mid_send = self.crash_mid_send

        fail_next = self.fail_next

        time_out_after_accept = self.time_out_after_accept

        field_dict: dict[str, Any] = {}

        field_dict.update({})
        if crash_mid_send is not UNSET:
            field_dict["crash_mid_send"] = crash_mid_send
        if fail_next is not UNSET:
            field_dict["fail_next"] = fail_next
        if time_out_after_accept is not UNSET:
            field_dict["time_out_after_accept"] = time_out_after_accept

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        crash_mid_send = d.pop("crash_mid_send", UNSET)

        fail_next = d.pop("fail_next", UNSET)

        time_out_after_accept = d.pop("time_out_after_accept", UNSET)

        misbehave = cls(
            crash_mid_send=crash_mid_send,
            fail_next=fail_next,
            time_out_after_accept=time_out_after_accept,
        )

        return misbehave
