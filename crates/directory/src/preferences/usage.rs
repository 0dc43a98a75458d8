//! Remembers which categories a tenant sends on which channels, so that preference screens can list them.

use std::collections::{BTreeMap, HashMap};
use std::hash::{BuildHasher as _, RandomState};
use std::sync::Arc;
use std::time::Duration;

use belfry_core::crypto::vault::Document;
use belfry_core::platform::Platform;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::{Owner, PlannedNotification};
use belfry_core::timeout::with_timeout;
use belfry_domain::{ChannelKind, Key, UnixMs};
use parking_lot::{Mutex, MutexGuard};
use serde::{Deserialize, Serialize};

use super::Result;

/// Long enough for a yearly message.
const RETENTION: Duration = Duration::from_secs(400 * 24 * 3600);
const RENEWAL_INTERVAL: Duration = Duration::from_secs(24 * 3600);
const RETRY_INTERVAL: Duration = Duration::from_secs(60);
/// The longest that an accept waits for the write.
const WRITE_TIMEOUT: Duration = Duration::from_millis(500);
const MAX_CACHED_ENTRIES: usize = 100_000;

/// When each category, or each class without a category, was last accepted on each channel.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct Usage(pub BTreeMap<String, BTreeMap<ChannelKind, UnixMs>>);

impl Usage {
    fn remove_expired(&mut self, now: UnixMs) {
        self.0.retain(|_, channels| {
            channels.retain(|_, sent_at| now < sent_at.plus(RETENTION));
            !channels.is_empty()
        });
    }
}

impl Document for Usage {
    fn retain_until(&self) -> Option<UnixMs> {
        // Permanent, so that preference screens are not empty after Redis is restored from Postgres.
        None
    }
}

/// A category and channel that this node has not recorded lately.
pub struct UsageEntry {
    cache_key: u64,
    category: String,
    channel: ChannelKind,
}

pub struct UsageStore {
    platform: Arc<Platform>,
    hasher: RandomState,
    /// When to write again, by the hash of the owner, category and channel.
    next_writes: Mutex<HashMap<u64, UnixMs>>,
}

fn document_key(owner: &Owner) -> Key {
    owner.document_key("category usage", &[])
}

impl UsageStore {
    pub(crate) fn new(platform: Arc<Platform>) -> Self {
        Self { platform, hasher: RandomState::new(), next_writes: Mutex::default() }
    }

    fn next_writes(&self) -> MutexGuard<'_, HashMap<u64, UnixMs>> {
        self.next_writes.lock()
    }

    /// Returns what to pass to [`Self::record`], which is usually nothing. Concurrent callers get different entries.
    pub fn take_due(&self, batch: &[PlannedNotification]) -> Vec<UsageEntry> {
        let mut next_writes = self.next_writes();
        if next_writes.len() >= MAX_CACHED_ENTRIES {
            next_writes.clear();
        }
        let mut entries = Vec::new();
        for PlannedNotification { notification, deliveries, .. } in batch {
            let category = notification.category();
            for channel in deliveries.iter().map(|delivery| delivery.channel) {
                let cache_key =
                    self.hasher.hash_one((&notification.tenant, &notification.environment, category, channel as u8));
                if next_writes.get(&cache_key).is_none_or(|due_at| *due_at <= notification.created_at) {
                    next_writes.insert(cache_key, notification.created_at.plus(RETRY_INTERVAL));
                    entries.push(UsageEntry { cache_key, category: category.to_owned(), channel });
                }
            }
        }
        entries
    }

    /// Stores the entries. After a failure, a later message makes them due again.
    pub async fn record(&self, owner: &Owner, entries: &[UsageEntry]) {
        let Platform { vault, clock, .. } = &*self.platform;
        let now = clock.now();
        let add_entries = |stored: &mut Option<Usage>| {
            let usage = stored.get_or_insert_default();
            usage.remove_expired(now);
            for entry in entries {
                usage.0.entry(entry.category.clone()).or_default().insert(entry.channel, now);
            }
        };
        let write = vault.replace(document_key(owner).into(), add_entries);
        if with_timeout(&**clock, WRITE_TIMEOUT, write).await == Some(Ok(())) {
            self.next_writes().extend(entries.iter().map(|entry| (entry.cache_key, now.plus(RENEWAL_INTERVAL))));
        }
    }

    /// Deletes the usage of an owner that sends no more.
    pub async fn delete(&self, owner: &Owner) -> Result<()> {
        self.platform.vault.remove(document_key(owner).into()).await
    }

    pub(super) async fn load(&self, owner: &Owner) -> Result<Usage> {
        let stored = self.platform.vault.get::<Usage>(document_key(owner)).await;
        let mut usage = stored.or_else(StoreError::absent_if_missing_key)?.unwrap_or_default();
        usage.remove_expired(self.platform.clock.now());
        Ok(usage)
    }
}
