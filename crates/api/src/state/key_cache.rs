//! The API keys that this node has recently found valid.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use belfry_core::ports::api_keys::ApiKey;
use belfry_core::ports::clock::MonotonicTime;
use belfry_request::caller::Caller;
use parking_lot::Mutex;

use super::body_budget::BodySender;

/// Maximum number of cached keys.
const MAX_CACHED_KEYS: usize = 1024;

/// A valid API key, with the values derived from it that its requests share.
#[derive(Clone)]
pub struct Identity {
    pub key: Arc<ApiKey>,
    pub(crate) sender: BodySender,
    /// Without the environment's generation; see [`Api::caller`](super::Api::caller).
    pub(crate) caller: Arc<Caller>,
}

impl Identity {
    pub(crate) fn new(key: ApiKey) -> Self {
        Self {
            sender: BodySender::Key(key.id.as_str().into()),
            caller: Arc::new(Caller::from_api_key(&key)),
            key: Arc::new(key),
        }
    }
}

/// A short-lived cache of valid API keys, which avoids a store lookup on every request.
pub struct KeyCache {
    keys: Mutex<HashMap<String, (Identity, MonotonicTime)>>,
    ttl: Duration,
}

impl KeyCache {
    #[must_use]
    pub fn new(ttl: Duration) -> Self {
        Self { keys: Mutex::new(HashMap::new()), ttl }
    }

    pub(crate) fn get(&self, key_hash: &str, now: MonotonicTime) -> Option<Identity> {
        let keys = self.keys.lock();
        keys.get(key_hash)
            .filter(|(_, cached_at)| now.saturating_sub(*cached_at) < self.ttl)
            .map(|(identity, _)| identity.clone())
    }

    /// Evicts a key that was revoked on this node, so that its next use is checked against the store.
    pub fn evict(&self, key_hash: &str) {
        self.keys.lock().remove(key_hash);
    }

    pub(crate) fn put(&self, identity: &Identity, now: MonotonicTime) {
        let mut keys = self.keys.lock();
        if keys.len() >= MAX_CACHED_KEYS {
            keys.retain(|_, (_, cached_at)| now.saturating_sub(*cached_at) < self.ttl);
        }
        // If the cache is still full, the key is not cached.
        if keys.len() < MAX_CACHED_KEYS {
            keys.insert(identity.key.hash.clone(), (identity.clone(), now));
        }
    }
}
