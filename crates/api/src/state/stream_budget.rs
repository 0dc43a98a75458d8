//! Limits a node's inbox streams, so that no inbox or tenant can take all of them.

use std::collections::HashMap;
use std::hash::Hash;
use std::sync::Arc;

use belfry_core::observe::{TelemetryEvent, TelemetrySink};
use belfry_domain::Key;
use parking_lot::Mutex;

const MAX_STREAMS_PER_INBOX: usize = 16;

pub(crate) struct StreamBudget {
    limit: usize,
    telemetry: Arc<dyn TelemetrySink>,
    counts: Mutex<OpenCounts>,
}

#[derive(Default)]
struct OpenCounts {
    total: usize,
    by_tenant: HashMap<String, usize>,
    by_inbox: HashMap<Key, usize>,
}

/// Counts one stream until it is dropped.
pub(crate) struct StreamPermit {
    budget: Arc<StreamBudget>,
    tenant: String,
    inbox: Key,
}

impl StreamBudget {
    pub fn new(limit: usize, telemetry: Arc<dyn TelemetrySink>) -> Arc<Self> {
        let budget = Self { limit, telemetry, counts: Mutex::default() };
        budget.report(0);
        Arc::new(budget)
    }

    /// Returns a permit, or which limit was reached.
    pub(crate) fn acquire(self: &Arc<Self>, tenant: &str, inbox: Key) -> Result<StreamPermit, &'static str> {
        let mut counts = self.counts.lock();
        let free_count = self.limit - counts.total;
        if free_count == 0 {
            return Err("Too many streams are open on this node (http.max_streams).");
        }
        // The last tenth is reserved for tenants that have fewer streams than are still free.
        if free_count <= self.limit / 10 && counts.by_tenant.get(tenant).is_some_and(|count| *count >= free_count) {
            return Err("Too many streams are open for this tenant (http.max_streams).");
        }
        // The second half is reserved for inboxes that have no stream yet.
        let inbox_limit = if counts.total < self.limit / 2 { MAX_STREAMS_PER_INBOX } else { 1 };
        if counts.by_inbox.get(&inbox).is_some_and(|count| *count >= inbox_limit) {
            return Err("Too many streams are open for this inbox.");
        }
        counts.total += 1;
        *counts.by_tenant.entry(tenant.to_owned()).or_default() += 1;
        *counts.by_inbox.entry(inbox).or_default() += 1;
        self.report(counts.total);
        Ok(StreamPermit { budget: self.clone(), tenant: tenant.to_owned(), inbox })
    }

    fn report(&self, open_count: usize) {
        self.telemetry.record(&TelemetryEvent::InboxStreams { open_count, limit: self.limit });
    }
}

impl Drop for StreamPermit {
    fn drop(&mut self) {
        let mut counts = self.budget.counts.lock();
        counts.total -= 1;
        decrement(&mut counts.by_tenant, &self.tenant);
        decrement(&mut counts.by_inbox, &self.inbox);
        self.budget.report(counts.total);
    }
}

fn decrement<K: Eq + Hash>(counts: &mut HashMap<K, usize>, key: &K) {
    match counts.get_mut(key) {
        Some(count) if *count > 1 => *count -= 1,
        _ => drop(counts.remove(key)),
    }
}
