//! Storage for workflows and inboxes: opaque records written by compare-and-set, with due queues, lists and counters
//! that change in the same write. The caller says what changes; the store makes no decisions.
//!
//! A record's *partition* is the first two bytes of its key. A sharded store keeps a partition on one shard, together
//! with the queue entries, list entries and counter changes that were written with its records.

use std::collections::BTreeMap;

use async_trait::async_trait;
use belfry_domain::{Key, UnixMs};

use super::StoreError;
use crate::facts::FactLog;
use crate::work_queue::QueueHeads;
pub use crate::work_queue::WorkQueue;

/// Maximum number of transactions, keys, list entries or due records per queue in one call.
pub const MAX_RECORDS_PER_CALL: usize = 256;

/// When a record must next be processed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Due {
    pub queue: WorkQueue,
    pub at: UnixMs,
}

/// A record's position in one list.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ListMembership {
    pub list: Key,
    pub position: u32,
}

/// An entry of a list. Lists are ordered by position, then by key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ListEntry {
    pub position: u32,
    pub key: Key,
}

/// Creates, replaces or deletes one record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordWrite {
    pub key: Key,
    /// The [`version_stamp`](super::documents::version_stamp) that the stored body must have; empty if the record must
    /// not exist.
    pub expected_stamp: Vec<u8>,
    /// The new body, at most a few hundred kilobytes. Empty deletes the record.
    pub body: Vec<u8>,
    /// Replaces the record's queue entry, whichever queue that is in. `None` removes the entry. A deletion always
    /// passes `None`.
    pub due: Option<Due>,
    /// List entries to remove, applied before `join_lists`. A missing entry is not an error. A deletion names all of
    /// the record's lists here.
    pub leave_lists: Vec<ListMembership>,
    /// List entries to add. An existing entry is not an error.
    pub join_lists: Vec<ListMembership>,
}

/// Adds `delta` to the counter `name` of `group`. A counter that does not exist is zero, and a shard deletes its
/// part of a counter when that part reaches zero.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CounterChange {
    pub group: Key,
    /// At most 128 bytes.
    pub name: String,
    pub delta: i64,
}

/// Writes that are applied together or not at all.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Transaction {
    /// At least one and at most about a thousand, with distinct keys. They are in one partition, unless the store
    /// [allows more](RecordStore::can_lease_at_creation).
    pub writes: Vec<RecordWrite>,
    pub counters: Vec<CounterChange>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CommitResult {
    Done,
    /// A record is not as expected; nothing changed.
    Conflict,
    /// The result is unknown: the transaction's shard was unreachable while others responded.
    Unavailable,
}

/// A record as stored.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredRecord {
    pub key: Key,
    pub body: Vec<u8>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TakeDueRequest {
    pub queue: WorkQueue,
    /// Maximum number of records. Zero only reads the queue's head. A sharded store may return up to this many from each
    /// shard, but should aim for this many in total.
    pub limit: u16,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DueRecords {
    /// In any order.
    pub records: Vec<StoredRecord>,
    /// The earliest due time after the call in each requested queue that is not empty.
    pub heads: QueueHeads,
}

impl DueRecords {
    /// Returns the earliest of the heads. It is in the past if more records are due.
    #[must_use]
    pub fn next_due(&self) -> Option<UnixMs> {
        self.heads.values().copied().min()
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ListOrder {
    Ascending,
    Descending,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ListQuery {
    pub list: Key,
    /// Whether all of the list's records are in the partition of `list`, so that only one shard must be read.
    pub is_in_one_partition: bool,
    pub order: ListOrder,
    /// The page starts after this entry in that order. The entry need not exist.
    pub after: Option<ListEntry>,
    /// Maximum number of entries; at least one.
    pub limit: u16,
}

/// Every method fails with a [`StoreError`] and is safe to retry. Reads see all writes acknowledged before the call.
#[async_trait]
pub trait RecordStore: Send + Sync + 'static {
    /// Applies independent transactions in order, and returns one result each. Durable on return, as is the stored
    /// state that caused any [`CommitResult::Conflict`].
    ///
    /// A transaction is applied if every record has its expected stamp. Otherwise nothing changes, and the result is
    /// [`CommitResult::Done`] if every record already has the stamp of its new body, as after a lost reply.
    async fn commit_records(&self, transactions: Vec<Transaction>) -> Result<Vec<CommitResult>, StoreError>;

    /// Returns one body per key, in order; empty if there is no record. An unavailable shard fails only its own keys.
    async fn get_records(&self, keys: Vec<Key>) -> Vec<Result<Vec<u8>, StoreError>>;

    /// Returns the records that are due by `now`, the longest overdue of each queue and shard first, and makes them due
    /// at `retry_at` in the same queue. This lease only avoids duplicate work, so it need not be durable, and a call
    /// that finds nothing writes nothing. Unavailable shards are skipped, and a node with a skewed clock is refused.
    async fn take_due_records(
        &self,
        requests: Vec<TakeDueRequest>,
        now: UnixMs,
        retry_at: UnixMs,
    ) -> Result<DueRecords, StoreError>;

    /// Returns a list's next entries in the query's order; fewer than the limit only at its end. Fails if a shard that
    /// may hold entries is unavailable.
    async fn list_records(&self, query: ListQuery) -> Result<Vec<ListEntry>, StoreError>;

    /// Returns the group's counters that are not zero, summed over all shards. Fails if a shard is unavailable.
    async fn get_counters(&self, group: Key) -> Result<BTreeMap<String, i64>, StoreError>;

    /// Whether this node may now start on a record that it creates, without [`Self::take_due_records`]. If so, that
    /// method would not refuse or postpone the lease, and a transaction may span partitions.
    fn can_lease_at_creation(&self) -> bool {
        false
    }

    /// Returns the live store's facts, if this store can lose writes while that one does not.
    fn fact_log(&self) -> Option<&FactLog> {
        None
    }
}
