//! Lets the messages to a busy endpoint share reads of it. A read may be used for [`READ_LEASE`] from its start, and a
//! write is acknowledged only when every earlier read has expired, on any node.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use belfry_core::platform::Platform;
use belfry_core::ports::clock::MonotonicTime;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::documents::DocumentKey;
use belfry_core::records::Result;
use belfry_domain::Key;
use belfry_domain::endpoint::{Endpoint, EndpointHealth};
use parking_lot::{Mutex, MutexGuard};

/// Must never grow, because nodes of this version wait only for [`WRITE_DELAY`].
const READ_LEASE: Duration = Duration::from_millis(25);
/// The lease, and a margin for the time between a worker's check and its call.
const WRITE_DELAY: Duration = Duration::from_millis(30);
const MAX_ENTRIES: usize = 1_024;

pub const UNKNOWN_ENDPOINT: &str = "is not a registered endpoint; register it with PUT /v1/endpoints/{id} first";

struct ReadCache<T>(Mutex<CacheState<T>>);

struct CacheState<T> {
    entries: BTreeMap<Key, Entry<T>>,
    last_write_at: MonotonicTime,
}

struct Entry<T> {
    value: T,
    requested_at: MonotonicTime,
    is_being_renewed: bool,
}

impl<T: Clone> ReadCache<T> {
    const fn new() -> Self {
        Self(Mutex::new(CacheState { entries: BTreeMap::new(), last_write_at: MonotonicTime::ZERO }))
    }

    fn lock(&self) -> MutexGuard<'_, CacheState<T>> {
        self.0.lock()
    }

    /// Halfway through a lease, one caller gets nothing and so renews it before the others have to wait.
    fn get(&self, key: Key, now: MonotonicTime) -> Option<T> {
        let mut state = self.lock();
        let entry = state.entries.get_mut(&key)?;
        let age = now.saturating_sub(entry.requested_at);
        let must_renew = age >= READ_LEASE / 2 && !std::mem::replace(&mut entry.is_being_renewed, true);
        (age < READ_LEASE && !must_renew).then(|| entry.value.clone())
    }

    fn insert(&self, key: Key, value: T, requested_at: MonotonicTime) {
        let mut state = self.lock();
        if state.entries.len() >= MAX_ENTRIES {
            state.entries.clear();
        }
        if requested_at > state.last_write_at {
            state.entries.insert(key, Entry { value, requested_at, is_being_renewed: false });
        }
    }

    /// Makes a write visible on this node at once, even if an earlier read is still in flight. Returns when it
    /// is visible on every node.
    fn invalidate(&self, key: Key, now: MonotonicTime) -> MonotonicTime {
        let mut state = self.lock();
        state.entries.remove(&key);
        state.last_write_at = state.last_write_at.max(now);
        now + WRITE_DELAY
    }
}

pub fn endpoint_list_key(owner: &Owner) -> Key {
    owner.definition_key("endpoints", &[])
}

/// Private, so that no other module can write an endpoint without waiting for the leases.
fn document_key(owner: &Owner, name: &str) -> DocumentKey {
    DocumentKey::in_list(endpoint_list_key(owner), owner.definition_key("endpoint", &[name]))
}

/// Reads and writes registered webhook endpoints.
pub struct EndpointRegistry {
    platform: Arc<Platform>,
    cache: ReadCache<Arc<Endpoint>>,
}

impl EndpointRegistry {
    pub(crate) const fn new(platform: Arc<Platform>) -> Self {
        Self { platform, cache: ReadCache::new() }
    }

    /// # Errors
    /// The store cannot be read.
    pub async fn get(&self, owner: &Owner, name: &str) -> Result<Option<Endpoint>> {
        self.platform.vault.get(document_key(owner, name).key).await
    }

    /// Returns those of the endpoints that exist, in any order. Writes that are not yet acknowledged may be missed.
    pub async fn get_cached(&self, owner: &Owner, names: &[&str]) -> Result<Vec<Arc<Endpoint>>> {
        let now = self.platform.clock.monotonic();
        let mut endpoints = Vec::new();
        let mut missing_keys = Vec::new();
        for name in names {
            let key = document_key(owner, name).key;
            match self.cache.get(key, now) {
                Some(endpoint) => endpoints.push(endpoint),
                None => missing_keys.push(key),
            }
        }
        if missing_keys.is_empty() {
            return Ok(endpoints);
        }
        let stored = self.platform.vault.get_all::<Endpoint>(missing_keys.clone()).await?;
        for (key, endpoint) in missing_keys.into_iter().zip(stored) {
            let Some(endpoint) = endpoint.map(Arc::new) else { continue };
            self.cache.insert(key, endpoint.clone(), now);
            endpoints.push(endpoint);
        }
        Ok(endpoints)
    }

    /// Changes or deletes an endpoint with `write`, and waits until no node uses what it read before.
    pub async fn write<T, F: Future<Output = Result<T>>>(
        &self,
        owner: &Owner,
        name: &str,
        write: impl FnOnce(DocumentKey) -> F,
    ) -> Result<T> {
        let key = document_key(owner, name).logged();
        let result = write(key).await?;
        let visible_at = self.cache.invalidate(key.key, self.platform.clock.monotonic());
        self.platform.clock.sleep_until(visible_at).await;
        Ok(result)
    }

    /// Stores the health that follows from a call, if any, and passes it to `report`. Waits only if it stops calls, so
    /// that every node obeys a response by the time its delivery shows it.
    pub async fn write_health<F: Future<Output = Result<()>>>(
        &self,
        owner: &Owner,
        called: &Endpoint,
        next_health: impl Fn(&Endpoint) -> Option<EndpointHealth> + Sync,
        report: impl FnOnce(EndpointHealth) -> F,
    ) -> Result<()> {
        let update = |stored: &mut Option<Endpoint>| {
            let endpoint = stored.as_mut()?;
            endpoint.health = next_health(endpoint)?;
            Some(endpoint.health)
        };
        let key = document_key(owner, &called.name);
        let health = self.platform.vault.update(key, update).await?;
        let visible_at = self.cache.invalidate(key.key, self.platform.clock.monotonic());
        let Some(health) = health else { return Ok(()) };
        let result = report(health).await;
        if health.disabled.is_some() || health.not_before > called.health.not_before {
            self.platform.clock.sleep_until(visible_at).await;
        }
        result
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_read_is_renewed_once_and_ends_with_its_lease_or_a_local_write() {
        let cache = ReadCache::new();
        let key = Key::from_bytes([1; 12]);
        let at = Duration::from_millis;
        cache.insert(key, 'a', at(100));
        let reads = [112, 113, 113, 124, 125].map(|now| cache.get(key, at(now)));
        assert_eq!(reads, [Some('a'), None, Some('a'), Some('a'), None]);

        cache.insert(key, 'b', at(200));
        cache.invalidate(key, at(202));
        cache.insert(key, 'b', at(201));
        assert_eq!(cache.get(key, at(203)), None);
    }
}
