from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, TypeVar, cast

from attrs import define as _attrs_define
from attrs import field as _attrs_field

from ..types import UNSET, Unset

if TYPE_CHECKING:
    from ..models.audience_column import AudienceColumn
    from ..models.connection_limit import ConnectionLimit
    from ..models.row_problem import RowProblem


T = TypeVar("T", bound="BroadcastPreview")


@_attrs_define
class BroadcastPreview:
    """What would happen to one page of rows if they were sent now.

    Attributes:
        capped (int): `sendable` rows that fall under a cap that is currently full.
        conflicting (int): Those of `repeats` whose values differ from the earlier row's. They would be reported as not
            sent.
        gaps (int): `sendable` rows whose message would show a gap, because the template prints an empty cell without a
            fallback.
        has_more (bool):
        no_address (int): Rows with no address to send to.
        problems (list[RowProblem]): The first `no_address` and `refused` rows on this page.
        quiet (int): `sendable` rows that would wait for the recipient's quiet hours to end.
        refused (int): Rows that would be rejected for another reason.
        repeats (int): Rows that were accepted earlier, or that have the same id as another row on this page.
        rows (int): Rows checked on this page. Each is counted in one of `sendable`, `repeats`, `no_address`, `refused`
            and
            `suppressed`.
        scheduled (int): `sendable` rows that have their own later send time.
        sendable (int):
        suppressed (int): Rows whose address is suppressed or whose recipient has opted out.
        columns (list[AudienceColumn] | Unset): How each column of the audience was understood. Only on the first page.
        connection_limit (ConnectionLimit | Unset): How a provider's `connections` limit a broadcast.
        deadline_ms (int | Unset): The time from the start to the notification's `expires_at`. Rows whose turn comes
            later are not sent.
        duration_ms (int | Unset): This page's share of the time that sending takes. Present if a provider's
            `rate_limit` or the `rate` applies.
        expiry_ms (int | Unset): The class's expiry, with `duration_ms`. If all pages together take longer, the message
            may be outdated at the end.
        gap_rows (list[RowProblem] | Unset): The first rows with a gap on this page.
        ids_are_recipients (bool | Unset): True if the column `id` holds the ids of stored recipients, whom the rows do
            not name. Only on the first page.
        literal_placeholders (bool | Unset): True if inline content has `{{`. Only a template fills variables, so it
            would be sent as written.
        missing_unsubscribe (bool | Unset): True if recipients can unsubscribe from the class, but the template's email
            does not show the link.
        missing_variables (list[str] | Unset): The template variables for whose absence the rows in `problems` were
            refused.
        next_cursor (str | Unset): Send as `cursor` to continue. Present when `has_more` is true.
        rate_limited_by (str | Unset): The provider whose `rate_limit` decides `duration_ms`.
        sendable_hashes (list[str] | Unset): For each of `sendable_ids`, a hash of the row's values.
        sendable_ids (list[str] | Unset): The notification IDs of the `sendable` rows, if the request has `ids`.
        sms_segments (int | Unset): The SMS segments of the `sendable` rows. Absent if they have no SMS.
        unreachable_links (bool | Unset): True if recipients could not open the unsubscribe link, because
            `http.public_url` is not set or is local.
    """

    capped: int
    conflicting: int
    gaps: int
    has_more: bool
    no_address: int
    problems: list[RowProblem]
    quiet: int
    refused: int
    repeats: int
    rows: int
    scheduled: int
    sendable: int
    suppressed: int
    columns: list[AudienceColumn] | Unset = UNSET
    connection_limit: ConnectionLimit | Unset = UNSET
    deadline_ms: int | Unset = UNSET
    duration_ms: int | Unset = UNSET
    expiry_ms: int | Unset = UNSET
    gap_rows: list[RowProblem] | Unset = UNSET
    ids_are_recipients: bool | Unset = UNSET
    literal_placeholders: bool | Unset = UNSET
    missing_unsubscribe: bool | Unset = UNSET
    missing_variables: list[str] | Unset = UNSET
    next_cursor: str | Unset = UNSET
    rate_limited_by: str | Unset = UNSET
    sendable_hashes: list[str] | Unset = UNSET
    sendable_ids: list[str] | Unset = UNSET
    sms_segments: int | Unset = UNSET
    unreachable_links: bool | Unset = UNSET
    additional_properties: dict[str, Any] = _attrs_field(init=False, factory=dict)

    def to_dict(self) -> dict[str, Any]:
        capped = self.capped

        conflicting = self.conflicting

        gaps = self.gaps

        has_more = self.has_more

        no_address = self.no_address

        problems = []
        for problems_item_data in self.problems:
            problems_item = problems_item_data.to_dict()
            problems.append(problems_item)

        quiet = self.quiet

        refused = self.refused

        repeats = self.repeats

        rows = self.rows

        scheduled = self.scheduled

        sendable = self.sendable

        suppressed = self.suppressed

        columns: list[dict[str, Any]] | Unset = UNSET
        if not isinstance(self.columns, Unset):
            columns = []
            for columns_item_data in self.columns:
                columns_item = columns_item_data.to_dict()
                columns.append(columns_item)

        connection_limit: dict[str, Any] | Unset = UNSET
        if not isinstance(self.connection_limit, Unset):
            connection_limit = self.connection_limit.to_dict()

        deadline_ms = self.deadline_ms

        duration_ms = self.duration_ms

        expiry_ms = self.expiry_ms

        gap_rows: list[dict[str, Any]] | Unset = UNSET
        if not isinstance(self.gap_rows, Unset):
            gap_rows = []
            for gap_rows_item_data in self.gap_rows:
                gap_rows_item = gap_rows_item_data.to_dict()
                gap_rows.append(gap_rows_item)

        ids_are_recipients = self.ids_are_recipients

        literal_placeholders = self.literal_placeholders

        missing_unsubscribe = self.missing_unsubscribe

        missing_variables: list[str] | Unset = UNSET
        if not isinstance(self.missing_variables, Unset):
            missing_variables = self.missing_variables

        next_cursor = self.next_cursor

        rate_limited_by = self.rate_limited_by

        sendable_hashes: list[str] | Unset = UNSET
        if not isinstance(self.sendable_hashes, Unset):
            sendable_hashes = self.sendable_hashes

        sendable_ids: list[str] | Unset = UNSET
        if not isinstance(self.sendable_ids, Unset):
            sendable_ids = self.sendable_ids

        sms_segments = self.sms_segments

        unreachable_links = self.unreachable_links

        field_dict: dict[str, Any] = {}
        field_dict.update(self.additional_properties)
        field_dict.update(
            {
                "capped": capped,
                "conflicting": conflicting,
                "gaps": gaps,
                "has_more": has_more,
                "no_address": no_address,
                "problems": problems,
                "quiet": quiet,
                "refused": refused,
                "repeats": repeats,
                "rows": rows,
                "scheduled": scheduled,
                "sendable": sendable,
                "suppressed": suppressed,
            }
        )
        if columns is not UNSET:
            field_dict["columns"] = columns
        if connection_limit is not UNSET:
            field_dict["connection_limit"] = connection_limit
        if deadline_ms is not UNSET:
            field_dict["deadline_ms"] = deadline_ms
        if duration_ms is not UNSET:
            field_dict["duration_ms"] = duration_ms
        if expiry_ms is not UNSET:
            field_dict["expiry_ms"] = expiry_ms
        if gap_rows is not UNSET:
            field_dict["gap_rows"] = gap_rows
        if ids_are_recipients is not UNSET:
            field_dict["ids_are_recipients"] = ids_are_recipients
        if literal_placeholders is not UNSET:
            field_dict["literal_placeholders"] = literal_placeholders
        if missing_unsubscribe is not UNSET:
            field_dict["missing_unsubscribe"] = missing_unsubscribe
        if missing_variables is not UNSET:
            field_dict["missing_variables"] = missing_variables
        if next_cursor is not UNSET:
            field_dict["next_cursor"] = next_cursor
        if rate_limited_by is not UNSET:
            field_dict["rate_limited_by"] = rate_limited_by
        if sendable_hashes is not UNSET:
            field_dict["sendable_hashes"] = sendable_hashes
        if sendable_ids is not UNSET:
            field_dict["sendable_ids"] = sendable_ids
        if sms_segments is not UNSET:
            field_dict["sms_segments"] = sms_segments
        if unreachable_links is not UNSET:
            field_dict["unreachable_links"] = unreachable_links

        return field_dict

    @classmethod
    def from_dict(cls: type[T], src_dict: Mapping[str, Any]) -> T:
        from ..models.audience_column import AudienceColumn  # noqa: PLC0415
        from ..models.connection_limit import ConnectionLimit  # noqa: PLC0415
        from ..models.row_problem import RowProblem  # noqa: PLC0415

        d = dict(src_dict)
        capped = d.pop("capped")

        conflicting = d.pop("conflicting")

        gaps = d.pop("gaps")

        has_more = d.pop("has_more")

        no_address = d.pop("no_address")

        problems = []
        _problems = d.pop("problems")
        for problems_item_data in _problems:
            problems_item = RowProblem.from_dict(problems_item_data)

            problems.append(problems_item)

        quiet = d.pop("quiet")

        refused = d.pop("refused")

        repeats = d.pop("repeats")

        rows = d.pop("rows")

        scheduled = d.pop("scheduled")

        sendable = d.pop("sendable")

        suppressed = d.pop("suppressed")

        _columns = d.pop("columns", UNSET)
        columns: list[AudienceColumn] | Unset = UNSET
        if _columns is not UNSET:
            columns = []
            for columns_item_data in _columns:
                columns_item = AudienceColumn.from_dict(columns_item_data)

                columns.append(columns_item)

        _connection_limit = d.pop("connection_limit", UNSET)
        connection_limit: ConnectionLimit | Unset
        if isinstance(_connection_limit, Unset):
            connection_limit = UNSET
        else:
            connection_limit = ConnectionLimit.from_dict(_connection_limit)

        deadline_ms = d.pop("deadline_ms", UNSET)

        duration_ms = d.pop("duration_ms", UNSET)

        expiry_ms = d.pop("expiry_ms", UNSET)

        _gap_rows = d.pop("gap_rows", UNSET)
        gap_rows: list[RowProblem] | Unset = UNSET
        if _gap_rows is not UNSET:
            gap_rows = []
            for gap_rows_item_data in _gap_rows:
                gap_rows_item = RowProblem.from_dict(gap_rows_item_data)

                gap_rows.append(gap_rows_item)

        ids_are_recipients = d.pop("ids_are_recipients", UNSET)

        literal_placeholders = d.pop("literal_placeholders", UNSET)

        missing_unsubscribe = d.pop("missing_unsubscribe", UNSET)

        missing_variables = cast(list[str], d.pop("missing_variables", UNSET))

        next_cursor = d.pop("next_cursor", UNSET)

        rate_limited_by = d.pop("rate_limited_by", UNSET)

        sendable_hashes = cast(list[str], d.pop("sendable_hashes", UNSET))

        sendable_ids = cast(list[str], d.pop("sendable_ids", UNSET))

        sms_segments = d.pop("sms_segments", UNSET)

        unreachable_links = d.pop("unreachable_links", UNSET)

        broadcast_preview = cls(
            capped=capped,
            conflicting=conflicting,
            gaps=gaps,
            has_more=has_more,
            no_address=no_address,
            problems=problems,
            quiet=quiet,
            refused=refused,
            repeats=repeats,
            rows=rows,
            scheduled=scheduled,
            sendable=sendable,
            suppressed=suppressed,
            columns=columns,
            connection_limit=connection_limit,
            deadline_ms=deadline_ms,
            duration_ms=duration_ms,
            expiry_ms=expiry_ms,
            gap_rows=gap_rows,
            ids_are_recipients=ids_are_recipients,
            literal_placeholders=literal_placeholders,
            missing_unsubscribe=missing_unsubscribe,
            missing_variables=missing_variables,
            next_cursor=next_cursor,
            rate_limited_by=rate_limited_by,
            sendable_hashes=sendable_hashes,
            sendable_ids=sendable_ids,
            sms_segments=sms_segments,
            unreachable_links=unreachable_links,
        )

        broadcast_preview.additional_properties = d
        return broadcast_preview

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
