//! Finds the API keys that expire soon, for `status`, `doctor` and the alert.

use std::sync::Arc;
use std::time::Duration;

use belfry_core::observe::incidents::{Incident, IncidentKind};
use belfry_core::ports::api_keys::{ApiKey, ApiKeyStore};
use belfry_core::ports::clock::{Clock, MonotonicTime};
use belfry_domain::{UnixMs, plural};
use parking_lot::Mutex;

const DAY_SECS: u64 = 86_400;
const WARNING_PERIOD: Duration = Duration::from_secs(14 * DAY_SECS);
/// A scan reads every key of the installation.
const SCAN_INTERVAL: Duration = Duration::from_secs(60);
/// Bounds the alert ledger. The other keys follow when these have been revoked or have expired.
const MAX_INCIDENTS: usize = 20;

#[derive(Default)]
struct Scan {
    started_at: Option<MonotonicTime>,
    /// The keys that were about to expire, soonest first.
    keys: Vec<ApiKey>,
}

pub struct KeyExpiries {
    store: Arc<dyn ApiKeyStore>,
    clock: Arc<dyn Clock>,
    scan: Mutex<Scan>,
}

fn expires_soon(key: &ApiKey, now: UnixMs) -> bool {
    key.revoked_at.is_none() && key.ends_at().is_some_and(|at| now < at && at.since(now) <= WARNING_PERIOD)
}

impl KeyExpiries {
    #[must_use]
    pub fn new(store: Arc<dyn ApiKeyStore>, clock: Arc<dyn Clock>) -> Self {
        Self { store, clock, scan: Mutex::default() }
    }

    /// Makes the next call scan again.
    pub fn forget(&self) {
        self.scan.lock().started_at = None;
    }

    /// A scan that fails or is still running leaves the previous result. Other checks report the store's trouble.
    async fn expiring_keys(&self) -> Vec<ApiKey> {
        let is_due = {
            let (mut scan, now) = (self.scan.lock(), self.clock.monotonic());
            scan.started_at.take_if(|at| now.saturating_sub(*at) >= SCAN_INTERVAL);
            scan.started_at.is_none() && scan.started_at.replace(now).is_none()
        };
        if is_due && let Ok(mut keys) = self.store.list().await {
            keys.retain(|key| expires_soon(key, self.clock.now()));
            keys.sort_by_key(ApiKey::ends_at);
            self.scan.lock().keys = keys;
        }
        self.scan.lock().keys.clone()
    }

    pub async fn count(&self) -> usize {
        self.expiring_keys().await.len()
    }

    /// Returns a warning that names no key, because readiness is public.
    pub async fn warning(&self) -> Option<String> {
        let keys = self.expiring_keys().await;
        let count = plural(keys.len(), "API key expires", "API keys expire");
        Some(format!("{count} within {}: see belfry keys list", self.days_left(keys.last()?)))
    }

    pub async fn incidents(&self) -> Vec<Incident> {
        let to_incident = |key: &ApiKey| {
            let ApiKey { id, tenant, environment, .. } = key;
            let summary = format!("The API key {id} of {tenant}/{environment} expires within {}.", self.days_left(key));
            Incident::new(IncidentKind::ApiKeyExpiring, id, summary)
        };
        self.expiring_keys().await.iter().take(MAX_INCIDENTS).map(to_incident).collect()
    }

    fn days_left(&self, key: &ApiKey) -> String {
        let left = key.ends_at().map(|at| at.since(self.clock.now())).unwrap_or_default();
        plural(left.as_secs().div_ceil(DAY_SECS).max(1), "day", "days")
    }
}
