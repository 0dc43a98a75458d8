//! Payload types of the [`TelemetryEvent`](super::TelemetryEvent) variants.

use std::net::SocketAddr;
use std::time::Duration;

use belfry_domain::broadcast::{Broadcast, BroadcastCounts, BroadcastState};
use belfry_domain::device::TokenRejection;
use belfry_domain::pause::{Pause, PauseTarget};
use belfry_domain::{NotificationId, ReasonCode, UnixMs};

use super::certificate::CertificateExpiry;
use crate::generation::environment_name;
use crate::ports::mail_receipts::ReceiptEvent;
use crate::ports::pauses::{PauseId, PauseRecord};
use crate::ports::schedules::Schedule;

/// Provider events other than call outcomes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProviderEvent {
    /// A token is dead or invalid. `is_stored_device` is whether it belongs to a stored device whose status changed as
    /// a result.
    TokenRefused { rejection: TokenRejection, is_stored_device: bool },
    /// The provider is refusing most tokens, so this many recently quarantined tokens were restored.
    TokensRestored { token_count: usize },
    /// A bounce added no suppression, because most mailboxes are being reported as nonexistent or because the address
    /// already has the maximum number of suppressions.
    BounceIgnored { reason: BounceIgnoredReason },
    /// Most mailboxes are being reported as nonexistent, so this many recent bounce suppressions were removed.
    BouncesLifted { suppression_count: usize },
    /// Messages are refused because of a setting that only an operator can fix.
    Misconfigured { reason: ReasonCode },
    /// A message waits, because its provider is not configured and no other can send it.
    Unconfigured,
    /// The provider requested a retry delay longer than the maximum that Belfry honours.
    RetryAfterCapped { requested: Duration },
    /// Expiry of the client certificate that Belfry presents to the provider. Emitted at each start and reload.
    Certificate(CertificateExpiry),
    /// The provider became slow, so its messages go to a faster provider of the same route. If `is_deprioritized` is
    /// false, the provider has recovered.
    Deprioritized { is_deprioritized: bool },
    /// An event about receipts for email sent through the provider.
    Receipts(ReceiptEvent),
    /// Polling the provider for receipts failed. The poll is retried later.
    ReceiptPollFailed { reason: ReasonCode },
    /// The provider's templates could not be read, so requests are not checked against them.
    TemplateRefreshFailed { reason: ReasonCode },
    /// A STOP or START could not be applied, because its `unknown` part, the person or the sender, matches nothing.
    ReplyUnmatched { unknown: &'static str },
    /// A reply's text was not published.
    ReplyDiscarded { cause: &'static str },
    /// The provider's send rate limit was removed.
    RateLimitRemoved,
}

/// A pause as reported in telemetry. Group names are omitted because callers choose them and they may contain anything.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PauseSummary {
    pub id: PauseId,
    pub kind: &'static str,
    /// `None` for a group pause.
    pub name: Option<String>,
    pub tenant: Option<String>,
    pub until: Option<UnixMs>,
    pub forced: bool,
}

impl From<PauseRecord> for PauseSummary {
    fn from(record: PauseRecord) -> Self {
        let (id, Pause { target, tenant, until, forced, .. }) = (record.id(), record.pause);
        let show_name = !matches!(target, PauseTarget::Group(_));
        let name = target.name().filter(|_| show_name).map(str::to_owned);
        Self { id, kind: target.kind(), name, tenant, until, forced }
    }
}

/// Current progress of a broadcast. Its name is omitted because the caller chooses it and it may contain anything.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BroadcastEvent {
    pub state: BroadcastState,
    pub total_rows: u64,
    pub counts: BroadcastCounts,
}

impl BroadcastEvent {
    #[must_use]
    pub fn from_broadcast(broadcast: &Broadcast) -> Self {
        let total_rows = broadcast.audience.map_or(broadcast.counts.processed, |audience| audience.row_count);
        Self { state: broadcast.state, total_rows, counts: broadcast.counts }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PauseEvent {
    /// The pause was created or changed. `actor` is the public id of the API key.
    Set { actor: String },
    /// The pause was lifted on request.
    Lifted { actor: String },
    /// The pause reached its end time.
    Expired,
}

/// Identifies a schedule in telemetry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScheduleLabel {
    pub tenant: String,
    pub environment: String,
    pub name: String,
}

impl ScheduleLabel {
    #[must_use]
    pub fn new(schedule: &Schedule) -> Self {
        Self {
            tenant: schedule.tenant.clone(),
            environment: environment_name(&schedule.environment).to_owned(),
            name: schedule.name.clone(),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ScheduleEvent {
    /// The schedule was created or changed. `actor` is the public id of the API key.
    Set {
        actor: String,
    },
    Paused {
        actor: String,
    },
    Resumed {
        actor: String,
    },
    Removed {
        actor: String,
    },
    /// The schedule's notification was accepted, `lateness` after its due time.
    Sent {
        notification: NotificationId,
        lateness: Duration,
    },
    /// The schedule's trigger was accepted, `lateness` after its due time.
    Triggered {
        trigger: belfry_domain::workflow::TriggerId,
        lateness: Duration,
    },
    /// The schedule's notification was rejected. `pointers` are JSON pointers to the invalid fields.
    Refused {
        pointers: Vec<String>,
        lateness: Duration,
    },
    /// Scheduled runs were skipped because no node was running. `has_older_missed` means that earlier runs were skipped
    /// too but not counted.
    Missed {
        slot_count: u32,
        has_older_missed: bool,
    },
    /// The schedule has no further runs.
    Finished,
}

/// Why a bounce added no suppression.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum BounceIgnoredReason {
    /// Most mailboxes are being reported as nonexistent.
    RejectionSpike,
    /// The address has the maximum number of suppressions.
    TooManySuppressions,
}
impl BounceIgnoredReason {
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::RejectionSpike => "wave",
            Self::TooManySuppressions => "full",
        }
    }
}
/// The server's setup, reported at startup.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StartupInfo {
    pub version: &'static str,
    pub listen_address: SocketAddr,
    /// `sqlite`, `redis`, or `memory`.
    pub store: &'static str,
    /// The database file, or the servers as host and port. Empty for the in-memory store.
    pub store_location: String,
    /// What a write waits for before it is acknowledged: `fsync`, `ack`, `replicas:N` or `none`.
    pub durability: String,
    /// This node's roles: `api,worker,scheduler` or a subset.
    pub roles: String,
    /// Path of the configuration file, if one was given.
    pub config_path: Option<String>,
    /// Names of the configured providers. If empty, everything goes to the outbox.
    pub providers: Vec<String>,
    /// File to which the first API key was written, if the key was created and saved during this startup.
    pub key_file: Option<String>,
}
