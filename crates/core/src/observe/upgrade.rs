//! What a node reports while it raises the store's format.

use crate::store_format::StoreFormat;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum UpgradeEvent {
    /// A node of an older release is running. `reason` names it, and says what to do.
    Waiting {
        reason: String,
    },
    /// The older nodes start no more calls.
    HandOverStarted {
        node_count: usize,
    },
    /// The older nodes are stopped with calls in flight, whose outcomes will be unknown.
    HandOverTimedOut,
    /// The marker is stored, so the older nodes stop.
    MarkerSet,
    FormatRaised(StoreFormat),
    /// The path of a SQLite store's backup, or why there is none.
    BackedUp(Result<String, String>),
    /// The path of the store from before an upgrade or a restore that has expired, or why it could not be deleted.
    OldStoreDeleted(Result<String, String>),
}
