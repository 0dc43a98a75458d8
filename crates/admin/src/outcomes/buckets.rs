//! Adds counts to stored buckets exactly once. A bucket remembers each writer's last increment, so a write whose reply
//! was lost can be repeated.

use std::collections::BTreeMap;
use std::time::Duration;

use belfry_core::crypto::vault::{Document, Vault};
use belfry_core::observe::funnels::Funnels;
use belfry_core::observe::outcomes::Outcomes;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::MAX_BATCH_ITEMS;
use belfry_core::timeout::with_store_timeout;
use belfry_domain::{Key, UnixMs};
use futures::future::join_all;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::{Result, STORE_TIMEOUT};

/// A bucket remembers this many of the processes that wrote to it last.
const MAX_WRITERS: usize = 256;
/// Number of buckets that a flush writes at a time. Further ones wait until they are overdue, which bounds the cost of
/// many tenants, and of clicks on old messages.
const BATCH_SIZE: usize = 32;

pub(super) trait Counts: Default + Serialize + DeserializeOwned + Send + Sync {
    fn merge(&mut self, other: &Self);
}

impl Counts for Outcomes {
    fn merge(&mut self, other: &Self) {
        self.add_all(other);
    }
}

impl Counts for Funnels {
    fn merge(&mut self, other: &Self) {
        self.add_all(other);
    }
}

/// Identifies one flush of one process.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(super) struct FlushId {
    pub writer: u64,
    pub number: u64,
}

#[derive(Serialize, Deserialize)]
pub(super) struct Bucket<C> {
    pub counts: C,
    /// The last flush of each writer, oldest first.
    flushes: Vec<FlushId>,
    expires_at: UnixMs,
}

impl<C: Counts> Bucket<C> {
    fn add_once(&mut self, id: FlushId, increment: &C) {
        if self.flushes.iter().any(|known| known.writer == id.writer && known.number >= id.number) {
            return;
        }
        self.counts.merge(increment);
        self.flushes.retain(|known| known.writer != id.writer);
        self.flushes.push(id);
        self.flushes.drain(..self.flushes.len().saturating_sub(MAX_WRITERS));
    }
}

impl<C: Counts> Document for Bucket<C> {
    fn retain_until(&self) -> Option<UnixMs> {
        Some(self.expires_at)
    }
}

/// Returns the counts under each key. They are empty if there is no bucket, or its encryption key is missing.
pub(super) async fn read<D: Document, C: Default>(vault: &Vault, keys: Vec<Key>, counts: fn(D) -> C) -> Result<Vec<C>> {
    let mut buckets = Vec::with_capacity(keys.len());
    for page in keys.chunks(MAX_BATCH_ITEMS) {
        for bucket in vault.get_each(page.to_vec()).await {
            buckets.push(bucket.or_else(StoreError::absent_if_missing_key)?.map(counts).unwrap_or_default());
        }
    }
    Ok(buckets)
}

/// What has yet to be added to one bucket.
struct Increment<C> {
    /// Counts that may have been stored. They are repeated unchanged until that is confirmed.
    unconfirmed: Option<(FlushId, C)>,
    unsent: Option<C>,
    waiting_since: UnixMs,
    expires_at: UnixMs,
}

impl<C: Counts> Increment<C> {
    async fn store(&mut self, vault: &Vault, key: Key, flush: FlushId) -> Result<()> {
        loop {
            if let Some((id, counts)) = &self.unconfirmed {
                let empty = || Bucket { counts: C::default(), flushes: Vec::new(), expires_at: self.expires_at };
                let add = |bucket: &mut Option<Bucket<C>>| bucket.get_or_insert_with(empty).add_once(*id, counts);
                with_store_timeout(&*vault.clock, STORE_TIMEOUT, vault.update(key.into(), add)).await?;
            }
            self.unconfirmed = self.unsent.take().map(|counts| (flush, counts));
            if self.unconfirmed.is_none() {
                return Ok(());
            }
        }
    }
}

#[derive(Default)]
pub(super) struct Increments<C>(BTreeMap<Key, Increment<C>>);

impl<C: Counts> Increments<C> {
    pub fn add(&mut self, key: Key, counts: &C, expires_at: UnixMs, now: UnixMs) {
        let empty = Increment { unconfirmed: None, unsent: None, waiting_since: now, expires_at };
        self.0.entry(key).or_insert(empty).unsent.get_or_insert_default().merge(counts);
    }

    /// Writes the batch that has waited longest, and all that has waited for `max_delay`. Safe to cancel.
    pub async fn flush(&mut self, vault: &Vault, id: FlushId, now: UnixMs, max_delay: Duration) {
        self.0.retain(|_, increment| increment.expires_at > now);
        let mut queue = Vec::from_iter(&mut self.0);
        queue.sort_by_key(|(_, increment)| increment.waiting_since);
        let overdue_count = queue.partition_point(|(_, increment)| now.since(increment.waiting_since) >= max_delay);
        queue.truncate(overdue_count.max(BATCH_SIZE));
        for batch in queue.chunks_mut(BATCH_SIZE) {
            let mut writes = Vec::new();
            for (key, increment) in batch {
                // If it fails, the others go first.
                increment.waiting_since = now;
                writes.push(increment.store(vault, **key, id));
            }
            if join_all(writes).await.iter().all(Result::is_err) {
                break;
            }
        }
        self.0.retain(|_, increment| increment.unconfirmed.is_some() || increment.unsent.is_some());
    }
}
