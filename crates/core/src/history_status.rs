//! Whether a node can use the history store, and the errors that it returns if it cannot.

use std::time::Duration;

use belfry_domain::UnixMs;
use thiserror::Error;

use crate::ports::{StoreError, Unavailability};

/// Why a node with history refuses to work on an empty live store.
pub const EMPTY_STORE_MESSAGE: &str = "the store is empty, but the history database is in use, so sending could ignore \
    opt-outs and repeat messages. Do not empty it again. Stop every node. Then correct the [store] section or \
    history.url, or run `belfry serve --after-restore`, with or without a backup. Without one, \
    BELFRY_RESTORE_IF_EMPTY=true does the same; see docs/restore.md#the-live-store-is-lost";

pub const CHANGES_LOST_MESSAGE: &str = "The store has lost opt-outs, erasures or revocations, through a restore or a \
    failover. Stop every node, then run `belfry serve --after-restore`; see docs/restore.md.";

/// A period whose writes Redis lacks, although Postgres had confirmed them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RedisLoss {
    /// Zero if a shard was emptied.
    pub since: UnixMs,
    pub until: UnixMs,
}

impl RedisLoss {
    /// The longest loss after which sending resumes without an operator.
    const MAX_UNATTENDED: Duration = Duration::from_secs(5 * 60);

    #[must_use]
    pub fn duration(&self) -> Duration {
        self.until.since(self.since)
    }

    #[must_use]
    pub fn needs_hold(&self) -> bool {
        self.duration() > Self::MAX_UNATTENDED
    }

    #[must_use]
    pub fn describe_start(&self) -> String {
        if self.since == UnixMs(0) {
            "an unknown time".to_owned()
        } else {
            format!("about {}", self.since.to_rfc3339())
        }
    }

    #[must_use]
    pub fn describe(&self) -> String {
        let since = self.describe_start();
        let hold = if self.needs_hold() { ", and put the deliveries that were due on hold" } else { "" };
        format!(
            "Redis lost its writes from {since} until it failed, at {} or later. Nodes take back what Postgres \
             has{hold}. Older broadcasts are paused, and older login codes are void. A message that had not moved to \
             Postgres yet may be sent again, and an opt-out that had not been copied there is gone. See \
             docs/restore.md#redis-went-back.",
            self.until.to_rfc3339()
        )
    }
}

/// The history store's status, as last observed by this node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum HistoryStatus {
    /// The first probe has not finished yet.
    Unchecked,
    Available,
    /// A call has failed or is slow, and the probe has not finished yet.
    Suspect,
    /// Every call fails at once, or the database refuses writes.
    Unusable {
        reason: Unavailability,
    },
}

/// Why the history store cannot be used. Callers retry each fault like any other [`StoreError::Unavailable`]. These
/// faults are only reported differently, because the live store works and sending continues.
#[derive(Clone, Copy, Debug, Error, PartialEq, Eq)]
pub enum HistoryFault {
    #[error("the history database is unavailable")]
    Outage,
    /// The database is not the one that the live store is paired with.
    #[error("history.url names the wrong database")]
    WrongDatabase,
    #[error("records have moved to a history database, but history.url is not set")]
    NotConfigured,
}

impl HistoryFault {
    #[must_use]
    pub fn error(self, detail: &str) -> StoreError {
        StoreError::Unavailable(Unavailability::History(self, detail.into()))
    }

    /// Returns the fault and the whole cause of an error that [`Self::error`] created, and `None` for any other error.
    #[must_use]
    pub const fn from_error(error: &StoreError) -> Option<(Self, &Unavailability)> {
        match error {
            StoreError::Unavailable(cause @ Unavailability::History(fault, _)) => Some((*fault, cause)),
            _ => None,
        }
    }
}
