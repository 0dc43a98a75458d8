//! Holds the later resends of at-least-once messages during an outage. The rules are in
//! [`belfry_domain::refusals::ResendGate`].

use std::collections::BTreeMap;
use std::sync::Arc;

use belfry_core::observe::{TelemetryEvent, TelemetrySink};
use belfry_core::policy::{OUTBOX_PROVIDER, Route};
use belfry_core::ports::provider::UpstreamService;
use belfry_domain::breaker::CircuitOpenReason;
use belfry_domain::delivery::DeferReason;
use belfry_domain::failover::FailoverCause;
use belfry_domain::outcome::DuplicateProtection;
use belfry_domain::refusals::{LaterResend, ResendGate, recheck_delay};
use belfry_domain::{DeliveryEvent, Outcome, ReasonCode, UnixMs};
use parking_lot::{Mutex, MutexGuard};

use super::{CallRefusals, CircuitKey};
use crate::failover::Failover;
use crate::unknown_outcomes::idempotency_window_end;

/// Addresses can name any number of destinations.
const MAX_GATES: usize = 4_096;

/// Where a message goes.
struct Destination {
    /// The provider, or the upstream service behind it.
    service: CircuitKey,
    /// The customer's own URL or workspace at that service, which can fail while the others work.
    customer: Option<CircuitKey>,
}

impl Destination {
    fn narrowest(&self) -> &CircuitKey {
        self.customer.as_ref().unwrap_or(&self.service)
    }
}

#[derive(Default)]
struct TrackedGate {
    gate: ResendGate,
    last_cause: Option<ReasonCode>,
    /// Whether it was reported as an open circuit.
    is_reported: bool,
}

type Gates = BTreeMap<CircuitKey, TrackedGate>;

pub(super) struct ResendGates {
    gates: Mutex<Gates>,
    telemetry: Arc<dyn TelemetrySink>,
}

/// Keeps other resends from going as trials, until it is dropped.
pub(crate) struct ResendTrial<'a> {
    gates: &'a ResendGates,
    keys: Vec<CircuitKey>,
}

impl Drop for ResendTrial<'_> {
    fn drop(&mut self) {
        let mut gates = self.gates.lock();
        for key in &self.keys {
            gates.get_mut(key).into_iter().for_each(|tracked| tracked.gate.end_trial());
        }
    }
}

enum ResendAdmission<'a> {
    Recovered,
    Trial(ResendTrial<'a>),
    Wait,
}

impl ResendGates {
    pub fn new(telemetry: Arc<dyn TelemetrySink>) -> Self {
        Self { gates: Mutex::default(), telemetry }
    }

    fn lock(&self) -> MutexGuard<'_, Gates> {
        self.gates.lock()
    }

    /// Returns the gate for `key`. To make room for a new one, removes the customer's gate that was used least recently.
    fn entry<'g>(&self, gates: &'g mut Gates, key: &CircuitKey, now: UnixMs) -> &'g mut TrackedGate {
        if gates.len() >= MAX_GATES && !gates.contains_key(key) {
            let oldest =
                gates.iter().min_by_key(|(other, tracked)| (other.circuit.is_well_known, tracked.gate.last_used_at()));
            let oldest = oldest.map(|(other, _)| other.clone());
            if let Some((other, mut tracked)) = oldest.and_then(|other| gates.remove_entry(&other)) {
                self.report_closed(&other, &mut tracked);
            }
        }
        let tracked = gates.entry(key.clone()).or_default();
        tracked.gate.touch(now);
        tracked
    }

    /// A service counts each customer's failures once, so that one broken URL is not taken for the service's outage.
    fn record_failure(&self, destination: &Destination, cause: ReasonCode, now: UnixMs) {
        let mut gates = self.lock();
        let is_new_failure =
            destination.customer.as_ref().is_none_or(|key| self.entry(&mut gates, key, now).gate.record_failure(now));
        let service = self.entry(&mut gates, &destination.service, now);
        if is_new_failure || service.gate.is_trial_running() {
            service.gate.record_failure(now);
            service.last_cause = Some(cause);
        }
    }

    fn record_success(&self, destination: &Destination, now: UnixMs) {
        let mut gates = self.lock();
        for key in destination.customer.iter().chain([&destination.service]) {
            if let Some(tracked) = gates.get_mut(key) {
                tracked.gate.record_success(now);
                self.report_closed(key, tracked);
            }
        }
    }

    fn has_recovered(&self, key: &CircuitKey, resend: LaterResend) -> bool {
        self.lock().get(key).is_some_and(|tracked| tracked.gate.has_recovered(resend))
    }

    /// While a whole service is down, its customers share its trials. Otherwise each URL would lose a message to its own.
    fn admit(&self, destination: &Destination, resend: LaterResend, now: UnixMs) -> ResendAdmission<'_> {
        let mut gates = self.lock();
        if self.entry(&mut gates, destination.narrowest(), now).gate.has_recovered(resend) {
            return ResendAdmission::Recovered;
        }
        let mut keys = vec![destination.narrowest().clone()];
        let service = self.entry(&mut gates, &destination.service, now);
        if service.gate.is_open() {
            self.report_opened(&destination.service, service);
            keys.extend(destination.customer.is_some().then(|| destination.service.clone()));
        }
        if !keys.iter().all(|key| self.entry(&mut gates, key, now).gate.is_trial_due(resend, now)) {
            return ResendAdmission::Wait;
        }
        keys.iter().for_each(|key| self.entry(&mut gates, key, now).gate.start_trial());
        ResendAdmission::Trial(ResendTrial { gates: self, keys })
    }

    pub fn remove_if(&self, should_remove: impl Fn(&CircuitKey, &ResendGate) -> bool) {
        for (key, mut tracked) in self.lock().extract_if(.., |key, tracked| should_remove(key, &tracked.gate)) {
            self.report_closed(&key, &mut tracked);
        }
    }

    pub fn allow_trials_now(&self, provider: &str) {
        for (_, tracked) in self.lock().iter_mut().filter(|(key, _)| key.provider == provider) {
            tracked.gate.allow_trial_now();
        }
    }

    /// Timeouts are not reported, because they open the provider's or the service's own circuit.
    fn report_opened(&self, key: &CircuitKey, tracked: &mut TrackedGate) {
        if let Some(cause) = tracked.last_cause.filter(|cause| *cause != ReasonCode::TimedOutAfter)
            && !std::mem::replace(&mut tracked.is_reported, true)
        {
            self.telemetry.record(&TelemetryEvent::CircuitOpened {
                provider: key.provider.clone(),
                service: Some(key.circuit.clone()),
                reason: CircuitOpenReason::Failing,
                cause,
            });
        }
    }

    fn report_closed(&self, key: &CircuitKey, tracked: &mut TrackedGate) {
        if std::mem::take(&mut tracked.is_reported) {
            let service = Some(key.circuit.clone());
            self.telemetry.record(&TelemetryEvent::CircuitClosed { provider: key.provider.clone(), service });
        }
    }
}

/// Returns the key of a service's gate, which differs from those of its other circuits.
fn service_key(provider: &str, service: Option<UpstreamService>) -> CircuitKey {
    let account = UpstreamService::account(service);
    let circuit = UpstreamService { key: format!("resends {}", account.key), ..account };
    CircuitKey { provider: provider.to_owned(), circuit }
}

impl<'e> CallRefusals<'e, '_> {
    /// Whether this message's resends can be held. A webhook's schedule already spreads them over days, the inbox is
    /// part of Belfry's own store, and the outbox only simulates failures.
    fn can_hold_resends(&self) -> bool {
        let adapter = &self.provider.adapter;
        let policy = self.engine.policy();
        !self.class.is_at_most_once()
            && adapter.endpoint_rules().is_none()
            && !adapter.deduplicates_atomically()
            && !policy.providers.get(OUTBOX_PROVIDER).is_some_and(|outbox| Arc::ptr_eq(&outbox.adapter, adapter))
    }

    /// A resend that the provider deduplicates does not use `resend_limit`, so it is held only to save its last attempts.
    fn resend_to_hold(&self, now: UnixMs) -> Option<LaterResend> {
        let window_end = idempotency_window_end(self.provider, self.notification, self.delivery);
        let is_deduplicated =
            window_end.is_some_and(|end| now < end) && !self.delivery.failed_over_after_unknown_outcome();
        if is_deduplicated && self.delivery.attempts < self.class.retry.max_attempts / 2 {
            return None;
        }
        let resend = self.delivery.later_resend(window_end).filter(|resend| now < resend.deadline)?;
        let is_last = self.delivery.attempts + 1 >= self.class.retry.max_attempts
            || !is_deduplicated && self.delivery.unknown_outcomes >= self.class.resend_limit;
        Some(if is_last { resend.as_last(self.delivery.lane.priority) } else { resend })
    }

    /// Delays the first resend after a server error, unless the provider deduplicates it. A failover ignores the delay.
    pub(crate) fn delay_first_resend(&self, outcome: &mut Outcome) {
        if let Outcome::Unknown { retry_after, reason } = outcome
            && reason.code == ReasonCode::ProviderFailed
            && self.delivery.unknown_outcomes == 0
            && self.can_hold_resends()
            && !matches!(self.provider.adapter.duplicate_protection(), DuplicateProtection::IdempotencyKey(_))
        {
            let deps = &self.engine.deps;
            let delay = self.delivery.first_resend_delay(self.class, deps.clock.now(), deps.rng.jitter());
            *retry_after = Some(delay).max(*retry_after);
        }
    }

    fn resend_destination(&self) -> Destination {
        let (adapter, provider) = (&self.provider.adapter, &self.delivery.lane.provider);
        let customer = if adapter.uses_brand_accounts() {
            let brand = self.notification.brand.as_deref().unwrap_or_default();
            Some(format!("{} {} {brand}", self.outgoing.tenant, self.outgoing.environment))
        } else {
            adapter.addresses_fail_separately().then(|| self.delivery.address_hash.clone())
        };
        let customer_key = |key| CircuitKey {
            provider: provider.clone(),
            circuit: UpstreamService { key, name: UpstreamService::REQUEST_SENDER, is_well_known: false },
        };
        Destination {
            service: service_key(provider, adapter.service(&self.outgoing.address)),
            customer: customer.map(customer_key),
        }
    }

    /// Records what a call says about its destination. A success in any class releases the waiting resends.
    pub(super) fn record_for_resends(&self, outcome: &Outcome) {
        let (gates, clock) = (&self.engine.refusals.resends, &self.engine.deps.clock);
        match outcome {
            Outcome::Unknown { reason, .. } if self.can_hold_resends() => {
                gates.record_failure(&self.resend_destination(), reason.code, clock.now());
            }
            Outcome::Accepted { .. } if !gates.lock().is_empty() => {
                gates.record_success(&self.resend_destination(), clock.now());
            }
            _ => {}
        }
    }

    /// Checks that the call is not a later resend into an outage. If it is made as a trial, returns the guard to hold
    /// until its outcome is recorded.
    ///
    /// # Errors
    /// The event to settle instead: a deferral, with a failover if another provider has recovered.
    pub(crate) fn check_resend(&self, failover: &Failover<'_>) -> Result<Option<ResendTrial<'e>>, DeliveryEvent> {
        if self.delivery.unknown_outcomes == 0 || !self.can_hold_resends() {
            return Ok(None);
        }
        let (gates, deps) = (&self.engine.refusals.resends, &self.engine.deps);
        let now = deps.clock.now();
        let Some(resend) = self.resend_to_hold(now) else { return Ok(None) };
        match gates.admit(&self.resend_destination(), resend, now) {
            ResendAdmission::Recovered => return Ok(None),
            ResendAdmission::Trial(trial) => return Ok(Some(trial)),
            ResendAdmission::Wait => {}
        }
        let recheck_at = now.plus(recheck_delay(now.since(resend.failed_at), deps.rng.jitter()));
        let deferral = DeliveryEvent::Deferred { until: recheck_at.min(resend.deadline), reason: DeferReason::Breaker };
        let has_recovered = |peer: &Route| gates.has_recovered(&service_key(&peer.provider, None), resend);
        Err(if failover.peers.iter().any(has_recovered) {
            failover.with_failover(deferral, FailoverCause::CircuitOpen)
        } else {
            deferral
        })
    }
}
