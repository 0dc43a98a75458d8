from __future__ import annotations

import datetime
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.trigger_receipt_invalid_profiles import TriggerReceiptInvalidProfiles


T = TypeVar("T", bound="TriggerReceipt")


@_attrs_define
class TriggerReceipt:
    """A trigger that is stored durably.

    Attributes:
        created_at (datetime.datetime):
        id (str):
        version (str): The version of the workflow that all the trigger's runs use.
        workflow (str): The workflow's name, or `@topic` for a topic notification.
        invalid_profiles (TriggerReceiptInvalidProfiles | Unset): With `partial`: the first 20 problems of the inline
            profiles that were left out, by JSON pointer.
        sequence (int | Unset): The request's `sequence`.
        start_at (datetime.datetime | Unset): The request's `start_at`, unless it had passed.
        superseded (bool | Unset): Present if a higher `sequence`, or a cancellation with the same, had arrived first.
            The trigger sends nothing.
    """

    created_at: datetime.datetime
    id: str
    version: str
    workflow: str
    invalid_profiles: TriggerReceiptInvalidProfiles | Unset = UNSET
    sequence: int | Unset = UNSET
    start_at: datetime.datetime | Unset = UNSET
    superseded: bool | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        created_at = self.created_at.isoformat()

        id = self.id

        version = self.version

        workflow = self.workflow

        invalid_profiles: dict[str, Any] | Unset = UNSET
        if not isinstance(self.invalid_profiles, Unset):
            invalid_profiles = self.invalid_profiles.to_dict()

        sequence = self.sequence

        start_at: str | Unset = UNSET
        if not isinstance(self.start_at, Unset):
            start_at = self.start_at.isoformat()

        superseded = self.superseded

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "created_at": created_at,
                "id": id,
                "version": version,
                "workflow": workflow,
            }
        )
        if invalid_profiles is not UNSET:
            field_dict["invalid_profiles"] = invalid_profiles
        if sequence is not UNSET:
            field_dict["sequence"] = sequence
        if start_at is not UNSET:
            field_dict["start_at"] = start_at
        if superseded is not UNSET:
            field_dict["superseded"] = superseded

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.trigger_receipt_invalid_profiles import TriggerReceiptInvalidProfiles  # noqa: PLC0415

        d = dict(src_dict)
        created_at = datetime.datetime.fromisoformat(d.pop("created_at"))

        id = d.pop("id")

        version = d.pop("version")

        workflow = d.pop("workflow")

        _invalid_profiles = d.pop("invalid_profiles", UNSET)
        invalid_profiles: TriggerReceiptInvalidProfiles | Unset
        if isinstance(_invalid_profiles, Unset):
            invalid_profiles = UNSET
        else:
            invalid_profiles = TriggerReceiptInvalidProfiles.from_dict(_invalid_profiles)

        sequence = d.pop("sequence", UNSET)

        _start_at = d.pop("start_at", UNSET)
        start_at: datetime.datetime | Unset
        if isinstance(_start_at, Unset):
            start_at = UNSET
        else:
            start_at = datetime.datetime.fromisoformat(_start_at)

        superseded = d.pop("superseded", UNSET)

        trigger_receipt = cls(
            created_at=created_at,
            id=id,
            version=version,
            workflow=workflow,
            invalid_profiles=invalid_profiles,
            sequence=sequence,
            start_at=start_at,
            superseded=superseded,
        )

        trigger_receipt.additional_properties = d
        return trigger_receipt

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
