//! Circuit breakers and retry budgets of this node's providers.

use std::collections::BTreeMap;
use std::time::Duration;

use belfry_core::observe::TelemetryEvent;
use belfry_core::ports::clock::MonotonicTime;
use belfry_core::ports::provider::UpstreamService;
use belfry_domain::breaker::{CircuitBreaker, CircuitChange, CircuitOpenReason};
use belfry_domain::budget::RetryBudget;
use belfry_domain::{Lane, Outcome, ReasonCode};
use parking_lot::{Mutex, MutexGuard};

use crate::EngineState;

pub(super) const OPEN_CIRCUIT_RETRY_DELAY: Duration = Duration::from_secs(1);
/// Maximum number of failing services tracked per provider, since addresses can contain arbitrary hosts.
/// Beyond this, the service whose trial has been due the longest is evicted.
const MAX_TRACKED_SERVICES: usize = 256;

#[derive(Default)]
pub(super) struct ProviderHealthTracker {
    circuits: Mutex<BTreeMap<String, ProviderCircuits>>,
    budgets: Mutex<BTreeMap<Lane, RetryBudget>>,
}

/// A service whose trial has been due for this long has no traffic, so its circuit is evicted.
const IDLE_CIRCUIT_TIMEOUT: Duration = Duration::from_secs(10 * 60);

/// The circuits of one provider and of the services behind it.
#[derive(Default)]
struct ProviderCircuits {
    provider_breaker: CircuitBreaker,
    service_breakers: BTreeMap<UpstreamService, CircuitBreaker>,
}

/// An outcome's effect on its circuit, and the other services whose open circuits were evicted at the same time.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct CircuitUpdate {
    pub change: CircuitChange,
    pub evicted_services: Vec<UpstreamService>,
}

/// How many calls a circuit currently allows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum CallAllowance {
    Unlimited,
    /// One call at a time, to test whether the provider has recovered.
    Trial,
    /// The provider has recovered, and its backlog is sent at a gradually increasing rate.
    AtMost(u16),
    Blocked {
        until: MonotonicTime,
    },
}

impl CallAllowance {
    fn from_breaker(breaker: &CircuitBreaker, now: MonotonicTime) -> Self {
        match breaker.open_until() {
            None => breaker.concurrency_limit(now).map_or(Self::Unlimited, Self::AtMost),
            Some((until, _)) if now < until => Self::Blocked { until },
            Some(_) => Self::Trial,
        }
    }
}

impl ProviderCircuits {
    fn record_for_service(
        &mut self,
        service: &UpstreamService,
        outcome: &Outcome,
        now: MonotonicTime,
    ) -> CircuitUpdate {
        let mut breaker = self.service_breakers.remove(service).unwrap_or_default();
        let change = breaker.record(outcome, now);
        let mut evicted_services = self.evict_idle(now);
        if !breaker.is_idle(now) {
            evicted_services.extend(if self.service_breakers.len() < MAX_TRACKED_SERVICES {
                None
            } else {
                self.evict_oldest()
            });
            self.service_breakers.insert(service.clone(), breaker);
        }
        CircuitUpdate { change, evicted_services }
    }

    /// Evicts and returns the services that have had no traffic for a long time.
    fn evict_idle(&mut self, now: MonotonicTime) -> Vec<UpstreamService> {
        let is_idle = |breaker: &CircuitBreaker| {
            breaker.open_until().is_some_and(|(until, _)| now.saturating_sub(until) >= IDLE_CIRCUIT_TIMEOUT)
        };
        self.service_breakers.extract_if(.., |_, breaker| is_idle(breaker)).map(|(service, _)| service).collect()
    }

    /// Evicts one service, and returns it if its circuit was open.
    fn evict_oldest(&mut self) -> Option<UpstreamService> {
        let trial_due_at = |breaker: &CircuitBreaker| breaker.open_until().map(|(until, _)| until);
        let oldest_service = self
            .service_breakers
            .iter()
            .min_by_key(|(_, breaker)| trial_due_at(breaker))
            .map(|(service, _)| service.clone())?;
        let removed_breaker = self.service_breakers.remove(&oldest_service)?;
        removed_breaker.is_tripped().then_some(oldest_service)
    }

    /// Closes the circuits whose cause a reload may have fixed, and returns their services. `None` stands for the
    /// provider's own circuit.
    fn reset(&mut self, now: MonotonicTime) -> impl Iterator<Item = Option<UpstreamService>> {
        let try_close = move |breaker: &mut CircuitBreaker| {
            let was_open = breaker.is_tripped();
            breaker.reset(now);
            was_open && !breaker.is_tripped()
        };
        let provider_closed = try_close(&mut self.provider_breaker).then_some(None);
        let closed_services = self
            .service_breakers
            .iter_mut()
            .filter_map(move |(service, service_breaker)| try_close(service_breaker).then(|| Some(service.clone())));
        provider_closed.into_iter().chain(closed_services)
    }
}

impl ProviderHealthTracker {
    fn circuits(&self) -> MutexGuard<'_, BTreeMap<String, ProviderCircuits>> {
        self.circuits.lock()
    }

    pub(super) fn allowance(&self, provider: &str, now: MonotonicTime) -> CallAllowance {
        self.circuits().get(provider).map_or(CallAllowance::Unlimited, |provider_circuits| {
            CallAllowance::from_breaker(&provider_circuits.provider_breaker, now)
        })
    }

    /// Returns the allowance of one service behind the provider.
    pub(super) fn service_allowance(
        &self,
        provider: &str,
        service: &UpstreamService,
        now: MonotonicTime,
    ) -> CallAllowance {
        let circuits = self.circuits();
        let breaker =
            circuits.get(provider).and_then(|provider_circuits| provider_circuits.service_breakers.get(service));
        breaker.map_or(CallAllowance::Unlimited, |breaker| CallAllowance::from_breaker(breaker, now))
    }

    /// Records an outcome. `service` is the service that was called, if the provider has several.
    pub(super) fn record(
        &self,
        provider: &str,
        service: Option<&UpstreamService>,
        outcome: &Outcome,
        now: MonotonicTime,
    ) -> CircuitUpdate {
        crate::with_entry(&mut self.circuits(), provider, |provider_circuits| match service {
            Some(service) => provider_circuits.record_for_service(service, outcome, now),
            None => CircuitUpdate {
                change: provider_circuits.provider_breaker.record(outcome, now),
                evicted_services: Vec::new(),
            },
        })
    }

    /// Counts a failure of a provider that has peers. A message that the provider may have accepted cannot fail over,
    /// so opening the circuit is the only way to send later messages to a peer.
    pub(super) fn record_failure(&self, provider: &str, now: MonotonicTime) -> CircuitChange {
        self.circuits()
            .entry(provider.to_owned())
            .or_default()
            .provider_breaker
            .record_failure(CircuitOpenReason::Failing, now)
    }

    /// Closes those of the provider's circuits whose cause a reload may have fixed. See [`ProviderCircuits::reset`].
    pub(super) fn reset(&self, provider: &str, now: MonotonicTime) -> Vec<Option<UpstreamService>> {
        self.circuits().get_mut(provider).map(|circuits| circuits.reset(now).collect()).unwrap_or_default()
    }

    /// Makes the provider's open circuits due for a trial call now.
    pub(super) fn schedule_trial_now(&self, provider: &str, now: MonotonicTime) {
        if let Some(ProviderCircuits { provider_breaker, service_breakers: services }) =
            self.circuits().get_mut(provider)
        {
            services.values_mut().chain([provider_breaker]).for_each(|breaker| breaker.allow_trial_now(now));
        }
    }

    /// Whether the provider's circuit is open because it refuses most tokens.
    pub(super) fn is_open_for_tokens(&self, provider: &str) -> bool {
        self.circuits()
            .get(provider)
            .is_some_and(|provider_circuits| provider_circuits.provider_breaker.is_open_for_tokens())
    }

    pub(super) fn record_first_attempt(&self, lane: &Lane, now: MonotonicTime) {
        self.with_budget(lane, now, RetryBudget::record_first_attempt);
    }

    /// Takes one retry from the lane's budget. Returns whether one was available.
    pub(super) fn try_acquire_retry(&self, lane: &Lane, now: MonotonicTime) -> bool {
        self.with_budget(lane, now, |budget| budget.try_acquire(now))
    }

    fn with_budget<T>(&self, lane: &Lane, now: MonotonicTime, action: impl FnOnce(&mut RetryBudget) -> T) -> T {
        let mut budgets = self.budgets.lock();
        match budgets.get_mut(lane) {
            Some(budget) => action(budget),
            None => action(budgets.entry(lane.clone()).or_insert_with(|| RetryBudget::new(now))),
        }
    }
}

impl EngineState {
    /// Handles a circuit's state change after an outcome. `cause` is the outcome's code.
    pub(super) fn on_circuit_change(
        &self,
        provider: &str,
        service: Option<&UpstreamService>,
        change: CircuitChange,
        cause: ReasonCode,
    ) {
        match change {
            CircuitChange::None => return,
            CircuitChange::Opened(reason) => {
                let (provider, service) = (provider.to_owned(), service.cloned());
                self.deps.telemetry.record(&TelemetryEvent::CircuitOpened { provider, service, reason, cause });
            }
            CircuitChange::Closed => {
                if service.is_none() {
                    self.tokens.reset_spike_detection(provider);
                }
                self.emit_circuit_closed(provider, service.cloned());
            }
        }
        self.wake_claimer.notify_one();
    }

    pub(super) fn emit_circuit_closed(&self, provider: &str, service: Option<UpstreamService>) {
        self.deps.telemetry.record(&TelemetryEvent::CircuitClosed { provider: provider.to_owned(), service });
    }
}

#[cfg(test)]
mod tests {
    use belfry_domain::breaker::CircuitOpenReason;
    use belfry_domain::outcome::{Reason, ReasonCode, ThrottleScope};

    use super::*;

    const fn at(seconds: u64) -> MonotonicTime {
        Duration::from_secs(seconds)
    }

    fn service(index: usize) -> UpstreamService {
        UpstreamService { key: format!("https://push{index:04}.example"), name: "another", is_well_known: false }
    }

    fn credentials_rejected() -> Outcome {
        let reason = Reason::new(ReasonCode::CredentialRefused);
        Outcome::Throttled { retry_after: at(1), scope: ThrottleScope::Credential, reason }
    }

    fn accepted_outcome() -> Outcome {
        Outcome::Accepted { provider_ref: None, reason: Reason::new(ReasonCode::Ok) }
    }

    #[test]
    fn a_service_circuit_does_not_affect_other_services() {
        let health = ProviderHealthTracker::default();
        let opened = CircuitChange::Opened(CircuitOpenReason::CredentialsRejected);
        assert_eq!(health.record("web", Some(&service(1)), &credentials_rejected(), at(9)).change, opened);
        assert_eq!(health.service_allowance("web", &service(1), at(9)), CallAllowance::Blocked { until: at(10) });
        assert_eq!(
            (health.service_allowance("web", &service(2), at(9)), health.allowance("web", at(9))),
            (CallAllowance::Unlimited, CallAllowance::Unlimited)
        );
        // Healthy services are not tracked.
        health.record("web", Some(&service(2)), &accepted_outcome(), at(9));
        assert_eq!(health.circuits()["web"].service_breakers.len(), 1);
        assert_eq!(health.reset("other", at(9)), []);
        assert_eq!(health.reset("web", at(9)), [Some(service(1))]);
        assert_eq!(health.service_allowance("web", &service(1), at(9)), CallAllowance::AtMost(2));
    }

    #[test]
    fn an_idle_circuit_is_evicted() {
        let health = ProviderHealthTracker::default();
        health.record("web", Some(&service(1)), &credentials_rejected(), at(9));
        // The first service's trial was due at 10 s.
        assert_eq!(health.record("web", Some(&service(2)), &accepted_outcome(), at(609)).evicted_services, []);
        assert_eq!(
            health.record("web", Some(&service(2)), &accepted_outcome(), at(610)).evicted_services,
            [service(1)]
        );
        assert_eq!(health.service_allowance("web", &service(1), at(610)), CallAllowance::Unlimited);
    }

    #[test]
    fn the_number_of_tracked_services_is_bounded() {
        let health = ProviderHealthTracker::default();
        for index in 0..MAX_TRACKED_SERVICES {
            let update = health.record("web", Some(&service(index)), &credentials_rejected(), at(9 + index as u64));
            assert_eq!(update.evicted_services, []);
        }
        let update = health.record("web", Some(&service(9999)), &credentials_rejected(), at(9));
        assert_eq!(
            update,
            CircuitUpdate {
                change: CircuitChange::Opened(CircuitOpenReason::CredentialsRejected),
                evicted_services: vec![service(0)]
            }
        );
        assert_eq!(health.service_allowance("web", &service(0), at(9)), CallAllowance::Unlimited);
        assert_eq!(health.circuits()["web"].service_breakers.len(), MAX_TRACKED_SERVICES);
    }
}
