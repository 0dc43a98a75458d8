//! Broadcasts: one message to a large audience, whose rows are fanned out in order.
//!
//! A row is accepted first and the cursor advances afterwards. A row that is accepted twice (the fan-out worker died in
//! between, the file was uploaded again, or the broadcast was restarted) is deduplicated, because its id derives from
//! the broadcast and the row's own id. So the cursor may lag but never runs ahead.
//!
//! Every change is a pure function from one broadcast state to the next, with `rev` one higher. The store writes the
//! result only if the stored state is still the one it was computed from.

mod commands;
mod fan_out;
mod layout;
mod local_time;
mod rate;
mod repeats;
mod upload;

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::key::BroadcastId;
use crate::lane::named_enum;
use crate::time::UnixMs;

pub use fan_out::FanOutProgress;
pub use layout::{AudienceLayout, CellFormats, FieldColumn};
pub use local_time::LocalSendTime;
pub use rate::{InvalidRateError, Rate, RowRateLimiter};
pub use repeats::FirstStart;
pub use upload::{CHUNKS_PER_RESERVATION, MAX_CHUNKS, MAX_OBSOLETE_UPLOADS, ObsoleteChunks, Upload};

/// A broadcast left untouched for this long is aborted and its audience deleted.
pub const ABANDON_TIMEOUT: Duration = Duration::from_secs(30 * 24 * 3600);
/// Maximum length of each of a broadcast's samples, `unreadable_rows` and `refused_rows`.
pub const MAX_REPORTED_ROWS: usize = 20;

named_enum!(
    /// Why a broadcast is paused or aborted.
    HaltReason {
        /// An operator requested it.
        OperatorRequested = "asked",
        /// The canary (the first `canary_rows` rows) was sent, and an operator must review its outcome.
        Canary = "canary",
        /// A bulk cancellation matched the broadcast's notifications.
        Cancelled = "cancelled",
        /// The store lost rows of the audience.
        RowsLost = "rows_lost",
        /// The store was restored from a backup, so there is no record of who was notified since then.
        Restored = "restored",
        /// The broadcast was left untouched for too long.
        Abandoned = "left_alone",
        /// The fan-out could not begin or go on within its class's expiry, so its message may no longer be true.
        Late = "late",
    }
);

/// The lifecycle state of a broadcast.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "is", content = "why", rename_all = "snake_case")]
pub enum BroadcastState {
    /// No audience has been uploaded yet.
    Draft,
    /// The audience is uploaded; waiting to be started.
    Ready,
    /// Rows are being fanned out.
    Running,
    Paused(HaltReason),
    /// All rows were fanned out. The accepted notifications proceed independently.
    Done,
    Aborted(HaltReason),
}

impl BroadcastState {
    /// All state names.
    pub const NAMES: &'static [&'static str] = &["draft", "ready", "running", "paused", "done", "aborted"];

    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Draft => "draft",
            Self::Ready => "ready",
            Self::Running => "running",
            Self::Paused(_) => "paused",
            Self::Done => "done",
            Self::Aborted(_) => "aborted",
        }
    }

    #[must_use]
    pub const fn halt_reason(self) -> Option<HaltReason> {
        match self {
            Self::Paused(reason) | Self::Aborted(reason) => Some(reason),
            Self::Draft | Self::Ready | Self::Running | Self::Done => None,
        }
    }
}

/// Why a requested change to a broadcast is not possible.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BroadcastError {
    /// The broadcast has no audience yet.
    NoAudience,
    /// The audience is being uploaded.
    Uploading,
    /// A newer upload has started.
    UploadSuperseded,
    /// The broadcast is running; pause it first.
    Running,
    /// The broadcast is not running.
    NotRunning,
    /// The broadcast is done or aborted.
    Finished,
    /// Too many earlier uploads are still being deleted; retry shortly.
    CleanupPending,
    /// The audience exceeds the maximum size.
    TooLarge,
    /// Rows of an earlier upload may no longer be recognised as duplicates.
    RowsForgotten,
    /// Rows may have been fanned out already.
    Begun,
}

/// How a broadcast is to be sent.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BroadcastPlan {
    /// Number of rows after which the broadcast pauses automatically.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(rename = "canary")]
    pub canary_rows: Option<u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rate: Option<Rate>,
    /// No row is fanned out before this time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub starts_at: Option<UnixMs>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(rename = "local")]
    pub local_send_time: Option<LocalSendTime>,
}

/// A position in the audience. All rows before it have been fanned out.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct RowCursor {
    pub chunk: u32,
    /// Row index within the chunk.
    pub row: u32,
}

/// The uploaded rows that a broadcast fans out to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Audience {
    /// Number of the upload that the rows came from.
    #[serde(rename = "upload")]
    pub upload_number: u32,
    #[serde(rename = "chunks")]
    pub chunk_count: u32,
    #[serde(rename = "rows")]
    pub row_count: u64,
    /// Number of unreadable rows in the file; they are in no chunk.
    #[serde(rename = "bad")]
    pub unreadable_row_count: u64,
}

/// Row counts by result. Each `processed` row is in exactly one of `accepted`, `duplicates`, `conflicting` and
/// `refused`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BroadcastCounts {
    #[serde(rename = "walked")]
    pub processed: u64,
    /// Rows that created a new notification.
    pub accepted: u64,
    /// Accepted rows whose notification is scheduled for later.
    pub scheduled: u64,
    /// Accepted rows whose notification was suppressed at accept.
    pub suppressed: u64,
    /// Duplicates of rows accepted earlier.
    #[serde(rename = "repeats")]
    pub duplicates: u64,
    /// Rows accepted earlier with different content; nothing was sent again.
    #[serde(rename = "differing")]
    pub conflicting: u64,
    /// Rows that could not be accepted.
    pub refused: u64,
}

/// A problem with one row. Never contains the row's values.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RowProblem {
    /// Line in the file, counted from 1.
    pub line: u64,
    /// The column, or a JSON pointer into the row.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub field: String,
    #[serde(rename = "wrong")]
    pub problem: String,
}

/// The node that currently fans out a broadcast.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FanOutOwner {
    pub node: String,
    /// Fencing token, which increases whenever a node takes over.
    pub fence: u64,
}

/// When the broadcast was last started or resumed, and how many rows had been processed by then. The remaining
/// time is estimated from the progress since.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProgressBaseline {
    #[serde(rename = "since")]
    pub started_at: UnixMs,
    #[serde(rename = "walked")]
    pub processed_rows: u64,
}

/// A broadcast, without its message content.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Broadcast {
    pub id: BroadcastId,
    pub tenant: String,
    pub environment: String,
    pub name: String,
    pub class: String,
    /// Public id of the API key that created the broadcast.
    #[serde(rename = "by")]
    pub created_by: String,
    pub created_at: UnixMs,
    /// Incremented by every write.
    pub rev: u64,
    pub state: BroadcastState,
    pub plan: BroadcastPlan,
    /// Time of the latest operator command or upload.
    pub touched_at: UnixMs,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ended_at: Option<UnixMs>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub audience: Option<Audience>,
    /// The column mapping and cell formats of the audience. Without it, the rows' data is plain JSON.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub layout: Option<AudienceLayout>,
    /// The brand of the topic that the audience came from, unless the content names it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub audience_brand: Option<String>,
    /// The upload in progress.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub upload: Option<Upload>,
    /// False if a release before 0.8 accepted it. Its rows then render as they did there.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_rules_v6: bool,
    /// Number of uploads started, which is also the number of the latest one.
    #[serde(rename = "uploads")]
    pub upload_count: u32,
    /// Chunks that are no longer needed and await deletion.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[serde(rename = "leftovers")]
    pub obsolete_chunks: Vec<ObsoleteChunks>,
    pub cursor: RowCursor,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub first_start: Option<FirstStart>,
    /// Whether an operator has reviewed the canary rows and resumed the broadcast.
    #[serde(rename = "canary_over")]
    pub canary_passed: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(rename = "walker")]
    pub fan_out_owner: Option<FanOutOwner>,
    /// Fence of the latest fan-out owner, stored so that it only increases.
    pub fence: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(rename = "stretch")]
    pub progress_baseline: Option<ProgressBaseline>,
    pub counts: BroadcastCounts,
    /// A sample of the unreadable rows.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[serde(rename = "bad")]
    pub unreadable_rows: Vec<RowProblem>,
    /// A sample of the refused rows.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[serde(rename = "refused")]
    pub refused_rows: Vec<RowProblem>,
}

/// Input for creating a broadcast.
#[derive(Clone, Debug)]
pub struct NewBroadcast {
    pub id: BroadcastId,
    pub tenant: String,
    pub environment: String,
    pub name: String,
    pub class: String,
    pub created_by: String,
    pub plan: BroadcastPlan,
}

impl Broadcast {
    #[must_use]
    pub fn new_broadcast(new: NewBroadcast, now: UnixMs) -> Self {
        let NewBroadcast { id, tenant, environment, name, class, created_by, plan } = new;
        Self {
            id,
            tenant,
            environment,
            name,
            class,
            created_by,
            created_at: now,
            rev: 1,
            state: BroadcastState::Draft,
            plan,
            touched_at: now,
            ended_at: None,
            audience: None,
            layout: None,
            audience_brand: None,
            upload: None,
            has_rules_v6: true,
            upload_count: 0,
            obsolete_chunks: Vec::new(),
            cursor: RowCursor::default(),
            first_start: None,
            canary_passed: false,
            fan_out_owner: None,
            fence: 0,
            progress_baseline: None,
            counts: BroadcastCounts::default(),
            unreadable_rows: Vec::new(),
            refused_rows: Vec::new(),
        }
    }

    /// Whether a fan-out worker must track the broadcast: it has an audience, an upload in progress, or chunks
    /// that await deletion.
    #[must_use]
    pub fn needs_worker(&self) -> bool {
        self.audience.is_some() || self.upload.is_some() || !self.obsolete_chunks.is_empty()
    }

    #[must_use]
    pub const fn is_finished(&self) -> bool {
        matches!(self.state, BroadcastState::Done | BroadcastState::Aborted(_))
    }

    /// Returns the number of rows not yet fanned out.
    #[must_use]
    pub fn remaining_rows(&self) -> u64 {
        self.audience.map_or(0, |audience| audience.row_count.saturating_sub(self.counts.processed))
    }

    /// Estimates when the fan-out will finish, at the speed since the broadcast was last started or resumed.
    #[must_use]
    pub fn estimated_end(&self, now: UnixMs) -> Option<UnixMs> {
        let progress_baseline = self.progress_baseline.filter(|_| self.state == BroadcastState::Running)?;
        let processed_rows = u128::from(self.counts.processed.saturating_sub(progress_baseline.processed_rows));
        let elapsed_ms = now.since(progress_baseline.started_at).as_millis();
        let remaining_ms = (u128::from(self.remaining_rows()) * elapsed_ms).checked_div(processed_rows)?;
        Some(now.plus(Duration::from_millis(u64::try_from(remaining_ms).ok()?)))
    }

    /// Whether the broadcast has been left untouched for so long that it must be aborted.
    #[must_use]
    pub fn is_abandoned(&self, now: UnixMs) -> bool {
        let is_waiting =
            matches!(self.state, BroadcastState::Draft | BroadcastState::Ready | BroadcastState::Paused(_));
        is_waiting && now.since(self.touched_at) >= ABANDON_TIMEOUT
    }

    fn next_revision(&self) -> Self {
        Self { rev: self.rev + 1, ..self.clone() }
    }

    fn to_paused(&self, reason: HaltReason) -> Self {
        Self {
            state: BroadcastState::Paused(reason),
            fan_out_owner: None,
            progress_baseline: None,
            ..self.next_revision()
        }
    }

    fn to_finished(&self, state: BroadcastState, now: UnixMs) -> Self {
        let mut finished =
            Self { state, fan_out_owner: None, progress_baseline: None, ended_at: Some(now), ..self.next_revision() };
        finished.discard_audience();
        finished.discard_upload();
        finished
    }
}
