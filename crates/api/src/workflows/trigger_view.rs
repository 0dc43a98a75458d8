//! The API representations of triggers and of cancellations.

use std::collections::BTreeMap;

use belfry_request::instant::rfc3339;
use belfry_workflows::triggers::{CancelCounts, SkippedRecipients, TriggerReceipt, TriggerStatus};
use serde::Serialize;
use serde_json::value::RawValue;
use utoipa::ToSchema;

use crate::paging::{Page, page};

/// A trigger that is stored durably.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = TriggerReceipt)]
pub struct TriggerReceiptView {
    #[schema(pattern = "^trg_[0-9a-f]{24}$")]
    pub id: String,
    /// The workflow's name, or `@topic` for a topic notification.
    pub workflow: String,
    /// The version of the workflow that all the trigger's runs use.
    pub version: String,
    #[schema(format = DateTime)]
    pub created_at: String,
    /// The request's `start_at`, unless it had passed.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(format = DateTime, nullable = false)]
    pub start_at: Option<String>,
    /// With `partial`: the first 20 problems of the inline profiles that were left out, by JSON pointer.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    #[schema(required = false)]
    pub invalid_profiles: BTreeMap<String, String>,
    /// The request's `sequence`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub sequence: Option<i64>,
    /// Present if a higher `sequence`, or a cancellation with the same, had arrived first. The trigger sends nothing.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    #[schema(required = false)]
    pub superseded: bool,
}

page!(TriggerList = Page<TriggerReceiptView>);

/// A trigger and its progress.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = Trigger)]
pub struct TriggerView {
    #[schema(pattern = "^trg_[0-9a-f]{24}$")]
    pub id: String,
    /// The workflow's name, or `@topic` for a topic notification.
    pub workflow: String,
    pub version: String,
    #[schema(format = DateTime)]
    pub created_at: String,
    /// The request's `start_at`, unless it had passed.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(format = DateTime, nullable = false)]
    pub start_at: Option<String>,
    /// `scheduled` until `start_at`, `fanning_out` while runs are being created, `running` while a run can still send,
    /// `failed` while only a redrive can, `done`, or `cancelled`.
    pub state: String,
    /// Public name of the API key, event source or schedule that triggered the workflow.
    pub requested_by: String,
    pub topics: Vec<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub actor: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub brand: Option<String>,
    /// The request's `reference`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub reference: Option<String>,
    /// The request's `group`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub group: Option<String>,
    /// The request's `scope`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub scope: Option<String>,
    /// The request's `metadata`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Object, required = false)]
    pub metadata: Option<Box<RawValue>>,
    /// When all its runs were cancelled.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(format = DateTime, nullable = false)]
    pub cancelled_at: Option<String>,
    /// The number of recipients who have a run so far.
    pub runs_total: u64,
    /// Their runs by state. States without runs are omitted.
    pub runs: BTreeMap<String, u64>,
    /// The number of runs whose recipient had no address for one of the `send` steps.
    pub runs_without_address: u64,
    pub skipped: SkippedRecipientsView,
    /// With `partial`: the first 20 problems of the inline profiles that were left out, by JSON pointer.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    #[schema(required = false)]
    pub invalid_profiles: BTreeMap<String, String>,
    /// The request's `sequence`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub sequence: Option<i64>,
    /// Present if a higher `sequence`, or a cancellation with the same, had arrived first. The trigger is then
    /// `cancelled` and has no runs.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    #[schema(required = false)]
    pub superseded: bool,
}

/// Who got no run, and why. A person is counted once for each topic or list through which they were reached.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = SkippedRecipients)]
pub struct SkippedRecipientsView {
    /// The actor, and those in `exclude`.
    pub excluded: u64,
    /// Subscribers who have muted the topic.
    pub muted: u64,
    /// Recipients who belong to another region.
    pub other_region: u64,
    /// The indexes in `to.recipients` of values that are not recipient ids or, with `partial`, valid profiles.
    pub invalid_recipients: Vec<u16>,
    /// Topics that had no subscribers or did not exist.
    pub empty_topics: Vec<String>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct TriggerData {
    /// The trigger's `data`. Empty if it is withheld.
    #[schema(value_type = Object)]
    pub data: Box<RawValue>,
    /// True if the workflow sends a login code, or in a class that keeps no content. Nobody can read the data then.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    #[schema(required = false)]
    pub data_withheld: bool,
}

impl TriggerData {
    /// `json` is `None` if the data is withheld.
    #[must_use]
    pub fn new(json: Option<String>) -> Self {
        let data_withheld = json.is_none();
        Self { data: RawValue::from_string(json.unwrap_or_else(|| "{}".into())).unwrap_or_default(), data_withheld }
    }
}

/// What a cancellation did.
#[derive(Debug, Serialize, ToSchema)]
pub struct WorkflowCancellation {
    /// Triggers that have the key, except those with a higher `sequence`.
    pub triggers: u64,
    /// Those of them that were still creating runs. The cancellation also covers the runs that did not exist yet.
    pub unfinished_fan_outs: u64,
    /// Runs that were waiting or had failed.
    pub runs_cancelled: u64,
    /// Runs that were items of an open batch.
    pub batch_items_removed: u64,
    /// Runs that will be ended in the background. One that is in the middle of a `send` step may still send.
    pub runs_pending: u64,
    /// Runs that had ended before the request, among those that it examined.
    pub runs_already_ended: u64,
    /// Unsent notifications that are cancelled too, dead letters included; see `keep_messages`. Absent if none.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub messages_cancelled: Option<u64>,
    /// Notifications that it covers and that are being sent at this moment. No further attempt follows. Absent if none.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub messages_in_flight: Option<u64>,
    /// Notifications that it covers and that may already have arrived. Absent if none.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub messages_already_sent: Option<u64>,
}

impl From<TriggerReceipt> for TriggerReceiptView {
    fn from(receipt: TriggerReceipt) -> Self {
        let TriggerReceipt { id, workflow, version, created_at, start_at, invalid_profiles, sequence, is_superseded } =
            receipt;
        Self {
            id: id.to_string(),
            workflow,
            version: version.to_string(),
            created_at: rfc3339(created_at),
            start_at: start_at.map(rfc3339),
            invalid_profiles,
            sequence,
            superseded: is_superseded,
        }
    }
}

impl From<TriggerStatus> for TriggerView {
    fn from(status: TriggerStatus) -> Self {
        let TriggerReceiptView { id, workflow, version, created_at, start_at, invalid_profiles, sequence, superseded } =
            status.receipt.into();
        let SkippedRecipients { excluded, muted, other_region, invalid, empty_topics, .. } = status.skipped;
        Self {
            id,
            workflow,
            version,
            created_at,
            start_at,
            invalid_profiles,
            sequence,
            superseded,
            state: status.state_name.into(),
            requested_by: status.requested_by,
            topics: status.topics,
            actor: status.actor,
            brand: status.brand,
            reference: status.reference,
            group: status.group,
            scope: status.scope,
            metadata: status.metadata.and_then(|json| RawValue::from_string(json).ok()),
            cancelled_at: status.cancelled_at.map(rfc3339),
            runs_total: status.runs.values().sum(),
            runs: status.runs.into_iter().filter(|(_, count)| *count > 0).collect(),
            runs_without_address: status.runs_without_address,
            skipped: SkippedRecipientsView { excluded, muted, other_region, invalid_recipients: invalid, empty_topics },
        }
    }
}

impl From<CancelCounts> for WorkflowCancellation {
    fn from(counts: CancelCounts) -> Self {
        Self {
            triggers: counts.triggers,
            unfinished_fan_outs: counts.unfinished_fan_outs,
            runs_cancelled: counts.runs_cancelled,
            batch_items_removed: counts.batch_items_removed,
            runs_pending: counts.runs_pending,
            runs_already_ended: counts.runs_already_ended,
            messages_cancelled: Some(counts.messages_cancelled).filter(|count| *count > 0),
            messages_in_flight: Some(counts.messages_in_flight).filter(|count| *count > 0),
            messages_already_sent: Some(counts.messages_already_sent).filter(|count| *count > 0),
        }
    }
}
