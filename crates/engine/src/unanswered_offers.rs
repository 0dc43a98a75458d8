//! Releases the claims of accepts that failed. After a timeout, a lost reply or a failed wait for durability, the store
//! may have granted claims that no attempt will use. Left to expire, they would be delayed by a lease, count towards
//! the poison threshold and be recorded as possibly sent.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use belfry_core::observe::TelemetryEvent;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::{ClaimToken, MAX_BATCH_ITEMS};
use belfry_core::worker::WorkerContext;
use belfry_domain::{Delivery, DeliveryEvent, DeliveryId, State};
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::Notify;

use crate::EngineState;
use crate::settle::{ClaimedDelivery, DeliverySnapshot, SharedState};

/// No more offers are made while this many deliveries wait to be checked.
const MAX_UNCHECKED_DELIVERIES: usize = 1024;
const CHECK_INTERVAL: Duration = Duration::from_millis(250);
/// Number of checks that must find a delivery missing, with all shards available, before it counts as never stored. A
/// server that was frozen may run the accept a moment after it responds again. A claim granted even later expires with
/// its lease.
const REQUIRED_CHECKS: u8 = 8;

#[derive(Default)]
pub(super) struct UnansweredOffers {
    /// Deliveries that this worker offered to claim in an accept that failed.
    deliveries: Mutex<Vec<OfferedDelivery>>,
    is_full: AtomicBool,
    delivery_added: Notify,
}

#[derive(Clone, Copy)]
struct OfferedDelivery {
    id: DeliveryId,
    nonce: u64,
    check_count: u8,
}

impl UnansweredOffers {
    fn lock(&self) -> MutexGuard<'_, Vec<OfferedDelivery>> {
        self.deliveries.lock()
    }

    fn update(&self, change: impl FnOnce(&mut Vec<OfferedDelivery>)) {
        let mut deliveries = self.lock();
        change(&mut deliveries);
        self.is_full.store(deliveries.len() >= MAX_UNCHECKED_DELIVERIES, Ordering::Relaxed);
    }

    pub(super) fn add(&self, nonce: u64, ids: impl Iterator<Item = DeliveryId>) {
        self.update(|deliveries| deliveries.extend(ids.map(|id| OfferedDelivery { id, nonce, check_count: 0 })));
        self.delivery_added.notify_one();
    }

    pub(super) fn is_full(&self) -> bool {
        self.is_full.load(Ordering::Relaxed)
    }

    fn is_empty(&self) -> bool {
        self.lock().is_empty()
    }

    /// Increments every delivery's check count, and drops those that now count as never stored.
    fn increment_check_counts(&self) {
        self.update(|deliveries| {
            deliveries.iter_mut().for_each(|offered| offered.check_count += 1);
            deliveries.retain(|offered| offered.check_count < REQUIRED_CHECKS);
        });
    }
}

pub(super) async fn run(engine: SharedState, context: WorkerContext) {
    let unanswered = &engine.unanswered_offers;
    loop {
        if unanswered.is_empty() {
            context.idle(unanswered.delivery_added.notified()).await;
            continue;
        }
        match release_unused_claims(&engine).await {
            Ok(()) if unanswered.is_empty() => continue,
            // Count the check only if every shard is available, because deliveries on an unreachable shard also appear
            // to be missing.
            Ok(()) => {
                if engine.deps.deliveries.probe().await.is_ok_and(|unavailable_shards| unavailable_shards.is_empty()) {
                    unanswered.increment_check_counts();
                }
            }
            Err(error) => engine.deps.telemetry.record(&TelemetryEvent::StoreUnavailable { operation: "claim", error }),
        }
        context.sleep(CHECK_INTERVAL).await;
    }
}

/// Looks up the offered deliveries and releases those that the offer claimed. A delivery that is found in the store
/// needs no further check, because an accept that arrives late is a duplicate.
pub(super) async fn release_unused_claims(engine: &EngineState) -> Result<(), StoreError> {
    let offered_deliveries = engine.unanswered_offers.lock().clone();
    for batch in offered_deliveries.chunks(MAX_BATCH_ITEMS) {
        let ids = batch.iter().map(|offered| offered.id).collect();
        let deliveries = engine.deps.deliveries.without_history().load(ids).await?;
        let mut releases = Vec::new();
        for offered in batch {
            if let Some(delivery) = deliveries.iter().find(|delivery| delivery.id == offered.id) {
                releases.push(release(engine, delivery, offered.nonce));
            }
        }
        futures::future::join_all(releases).await;
    }
    Ok(())
}

/// Returns the delivery to the queue if it is claimed under `nonce`. The store refuses the write for any other claim.
async fn release(engine: &EngineState, delivery: &Delivery, nonce: u64) {
    if let State::Sending { fence } = delivery.state {
        let class = engine.class_of(delivery);
        let claimed = ClaimedDelivery {
            notification: None,
            delivery: DeliverySnapshot::Claimed(delivery),
            token: ClaimToken { fence, nonce },
            class: &class,
            provider: None,
            is_part_of_backlog: false,
        };
        engine.settle(claimed, DeliveryEvent::Released).await;
    }
    engine
        .unanswered_offers
        .update(|deliveries| deliveries.retain(|offered| (offered.id, offered.nonce) != (delivery.id, nonce)));
}
