//! Holds what recipients did through links until it is stored. A browser never repeats its request, and must not wait
//! for an unavailable store, so this node retries for it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use belfry_core::observe::{TelemetryEvent, TelemetrySink};
use belfry_core::ports::StoreError;
use belfry_core::worker::WorkerContext;
use belfry_domain::DeliveryId;
use belfry_domain::engagement::Engagement;
use futures::stream::{FuturesUnordered, StreamExt as _};
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::{Notify, watch};

use super::DeliveryService;

const MAX_PENDING: usize = 50_000;
/// Opens are the most frequent and say the least, so they leave room for the others.
const MAX_PENDING_FOR_OPENS: usize = 40_000;
const CONCURRENCY: usize = 128;
/// An item may restore its record from the history database, whose few connections all tenants share.
const CONCURRENCY_WITH_HISTORY: usize = 16;
const RETRY_INTERVAL: Duration = Duration::from_secs(2);

type Item = (DeliveryId, Engagement);

#[derive(Default)]
struct Pending {
    /// Every item until it is stored, with a channel that closes then.
    all: BTreeMap<Item, watch::Sender<()>>,
    /// Those that have not been tried.
    fresh: Vec<Item>,
}

pub struct EngagementQueue {
    pending: Mutex<Pending>,
    added: Notify,
    telemetry: Arc<dyn TelemetrySink>,
}

impl EngagementQueue {
    pub(crate) fn new(telemetry: Arc<dyn TelemetrySink>) -> Self {
        Self { pending: Mutex::default(), added: Notify::new(), telemetry }
    }

    /// Returns a channel that closes once the engagement is stored, or `None` if the queue is full.
    pub fn push(&self, delivery: DeliveryId, engagement: Engagement) -> Option<watch::Receiver<()>> {
        let Pending { all, fresh } = &mut *self.lock();
        let limit = if engagement == Engagement::Opened { MAX_PENDING_FOR_OPENS } else { MAX_PENDING };
        if all.len() >= limit {
            let effect = "an open or click was dropped, because too many are waiting to be stored";
            self.telemetry.record(&TelemetryEvent::LimitReached { effect });
            return None;
        }
        let stored = all.entry((delivery, engagement)).or_insert_with_key(|item| {
            fresh.push(*item);
            self.added.notify_one();
            watch::Sender::new(())
        });
        Some(stored.subscribe())
    }

    /// Waits until the items that are pending now are stored.
    pub async fn drain(&self) {
        let pending = Vec::from_iter(self.lock().all.values().map(watch::Sender::subscribe));
        for mut stored in pending {
            stored.changed().await.ok();
        }
    }

    /// Stores new items before it retries any, so that an unavailable shard or history store delays few others.
    pub async fn run(self: Arc<Self>, service: DeliveryService, has_history: bool, context: WorkerContext) {
        let concurrency = if has_history { CONCURRENCY_WITH_HISTORY } else { CONCURRENCY };
        let mut writes = FuturesUnordered::new();
        let mut due = Vec::from_iter(self.lock().all.keys().copied());
        let mut failed = Vec::new();
        let mut retry_at = service.platform.clock.monotonic();
        loop {
            while writes.len() < concurrency {
                let may_retry = writes.len() < concurrency / 2;
                let Some(item) = self.lock().fresh.pop().or_else(|| due.pop_if(|_| may_retry)) else { break };
                writes.push(self.store(&service, item));
            }
            tokio::select! {
                biased;
                () = service.platform.clock.sleep_until(retry_at), if due.is_empty() && !failed.is_empty() => {
                    due = std::mem::take(&mut failed);
                    retry_at = service.platform.clock.monotonic() + RETRY_INTERVAL;
                }
                Some(retry) = writes.next() => failed.extend(retry),
                () = context.idle(self.added.notified()) => {}
            }
            context.report_progress();
        }
    }

    /// Returns the item if it must be retried.
    async fn store(&self, service: &DeliveryService, item: Item) -> Option<Item> {
        let (delivery, engagement) = item;
        if let Err(error) = service.record_engagement(delivery, engagement).await {
            let is_temporary = matches!(error, StoreError::Unavailable(_));
            self.telemetry.record(&TelemetryEvent::StoreUnavailable { operation: "apply", error });
            if is_temporary {
                return Some(item);
            }
        }
        self.lock().all.remove(&item);
        None
    }

    fn lock(&self) -> MutexGuard<'_, Pending> {
        self.pending.lock()
    }
}
