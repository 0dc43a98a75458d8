//! Limits calls per upstream service, for providers such as web push where the address determines the service. An
//! unresponsive service must not occupy the call slots that others need. Each service gets at most half of the slots,
//! all unproven services (not well known and yet to respond) share a quarter, and an attempt waiting for an
//! unresponsive service gives up its claim.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use belfry_core::message::Address;
use belfry_core::policy::ConfiguredProvider;
use belfry_core::ports::clock::MonotonicTime;
use belfry_core::ports::provider::UpstreamService;
use belfry_domain::delivery::DeferReason;
use belfry_domain::outcome::OutcomeKind;
use belfry_domain::{Delivery, DeliveryEvent, Lane, Outcome, ReasonCode};
use parking_lot::{Mutex, MutexGuard};

use crate::EngineState;
use crate::calls::{CallLimiter, CallSlot, SlotLimit};
use crate::endpoints::ResolvedEndpoint;
use crate::health::CallAllowance;

mod addresses;
mod receivers;

/// A service is unresponsive if all its slots are in use and it has not responded for this long.
const UNRESPONSIVE_TIMEOUT: Duration = Duration::from_secs(1);
/// Maximum number of services remembered as having responded.
const MAX_PROVEN_SERVICES: usize = 1024;

#[derive(Default)]
pub(super) struct ServiceLimiter {
    receivers: receivers::ReceiverTracker,
    slots: CallLimiter,
    /// For each service being called, when it last responded or was first called.
    last_response_times: Mutex<BTreeMap<String, MonotonicTime>>,
    /// Services that are not well known but have responded, and when.
    proven_services: Mutex<BTreeMap<Arc<str>, MonotonicTime>>,
}

/// The call slots held for one service. Released on drop.
pub(super) struct ServiceSlotGuard<'a> {
    limiter: &'a ServiceLimiter,
    /// The service's own slot, then those that it shares with others.
    slots: Vec<CallSlot>,
    pub service: UpstreamService,
    /// Set if the provider limits each address too.
    address: Option<Box<addresses::AddressSlots<'a>>>,
}

impl ServiceSlotGuard<'_> {
    /// Returns the service's [`service_key`].
    fn key(&self) -> &Arc<str> {
        &self.slots[0].name
    }
}

impl Drop for ServiceSlotGuard<'_> {
    fn drop(&mut self) {
        for slot in self.slots.drain(..) {
            let key = slot.name.clone();
            drop(slot);
            self.limiter.remove_if_idle(&key);
        }
    }
}

fn service_key(provider: &str, service: &UpstreamService) -> String {
    [provider, " ", &service.key].concat()
}

/// Returns the semaphore key shared by all of a provider's unproven services.
fn unproven_key(provider: &str) -> String {
    [provider, " unproven"].concat()
}

impl ServiceLimiter {
    fn lock_last_response_times(&self) -> MutexGuard<'_, BTreeMap<String, MonotonicTime>> {
        self.last_response_times.lock()
    }

    fn lock_proven_services(&self) -> MutexGuard<'_, BTreeMap<Arc<str>, MonotonicTime>> {
        self.proven_services.lock()
    }

    fn remove_if_idle(&self, key: &str) {
        let mut last_response_times = self.lock_last_response_times();
        if self.slots.remove_if_idle(key) {
            last_response_times.remove(key);
        }
    }

    /// Returns when the service last responded. Starts tracking it from `now` if it is new.
    fn last_response_at(&self, key: &str, now: MonotonicTime) -> MonotonicTime {
        let mut times = self.lock_last_response_times();
        times.get(key).copied().unwrap_or_else(|| *times.entry(key.to_owned()).or_insert(now))
    }

    fn is_unproven(&self, guard: &ServiceSlotGuard<'_>) -> bool {
        !guard.service.is_well_known && !self.lock_proven_services().contains_key(guard.key())
    }

    /// Records whether the service responded to a call.
    pub(super) fn record_outcome(
        &self,
        provider: &str,
        guard: &ServiceSlotGuard<'_>,
        outcome: &Outcome,
        now: MonotonicTime,
    ) {
        if let Some(address) = &guard.address {
            self.record_outcome(provider, &address.guard, outcome, now);
        }
        let timed_out = match outcome.kind() {
            OutcomeKind::Unknown => outcome.reason().code == ReasonCode::TimedOutAfter,
            OutcomeKind::NotAccepted => outcome.reason().code == ReasonCode::TimedOutBefore,
            OutcomeKind::Accepted | OutcomeKind::Refused | OutcomeKind::RecipientGone | OutcomeKind::Throttled => false,
        };
        let key = guard.key();
        if timed_out {
            self.lock_proven_services().remove(key);
            return;
        }
        for tracked_key in [&**key, unproven_key(provider).as_str()] {
            if let Some(responded_at) = self.lock_last_response_times().get_mut(tracked_key) {
                *responded_at = now;
            }
        }
        if !guard.service.is_well_known {
            self.mark_proven(key.clone(), now);
        }
    }

    fn mark_proven(&self, key: Arc<str>, now: MonotonicTime) {
        let mut proven_services = self.lock_proven_services();
        if proven_services.len() >= MAX_PROVEN_SERVICES && !proven_services.contains_key(&key) {
            let oldest_key =
                proven_services.iter().min_by_key(|(_, responded_at)| **responded_at).map(|(key, _)| key.clone());
            oldest_key.and_then(|oldest_key| proven_services.remove(&oldest_key));
        }
        proven_services.insert(key, now);
    }
}

/// One delivery's call to an upstream service.
pub(super) struct ServiceCall<'e, 'd> {
    pub engine: &'e EngineState,
    pub provider: &'d ConfiguredProvider,
    pub delivery: &'d Delivery,
}

impl<'e> ServiceCall<'e, '_> {
    /// Acquires a call slot for the service behind the address, if it has one.
    ///
    /// # Errors
    /// The event to settle instead: the service's circuit is open, or it is unresponsive or congested and already has
    /// its share of the calls.
    pub(super) async fn acquire(
        &self,
        address: &Address,
        endpoint: Option<&ResolvedEndpoint>,
    ) -> Result<Option<ServiceSlotGuard<'e>>, DeliveryEvent> {
        let service = match (self.provider.adapter.service(address), endpoint) {
            (Some(service), Some(endpoint)) => endpoint.to_service(service),
            (Some(service), None) => service,
            (None, _) => return Ok(None),
        };
        let services = &self.engine.services;
        let (provider, priority) = (&self.delivery.lane.provider, self.delivery.lane.priority);
        let concurrency = self.provider.concurrency;
        let lane = Lane::new(service_key(provider, &service), priority);
        let endpoint_rules = self.provider.adapter.endpoint_rules();
        let call_limit = endpoint_rules
            .map_or((concurrency / 2).max(1), |endpoint_rules| self.receiver_call_limit(&lane, endpoint_rules));
        let defer = |min_delay| self.engine.defer_with_backoff(self.delivery, min_delay, DeferReason::Breaker);
        // Acquired first, so that a message that waits for its address holds none of the service's slots.
        let address = if self.provider.adapter.addresses_fail_separately() {
            Some(Box::new(Box::pin(self.acquire_address_slots(&lane, call_limit)).await?))
        } else {
            None
        };
        let now = self.engine.deps.clock.monotonic();
        let slot = match self.engine.health.service_allowance(provider, &service, now) {
            CallAllowance::Blocked { until } => return Err(defer(until.saturating_sub(now))),
            CallAllowance::Trial => {
                services.last_response_at(&lane.provider, now);
                services.slots.try_acquire_exclusive(&lane).ok_or_else(|| defer(Duration::ZERO))?
            }
            CallAllowance::AtMost(ramp_limit) => self.wait_for_slot(&lane, ramp_limit.min(call_limit)).await?,
            CallAllowance::Unlimited => self.wait_for_slot(&lane, call_limit).await?,
        };
        let mut guard = ServiceSlotGuard { limiter: services, slots: Vec::with_capacity(2), service, address };
        guard.slots.push(slot);
        if endpoint_rules.is_some() {
            return self.acquire_shared_receiver_slots(guard).map(Some);
        }
        // Acquired after the service's own slot, so that waiting for one service does not block all other unproven
        // ones.
        if services.is_unproven(&guard) {
            let lane = Lane::new(unproven_key(provider), priority);
            let limit = SlotLimit::Shared((concurrency / 4).max(1));
            guard.slots.push(self.wait_for_service_slot(&lane, limit).await?);
        }
        Ok(Some(guard))
    }

    async fn wait_for_slot(&self, lane: &Lane, limit: u16) -> Result<CallSlot, DeliveryEvent> {
        match self.provider.adapter.endpoint_rules() {
            Some(_) => self.wait_for_slot_unless_congested(lane, SlotLimit::Shared(limit)).await,
            None => self.wait_for_service_slot(lane, SlotLimit::Shared(limit)).await,
        }
    }

    /// Waits for a slot as long as the service keeps responding to other calls, and then returns a deferral.
    async fn wait_for_service_slot(&self, lane: &Lane, limit: SlotLimit) -> Result<CallSlot, DeliveryEvent> {
        let defer = || self.engine.defer_with_backoff(self.delivery, Duration::ZERO, DeferReason::Breaker);
        let (services, clock) = (&self.engine.services, &self.engine.deps.clock);
        let mut last_response_at = services.last_response_at(&lane.provider, clock.monotonic());
        if services.slots.in_flight(&lane.provider) >= limit.count()
            && clock.monotonic() >= last_response_at + UNRESPONSIVE_TIMEOUT
        {
            return Err(defer());
        }
        let pending_slot = services.slots.acquire(lane, limit);
        tokio::pin!(pending_slot);
        // A free slot needs no timer.
        if let Poll::Ready(slot) = futures::poll!(&mut pending_slot) {
            return Ok(slot);
        }
        loop {
            tokio::select! {
                biased;
                slot = &mut pending_slot => return Ok(slot),
                () = clock.sleep_until(last_response_at + UNRESPONSIVE_TIMEOUT) => {}
            }
            let latest_response_at = services.last_response_at(&lane.provider, clock.monotonic());
            if latest_response_at == last_response_at {
                return Err(defer());
            }
            last_response_at = latest_response_at;
        }
    }
}
