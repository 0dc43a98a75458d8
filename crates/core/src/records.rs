//! Typed, encrypted access to the [`RecordStore`]. A record's list memberships and counters (its [`Index`]) are
//! computed from its value, and each write applies the difference between the old and new index, so the index cannot
//! drift.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use belfry_domain::{Key, UnixMs};
use futures::FutureExt as _;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::crypto::vault::Vault;
use crate::facts::Fact;
use crate::history_mark::HistoryLoss;
use crate::observe::misses::{CONFIRMATION_DELAYS_MS, Miss};
use crate::observe::{TelemetryEvent, TelemetrySink, WorkflowEvent};
use crate::ports::StoreError;
use crate::ports::clock::Clock;
use crate::ports::documents::version_stamp;
use crate::ports::records::{
    CommitResult, CounterChange, Due, ListMembership, MAX_RECORDS_PER_CALL, RecordStore, RecordWrite, Transaction,
};
use crate::stored;
use crate::work_queue::{QueueHeads, QueuedWork, lower_head};

pub type Result<T> = std::result::Result<T, StoreError>;

/// Maximum number of attempts at a compare-and-set that keeps losing to other writers.
pub const MAX_WRITE_ATTEMPTS: usize = 32;

pub trait Record: Clone + Send {
    fn encode(&self) -> Vec<u8>;
    fn decode(bytes: &[u8]) -> Result<Self>;
}

/// A record that is stored as JSON.
pub trait JsonRecord: Clone + Send + Serialize + DeserializeOwned {}

impl<T: JsonRecord> Record for T {
    fn encode(&self) -> Vec<u8> {
        serde_json::to_vec(self).expect("plain data serializes to JSON")
    }

    fn decode(bytes: &[u8]) -> Result<Self> {
        stored::decode("a workflow record", bytes)
    }
}

/// The lists that a record is in, and the counters that count it.
#[derive(Default)]
pub struct Index {
    pub lists: BTreeSet<ListMembership>,
    /// (counter group, counter name) pairs. The record adds one to each.
    pub counters: Vec<(Key, String)>,
}

/// A record's value, with the stored version that a compare-and-set write of it expects to replace.
#[derive(Clone)]
pub struct Tracked<T> {
    pub key: Key,
    pub value: T,
    /// The value as last read or written. `None` for a record that has never been written.
    pub saved: Option<T>,
    /// The version stamp of the stored record. Empty if it has never been written.
    pub stamp: Vec<u8>,
}

impl<T> Tracked<T> {
    pub const fn new(key: Key, value: T) -> Self {
        Self { key, value, saved: None, stamp: Vec::new() }
    }
}

/// A transaction, and the telemetry to record once it is durable.
#[derive(Default)]
pub struct Change {
    transaction: Transaction,
    pub events: Vec<WorkflowEvent>,
    /// Reported if the change is committed, like `events`.
    pub misses: Vec<Miss>,
}

impl Change {
    pub fn delete<T>(&mut self, record: &Tracked<T>, index: impl Fn(&T) -> Index) {
        let old_index = record.saved.as_ref().map(index).unwrap_or_default();
        self.push(record, Vec::new(), None, old_index, Index::default());
    }

    /// Makes the last write also leave `lists`, for a record whose stored value cannot be read.
    pub fn leave_lists(&mut self, lists: impl IntoIterator<Item = ListMembership>) {
        if let Some(write) = self.transaction.writes.last_mut() {
            write.leave_lists.extend(lists);
        }
    }

    /// Adds a write, with the list and counter changes between the two indexes. An empty `body` deletes the record.
    fn push<T>(&mut self, record: &Tracked<T>, body: Vec<u8>, due: Option<Due>, old_index: Index, new_index: Index) {
        self.transaction.writes.push(RecordWrite {
            key: record.key,
            expected_stamp: record.stamp.clone(),
            body,
            due,
            leave_lists: old_index.lists.difference(&new_index.lists).copied().collect(),
            join_lists: new_index.lists.difference(&old_index.lists).copied().collect(),
        });
        let mut deltas: BTreeMap<(Key, String), i64> = BTreeMap::new();
        for (counters, delta) in [(old_index.counters, -1), (new_index.counters, 1)] {
            for counter in counters {
                *deltas.entry(counter).or_default() += delta;
            }
        }
        let changed = deltas.into_iter().filter(|(_, delta)| *delta != 0);
        self.transaction.counters.extend(changed.map(|((group, name), delta)| CounterChange { group, name, delta }));
    }
}

pub struct Records {
    pub store: Arc<dyn RecordStore>,
    pub vault: Arc<Vault>,
    pub clock: Arc<dyn Clock>,
    pub telemetry: Arc<dyn TelemetrySink>,
    pub queued: QueuedWork,
}

impl Records {
    /// Adds a write of `record` to `change`. Updates `record` as if the change were committed, so `record` must be
    /// discarded if the commit fails.
    pub fn put<T: Record>(
        &self,
        change: &mut Change,
        record: &mut Tracked<T>,
        due: Option<Due>,
        index: impl Fn(&T) -> Index,
    ) {
        let body = self.vault.seal_record(record.key, &record.value.encode());
        let stamp = version_stamp(&body).to_vec();
        let old_index = record.saved.as_ref().map(&index).unwrap_or_default();
        change.push(record, body, due, old_index, index(&record.value));
        (record.saved, record.stamp) = (Some(record.value.clone()), stamp);
    }

    /// Commits independent changes, and returns one result each.
    pub async fn commit(&self, changes: Vec<Change>) -> Result<Vec<CommitResult>> {
        let mut unconfirmed = Vec::new();
        let results = self.commit_chunks(changes, &mut unconfirmed).await;
        if !unconfirmed.is_empty() {
            self.confirm_misses(unconfirmed).boxed().await;
        }
        results
    }

    /// Repeats changes whose result is unknown, and reports the misses of those that are stored. Nobody else would,
    /// because the next worker finds the work done.
    async fn confirm_misses(&self, mut changes: Vec<Change>) {
        for delay_ms in CONFIRMATION_DELAYS_MS {
            self.clock.sleep_until(self.clock.monotonic() + Duration::from_millis(delay_ms)).await;
            let transactions =
                Vec::from_iter(changes.iter().take(MAX_RECORDS_PER_CALL).map(|change| change.transaction.clone()));
            let mut results = self.store.commit_records(transactions).await.unwrap_or_default().into_iter();
            for change in std::mem::take(&mut changes) {
                match results.next() {
                    Some(CommitResult::Done) => self.telemetry.report_misses(change.misses),
                    Some(CommitResult::Conflict) => {}
                    Some(CommitResult::Unavailable) | None => changes.push(change),
                }
            }
            if changes.is_empty() {
                return;
            }
        }
    }

    /// Adds to `all_unconfirmed` the changes that have misses and an unknown result.
    async fn commit_chunks(
        &self,
        changes: Vec<Change>,
        all_unconfirmed: &mut Vec<Change>,
    ) -> Result<Vec<CommitResult>> {
        let mut results = Vec::with_capacity(changes.len());
        let mut remaining = changes.into_iter();
        loop {
            let (transactions, events): (Vec<_>, Vec<_>) = remaining
                .by_ref()
                .take(MAX_RECORDS_PER_CALL)
                .map(|change| (change.transaction, (change.events, change.misses)))
                .unzip();
            if transactions.is_empty() {
                return Ok(results);
            }
            let written_heads = earliest_due_times(&transactions);
            let mut unconfirmed = BTreeMap::new();
            for (index, (_, misses)) in events.iter().enumerate().filter(|(_, (_, misses))| !misses.is_empty()) {
                let transaction = transactions[index].clone();
                unconfirmed.insert(index, Change { transaction, events: Vec::new(), misses: misses.clone() });
            }
            let reply = self.commit_transactions(transactions).await;
            if let Ok(chunk_results) = &reply {
                unconfirmed.retain(|index, _| chunk_results.get(*index) == Some(&CommitResult::Unavailable));
            }
            all_unconfirmed.extend(unconfirmed.into_values());
            let chunk_results = reply?;
            if chunk_results.len() != events.len() {
                return Err(StoreError::Corrupt("the store did not answer every transaction".into()));
            }
            for (result, (events, misses)) in chunk_results.iter().zip(events) {
                if *result == CommitResult::Done {
                    events.into_iter().for_each(|event| self.telemetry.record(&TelemetryEvent::Workflow(event)));
                    self.telemetry.report_misses(misses);
                }
            }
            self.queued.add(written_heads, self.clock.now());
            results.extend(chunk_results);
        }
    }

    /// Commits transactions, and repeats those that conflict only because a record was re-encrypted since it was read.
    async fn commit_transactions(&self, transactions: Vec<Transaction>) -> Result<Vec<CommitResult>> {
        let mut under_old_key = Vec::new();
        for (index, transaction) in transactions.iter().enumerate() {
            if transaction.writes.iter().any(|write| self.vault.is_from_other_key(&write.expected_stamp)) {
                under_old_key.push((index, transaction.clone()));
            }
        }
        let mut results = self.store.commit_records(transactions).await?;
        for (index, mut transaction) in under_old_key {
            while results.get(index) == Some(&CommitResult::Conflict)
                && self.follow_reencryption(&mut transaction).await
            {
                let retried = self.store.commit_records(vec![transaction.clone()]).await;
                results[index] = retried.unwrap_or_default().pop().unwrap_or(CommitResult::Unavailable);
            }
        }
        Ok(results)
    }

    /// Updates the expected stamps of the records that were only re-encrypted, and returns whether there are any.
    async fn follow_reencryption(&self, transaction: &mut Transaction) -> bool {
        let mut is_updated = false;
        for writes in transaction.writes.chunks_mut(MAX_RECORDS_PER_CALL) {
            let keys = writes.iter().map(|write| write.key).collect();
            let bodies = self.store.get_records(keys).await;
            for (write, body) in writes.iter_mut().zip(bodies) {
                if let Some(body) = body.ok().filter(|body| self.vault.is_reencryption_of(body, &write.expected_stamp))
                {
                    write.expected_stamp = version_stamp(&body).to_vec();
                    is_updated = true;
                }
            }
        }
        is_updated
    }

    /// Commits changes, and returns whether none of them conflicted. Fails if any result is unknown.
    pub async fn commit_all(&self, changes: Vec<Change>) -> Result<bool> {
        let results = self.commit(changes).await?;
        if results.contains(&CommitResult::Unavailable) {
            return Err(StoreError::Unavailable("a shard did not respond".into()));
        }
        Ok(!results.contains(&CommitResult::Conflict))
    }

    /// Decrypts and decodes a stored record.
    pub fn open<T: Record>(&self, key: Key, body: &[u8]) -> Result<Tracked<T>> {
        let value = T::decode(&self.vault.open_record(key, body)?)
            .map_err(|_| StoreError::Corrupt(format!("workflow record {key} cannot be decoded").into()))?;
        Ok(Tracked { key, saved: Some(value.clone()), value, stamp: version_stamp(body).to_vec() })
    }

    /// Returns one result per key, in order.
    pub async fn get_each<T: Record>(&self, keys: Vec<Key>) -> Vec<Result<Option<Tracked<T>>>> {
        let mut records = Vec::with_capacity(keys.len());
        for chunk in keys.chunks(MAX_RECORDS_PER_CALL) {
            let bodies = self.store.get_records(chunk.to_vec()).await;
            for (key, body) in chunk.iter().zip(bodies) {
                records.push(body.and_then(|body| (!body.is_empty()).then(|| self.open(*key, &body)).transpose()));
            }
        }
        records
    }

    /// Returns the records that exist, in the order of `keys`.
    pub async fn get_all<T: Record>(&self, keys: Vec<Key>) -> Result<Vec<Tracked<T>>> {
        self.get_each(keys).await.into_iter().filter_map(Result::transpose).collect()
    }

    pub async fn get<T: Record>(&self, key: Key) -> Result<Option<Tracked<T>>> {
        Ok(self.get_all(vec![key]).await?.pop())
    }

    /// Stores a fact in the live store, if that is a separate one. Call this before the write that the fact describes.
    pub async fn remember(&self, fact: impl FnOnce() -> Fact) -> Result<()> {
        let Some(log) = self.store.fact_log() else { return Ok(()) };
        log.append(fact()).boxed().await
    }

    /// Returns the record store's last loss of writes, if work that began at this time may repeat lost work.
    #[must_use]
    pub fn loss_affecting(&self, started_at: UnixMs) -> Option<HistoryLoss> {
        self.store.fact_log()?.last_loss().filter(|loss| loss.may_affect(started_at))
    }

    /// Records a store error in telemetry. Workers call this instead of returning the error, because the work is
    /// repeated when its lease expires.
    pub fn report(&self, error: StoreError) {
        self.telemetry.record(&TelemetryEvent::StoreUnavailable { operation: "workflows", error });
    }
}

#[must_use]
pub fn contention_error() -> StoreError {
    StoreError::Unavailable("too many concurrent updates to a record".into())
}

fn earliest_due_times(transactions: &[Transaction]) -> QueueHeads {
    let mut heads = QueueHeads::new();
    for due in transactions.iter().flat_map(|transaction| &transaction.writes).filter_map(|write| write.due) {
        lower_head(&mut heads, due.queue, due.at);
    }
    heads
}
