from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar, cast

from attrs import define as _attrs_define
from attrs import field as _attrs_field

T = TypeVar("T", bound="Misbehaving")


@_attrs_define
class Misbehaving:
    """The number of upcoming calls that each simulated failure will affect.

    Attributes:
        crash_mid_send (int): The message is stored, then the worker crashes before recording that.
        fail_next (int): The call fails with a temporary error before anything is stored.
        may (list[str]): The permissions of the calling key.
        misbehave_allowed (bool): Whether the configuration allows simulated failures.
        time_out_after_accept (int): The message is stored, then the response is lost.
    """

    crash_mid_send: int
    fail_next: int
    may: list[str]
    misbehave_allowed: bool
    time_out_after_accept: int
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        crash_mid_send = self.crash_mid_send

        fail_next = self.fail_next

        may = self.may

        misbehave_allowed = self.misbehave_allowed

        time_out_after_accept = self.time_out_after_accept

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "crash_mid_send": crash_mid_send,
                "fail_next": fail_next,
                "may": may,
                "misbehave_allowed": misbehave_allowed,
                "time_out_after_accept": time_out_after_accept,
            }
        )

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        crash_mid_send = d.pop("crash_mid_send")

        fail_next = d.pop("fail_next")

        may = cast(list[str], d.pop("may"))

        misbehave_allowed = d.pop("misbehave_allowed")

        time_out_after_accept = d.pop("time_out_after_accept")

        misbehaving = cls(
            crash_mid_send=crash_mid_send,
            fail_next=fail_next,
            may=may,
            misbehave_allowed=misbehave_allowed,
            time_out_after_accept=time_out_after_accept,
        )

        misbehaving.additional_properties = d
        return misbehaving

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
