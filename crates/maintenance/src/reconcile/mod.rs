//! Reconciliation: compares intended sends with their effects (the messages that providers accepted), using the
//! records' attempts and receipts and the providers' own logs. It changes no delivery. The same comparison runs in a
//! node, over the store, and in `belfry reconcile`, over a node's API responses and local files. A report contains ids,
//! never an address or a provider's text.

mod classify;
pub mod compare;
mod effects;
pub mod intents;
pub mod logs;
mod postfix;
mod provider_events;
pub mod runs;
pub mod store;

use std::collections::BTreeMap;

use belfry_domain::delivery::StateName;
use belfry_domain::{DeliveryId, NotificationId, UnixMs};
use jiff::Timestamp;
use serde::{Deserialize, Serialize};

/// A half-open time range: `from` is included, `until` is not.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TimeRange {
    pub from: Timestamp,
    pub until: Timestamp,
}

impl TimeRange {
    #[must_use]
    pub fn new(from: UnixMs, until: UnixMs) -> Self {
        Self { from: to_timestamp(from), until: to_timestamp(until) }
    }

    fn start(self) -> UnixMs {
        UnixMs(self.from.as_millisecond())
    }

    fn contains(self, at: UnixMs) -> bool {
        (self.from..self.until).contains(&to_timestamp(at))
    }
}

#[must_use]
pub fn to_timestamp(at: UnixMs) -> Timestamp {
    Timestamp::from_millisecond(at.0).unwrap_or_default()
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum FindingKind {
    NoEffect,
    Duplicate,
    NoIntent,
    /// The intent exists, but its record does not show the effect.
    Unrecorded,
}

impl FindingKind {
    pub const ALL: [Self; 4] = [Self::NoEffect, Self::Duplicate, Self::NoIntent, Self::Unrecorded];

    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::NoEffect => "no_effect",
            Self::Duplicate => "duplicate",
            Self::NoIntent => "no_intent",
            Self::Unrecorded => "unrecorded",
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Finding {
    pub kind: FindingKind,
    pub at: Timestamp,
    pub provider: String,
    /// Tenant and environment, separated by a slash. Like the next two fields, it is set only if the finding has a
    /// matching notification.
    pub owner: Option<String>,
    pub notification: Option<NotificationId>,
    pub delivery: Option<DeliveryId>,
    /// The provider's ids for the effects.
    #[serde(rename = "effects")]
    pub effect_ids: Vec<String>,
    pub detail: String,
}

/// Statistics on one provider's log files.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogSummary {
    pub provider: String,
    #[serde(rename = "files")]
    pub file_count: usize,
    #[serde(rename = "lines")]
    pub line_count: u64,
    /// Number of lines in an unrecognised format.
    #[serde(rename = "unread")]
    pub unrecognized_line_count: u64,
    #[serde(rename = "effects")]
    pub effect_count: u64,
    /// Number of emails with a Message-ID that Belfry did not generate.
    #[serde(rename = "foreign")]
    pub foreign_count: u64,
    /// Start of the period the logs cover. Earlier sends cannot appear in them.
    #[serde(rename = "begins")]
    pub starts_at: Option<Timestamp>,
    /// End of the period the logs cover.
    #[serde(rename = "ends")]
    pub ends_at: Option<Timestamp>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReconcileReport {
    /// Set once the report is stored.
    pub id: Option<String>,
    #[serde(flatten)]
    pub range: TimeRange,
    #[serde(rename = "asked_at")]
    pub requested_at: Timestamp,
    /// Who requested the run: `schedule`, or the public id of an API key.
    #[serde(rename = "by")]
    pub requested_by: String,
    /// The notifications accepted in the time range, counted by state.
    #[serde(rename = "states")]
    pub counts_by_state: BTreeMap<StateName, u64>,
    /// Number of sends compared. `log_checked_send_count` is how many of them were checked against a log.
    #[serde(rename = "sends")]
    pub send_count: u64,
    #[serde(rename = "in_logs")]
    pub log_checked_send_count: u64,
    pub logs: Vec<LogSummary>,
    /// Total number of findings per kind; `findings` may list fewer.
    #[serde(rename = "counts")]
    pub finding_counts: BTreeMap<FindingKind, u64>,
    pub findings: Vec<Finding>,
    /// What the comparison could not cover.
    pub notes: Vec<String>,
    /// The error, if the comparison could not run at all.
    #[serde(rename = "failed")]
    pub error: Option<String>,
}

impl ReconcileReport {
    #[must_use]
    pub fn empty(range: TimeRange, requested_at: Timestamp, requested_by: &str) -> Self {
        Self {
            id: None,
            range,
            requested_at,
            requested_by: requested_by.into(),
            counts_by_state: BTreeMap::new(),
            send_count: 0,
            log_checked_send_count: 0,
            logs: Vec::new(),
            finding_counts: FindingKind::ALL.into_iter().map(|kind| (kind, 0)).collect(),
            findings: Vec::new(),
            notes: Vec::new(),
            error: None,
        }
    }

    #[must_use]
    pub fn total_findings(&self) -> u64 {
        self.finding_counts.values().sum()
    }

    /// Returns the report as it is stored, with only the first findings of each kind.
    #[must_use]
    pub fn truncated(&self) -> Self {
        const MAX_STORED_PER_KIND: usize = 25;
        let of_kind =
            |kind| self.findings.iter().filter(move |finding| finding.kind == kind).take(MAX_STORED_PER_KIND).cloned();
        Self { findings: FindingKind::ALL.into_iter().flat_map(of_kind).collect(), ..self.clone() }
    }
}
