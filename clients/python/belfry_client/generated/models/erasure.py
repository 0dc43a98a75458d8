from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar, cast

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..types import UNSET, Unset

T = TypeVar("T", bound="Erasure")


@_attrs_define
class Erasure:
    """The progress of an erasure, including earlier calls.

    Attributes:
        cancelled (int): Unfinished deliveries that were cancelled.
        dead_letters (int):
        devices (int):
        done (bool): Send the same request again until this is true.
        in_flight (int): Deliveries that are being sent. The erasure waits for them; leave a second between calls.
        left (list[str]): Items that remain because they belong, or may belong, to someone else: `ntf_…`, `run_…`,
            `evt_…`,
            `schedule NAME`, `region NAME`, `recipient NAME`.
        notifications (int): Notification records that were deleted, with their content.
        out_of_reach (list[str]): Human-readable list of the data that an erasure cannot reach. Filled once `done` is
            true.
        outbox_messages (int):
        profiles (int): Profiles that were deleted or had an address removed.
        replies (int): Replies that a sink had yet to confirm.
        schedules (int):
        suppressions_kept (int): Suppressions that remain in effect but no longer show a masked address or a note.
        knew_no_address (bool | Unset): True if the request had no `addresses` and the recipient had no stored ones.
            Data that is stored under an address
            alone was then not found. Erase again with `addresses`.
    """

    cancelled: int
    dead_letters: int
    devices: int
    done: bool
    in_flight: int
    left: list[str]
    notifications: int
    out_of_reach: list[str]
    outbox_messages: int
    profiles: int
    replies: int
    schedules: int
    suppressions_kept: int
    knew_no_address: bool | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        cancelled = self.cancelled

        dead_letters = self.dead_letters

        devices = self.devices

        done = self.done

        in_flight = self.in_flight

        left = self.left

        notifications = self.notifications

        out_of_reach = self.out_of_reach

        outbox_messages = self.outbox_messages

        profiles = self.profiles

        replies = self.replies

        schedules = self.schedules

        suppressions_kept = self.suppressions_kept

        knew_no_address = self.knew_no_address

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "cancelled": cancelled,
                "dead_letters": dead_letters,
                "devices": devices,
                "done": done,
                "in_flight": in_flight,
                "left": left,
                "notifications": notifications,
                "out_of_reach": out_of_reach,
                "outbox_messages": outbox_messages,
                "profiles": profiles,
                "replies": replies,
                "schedules": schedules,
                "suppressions_kept": suppressions_kept,
            }
        )
        if knew_no_address is not UNSET:
            field_dict["knew_no_address"] = knew_no_address

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        d = dict(src_dict)
        cancelled = d.pop("cancelled")

        dead_letters = d.pop("dead_letters")

        devices = d.pop("devices")

        done = d.pop("done")

        in_flight = d.pop("in_flight")

        left = cast(list[str], d.pop("left"))

        notifications = d.pop("notifications")

        out_of_reach = cast(list[str], d.pop("out_of_reach"))

        outbox_messages = d.pop("outbox_messages")

        profiles = d.pop("profiles")

        replies = d.pop("replies")

        schedules = d.pop("schedules")

        suppressions_kept = d.pop("suppressions_kept")

        knew_no_address = d.pop("knew_no_address", UNSET)

        erasure = cls(
            cancelled=cancelled,
            dead_letters=dead_letters,
            devices=devices,
            done=done,
            in_flight=in_flight,
            left=left,
            notifications=notifications,
            out_of_reach=out_of_reach,
            outbox_messages=outbox_messages,
            profiles=profiles,
            replies=replies,
            schedules=schedules,
            suppressions_kept=suppressions_kept,
            knew_no_address=knew_no_address,
        )

        erasure.additional_properties = d
        return erasure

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
