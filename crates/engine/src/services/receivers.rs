//! Call limits for webhook receivers, many of which are down or slow at any time. Receivers known to be slow share a
//! third of the calls, a receiver with no history gets two or three concurrent calls, and only a few claims wait for
//! any one receiver.

use std::collections::BTreeMap;
use std::time::Duration;

use belfry_core::ports::clock::MonotonicTime;
use belfry_domain::delivery::DeferReason;
use belfry_domain::endpoint::EndpointRules;
use belfry_domain::{DeliveryEvent, Lane};
use parking_lot::Mutex;

use super::{ServiceCall, ServiceSlotGuard, UNRESPONSIVE_TIMEOUT};
use crate::calls::{CallSlot, SlotLimit};

/// Concurrent calls to a receiver that has not responded yet, or to any receiver while the others use half of all
/// slots.
const RESTRICTED_CONCURRENCY: u16 = 3;
/// A receiver is congested (offered more calls than it handles) once a claim has waited this long for it.
const CONGESTION_THRESHOLD: Duration = Duration::from_millis(500);
const CONGESTED_TTL: Duration = Duration::from_secs(60);
/// How long a receiver counts as slow unless it responds promptly first. Covers the longest delay of a retry schedule.
const SLOW_TTL: Duration = Duration::from_secs(25 * 3_600);
const MAX_TRACKED_RECEIVERS: usize = 4096;
/// Keys of the shared semaphores. They cannot clash with a receiver's own key, which contains a space.
const ALL_RECEIVERS_KEY: &str = "receivers";
const SLOW_RECEIVERS_KEY: &str = "slow-receivers";

#[derive(Default)]
pub(super) struct ReceiverTracker {
    slow: ExpiringSet,
    congested: ExpiringSet,
}

impl ReceiverTracker {
    pub(super) fn is_slow(&self, key: &str, now: MonotonicTime) -> bool {
        self.slow.contains(key, now)
    }
}

/// A set of receiver keys, each with an expiry time.
#[derive(Default)]
struct ExpiringSet(Mutex<BTreeMap<String, MonotonicTime>>);

impl ExpiringSet {
    fn contains(&self, key: &str, now: MonotonicTime) -> bool {
        self.0.lock().get(key).is_some_and(|until| now < *until)
    }

    /// Inserts `key` with the expiry `until`, or removes it if `until` is `None`.
    fn set(&self, key: &str, until: Option<MonotonicTime>) {
        let mut entries = self.0.lock();
        entries.remove(key);
        entries.extend(until.map(|until| (key.to_owned(), until)));
        if entries.len() > MAX_TRACKED_RECEIVERS {
            let earliest_expiry = entries.values().min().copied();
            entries.retain(|_, until| Some(*until) != earliest_expiry);
        }
    }
}

impl<'e> ServiceCall<'e, '_> {
    pub(crate) fn record_latency(&self, guard: &ServiceSlotGuard<'_>, duration: Duration) {
        let address = guard.address.as_ref().map(|address| &address.guard);
        if let Some(receiver) = address.or_else(|| self.provider.adapter.endpoint_rules().map(|_| guard)) {
            let until = (duration > UNRESPONSIVE_TIMEOUT).then(|| self.engine.deps.clock.monotonic() + SLOW_TTL);
            self.engine.services.receivers.slow.set(receiver.key(), until);
        }
    }

    pub(super) fn receiver_call_limit(&self, lane: &Lane, rules: &EndpointRules) -> u16 {
        let services = &self.engine.services;
        let calls_to_others =
            services.slots.in_flight(ALL_RECEIVERS_KEY).saturating_sub(services.slots.in_flight(&lane.provider));
        let has_responded = services.lock_proven_services().contains_key(lane.provider.as_str());
        if has_responded && calls_to_others < self.provider.concurrency / 2 {
            rules.max_concurrent_calls
        } else {
            RESTRICTED_CONCURRENCY
        }
    }

    /// Counts the call against all receivers and, if this one is slow, against the slow receivers' shared limit. Defers
    /// instead of waiting if that limit is reached.
    pub(super) fn acquire_shared_receiver_slots(
        &self,
        mut guard: ServiceSlotGuard<'e>,
    ) -> Result<ServiceSlotGuard<'e>, DeliveryEvent> {
        let services = &self.engine.services;
        let is_slow = services.receivers.is_slow(guard.key(), self.engine.deps.clock.monotonic());
        let slow_limit = is_slow.then_some((SLOW_RECEIVERS_KEY, self.provider.concurrency.div_ceil(3)));
        for (key, limit) in slow_limit.into_iter().chain([(ALL_RECEIVERS_KEY, u16::MAX)]) {
            let slot = services.slots.try_acquire_below(key, self.delivery.lane.priority, limit);
            guard.slots.push(
                slot.ok_or_else(|| self.engine.defer_with_backoff(self.delivery, Duration::ZERO, DeferReason::Pace))?,
            );
        }
        Ok(guard)
    }

    /// Waits for a slot unless too many claims are already waiting, since they hold the lane's permits. At most one
    /// claim waits for a slow receiver, and at most `limit` for a congested receiver.
    pub(super) async fn wait_for_slot_unless_congested(
        &self,
        lane: &Lane,
        limit: SlotLimit,
    ) -> Result<CallSlot, DeliveryEvent> {
        let (services, clock) = (&self.engine.services, &self.engine.deps.clock);
        let pending_slot = self.wait_for_service_slot(lane, limit);
        let (ReceiverTracker { slow, congested }, now) = (&services.receivers, clock.monotonic());
        let is_slow = slow.contains(&lane.provider, now);
        if services.slots.waiter_count(lane) < if is_slow { 1 } else { usize::from(limit.count()) } {
            return pending_slot.await;
        }
        if !is_slow && !congested.contains(&lane.provider, now) {
            tokio::select! {
                biased;
                result = pending_slot => return result,
                () = clock.sleep_until(now + CONGESTION_THRESHOLD) => congested.set(&lane.provider, Some(now + CONGESTED_TTL)),
            }
        }
        Err(self.engine.defer_with_backoff(self.delivery, Duration::ZERO, DeferReason::Pace))
    }
}
