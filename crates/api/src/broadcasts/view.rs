//! Request and response types of the broadcast endpoints.

use std::collections::BTreeMap;

use belfry_core::text::duration::ConfigDuration;
use belfry_domain::UnixMs;
use belfry_domain::broadcast::{Broadcast, BroadcastCounts, HaltReason, RowProblem};
use belfry_service::broadcasts::columns::ColumnUse;
use belfry_service::broadcasts::file::AudienceWarning;
use belfry_service::broadcasts::preview::BroadcastPreview;
use belfry_service::broadcasts::upload::UploadSummary;
use belfry_service::request::instant::rfc3339;
use serde::Serialize;
use utoipa::ToSchema;

use crate::openapi::closed_sets;

/// The content and settings of a new broadcast.
#[derive(ToSchema)]
pub struct NewBroadcast {
    /// A display name.
    #[schema(min_length = 1, max_length = 255, examples("spring sale"))]
    pub name: String,
    /// The notification that each row receives, without `to`, `unique`, `send_at` and `intent_at`. `data` applies to
    /// all rows; a row's own values take precedence. `group` defaults to the broadcast's id.
    pub notification: BroadcastNotification,
    /// The broadcast pauses automatically after this many rows, so that you can check the results.
    #[schema(minimum = 1, maximum = 1_000_000, nullable = false, required = false)]
    pub canary: Option<u32>,
    /// Maximum rate. If omitted, rows are accepted as fast as they can be sent.
    #[schema(nullable = false, required = false)]
    pub rate: Option<BroadcastRate>,
    /// Once the broadcast is started, no row is processed before this time. At most 90 days ahead.
    #[schema(format = DateTime, nullable = false, required = false)]
    pub starts_at: Option<String>,
    /// Sends each row at this local time in the recipient's time zone.
    #[schema(nullable = false, required = false)]
    pub local_time: Option<BroadcastLocalTime>,
}

/// The notification fields that are the same for all rows.
#[derive(ToSchema)]
pub struct BroadcastNotification {
    #[schema(min_length = 1, max_length = 64)]
    pub class: String,
    #[schema(min_length = 1, max_length = 128, nullable = false, required = false)]
    pub template: Option<String>,
    #[schema(value_type = Object, nullable = false, required = false)]
    pub data: Option<()>,
    #[schema(value_type = Object, nullable = false, required = false)]
    pub content: Option<()>,
    #[schema(nullable = false, required = false)]
    pub channels: Option<Vec<String>>,
    #[schema(min_length = 1, max_length = 255, nullable = false, required = false)]
    pub scope: Option<String>,
    #[schema(min_length = 1, max_length = 255, nullable = false, required = false)]
    pub reference: Option<String>,
    /// The id of the brand to send with. Defaults to the brand named `default`, if there is one.
    #[schema(pattern = "^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$", nullable = false, required = false)]
    pub brand: Option<String>,
    #[schema(min_length = 1, max_length = 255, nullable = false, required = false)]
    pub group: Option<String>,
    #[schema(min_length = 1, max_length = 255, nullable = false, required = false)]
    pub collapse: Option<String>,
    #[schema(nullable = false, required = false)]
    pub version: Option<i64>,
    #[schema(format = DateTime, nullable = false, required = false)]
    pub expires_at: Option<String>,
    #[schema(value_type = Object, nullable = false, required = false)]
    pub metadata: Option<()>,
}

/// A rate, in rows per period.
#[derive(Debug, Serialize, ToSchema)]
pub struct BroadcastRate {
    #[schema(minimum = 1, maximum = 1_000_000)]
    pub rows: u32,
    /// The period, from `1s` to `1d`. Defaults to `1s`.
    #[schema(examples("1m"), required = false)]
    pub per: String,
}

/// A local time, with a default time zone for recipients whose zone is unknown.
#[derive(Debug, Serialize, ToSchema)]
pub struct BroadcastLocalTime {
    /// Date and time of day, without an offset.
    #[schema(pattern = "^[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}$", examples("2026-12-24T09:00:00"))]
    pub at: String,
    /// IANA time zone for rows and stored recipients that have none.
    #[schema(max_length = 64, examples("Europe/Stockholm"))]
    pub zone: String,
}

/// The current state of a broadcast.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = Broadcast)]
pub struct BroadcastView {
    #[schema(pattern = "^brc_[0-9a-f]{24}$")]
    pub id: String,
    pub name: String,
    pub class: String,
    #[schema(value_type = closed_sets::BroadcastState)]
    pub state: &'static str,
    /// Why the broadcast is paused or aborted.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = closed_sets::BroadcastHalt, required = false, nullable = false)]
    pub why: Option<&'static str>,
    /// Whether an audience upload is in progress.
    pub uploading: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub canary: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub rate: Option<BroadcastRate>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(format = DateTime, nullable = false)]
    pub starts_at: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub local_time: Option<BroadcastLocalTime>,
    /// Number of rows in the audience. Absent if there is no audience yet or it has been deleted.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub rows: Option<u64>,
    /// Number of rows in the file that could not be parsed and were skipped.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub bad_rows: Option<u64>,
    /// The first rows that could not be parsed.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false, max_items = 20)]
    pub bad: Vec<RowProblemView>,
    pub progress: ProgressView,
    /// The first rows that were rejected.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false, max_items = 20)]
    pub refused: Vec<RowProblemView>,
    /// Estimated completion time, based on the speed so far.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(format = DateTime, nullable = false)]
    pub estimated_end: Option<String>,
    #[schema(format = DateTime)]
    pub created_at: String,
    /// When the last row was processed, or the broadcast was aborted.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(format = DateTime, nullable = false)]
    pub ended_at: Option<String>,
    /// Public name of the API key that created the broadcast.
    pub by: String,
}

/// Progress through the audience. `walked` rows have been processed and `left` rows remain. Each processed row is
/// counted in one of `accepted`, `repeats`, `differing` and `refused`.
#[derive(Clone, Copy, Debug, Serialize, ToSchema)]
pub struct ProgressView {
    pub walked: u64,
    pub left: u64,
    /// Rows that created a new notification.
    pub accepted: u64,
    /// Accepted rows that are scheduled for their own later send time.
    pub scheduled: u64,
    /// Accepted rows that are fully suppressed, so nothing is sent.
    pub suppressed: u64,
    /// Duplicates of rows accepted earlier: from an earlier upload, from an earlier row with the same id, or before a
    /// node crashed.
    pub repeats: u64,
    /// Rows accepted earlier with different content. Nothing is sent again.
    pub differing: u64,
    /// Rows that could not be accepted.
    pub refused: u64,
}

/// A problem with a row. Never includes the row's content.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = RowProblem)]
pub struct RowProblemView {
    /// Line number in the file, starting at 1.
    pub line: u64,
    /// A column name, or a JSON pointer into the row's notification request.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub field: Option<String>,
    pub detail: String,
}

/// All of the caller's broadcasts, newest first.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = Broadcasts)]
pub struct BroadcastList {
    #[schema(max_items = 256)]
    pub data: Vec<BroadcastView>,
}

/// An audience of stored recipients.
#[derive(ToSchema)]
pub struct RecipientsAudience {
    pub recipients: ChosenRecipients,
}

/// Selects stored recipients. If empty, selects all of them.
#[derive(ToSchema)]
pub struct ChosenRecipients {
    /// Selects recipients that have all of these attributes with exactly these values.
    #[schema(nullable = false, required = false)]
    pub attributes: Option<BTreeMap<String, String>>,
    /// Selects this topic's subscribers, except those who have muted it. Cannot be combined with `attributes`.
    #[schema(pattern = "^[A-Za-z0-9._~:@-]{1,255}$", nullable = false, required = false)]
    pub topic: Option<String>,
}

/// The result of an audience upload.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = AudienceTaken)]
pub struct AudienceUploadView {
    pub broadcast: BroadcastView,
    /// Columns that are used as template data.
    pub filling: Vec<String>,
    /// Columns that are ignored because the broadcast has inline content.
    pub unused: Vec<String>,
    /// Columns whose names resemble reserved column names and may be typos.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    pub perhaps: Vec<ColumnSuggestionView>,
    /// How each column was understood.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    pub columns: Vec<ColumnView>,
    /// Things that did not stop a row but may not be what was meant.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    pub warnings: Vec<WarningView>,
    /// The first sign of damaged encoding or quoting. Other rows may be wrong too, so check the file before starting.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub damage: Option<RowProblemView>,
}

/// How a column of the audience was understood. One with neither `field` nor `variable` is not used.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = AudienceColumn)]
pub struct ColumnView {
    pub name: String,
    /// `id`, or the member of `to` that the column fills.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub field: Option<String>,
    /// The template variable that the column fills.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub variable: Option<String>,
}

/// A warning about one or more rows. Never includes their content.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = AudienceWarning)]
pub struct WarningView {
    /// The first line that the warning applies to.
    pub line: u64,
    /// The number of rows that it applies to.
    pub rows: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub column: Option<String>,
    pub detail: String,
}

#[derive(Debug, Serialize, ToSchema)]
#[schema(as = PerhapsMeant)]
pub struct ColumnSuggestionView {
    pub column: String,
    pub meant: &'static str,
}

/// The position from which to continue a preview.
#[derive(ToSchema)]
pub struct NewPreview {
    /// The `next_cursor` of the previous page.
    #[schema(min_length = 1, max_length = 64, nullable = false, required = false)]
    pub cursor: Option<String>,
}

/// What would happen to one page of rows if they were sent now.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = BroadcastPreview)]
pub struct PreviewView {
    /// Rows checked on this page. Each is counted in one of `sendable`, `repeats`, `no_address`, `refused` and
    /// `suppressed`.
    pub rows: u64,
    pub sendable: u64,
    /// Rows that were accepted earlier, or that have the same id as another row on this page.
    pub repeats: u64,
    /// Rows with no address to send to.
    pub no_address: u64,
    /// Rows that would be rejected for another reason.
    pub refused: u64,
    /// Rows whose address is suppressed or whose recipient has opted out.
    pub suppressed: u64,
    /// `sendable` rows that would wait for the recipient's quiet hours to end.
    pub quiet: u64,
    /// `sendable` rows that fall under a cap that is currently full.
    pub capped: u64,
    /// `sendable` rows that have their own later send time.
    pub scheduled: u64,
    /// The first `no_address` and `refused` rows on this page.
    #[schema(max_items = 20)]
    pub problems: Vec<RowProblemView>,
    /// How each column of the audience was understood. Only on the first page.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    pub columns: Vec<ColumnView>,
    pub has_more: bool,
    /// Cursor for the next page. Present if `has_more` is true.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub next_cursor: Option<String>,
}

impl RowProblemView {
    fn new(problem: RowProblem) -> Self {
        let RowProblem { line, field, problem: detail } = problem;
        Self { line, field: (!field.is_empty()).then_some(field), detail }
    }

    fn from_problems(problems: Vec<RowProblem>) -> Vec<Self> {
        problems.into_iter().map(Self::new).collect()
    }
}

impl BroadcastView {
    pub fn new(broadcast: Broadcast, now: UnixMs) -> Self {
        let remaining_count = broadcast.remaining_rows();
        let BroadcastCounts {
            processed: walked,
            accepted,
            scheduled,
            suppressed,
            duplicates: repeats,
            conflicting: differing,
            refused,
        } = broadcast.counts;
        Self {
            id: broadcast.id.to_string(),
            state: broadcast.state.name(),
            why: broadcast.state.halt_reason().map(HaltReason::name),
            uploading: broadcast.upload.is_some(),
            canary: broadcast.plan.canary_rows,
            rate: broadcast
                .plan
                .rate
                .map(|rate| BroadcastRate { rows: rate.rows(), per: ConfigDuration(rate.per()).to_string() }),
            starts_at: broadcast.plan.starts_at.map(rfc3339),
            estimated_end: broadcast.estimated_end(now).map(rfc3339),
            local_time: broadcast
                .plan
                .local_send_time
                .map(|local| BroadcastLocalTime { at: local.local_time, zone: local.fallback_zone }),
            rows: broadcast.audience.map(|audience| audience.row_count),
            bad_rows: broadcast.audience.map(|audience| audience.unreadable_row_count),
            bad: RowProblemView::from_problems(broadcast.unreadable_rows),
            progress: ProgressView {
                walked,
                left: remaining_count,
                accepted,
                scheduled,
                suppressed,
                repeats,
                differing,
                refused,
            },
            refused: RowProblemView::from_problems(broadcast.refused_rows),
            created_at: rfc3339(broadcast.created_at),
            ended_at: broadcast.ended_at.map(rfc3339),
            name: broadcast.name,
            class: broadcast.class,
            by: broadcast.created_by,
        }
    }
}

impl ColumnView {
    fn from_columns(columns: Vec<ColumnUse>) -> Vec<Self> {
        columns.into_iter().map(|ColumnUse { name, field, variable }| Self { name, field, variable }).collect()
    }
}

impl WarningView {
    fn new(warning: AudienceWarning) -> Self {
        let AudienceWarning { column, line, row_count: rows, detail } = warning;
        Self { line, rows, column: (!column.is_empty()).then_some(column), detail }
    }
}

impl AudienceUploadView {
    pub fn new(summary: UploadSummary, now: UnixMs) -> Self {
        Self {
            broadcast: BroadcastView::new(summary.broadcast, now),
            filling: summary.data_columns,
            unused: summary.unused_columns,
            perhaps: summary
                .suggestions
                .into_iter()
                .map(|(column, suggestion)| ColumnSuggestionView { column, meant: suggestion })
                .collect(),
            columns: ColumnView::from_columns(summary.columns),
            warnings: summary.warnings.into_iter().map(WarningView::new).collect(),
            damage: summary.damage.map(RowProblemView::new),
        }
    }
}

impl PreviewView {
    pub fn new(preview: BroadcastPreview) -> Self {
        Self {
            rows: preview.row_count,
            sendable: preview.sendable_count,
            repeats: preview.duplicate_count,
            no_address: preview.no_address_count,
            refused: preview.refused_count,
            suppressed: preview.suppressed_count,
            quiet: preview.quiet_hours_count,
            capped: preview.capped_count,
            scheduled: preview.scheduled_count,
            problems: RowProblemView::from_problems(preview.problems),
            columns: ColumnView::from_columns(preview.columns),
            has_more: preview.next_chunk.is_some(),
            next_cursor: preview.next_chunk.map(|chunk| chunk.to_string()),
        }
    }
}
