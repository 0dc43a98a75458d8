from __future__ import annotations

import datetime
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar, cast

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.skipped_recipients import SkippedRecipients
    from ..models.trigger_invalid_profiles import TriggerInvalidProfiles
    from ..models.trigger_metadata import TriggerMetadata
    from ..models.trigger_runs import TriggerRuns


T = TypeVar("T", bound="Trigger")


@_attrs_define
class Trigger:
    """A trigger and its progress.

    Attributes:
        created_at (datetime.datetime):
        id (str):
        requested_by (str): Public name of the API key, event source or schedule that triggered the workflow.
        runs (TriggerRuns): Their runs by state. States without runs are omitted.
        runs_total (int): The number of recipients who have a run so far.
        runs_without_address (int): The number of runs whose recipient had no address for one of the `send` steps.
        skipped (SkippedRecipients): Who got no run, and why. A person is counted once for each topic or list through
            which they were reached.
        state (str): `scheduled` until `start_at`, `fanning_out` while runs are being created, `running` while a run can
            still send,
            `failed` while only a redrive can, `done`, or `cancelled`.
        topics (list[str]):
        version (str):
        workflow (str): The workflow's name, or `@topic` for a topic notification.
        actor (str | Unset):
        brand (str | Unset):
        cancelled_at (datetime.datetime | Unset): When all its runs were cancelled.
        group (str | Unset): The request's `group`.
        invalid_profiles (TriggerInvalidProfiles | Unset): With `partial`: the first 20 problems of the inline profiles
            that were left out, by JSON pointer.
        metadata (TriggerMetadata | Unset): The request's `metadata`.
        reference (str | Unset): The request's `reference`.
        scope (str | Unset): The request's `scope`.
        sequence (int | Unset): The request's `sequence`.
        start_at (datetime.datetime | Unset): The request's `start_at`, unless it had passed.
        superseded (bool | Unset): Present if a higher `sequence`, or a cancellation with the same, had arrived first.
            The trigger is then
            `cancelled` and has no runs.
    """

    created_at: datetime.datetime
    id: str
    requested_by: str
    runs: TriggerRuns
    runs_total: int
    runs_without_address: int
    skipped: SkippedRecipients
    state: str
    topics: list[str]
    version: str
    workflow: str
    actor: str | Unset = UNSET
    brand: str | Unset = UNSET
    cancelled_at: datetime.datetime | Unset = UNSET
    group: str | Unset = UNSET
    invalid_profiles: TriggerInvalidProfiles | Unset = UNSET
    metadata: TriggerMetadata | Unset = UNSET
    reference: str | Unset = UNSET
    scope: str | Unset = UNSET
    sequence: int | Unset = UNSET
    start_at: datetime.datetime | Unset = UNSET
    superseded: bool | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        created_at = self.created_at.isoformat()

        id = self.id

        requested_by = self.requested_by

        runs = self.runs.to_dict()

        runs_total = self.runs_total

        runs_without_address = self.runs_without_address

        skipped = self.skipped.to_dict()

        state = self.state

        topics = self.topics

        version = self.version

        workflow = self.workflow

        actor = self.actor

        brand = self.brand

        cancelled_at: str | Unset = UNSET
        if not isinstance(self.cancelled_at, Unset):
            cancelled_at = self.cancelled_at.isoformat()

        group = self.group

        invalid_profiles: dict[str, Any] | Unset = UNSET
        if not isinstance(self.invalid_profiles, Unset):
            invalid_profiles = self.invalid_profiles.to_dict()

        metadata: dict[str, Any] | Unset = UNSET
        if not isinstance(self.metadata, Unset):
            metadata = self.metadata.to_dict()

        reference = self.reference

        scope = self.scope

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
                "requested_by": requested_by,
                "runs": runs,
                "runs_total": runs_total,
                "runs_without_address": runs_without_address,
                "skipped": skipped,
                "state": state,
                "topics": topics,
                "version": version,
                "workflow": workflow,
            }
        )
        if actor is not UNSET:
            field_dict["actor"] = actor
        if brand is not UNSET:
            field_dict["brand"] = brand
        if cancelled_at is not UNSET:
            field_dict["cancelled_at"] = cancelled_at
        if group is not UNSET:
            field_dict["group"] = group
        if invalid_profiles is not UNSET:
            field_dict["invalid_profiles"] = invalid_profiles
        if metadata is not UNSET:
            field_dict["metadata"] = metadata
        if reference is not UNSET:
            field_dict["reference"] = reference
        if scope is not UNSET:
            field_dict["scope"] = scope
        if sequence is not UNSET:
            field_dict["sequence"] = sequence
        if start_at is not UNSET:
            field_dict["start_at"] = start_at
        if superseded is not UNSET:
            field_dict["superseded"] = superseded

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.skipped_recipients import SkippedRecipients  # noqa: PLC0415
        from ..models.trigger_invalid_profiles import TriggerInvalidProfiles  # noqa: PLC0415
        from ..models.trigger_metadata import TriggerMetadata  # noqa: PLC0415
        from ..models.trigger_runs import TriggerRuns  # noqa: PLC0415

        d = dict(src_dict)
        created_at = datetime.datetime.fromisoformat(d.pop("created_at"))

        id = d.pop("id")

        requested_by = d.pop("requested_by")

        runs = TriggerRuns.from_dict(d.pop("runs"))

        runs_total = d.pop("runs_total")

        runs_without_address = d.pop("runs_without_address")

        skipped = SkippedRecipients.from_dict(d.pop("skipped"))

        state = d.pop("state")

        topics = cast(list[str], d.pop("topics"))

        version = d.pop("version")

        workflow = d.pop("workflow")

        actor = d.pop("actor", UNSET)

        brand = d.pop("brand", UNSET)

        _cancelled_at = d.pop("cancelled_at", UNSET)
        cancelled_at: datetime.datetime | Unset
        if isinstance(_cancelled_at, Unset):
            cancelled_at = UNSET
        else:
            cancelled_at = datetime.datetime.fromisoformat(_cancelled_at)

        group = d.pop("group", UNSET)

        _invalid_profiles = d.pop("invalid_profiles", UNSET)
        invalid_profiles: TriggerInvalidProfiles | Unset
        if isinstance(_invalid_profiles, Unset):
            invalid_profiles = UNSET
        else:
            invalid_profiles = TriggerInvalidProfiles.from_dict(_invalid_profiles)

        _metadata = d.pop("metadata", UNSET)
        metadata: TriggerMetadata | Unset
        if isinstance(_metadata, Unset):
            metadata = UNSET
        else:
            metadata = TriggerMetadata.from_dict(_metadata)

        reference = d.pop("reference", UNSET)

        scope = d.pop("scope", UNSET)

        sequence = d.pop("sequence", UNSET)

        _start_at = d.pop("start_at", UNSET)
        start_at: datetime.datetime | Unset
        if isinstance(_start_at, Unset):
            start_at = UNSET
        else:
            start_at = datetime.datetime.fromisoformat(_start_at)

        superseded = d.pop("superseded", UNSET)

        trigger = cls(
            created_at=created_at,
            id=id,
            requested_by=requested_by,
            runs=runs,
            runs_total=runs_total,
            runs_without_address=runs_without_address,
            skipped=skipped,
            state=state,
            topics=topics,
            version=version,
            workflow=workflow,
            actor=actor,
            brand=brand,
            cancelled_at=cancelled_at,
            group=group,
            invalid_profiles=invalid_profiles,
            metadata=metadata,
            reference=reference,
            scope=scope,
            sequence=sequence,
            start_at=start_at,
            superseded=superseded,
        )

        trigger.additional_properties = d
        return trigger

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
