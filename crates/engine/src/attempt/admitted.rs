//! The checks that can stop an attempt before its call: admission, the provider's circuit and the retry budget.

use belfry_domain::admission::AdmissionVerdict;
use belfry_domain::delivery::{DeferReason, ParkReason};
use belfry_domain::{Delivery, DeliveryEvent};

use super::Attempt;
use crate::consent::BatchConsent;
use crate::health::CallAllowance;

pub(crate) const OPEN_CIRCUIT_RETRY_DELAY: std::time::Duration = std::time::Duration::from_secs(1);
/// Retry delay when suppressions and preferences cannot be read.
const CONSENT_RETRY_DELAY: std::time::Duration = std::time::Duration::from_secs(1);

impl Attempt<'_> {
    /// Returns the event to settle if no call should be made now: admission failed, or the delivery is a digest item
    /// and its digest is sent instead.
    pub(super) async fn check_admission_and_digest(
        &self,
        delivery: &Delivery,
        consents: &BatchConsent,
    ) -> Option<DeliveryEvent> {
        let blocking_event =
            if delivery.merging_into().is_none() { self.check_admission(delivery, consents) } else { None };
        if blocking_event.is_some() {
            return blocking_event;
        }
        if let Some(membership) = delivery.pending_digest() {
            return Some(Box::pin(self.rejoin_digest_slot(delivery, membership.slot)).await);
        }
        if self.has_version()
            && let Err(event) = Box::pin(self.check_newer_versions(delivery)).await
        {
            return Some(event);
        }
        if self.may_have_lost_recipient(delivery) { Box::pin(self.check_removals(delivery)).await.err() } else { None }
    }

    /// Returns the event to settle if the data read with the claim forbids a call now.
    fn check_admission(&self, delivery: &Delivery, consents: &BatchConsent) -> Option<DeliveryEvent> {
        let Some(consent) = consents.get(delivery.id) else {
            let delay = consents.error(delivery.id).and_then(|error| self.engine.yield_if_newer(self.claim, error));
            return Some(self.engine.defer_for(delay.unwrap_or(CONSENT_RETRY_DELAY), DeferReason::Retry));
        };
        match self.admission_verdict(delivery, consent) {
            AdmissionVerdict::Call if self.is_idempotency_window_over(delivery) => {
                return Some(DeliveryEvent::Parked(ParkReason::MayHaveArrived));
            }
            AdmissionVerdict::Call => {}
            AdmissionVerdict::Expire if delivery.parks_on_expiry(&self.claim.notification, self.class) => {
                return Some(DeliveryEvent::Parked(ParkReason::EndpointFailing));
            }
            verdict => return Some(DeliveryEvent::Admitted(verdict)),
        }
        if self.claim.may_be_outdated {
            return Some(self.defer_with_backoff(delivery, std::time::Duration::ZERO, DeferReason::Retry));
        }
        let (health, now) = (&self.engine.health, self.engine.deps.clock.monotonic());
        if let CallAllowance::Blocked { .. } = health.allowance(&delivery.lane.provider, now) {
            // Claimed before the circuit opened. Defer only briefly: nothing is claimed while the circuit is open
            // anyway, and it closes early if the provider is reconfigured.
            return Some(self.engine.defer_for(OPEN_CIRCUIT_RETRY_DELAY, DeferReason::Breaker));
        }
        self.retry_after_deferral(delivery)
    }

    /// Returns a deferral if a retry-after delay is still in effect for this address.
    pub(crate) fn retry_after_deferral(&self, delivery: &Delivery) -> Option<DeliveryEvent> {
        let now = self.engine.deps.clock.monotonic();
        let remaining_delay = self.engine.tokens.remaining_delay(&delivery.lane.provider, &delivery.address_hash, now);
        remaining_delay.map(|delay| self.engine.defer_for(delay, DeferReason::Pace))
    }

    /// Counts the upcoming call in the retry budget, or returns a deferral if the budget is exhausted. Must run right
    /// before the call: a delivery deferred for another reason must neither count as traffic nor consume the budget.
    pub(super) fn charge_retry_budget(&self, delivery: &Delivery) -> Option<DeliveryEvent> {
        let (health, now) = (&self.engine.health, self.engine.deps.clock.monotonic());
        if delivery.is_new_to_provider() {
            health.record_first_attempt(&delivery.lane, now);
        } else if !self.class.budget_exempt && !health.try_acquire_retry(&delivery.lane, now) {
            let wait = belfry_domain::retry::backoff(&self.class.retry, 1, None, self.engine.deps.rng.jitter());
            return Some(self.engine.defer_for(wait.max(std::time::Duration::from_millis(100)), DeferReason::Budget));
        }
        None
    }
}
