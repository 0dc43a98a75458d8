//! Response types of the broadcast endpoints.

use std::collections::BTreeMap;

use belfry_core::text::duration::ConfigDuration;
use belfry_domain::UnixMs;
use belfry_domain::broadcast::{Broadcast, BroadcastCounts, RowProblem};
use belfry_request::instant::rfc3339;
use belfry_service::broadcasts::columns::ColumnUse;
use belfry_service::broadcasts::duration::{ConnectionLimit, SendingTime};
use belfry_service::broadcasts::file::AudienceWarning;
use belfry_service::broadcasts::preview::BroadcastPreview;
use belfry_service::broadcasts::request::{BroadcastLocalTime, BroadcastRate};
use belfry_service::broadcasts::stored_audience::RecipientFilter;
use belfry_service::broadcasts::upload::UploadSummary;
use belfry_service::broadcasts::upload_notes::{SelectionProgress, UploadNotes};
use belfry_tables::{ConsentValue, RowQuestion};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::annotations::closed_sets;
use crate::paging::NextPage;

/// The current state of a broadcast.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = Broadcast)]
pub struct BroadcastView {
    #[schema(pattern = "^brc_[0-9a-f]{24}$")]
    pub id: String,
    pub name: String,
    pub class: String,
    #[schema(value_type = closed_sets::BroadcastState)]
    pub state: String,
    /// Why the broadcast is paused or aborted.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = closed_sets::BroadcastHalt, required = false, nullable = false)]
    pub why: Option<String>,
    /// Whether an audience upload is in progress.
    pub uploading: bool,
    /// How far a selection of stored recipients has come. Only when one broadcast is read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub selecting: Option<SelectionView>,
    /// What the upload reported about an audience that has not been started. Only when one broadcast is read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub audience: Option<AudienceNotesView>,
    /// Identifies the rows of the uploaded file, so that the command line can tell a retry from a new file. Only when one
    /// started broadcast is read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub file_fingerprint: Option<String>,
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
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false, max_items = 20)]
    pub bad: Vec<RowProblemView>,
    pub progress: ProgressView,
    /// The first rows that were rejected or are `differing`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false, max_items = 20)]
    pub refused: Vec<RowProblemView>,
    /// Estimated completion time, based on the speed so far and on `rate_limited_by`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(format = DateTime, nullable = false)]
    pub estimated_end: Option<String>,
    /// The provider whose `rate_limit` holds back the remaining rows. Only when one broadcast is read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub rate_limited_by: Option<String>,
    #[schema(format = DateTime)]
    pub created_at: String,
    /// When the last row was processed, or the broadcast was aborted.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(format = DateTime, nullable = false)]
    pub ended_at: Option<String>,
    /// Public name of the API key that created the broadcast.
    pub by: String,
}

/// Numbers of stored recipients so far.
#[derive(Clone, Copy, Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = AudienceSelection)]
pub struct SelectionView {
    pub checked: u64,
    pub selected: u64,
}

/// The upload's `perhaps`, `warnings`, `damage`, `consent` and `recipients`.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = AudienceNotes)]
pub struct AudienceNotesView {
    pub perhaps: Vec<ColumnSuggestionView>,
    pub warnings: Vec<WarningView>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub damage: Option<RowProblemView>,
    /// The values of the file's columns that look like consent.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    pub consent: Vec<ConsentValueView>,
    /// What selected the stored recipients. Absent for a file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub recipients: Option<RuleView>,
}

/// Progress through the audience. `walked` rows have been processed and `left` rows remain. Each processed row is
/// counted in one of `accepted`, `repeats`, `differing` and `refused`.
#[derive(Clone, Copy, Debug, Serialize, Deserialize, ToSchema)]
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
#[derive(Debug, Serialize, Deserialize, ToSchema)]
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

/// The result of an audience upload.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = AudienceTaken)]
pub struct AudienceUploadView {
    pub broadcast: BroadcastView,
    /// Columns that are used as template data.
    pub filling: Vec<String>,
    /// Columns that are ignored because the broadcast has inline content.
    pub unused: Vec<String>,
    /// Columns whose names resemble reserved column names and may be typos.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    pub perhaps: Vec<ColumnSuggestionView>,
    /// How each column was understood.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    pub columns: Vec<ColumnView>,
    /// Things that did not stop a row but may not be what was meant.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    pub warnings: Vec<WarningView>,
    /// The first sign of damaged quoting. Other rows may be wrong too, so check the file before starting.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub damage: Option<RowProblemView>,
    /// The values of the file's columns that look like consent.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    pub consent: Vec<ConsentValueView>,
    /// What selected the stored recipients. Absent for a file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub recipients: Option<RuleView>,
}

/// One value of a column that looks like consent. Never includes an address.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = ConsentValue)]
pub struct ConsentValueView {
    pub column: String,
    /// The text in the file, or `(empty)`, `(date)`, or `(other)` for the values that are not shown.
    pub value: String,
    /// The `COLUMN:VALUE` by which the upload's `consent` parameter refers to it.
    pub key: String,
    /// The first line that has it.
    pub line: u64,
    pub rows: u64,
    /// `subscribed`, `neutral` (no sign of an opt-out), `unsubscribed`, `bounced`, `complained` or `unknown`.
    pub meaning: String,
    /// `send` or `skip`. Another column may still skip a row.
    pub effect: String,
    /// True if the effect is a guess. To decide it, upload the file again with `consent`.
    pub undecided: bool,
}

/// A selection of stored recipients, as it was requested. Empty for all recipients.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = AudienceRule)]
pub struct RuleView {
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schema(required = false)]
    pub attributes: BTreeMap<String, String>,
    #[serde(rename = "if", skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub condition: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub topic: Option<String>,
}

/// How a column of the audience was understood. One with neither `field` nor `variable` is not used.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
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
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = AudienceWarning)]
pub struct WarningView {
    /// The first line that the warning applies to, or 0 if it is about an option or the rule that selects recipients.
    pub line: u64,
    /// The number of rows that it applies to.
    pub rows: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub column: Option<String>,
    pub detail: String,
    /// The upload's parameter that decides about these rows, if it was not given: `hidden_rows`, `conflicting_rows` or
    /// `duplicate_rows`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub option: Option<String>,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = PerhapsMeant)]
pub struct ColumnSuggestionView {
    pub column: String,
    pub meant: String,
}

/// How a provider's `connections` limit a broadcast.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = ConnectionLimit)]
pub struct ConnectionLimitView {
    pub provider: String,
    /// The calls that each node makes to the provider at a time for this class. The others are kept for higher priorities.
    pub concurrent_calls: u16,
    /// The time that one node needs for this page, if each call takes 100 ms.
    pub duration_ms: u64,
}

/// What would happen to one page of rows if they were sent now.
#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
#[schema(as = BroadcastPreview)]
pub struct PreviewView {
    /// Rows checked on this page. Each is counted in one of `sendable`, `repeats`, `no_address`, `refused` and
    /// `suppressed`.
    pub rows: u64,
    pub sendable: u64,
    /// The notification IDs of the `sendable` rows, if the request has `ids`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    pub sendable_ids: Vec<String>,
    /// For each of `sendable_ids`, a hash of the row's values.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    pub sendable_hashes: Vec<String>,
    /// Rows that were accepted earlier, or that have the same id as another row on this page.
    pub repeats: u64,
    /// Those of `repeats` whose values differ from the earlier row's. They would be reported as not sent.
    pub conflicting: u64,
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
    /// The SMS segments of the `sendable` rows. Absent if they have no SMS.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub sms_segments: Option<u64>,
    /// `sendable` rows whose message would show a gap, because the template prints an empty cell without a fallback.
    pub gaps: u64,
    /// The first rows with a gap on this page.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false, max_items = 20)]
    pub gap_rows: Vec<RowProblemView>,
    /// This page's share of the time that sending takes. Present if a provider's `rate_limit` or the `rate` applies.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub duration_ms: Option<u64>,
    /// The provider whose `rate_limit` decides `duration_ms`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub rate_limited_by: Option<String>,
    /// The provider whose `connections` limit this page most. Absent for the outbox and the inbox.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub connection_limit: Option<ConnectionLimitView>,
    /// The class's expiry, with `duration_ms`. If all pages together take longer, the message may be outdated at the end.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub expiry_ms: Option<u64>,
    /// The time from the start to the notification's `expires_at`. Rows whose turn comes later are not sent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub deadline_ms: Option<u64>,
    /// True if recipients could not open the unsubscribe link, because `http.public_url` is not set or is local.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[schema(required = false)]
    pub unreachable_links: bool,
    /// The first `no_address` and `refused` rows on this page.
    #[schema(max_items = 20)]
    pub problems: Vec<RowProblemView>,
    /// The template variables for whose absence the rows in `problems` were refused.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub missing_variables: Vec<String>,
    /// True if recipients can unsubscribe from the class, but the template's email does not show the link.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[schema(required = false)]
    pub missing_unsubscribe: bool,
    /// True if inline content has `{{`. Only a template fills variables, so it would be sent as written.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[schema(required = false)]
    pub literal_placeholders: bool,
    /// True if the column `id` holds the ids of stored recipients, whom the rows do not name. Only on the first page.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[schema(required = false)]
    pub ids_are_recipients: bool,
    /// How each column of the audience was understood. Only on the first page.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    pub columns: Vec<ColumnView>,
    #[serde(flatten)]
    #[schema(inline)]
    pub next: NextPage,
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
            state: broadcast.state.name().into(),
            why: broadcast.state.halt_reason().map(|reason| reason.name().into()),
            uploading: broadcast.upload.is_some(),
            selecting: None,
            rate_limited_by: None,
            audience: None,
            file_fingerprint: None,
            canary: broadcast.plan.canary_rows,
            rate: broadcast.plan.rate.map(|rate| BroadcastRate {
                rows: Some(rate.rows().into()),
                per: Some(ConfigDuration(rate.per()).to_string()),
            }),
            starts_at: broadcast.plan.starts_at.map(rfc3339),
            estimated_end: broadcast.estimated_end(now).map(rfc3339),
            local_time: broadcast
                .plan
                .local_send_time
                .map(|local| BroadcastLocalTime { at: Some(local.local_time), zone: Some(local.fallback_zone) }),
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

    pub(super) fn at_rate_limit(broadcast: Broadcast, remaining: Option<SendingTime>, now: UnixMs) -> Self {
        let Some(SendingTime { duration, provider, is_warming_up }) = remaining else {
            return Self::new(broadcast, now);
        };
        // Other senders may share the provider, which only the speed so far shows.
        let end = broadcast.estimated_end(now).filter(|_| !is_warming_up).max(Some(now.plus(duration)));
        Self { estimated_end: end.map(rfc3339), rate_limited_by: provider, ..Self::new(broadcast, now) }
    }

    pub(super) fn with_notes(self, mut notes: UploadNotes) -> Self {
        let selecting =
            notes.progress.take().map(|SelectionProgress { checked, selected }| SelectionView { checked, selected });
        Self { selecting, audience: (notes != UploadNotes::default()).then(|| AudienceNotesView::new(notes)), ..self }
    }
}

impl AudienceNotesView {
    fn new(notes: UploadNotes) -> Self {
        Self {
            perhaps: notes
                .suggestions
                .into_iter()
                .map(|(column, meant)| ColumnSuggestionView { column, meant })
                .collect(),
            warnings: notes.warnings.into_iter().map(WarningView::new).collect(),
            damage: notes.damage.map(RowProblemView::new),
            consent: notes.consent.into_iter().map(ConsentValueView::from).collect(),
            recipients: notes.filter.map(RuleView::from),
        }
    }
}

impl From<RecipientFilter> for RuleView {
    fn from(RecipientFilter { attributes, condition, topic }: RecipientFilter) -> Self {
        Self { attributes, condition, topic }
    }
}

impl From<ConsentValue> for ConsentValueView {
    fn from(ConsentValue { column, value, key, line, rows, meaning, effect, undecided }: ConsentValue) -> Self {
        Self { column, value, key, line, rows, meaning: meaning.name().into(), effect: effect.name().into(), undecided }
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
        let option = RowQuestion::from_warning(&detail).map(|question| question.option().to_owned());
        Self { line, rows, column: (!column.is_empty()).then_some(column), detail, option }
    }
}

impl AudienceUploadView {
    pub fn new(summary: UploadSummary, now: UnixMs) -> Self {
        let AudienceNotesView { perhaps, warnings, damage, consent, recipients } =
            AudienceNotesView::new(summary.notes);
        Self {
            broadcast: BroadcastView::new(summary.broadcast, now),
            filling: summary.data_columns,
            unused: summary.unused_columns,
            perhaps,
            columns: ColumnView::from_columns(summary.columns),
            warnings,
            damage,
            consent,
            recipients,
        }
    }
}

impl PreviewView {
    pub fn new(preview: BroadcastPreview) -> Self {
        let to_millis = |duration: std::time::Duration| u64::try_from(duration.as_millis()).unwrap_or(u64::MAX);
        let duration_ms = preview.sending_time.as_ref().map(|time| to_millis(time.duration));
        Self {
            rows: preview.row_count,
            sendable: preview.sendable_count,
            sendable_ids: preview.sendable_ids.iter().map(ToString::to_string).collect(),
            sendable_hashes: preview.sendable_hashes,
            repeats: preview.duplicate_count,
            conflicting: preview.conflicting_count,
            no_address: preview.no_address_count,
            refused: preview.refused_count,
            suppressed: preview.suppressed_count,
            quiet: preview.quiet_hours_count,
            capped: preview.capped_count,
            scheduled: preview.scheduled_count,
            sms_segments: Some(preview.sms_segments).filter(|count| *count > 0),
            gaps: preview.gap_count,
            gap_rows: RowProblemView::from_problems(preview.gaps),
            duration_ms,
            rate_limited_by: preview.sending_time.and_then(|time| time.provider),
            connection_limit: preview.connection_limit.map(
                |ConnectionLimit { provider, concurrent_calls, duration }| ConnectionLimitView {
                    provider,
                    concurrent_calls,
                    duration_ms: to_millis(duration),
                },
            ),
            expiry_ms: duration_ms.and(preview.class_expiry).map(to_millis),
            deadline_ms: preview.time_to_deadline.map(to_millis),
            unreachable_links: preview.has_unreachable_links,
            problems: RowProblemView::from_problems(preview.problems),
            missing_unsubscribe: preview.lacks_unsubscribe,
            literal_placeholders: preview.has_literal_placeholders,
            ids_are_recipients: preview.ids_are_recipients,
            missing_variables: preview.missing_variables.into_iter().collect(),
            columns: ColumnView::from_columns(preview.columns),
            next: NextPage::new(preview.next_chunk.map(|chunk| chunk.to_string())),
        }
    }
}
