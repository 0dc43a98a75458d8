//! The journal of state changes that each event sink has yet to receive. The store writes an entry atomically with the
//! state: when a delivery is created, reaches an outcome, or is reopened. The first `seen` receipt of a send, the first
//! open and the first click go to every receipt journal instead. A sink registers one for each of these kinds that it
//! subscribes to, so other sinks never read them.

use std::time::Duration;

use async_trait::async_trait;
use belfry_domain::delivery::StateName;
use belfry_domain::notification::NotificationRecord;
use belfry_domain::{DeliveryId, UnixMs};
use serde::{Deserialize, Serialize};

use super::StoreError;

/// After a node fetches changes, no other node gets the same ones for this long.
pub const JOURNAL_LEASE: Duration = Duration::from_secs(5);

/// Suffix of the name of a receipt journal. Both stores also hard-code it in their queries.
const SEEN_JOURNAL_SUFFIX: &str = ":seen";

/// A kind of event that a sink can receive.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SinkEventKind {
    /// A delivery's state changed.
    Delivery,
    /// The recipient saw a message.
    Seen,
    /// A workflow run ended.
    Run,
    Opened,
    Clicked,
    /// A brand's Slack token was revoked.
    Connection,
    /// A person answered an SMS or a WhatsApp message.
    Reply,
}

impl SinkEventKind {
    /// Returns the name of the sink's journal for this kind. `None` for events that are stored elsewhere.
    #[must_use]
    pub fn journal_name(self, sink: &str) -> Option<String> {
        match self {
            Self::Delivery => Some(sink.to_owned()),
            Self::Seen => Some(format!("{sink}{SEEN_JOURNAL_SUFFIX}")),
            Self::Opened => Some(format!("{sink}:opened{SEEN_JOURNAL_SUFFIX}")),
            Self::Clicked => Some(format!("{sink}:clicked{SEEN_JOURNAL_SUFFIX}")),
            Self::Run | Self::Connection | Self::Reply => None,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct JournalEntry {
    pub delivery: DeliveryId,
    /// The revision that the write produced.
    pub rev: u64,
    pub state: StateName,
    /// When the change happened; `None` for the delivery's creation.
    pub at: Option<UnixMs>,
}

#[derive(Default)]
pub struct JournalBatch {
    /// The oldest entries, each with its current record if that still exists.
    pub entries: Vec<(JournalEntry, Option<NotificationRecord>)>,
    /// Total number of waiting entries.
    pub lag: u64,
}

#[async_trait]
pub trait JournalStore: Send + Sync + 'static {
    /// Starts journalling changes from all nodes for `sinks`. A sink that no node has registered for `forget_after` is
    /// dropped with its waiting entries.
    async fn register_sinks(&self, sinks: Vec<String>, forget_after: Duration) -> Result<(), StoreError>;

    /// Returns up to [`MAX_BATCH_ITEMS`](super::deliveries::MAX_BATCH_ITEMS) entries from each shard that is not leased
    /// to another node.
    async fn fetch_changes(&self, sink: &str, node: &str) -> Result<JournalBatch, StoreError>;

    /// Removes published entries from the sink's journal, if they are still among its oldest entries.
    async fn mark_published(&self, sink: &str, changes: Vec<JournalEntry>) -> Result<(), StoreError>;
}
