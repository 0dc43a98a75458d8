//! Selects another provider for a delivery, based on this node's view of provider health. The domain decides whether
//! the delivery actually moves.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use belfry_core::observe::ProviderEvent;
use belfry_core::policy::consent::Consent;
use belfry_core::policy::{Policy, Route};
use belfry_core::ports::deliveries::Claim;
use belfry_domain::delivery::DeferReason;
use belfry_domain::failover::{FailoverCause, FailoverTarget, SlownessTracker, choose_weighted, is_provider_failure};
use belfry_domain::outcome::DuplicateProtection;
use belfry_domain::subject::CallSubject;
use belfry_domain::{Class, Delivery, DeliveryEvent, pause};
use parking_lot::{Mutex, MutexGuard};

use crate::EngineState;
use crate::calls::{CallLimiter, CallSlot};
use crate::health::{CallAllowance, OPEN_CIRCUIT_RETRY_DELAY};

/// Failover state of the providers that have peers (other providers in the same route).
#[derive(Default)]
pub(super) struct FailoverState {
    latency_by_provider: Mutex<BTreeMap<String, LatencyStatus>>,
    /// Allows one trial call to a provider whose circuit is open, while other deliveries fail over.
    trial_slots: CallLimiter,
    /// Providers for which an operator requested a trial call. A standby or diverted provider has no deliveries of its
    /// own, so a peer's delivery is moved to it.
    requested_trials: Mutex<BTreeSet<String>>,
}

#[derive(Default)]
struct LatencyStatus {
    slowness: SlownessTracker,
    /// The value last reported in telemetry.
    is_deprioritized: bool,
}

impl EngineState {
    /// Returns those of `peers` that can send the claim's message, if they differ in what they can send.
    pub(super) async fn capable_peers(&self, policy: &Policy, claim: &Claim, peers: &[Route]) -> Option<Vec<Route>> {
        let delivery = &claim.delivery;
        if peers.is_empty()
            || !policy.differ_in_capability(delivery.channel, peers)
            || delivery.pending_digest().is_some()
        {
            return None;
        }
        let rendered = self.deps.renderer.render(delivery, claim.inputs.as_ref()?).await.ok();
        // A message that cannot be rendered now stays with its provider.
        let capable = rendered.map(|rendered| policy.capable_routes(peers, &rendered.message, &rendered.address));
        Some(capable.unwrap_or_default())
    }

    fn latency_statuses(&self) -> MutexGuard<'_, BTreeMap<String, LatencyStatus>> {
        self.failover.latency_by_provider.lock()
    }

    pub(super) fn requested_trials(&self) -> MutexGuard<'_, BTreeSet<String>> {
        self.failover.requested_trials.lock()
    }

    pub(super) fn is_healthy(&self, provider: &str) -> bool {
        matches!(
            self.health.allowance(provider, self.deps.clock.monotonic()),
            CallAllowance::Unlimited | CallAllowance::AtMost(_)
        )
    }

    /// Whether the provider is healthy or due for a trial call. Trials count because a standby provider gets no other
    /// traffic that could close its circuit.
    fn is_callable(&self, provider: &str) -> bool {
        !matches!(self.health.allowance(provider, self.deps.clock.monotonic()), CallAllowance::Blocked { .. })
    }

    fn is_slow(&self, provider: &str) -> bool {
        self.latency_statuses().get(provider).is_some_and(|status| status.slowness.is_slow(self.deps.clock.monotonic()))
    }

    /// Whether the provider has a healthy peer, so that deliveries behind its open circuit are worth claiming for
    /// failover.
    pub(super) fn has_healthy_peer(&self, policy: &Policy, provider: &str) -> bool {
        policy.peers_in_any_route(provider).any(|peer| !peer.diverted && self.is_healthy(&peer.provider))
    }

    /// Whether the provider is slow while a peer is not. If all are slow, the cause is the network or this machine, and
    /// failing over gains nothing.
    fn is_deprioritized(&self, provider: &str, peers: &[Route]) -> bool {
        let is_healthy_and_fast = |peer: &Route| self.is_healthy(&peer.provider) && !self.is_slow(&peer.provider);
        let deprioritized = self.is_slow(provider) && peers.iter().any(is_healthy_and_fast);
        let was_deprioritized = self
            .latency_statuses()
            .get_mut(provider)
            .is_some_and(|status| std::mem::replace(&mut status.is_deprioritized, deprioritized));
        if deprioritized != was_deprioritized {
            self.emit_provider_event(provider, ProviderEvent::Deprioritized { is_deprioritized: deprioritized });
        }
        deprioritized
    }
}

/// Chooses between the providers that can send one delivery.
pub(super) struct Failover<'a> {
    pub engine: &'a EngineState,
    pub peers: &'a [Route],
    pub delivery: &'a Delivery,
    pub class: &'a Class,
    pub subject: CallSubject<'a>,
    /// `None` if it could not be read.
    pub consent: Option<&'a Consent>,
}

impl Failover<'_> {
    /// Decides whether the delivery stays with its provider. If it stays although the circuit is open, returns the slot
    /// for the trial call.
    pub(super) fn check_before_call(&self) -> Result<Option<CallSlot>, DeliveryEvent> {
        let &Self { engine, peers, delivery, .. } = self;
        let provider = &delivery.lane.provider;
        if let Some(target) = self.operator_failover_target() {
            return Err(DeliveryEvent::FailedOver { preceding_event: Box::new(DeliveryEvent::Released), target });
        }
        let deferral = engine.defer_for(OPEN_CIRCUIT_RETRY_DELAY, DeferReason::Breaker);
        let fail_over_or_defer = || self.with_failover(deferral.clone(), FailoverCause::CircuitOpen);
        match engine.health.allowance(provider, engine.deps.clock.monotonic()) {
            CallAllowance::Blocked { .. } => Err(fail_over_or_defer()),
            CallAllowance::Trial => {
                let trial_slot = engine.failover.trial_slots.try_acquire_exclusive(&delivery.lane);
                trial_slot.map(Some).ok_or_else(fail_over_or_defer)
            }
            CallAllowance::Unlimited | CallAllowance::AtMost(_)
                if !peers.is_empty() && engine.is_deprioritized(provider, peers) && !delivery.maybe_sent =>
            {
                let target = self.choose_peer(None, FailoverCause::Slow);
                target.map_or(Ok(None), |target| {
                    Err(DeliveryEvent::FailedOver { preceding_event: Box::new(DeliveryEvent::Released), target })
                })
            }
            CallAllowance::Unlimited | CallAllowance::AtMost(_) => Ok(None),
        }
    }

    /// Returns the provider that an operator's trial request or diversion selects. Returns only moves that the state
    /// machine will allow, because after a rejected move the delivery would be claimed again immediately, in an endless
    /// loop.
    fn operator_failover_target(&self) -> Option<FailoverTarget> {
        let current_provider = &self.delivery.lane.provider;
        let choose_untried_peer = |cause, only_provider| {
            self.choose_peer(only_provider, cause).filter(|target| {
                self.delivery.may_fail_over(self.class, target.allowed_after_unknown)
                    && !self.delivery.has_failed_over_from(&target.provider)
            })
        };
        let divert = || {
            let is_diverted = self.current_route().is_some_and(|route| route.diverted);
            is_diverted.then(|| choose_untried_peer(FailoverCause::Diverted, None))?
        };
        // A trial is no reason to risk a duplicate.
        if !self.delivery.may_fail_over(self.class, false) {
            return divert();
        }
        let mut requested_trials = self.engine.requested_trials();
        requested_trials.retain(|provider| !self.engine.is_healthy(provider));
        if requested_trials.remove(current_provider) {
            return None;
        }
        let mut candidates = self.peers.iter().filter(|peer| requested_trials.contains(&peer.provider));
        if let Some(target) =
            candidates.find_map(|peer| choose_untried_peer(FailoverCause::Trial, Some(peer.provider.as_str())))
        {
            requested_trials.remove(&target.provider);
            return Some(target);
        }
        drop(requested_trials);
        divert()
    }

    fn current_route(&self) -> Option<&Route> {
        self.peers.iter().find(|peer| peer.provider == self.delivery.lane.provider)
    }

    /// Adds a failover target to a call's result if the failure was the provider's.
    pub(super) fn after_call(&self, event: DeliveryEvent) -> DeliveryEvent {
        let DeliveryEvent::Called { outcome, duration, .. } = &event else { return event };
        self.record_latency(&self.delivery.lane.provider, *duration);
        if is_provider_failure(outcome) { self.with_failover(event, FailoverCause::NotAccepted) } else { event }
    }

    fn record_latency(&self, provider: &str, duration: Duration) {
        if let Some(slow_after) = self.current_route().and_then(|route| route.slow_after) {
            let now = self.engine.deps.clock.monotonic();
            let mut statuses = self.engine.latency_statuses();
            statuses.entry(provider.to_owned()).or_default().slowness.record(duration > slow_after, now);
        }
    }

    /// Wraps `event` in a failover if a peer can take the delivery. Otherwise returns it unchanged.
    pub(super) fn with_failover(&self, event: DeliveryEvent, cause: FailoverCause) -> DeliveryEvent {
        match self.choose_peer(None, cause) {
            Some(target) => DeliveryEvent::FailedOver { preceding_event: Box::new(event), target },
            None => event,
        }
    }

    /// Chooses a peer: the one named by `only_provider`, or else any that an operator has not diverted traffic from.
    fn choose_peer(&self, only_provider: Option<&str>, cause: FailoverCause) -> Option<FailoverTarget> {
        // A recipient who sent STOP to one sender number must not get the message from another number just because
        // the first provider is failing.
        if self.peers.is_empty() || self.consent?.suppressions.iter().any(|suppression| suppression.sender.is_some()) {
            return None;
        }
        let (engine, policy, pauses) = (self.engine, self.engine.policy(), self.engine.current_pauses());
        let rules = policy.admission_rules(&self.delivery.class);
        let is_paused = |provider: &str| {
            let subject = CallSubject { provider, ..self.subject };
            pause::paused_until(pauses.rules(), &subject, rules.pause_exempt, engine.deps.clock.now()).is_some()
        };
        let is_candidate =
            |peer: &Route| only_provider.map_or(!peer.diverted, |only_provider| peer.provider == only_provider);
        let other_peers =
            self.peers.iter().filter(|peer| peer.provider != self.delivery.lane.provider && is_candidate(peer));
        let usable_peers = other_peers.filter(|peer| engine.is_callable(&peer.provider) && !is_paused(&peer.provider));
        let penalties =
            |name: &str| [self.delivery.has_failed_over_from(name), !engine.is_healthy(name), engine.is_slow(name)];
        let peers_with_penalties: Vec<_> = usable_peers.map(|peer| (peer, penalties(&peer.provider))).collect();
        // Fail over from a slow provider only to a peer that is untried, healthy and not slow.
        let lowest_penalties = if cause == FailoverCause::Slow {
            [false; 3]
        } else {
            peers_with_penalties.iter().map(|(_, penalties)| *penalties).min()?
        };
        let best_peers = peers_with_penalties
            .iter()
            .filter(|(_, penalties)| *penalties == lowest_penalties)
            .map(|(peer, _)| (&peer.provider, peer.weight));
        let provider = choose_weighted(best_peers, self.delivery.notification)?.clone();
        // A provider that cannot recognise a repeat risks the same duplicate, so it is not worth waiting for.
        let current = &self.delivery.lane.provider;
        let protection = policy.providers.get(current).map(|provider| provider.adapter.duplicate_protection());
        let allowed_after_unknown = rules.failover_after_unknown
            || self.current_route().is_some_and(|route| route.diverts_unconfirmed)
            || (protection == Some(DuplicateProtection::None) && !engine.is_healthy(current));
        Some(FailoverTarget { provider, cause, allowed_after_unknown })
    }
}
