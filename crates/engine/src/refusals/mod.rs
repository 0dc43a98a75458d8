//! Defers the messages of a refused sender, and those affected by a streak of unrecognised refusals or unknown
//! outcomes. The rules are in [`belfry_domain::refusals`].

mod resends;
mod tracker;
mod unknowns;

use belfry_core::message::OutgoingMessage;
use belfry_core::policy::{ConfiguredProvider, OUTBOX_PROVIDER};
use belfry_core::ports::provider::UpstreamService;
use belfry_domain::delivery::DeferReason;
use belfry_domain::failover::FailoverCause;
use belfry_domain::outcome::ThrottleScope;
use belfry_domain::refusals::{StreakCall, recheck_delay};
use belfry_domain::{Class, Delivery, DeliveryEvent, Notification, Outcome, Priority};

pub(crate) use self::resends::ResendTrial;
pub(crate) use self::tracker::RefusalTracker;
use self::tracker::TrackedCall;
use crate::EngineState;
use crate::failover::Failover;

/// Identifies a circuit that covers part of a provider's messages.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct CircuitKey {
    provider: String,
    circuit: UpstreamService,
}

/// Checks and updates the sender circuit, streaks and resend gate that apply to one call.
pub(crate) struct CallRefusals<'e, 'd> {
    pub engine: &'e EngineState,
    pub provider: &'d ConfiguredProvider,
    pub class: &'d Class,
    pub notification: &'d Notification,
    pub delivery: &'d Delivery,
    pub outgoing: &'d OutgoingMessage,
}

impl CallRefusals<'_, '_> {
    fn tracked_call(&self) -> TrackedCall<'_> {
        let adapter = &self.provider.adapter;
        let sender = adapter.sender_circuit(self.outgoing);
        TrackedCall {
            provider: &self.delivery.lane.provider,
            account: UpstreamService::account(adapter.service(&self.outgoing.address)),
            streak_call: StreakCall::new(self.delivery, &sender.key),
            high_priority_tenant: (self.delivery.lane.priority == Priority::High)
                .then_some(self.delivery.tenant.as_str()),
            sender,
        }
    }

    /// Whether a run of unknown outcomes holds this message. Others are resent, or are too urgent to wait.
    fn is_campaign(&self) -> bool {
        self.class.is_at_most_once() && self.delivery.lane.priority != Priority::High
    }

    /// One tenant's content, or one brand's account, may be what makes the calls fail, so each has its own streak.
    fn campaign(&self) -> CircuitKey {
        let adapter = &self.provider.adapter;
        let mut circuit = if adapter.uses_brand_accounts() {
            let key = self.notification.brand.clone().unwrap_or_default();
            UpstreamService { key, name: UpstreamService::REQUEST_SENDER, is_well_known: false }
        } else {
            UpstreamService::account(adapter.service(&self.outgoing.address))
        };
        circuit.key =
            format!("{} {} {} {}", self.outgoing.tenant, self.outgoing.environment, self.outgoing.class, circuit.key);
        CircuitKey { provider: self.delivery.lane.provider.clone(), circuit }
    }

    /// Continues or ends the message's run of unknown outcomes, and updates its resend gate.
    pub(super) fn record_streaks(&self, outcome: &Outcome) {
        let unknowns = &self.engine.refusals.unknowns;
        match outcome {
            _ if !self.is_campaign() => {}
            // The outbox only simulates unknown outcomes.
            Outcome::Unknown { reason, .. } if self.delivery.lane.provider != OUTBOX_PROVIDER => {
                unknowns.record(self.campaign(), reason.code, self.engine.deps.clock.monotonic());
            }
            Outcome::Accepted { .. } if !unknowns.is_empty() => unknowns.end(&self.campaign()),
            _ => {}
        }
        self.record_for_resends(outcome);
    }

    /// Checks that no open sender circuit or refusal streak blocks the message. An open circuit may allow it as a
    /// trial.
    ///
    /// # Errors
    /// The event to settle instead: a deferral, with a failover if another provider can take the message.
    pub(super) fn check_circuits(&self, failover: &Failover<'_>) -> Result<(), DeliveryEvent> {
        let (refusals, deps) = (&self.engine.refusals, &self.engine.deps);
        let reason = if self.is_campaign()
            && !refusals.unknowns.is_empty()
            && !refusals.unknowns.admit(&self.campaign(), deps.clock.monotonic())
        {
            DeferReason::Breaker
        } else if refusals.has_refusals(&self.delivery.lane.provider)
            && let Err(reason) = refusals.admit(&self.tracked_call(), deps.clock.monotonic())
        {
            reason
        } else {
            return Ok(());
        };
        let delay = recheck_delay(deps.clock.now().since(self.delivery.created_at), deps.rng.jitter());
        let deferral = self.engine.defer_for(delay, reason);
        Err(failover.with_failover(deferral, FailoverCause::CircuitOpen))
    }

    /// Records the outcome of a call. A refusal that turns out to be about the account is returned as a throttle, so
    /// that the message waits or fails over.
    pub(super) fn record_outcome(&self, outcome: Outcome) -> Outcome {
        let (refusals, provider) = (&self.engine.refusals, &self.delivery.lane.provider);
        let call = || self.tracked_call();
        let is_current = || self.engine.is_current_provider(provider, self.provider);
        let now = || self.engine.deps.clock.monotonic();
        match &outcome {
            Outcome::Accepted { .. } if refusals.has_refusals(provider) && is_current() => {
                refusals.record_acceptance(&call(), now());
            }
            Outcome::Throttled { scope: ThrottleScope::Sender, reason, .. } if is_current() => {
                refusals.record_sender_error(&call(), reason.code, now());
            }
            // Also counted for a call that began before a reload, so that its message does not fail during a streak.
            Outcome::Refused { reason } | Outcome::NotAccepted { reason, .. }
                if self.provider.adapter.is_unrecognised_refusal(reason) =>
            {
                let is_account_error = refusals.record_unrecognised(&call(), reason, now());
                if is_account_error {
                    let retry_after = outcome.retry_after().unwrap_or_default();
                    return Outcome::Throttled { retry_after, scope: ThrottleScope::Sender, reason: reason.clone() };
                }
            }
            _ => {}
        }
        outcome
    }
}
