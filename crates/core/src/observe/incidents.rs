//! Incidents: current problems that an operator should be alerted to.

use serde::{Deserialize, Serialize};

/// Kind of incident. Each has a section of the same name in `docs/runbooks.md`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum IncidentKind {
    #[serde(rename = "store_away")]
    StoreUnavailable,
    #[serde(rename = "store_went_back")]
    StoreLostWrites,
    HeldAfterRestore,
    CircuitOpen,
    LaneStuck,
    UnknownOutcomes,
    Parked,
    Expired,
    #[serde(rename = "repeats_near_window")]
    DuplicatesNearWindowEnd,
    SetupRefused,
    #[serde(rename = "certificate_ends")]
    CertificateExpiring,
    #[serde(rename = "flow_troubled")]
    FlowFailing,
    EventsLost,
    WorkerStalled,
    EncryptionKeyMissing,
    HistoryDown,
    HistoryWentBack,
    RequiredMissed,
    ApiKeyExpiring,
    ClockStepped,
}

impl IncidentKind {
    pub const ALL: [Self; 20] = [
        Self::StoreUnavailable,
        Self::StoreLostWrites,
        Self::HeldAfterRestore,
        Self::CircuitOpen,
        Self::LaneStuck,
        Self::UnknownOutcomes,
        Self::Parked,
        Self::Expired,
        Self::DuplicatesNearWindowEnd,
        Self::SetupRefused,
        Self::CertificateExpiring,
        Self::FlowFailing,
        Self::EventsLost,
        Self::WorkerStalled,
        Self::EncryptionKeyMissing,
        Self::HistoryDown,
        Self::HistoryWentBack,
        Self::RequiredMissed,
        Self::ApiKeyExpiring,
        Self::ClockStepped,
    ];

    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::StoreUnavailable => "store_away",
            Self::StoreLostWrites => "store_went_back",
            Self::HeldAfterRestore => "held_after_restore",
            Self::CircuitOpen => "circuit_open",
            Self::LaneStuck => "lane_stuck",
            Self::UnknownOutcomes => "unknown_outcomes",
            Self::Parked => "parked",
            Self::Expired => "expired",
            Self::DuplicatesNearWindowEnd => "repeats_near_window",
            Self::SetupRefused => "setup_refused",
            Self::CertificateExpiring => "certificate_ends",
            Self::FlowFailing => "flow_troubled",
            Self::EventsLost => "events_lost",
            Self::WorkerStalled => "worker_stalled",
            Self::EncryptionKeyMissing => "encryption_key_missing",
            Self::HistoryDown => "history_down",
            Self::HistoryWentBack => "history_went_back",
            Self::RequiredMissed => "required_missed",
            Self::ApiKeyExpiring => "api_key_expiring",
            Self::ClockStepped => "clock_stepped",
        }
    }

    /// Whether messages are not being sent, or are being lost.
    #[must_use]
    pub const fn is_critical(self) -> bool {
        matches!(
            self,
            Self::StoreUnavailable
                | Self::StoreLostWrites
                | Self::CircuitOpen
                | Self::LaneStuck
                | Self::EventsLost
                | Self::WorkerStalled
                | Self::EncryptionKeyMissing
                | Self::HistoryDown
                | Self::ClockStepped
                | Self::RequiredMissed
                | Self::HistoryWentBack
        )
    }

    /// Whether this is a one-off event rather than an ongoing condition. Events are reported immediately and never
    /// reported as resolved.
    #[must_use]
    pub const fn is_event(self) -> bool {
        matches!(
            self,
            Self::StoreLostWrites
                | Self::DuplicatesNearWindowEnd
                | Self::SetupRefused
                | Self::Expired
                | Self::RequiredMissed
                | Self::EventsLost
                | Self::HistoryWentBack
        )
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Incident {
    pub kind: IncidentKind,
    /// Configured name that the incident concerns, or empty. Reports with the same kind and subject are the same
    /// incident.
    pub subject: String,
    /// One sentence, with no message content or recipient data.
    pub summary: String,
    /// Whether it fires without waiting for `alerts.after`, because a deadline is near or waiting cannot resolve it.
    pub is_urgent: bool,
    /// How many messages this node has missed in the last 15 minutes. Zero for an incident that does not count them.
    pub size: u64,
}

impl Incident {
    pub fn new(kind: IncidentKind, subject: &str, summary: impl Into<String>) -> Self {
        Self { kind, subject: subject.to_owned(), summary: summary.into(), is_urgent: false, size: 0 }
    }
}
