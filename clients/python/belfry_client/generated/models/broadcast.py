from __future__ import annotations

import datetime
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.audience_notes import AudienceNotes
    from ..models.audience_selection import AudienceSelection
    from ..models.broadcast_local_time import BroadcastLocalTime
    from ..models.broadcast_rate import BroadcastRate
    from ..models.progress_view import ProgressView
    from ..models.row_problem import RowProblem


T = TypeVar("T", bound="Broadcast")


@_attrs_define
class Broadcast:
    """The current state of a broadcast.

    Attributes:
        by (str): Public name of the API key that created the broadcast.
        class_ (str):
        created_at (datetime.datetime):
        id (str):
        name (str):
        progress (ProgressView): Progress through the audience. `walked` rows have been processed and `left` rows
            remain. Each processed row is
            counted in one of `accepted`, `repeats`, `differing` and `refused`.
        state (str):
        uploading (bool): Whether an audience upload is in progress.
        audience (AudienceNotes | Unset): The upload's `perhaps`, `warnings`, `damage`, `consent` and `recipients`.
        bad (list[RowProblem] | Unset): The first rows that could not be parsed.
        bad_rows (int | Unset): Number of rows in the file that could not be parsed and were skipped.
        canary (int | Unset):
        ended_at (datetime.datetime | Unset): When the last row was processed, or the broadcast was aborted.
        estimated_end (datetime.datetime | Unset): Estimated completion time, based on the speed so far and on
            `rate_limited_by`.
        file_fingerprint (str | Unset): Identifies the rows of the uploaded file, so that the command line can tell a
            retry from a new file. Only when one
            started broadcast is read.
        local_time (BroadcastLocalTime | Unset): A local time, with a default time zone for recipients whose zone is
            unknown.
        rate (BroadcastRate | Unset): A rate, in rows per period.
        rate_limited_by (str | Unset): The provider whose `rate_limit` holds back the remaining rows. Only when one
            broadcast is read.
        refused (list[RowProblem] | Unset): The first rows that were rejected or are `differing`.
        rows (int | Unset): Number of rows in the audience. Absent if there is no audience yet or it has been deleted.
        selecting (AudienceSelection | Unset): Numbers of stored recipients so far.
        starts_at (datetime.datetime | Unset):
        why (str | Unset):
    """

    by: str
    class_: str
    created_at: datetime.datetime
    id: str
    name: str
    progress: ProgressView
    state: str
    uploading: bool
    audience: AudienceNotes | Unset = UNSET
    bad: list[RowProblem] | Unset = UNSET
    bad_rows: int | Unset = UNSET
    canary: int | Unset = UNSET
    ended_at: datetime.datetime | Unset = UNSET
    estimated_end: datetime.datetime | Unset = UNSET
    file_fingerprint: str | Unset = UNSET
    local_time: BroadcastLocalTime | Unset = UNSET
    rate: BroadcastRate | Unset = UNSET
    rate_limited_by: str | Unset = UNSET
    refused: list[RowProblem] | Unset = UNSET
    rows: int | Unset = UNSET
    selecting: AudienceSelection | Unset = UNSET
    starts_at: datetime.datetime | Unset = UNSET
    why: str | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        by = self.by

        class_ = self.class_

        created_at = self.created_at.isoformat()

        id = self.id

        name = self.name

        progress = self.progress.to_dict()

        state = self.state

        uploading = self.uploading

        audience: dict[str, Any] | Unset = UNSET
        if not isinstance(self.audience, Unset):
            audience = self.audience.to_dict()

        bad: list[dict[str, Any]] | Unset = UNSET
        if not isinstance(self.bad, Unset):
            bad = []
            for bad_item_data in self.bad:
                bad_item = bad_item_data.to_dict()
                bad.append(bad_item)

        bad_rows = self.bad_rows

        canary = self.canary

        ended_at: str | Unset = UNSET
        if not isinstance(self.ended_at, Unset):
            ended_at = self.ended_at.isoformat()

        estimated_end: str | Unset = UNSET
        if not isinstance(self.estimated_end, Unset):
            estimated_end = self.estimated_end.isoformat()

        file_fingerprint = self.file_fingerprint

        local_time: dict[str, Any] | Unset = UNSET
        if not isinstance(self.local_time, Unset):
            local_time = self.local_time.to_dict()

        rate: dict[str, Any] | Unset = UNSET
        if not isinstance(self.rate, Unset):
            rate = self.rate.to_dict()

        rate_limited_by = self.rate_limited_by

        refused: list[dict[str, Any]] | Unset = UNSET
        if not isinstance(self.refused, Unset):
            refused = []
            for refused_item_data in self.refused:
                refused_item = refused_item_data.to_dict()
                refused.append(refused_item)

        rows = self.rows

        selecting: dict[str, Any] | Unset = UNSET
        if not isinstance(self.selecting, Unset):
            selecting = self.selecting.to_dict()

        starts_at: str | Unset = UNSET
        if not isinstance(self.starts_at, Unset):
            starts_at = self.starts_at.isoformat()

        why = self.why

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "by": by,
                "class": class_,
                "created_at": created_at,
                "id": id,
                "name": name,
                "progress": progress,
                "state": state,
                "uploading": uploading,
            }
        )
        if audience is not UNSET:
            field_dict["audience"] = audience
        if bad is not UNSET:
            field_dict["bad"] = bad
        if bad_rows is not UNSET:
            field_dict["bad_rows"] = bad_rows
        if canary is not UNSET:
            field_dict["canary"] = canary
        if ended_at is not UNSET:
            field_dict["ended_at"] = ended_at
        if estimated_end is not UNSET:
            field_dict["estimated_end"] = estimated_end
        if file_fingerprint is not UNSET:
            field_dict["file_fingerprint"] = file_fingerprint
        if local_time is not UNSET:
            field_dict["local_time"] = local_time
        if rate is not UNSET:
            field_dict["rate"] = rate
        if rate_limited_by is not UNSET:
            field_dict["rate_limited_by"] = rate_limited_by
        if refused is not UNSET:
            field_dict["refused"] = refused
        if rows is not UNSET:
            field_dict["rows"] = rows
        if selecting is not UNSET:
            field_dict["selecting"] = selecting
        if starts_at is not UNSET:
            field_dict["starts_at"] = starts_at
        if why is not UNSET:
            field_dict["why"] = why

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.audience_notes import AudienceNotes  # noqa: PLC0415
        from ..models.audience_selection import AudienceSelection  # noqa: PLC0415
        from ..models.broadcast_local_time import BroadcastLocalTime  # noqa: PLC0415
        from ..models.broadcast_rate import BroadcastRate  # noqa: PLC0415
        from ..models.progress_view import ProgressView  # noqa: PLC0415
        from ..models.row_problem import RowProblem  # noqa: PLC0415

        d = dict(src_dict)
        by = d.pop("by")

        class_ = d.pop("class")

        created_at = datetime.datetime.fromisoformat(d.pop("created_at"))

        id = d.pop("id")

        name = d.pop("name")

        progress = ProgressView.from_dict(d.pop("progress"))

        state = d.pop("state")

        uploading = d.pop("uploading")

        _audience = d.pop("audience", UNSET)
        audience: AudienceNotes | Unset
        if isinstance(_audience, Unset):
            audience = UNSET
        else:
            audience = AudienceNotes.from_dict(_audience)

        _bad = d.pop("bad", UNSET)
        bad: list[RowProblem] | Unset = UNSET
        if _bad is not UNSET:
            bad = []
            for bad_item_data in _bad:
                bad_item = RowProblem.from_dict(bad_item_data)

                bad.append(bad_item)

        bad_rows = d.pop("bad_rows", UNSET)

        canary = d.pop("canary", UNSET)

        _ended_at = d.pop("ended_at", UNSET)
        ended_at: datetime.datetime | Unset
        if isinstance(_ended_at, Unset):
            ended_at = UNSET
        else:
            ended_at = datetime.datetime.fromisoformat(_ended_at)

        _estimated_end = d.pop("estimated_end", UNSET)
        estimated_end: datetime.datetime | Unset
        if isinstance(_estimated_end, Unset):
            estimated_end = UNSET
        else:
            estimated_end = datetime.datetime.fromisoformat(_estimated_end)

        file_fingerprint = d.pop("file_fingerprint", UNSET)

        _local_time = d.pop("local_time", UNSET)
        local_time: BroadcastLocalTime | Unset
        if isinstance(_local_time, Unset):
            local_time = UNSET
        else:
            local_time = BroadcastLocalTime.from_dict(_local_time)

        _rate = d.pop("rate", UNSET)
        rate: BroadcastRate | Unset
        if isinstance(_rate, Unset):
            rate = UNSET
        else:
            rate = BroadcastRate.from_dict(_rate)

        rate_limited_by = d.pop("rate_limited_by", UNSET)

        _refused = d.pop("refused", UNSET)
        refused: list[RowProblem] | Unset = UNSET
        if _refused is not UNSET:
            refused = []
            for refused_item_data in _refused:
                refused_item = RowProblem.from_dict(refused_item_data)

                refused.append(refused_item)

        rows = d.pop("rows", UNSET)

        _selecting = d.pop("selecting", UNSET)
        selecting: AudienceSelection | Unset
        if isinstance(_selecting, Unset):
            selecting = UNSET
        else:
            selecting = AudienceSelection.from_dict(_selecting)

        _starts_at = d.pop("starts_at", UNSET)
        starts_at: datetime.datetime | Unset
        if isinstance(_starts_at, Unset):
            starts_at = UNSET
        else:
            starts_at = datetime.datetime.fromisoformat(_starts_at)

        why = d.pop("why", UNSET)

        broadcast = cls(
            by=by,
            class_=class_,
            created_at=created_at,
            id=id,
            name=name,
            progress=progress,
            state=state,
            uploading=uploading,
            audience=audience,
            bad=bad,
            bad_rows=bad_rows,
            canary=canary,
            ended_at=ended_at,
            estimated_end=estimated_end,
            file_fingerprint=file_fingerprint,
            local_time=local_time,
            rate=rate,
            rate_limited_by=rate_limited_by,
            refused=refused,
            rows=rows,
            selecting=selecting,
            starts_at=starts_at,
            why=why,
        )

        broadcast.additional_properties = d
        return broadcast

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
