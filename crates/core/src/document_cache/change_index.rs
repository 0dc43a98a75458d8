//! Records which owners have documents of one kind, and when each owner last changed one.
//!
//! One small read of the index validates a node's whole cache, however many owners there are. Every send depends on
//! that read, so the index is stored on three shards: a change is written to all copies, and any one of them can be
//! read. It holds only hashes and times and is not encrypted, so sends do not depend on an encryption key either.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use belfry_domain::{Key, KeyKind, derive_key, sha256};
use futures::FutureExt as _;
use futures::future::{select, select_ok, try_join};
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::Semaphore;

use super::{MAX_STALENESS, Result, SLOW_READ};
use crate::crypto::vault::{MAX_SWAP_ATTEMPTS, contention_error};
use crate::ports::clock::{Clock, MonotonicTime};
use crate::ports::deliveries::Owner;
use crate::ports::documents::{DocumentPart, DocumentStore, STAMP_LEN, version_stamp};

/// The shards that hold a copy. Their hash slots lie in different thirds of a Redis Cluster's range.
const COPY_SHARDS: [u8; COPY_COUNT] = [0, 1, 3];
const COPY_COUNT: usize = 3;
/// How long the index is used before it is read again.
const REFRESH_INTERVAL: Duration = Duration::from_secs(1);
/// Size of a stored entry: the owner's key and its revision.
const ENTRY_LEN: usize = 12 + 8;

/// Increases with each change of an owner's documents. It is at least the time of the change in milliseconds, so that
/// it still increases after a store is restored from a backup.
pub(super) type Revision = u64;
type Revisions = BTreeMap<Key, Revision>;

#[derive(Default)]
struct CachedIndex {
    /// The highest revisions seen in any copy, so that a copy that lost writes cannot hide an owner's documents.
    revisions: Revisions,
    /// The version stamp of each copy as it was last merged into `revisions`.
    stamps: [Vec<u8>; COPY_COUNT],
    refresh_at: MonotonicTime,
    /// Until when `revisions` may be used without a successful read.
    valid_until: MonotonicTime,
}

pub(super) struct ChangeIndex {
    kind: &'static str,
    copy_keys: [Key; COPY_COUNT],
    documents: Arc<dyn DocumentStore>,
    clock: Arc<dyn Clock>,
    cached_index: Mutex<CachedIndex>,
    /// One write lock per copy, so that this node's writes do not invalidate each other.
    write_permits: [Semaphore; COPY_COUNT],
}

impl ChangeIndex {
    pub fn new(kind: &'static str, documents: Arc<dyn DocumentStore>, clock: Arc<dyn Clock>) -> Self {
        let key = derive_key(KeyKind::Document, &[b"change index".as_slice(), kind.as_bytes()]);
        let copy_keys = COPY_SHARDS.map(|shard| {
            let mut bytes = *key.as_bytes();
            bytes[..2].copy_from_slice(&[0, shard]);
            Key::from_bytes(bytes)
        });
        let write_permits = std::array::from_fn(|_| Semaphore::new(1));
        Self { kind, copy_keys, documents, clock, cached_index: Mutex::default(), write_permits }
    }

    /// Returns the owner's revision as of at most [`MAX_STALENESS`] ago, or `None` if it never stored a document.
    pub async fn revision(&self, owner: &Owner) -> Result<Option<Revision>> {
        let now = self.clock.monotonic();
        if self.try_begin_refresh(now)
            && let Err(error) = Box::pin(self.refresh(now)).await
            && self.lock().valid_until <= now
        {
            return Err(error);
        }
        Ok(self.known_revision(owner))
    }

    /// Returns the owner's revision as this node last saw it.
    pub fn known_revision(&self, owner: &Owner) -> Option<Revision> {
        if self.lock().revisions.is_empty() {
            return None;
        }
        let owner_key = self.owner_key(owner);
        self.lock().revisions.get(&owner_key).copied()
    }

    /// Raises the owner's revision in every copy. Fails if one of them is unavailable.
    pub async fn record_change(&self, owner: &Owner) -> Result<()> {
        let (owner_key, now) = (self.owner_key(owner), Revision::try_from(self.clock.now().0).unwrap_or(0));
        let raise_revision = |revisions: &mut Revisions| {
            let revision = revisions.entry(owner_key).or_default();
            *revision = (*revision + 1).max(now);
        };
        // The compare-and-swap on the first copy serialises concurrent changes. The other copies receive the new
        // revision from this node's memory.
        self.update_copy(0, raise_revision).await?;
        try_join(self.update_copy(1, |_| ()), self.update_copy(2, |_| ())).await.map(drop)
    }

    fn owner_key(&self, owner: &Owner) -> Key {
        owner.definition_key(self.kind, &["revision"])
    }

    /// Returns whether the caller must read the index. While the cached index is still valid, other callers use it
    /// instead of waiting for that read.
    fn try_begin_refresh(&self, now: MonotonicTime) -> bool {
        let mut cached_index = self.lock();
        let is_due = cached_index.refresh_at <= now;
        if is_due {
            cached_index.refresh_at = cached_index.valid_until;
        }
        is_due
    }

    async fn refresh(&self, started_at: MonotonicTime) -> Result<()> {
        let stamps = self.read_copies(DocumentPart::Stamp).await?;
        let has_changed = stamps.iter().any(|(copy_index, stamp)| self.lock().stamps[*copy_index] != *stamp);
        if has_changed {
            for (copy_index, stored_bytes) in self.read_copies(DocumentPart::Whole).await? {
                self.merge_copy(copy_index, &stored_bytes);
            }
        }
        let mut cached_index = self.lock();
        cached_index.refresh_at = started_at + REFRESH_INTERVAL;
        cached_index.valid_until = cached_index.valid_until.max(started_at + MAX_STALENESS);
        Ok(())
    }

    /// Returns the index and content of each readable copy, at least one. If reading the copies together is slow,
    /// perhaps because one shard hangs, they are also read separately, and the first response is used.
    async fn read_copies(&self, part: DocumentPart) -> Result<Vec<(usize, Vec<u8>)>> {
        let read = |copies: Range<usize>| async move {
            let results = self.documents.get_documents(self.copy_keys[copies.clone()].to_vec(), part).await;
            let (successful_reads, failed_reads): (Vec<_>, Vec<_>) = copies
                .zip(results)
                .map(|(copy_index, result)| result.map(|stored_bytes| (copy_index, stored_bytes)))
                .partition(Result::is_ok);
            let results = if successful_reads.is_empty() { failed_reads } else { successful_reads };
            results.into_iter().collect::<Result<Vec<_>>>()
        };
        let read_separately = async {
            self.clock.sleep_until(self.clock.monotonic() + SLOW_READ).await;
            let reads: Vec<_> = (0..COPY_COUNT).map(|copy_index| read(copy_index..copy_index + 1).boxed()).collect();
            select_ok(reads).await.map(|(successful_reads, _)| successful_reads)
        };
        select(read(0..COPY_COUNT).boxed(), read_separately.boxed()).await.factor_first().0
    }

    /// Merges this node's known revisions into a copy, applies `modify` and stores the result. The merge also repairs a
    /// copy that has lost writes.
    async fn update_copy(&self, copy_index: usize, modify: impl Fn(&mut Revisions) + Send) -> Result<()> {
        let (key, _permit) = (self.copy_keys[copy_index], self.write_permits[copy_index].acquire().await);
        for _ in 0..MAX_SWAP_ATTEMPTS {
            let stored_bytes = self.documents.get_documents(vec![key], DocumentPart::Whole).await.pop();
            let stored_bytes = stored_bytes.transpose()?.unwrap_or_default();
            self.merge_copy(copy_index, &stored_bytes);
            let mut revisions = self.lock().revisions.clone();
            modify(&mut revisions);
            let encoded = encode(&revisions);
            if self.documents.swap_document(key.into(), version_stamp(&stored_bytes), &encoded, None).await? {
                self.merge_copy(copy_index, &encoded);
                return Ok(());
            }
        }
        Err(contention_error())
    }

    /// Merges a copy's stored revisions into the cached index, keeping the higher revision for each owner.
    fn merge_copy(&self, copy_index: usize, stored_bytes: &[u8]) {
        let (mut cached_index, stamp) = (self.lock(), version_stamp(stored_bytes));
        // Copies are usually identical, and need to be merged only once.
        if !cached_index.stamps.iter().any(|merged_stamp| merged_stamp == stamp) {
            for (owner_key, revision) in decode(stored_bytes) {
                let known_revision = cached_index.revisions.entry(owner_key).or_default();
                *known_revision = revision.max(*known_revision);
            }
        }
        cached_index.stamps[copy_index] = stamp.to_vec();
    }

    fn lock(&self) -> MutexGuard<'_, CachedIndex> {
        self.cached_index.lock()
    }
}

/// Returns a hash of the entries, which is the document's version stamp, followed by the entries.
fn encode(revisions: &Revisions) -> Vec<u8> {
    let mut entries = Vec::with_capacity(revisions.len() * ENTRY_LEN);
    for (owner_key, revision) in revisions {
        entries.extend_from_slice(owner_key.as_bytes());
        entries.extend_from_slice(&revision.to_be_bytes());
    }
    [&sha256(&entries)[..STAMP_LEN], entries.as_slice()].concat()
}

/// Whether a stored document is a copy of a change index, the only kind that is not encrypted.
#[must_use]
pub fn is_change_index(stored_bytes: &[u8]) -> bool {
    stored_bytes.split_at_checked(STAMP_LEN).is_some_and(|(stamp, entries)| sha256(entries).starts_with(stamp))
}

fn decode(stored_bytes: &[u8]) -> impl Iterator<Item = (Key, Revision)> {
    stored_bytes.get(STAMP_LEN..).unwrap_or_default().as_chunks::<ENTRY_LEN>().0.iter().filter_map(|entry| {
        Some((Key::from_bytes(*entry.first_chunk()?), Revision::from_be_bytes(*entry.last_chunk()?)))
    })
}
