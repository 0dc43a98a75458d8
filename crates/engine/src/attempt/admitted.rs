//! The first stage of an attempt: waits for its turn, and checks everything that needs no rendered message.

use std::sync::Arc;

use belfry_core::ports::clock::MonotonicTime;
use belfry_domain::admission::AdmissionVerdict;
use belfry_domain::delivery::{DeferReason, ParkReason, StopRequest};
use belfry_domain::{Delivery, DeliveryEvent};

use super::Attempt;
use super::call_permit::CallPermit;
use crate::consent::{BatchConsent, Claimed, ConsentLookup};
use crate::health::{CallAllowance, OPEN_CIRCUIT_RETRY_DELAY};
use crate::{admission, claim_durability, digests, removals, unknown_outcomes};

/// A delivery that may be sent now, by the provider that it has.
pub(super) struct Admitted {
    pub consents: Arc<BatchConsent>,
    pub admitted_at: MonotonicTime,
    pub permit: CallPermit,
}

impl Admitted {
    pub async fn new(
        attempt: &Attempt<'_>,
        delivery: &Delivery,
        claimed_when: Claimed,
        consent: ConsentLookup,
    ) -> Result<Self, DeliveryEvent> {
        let &Attempt { engine, claim, class, .. } = attempt;
        attempt.require_provider_in(&attempt.peers)?;
        // Both waits come before the call slot is taken, so that the provider is not idle during them.
        if claim.awaits_durability
            && !class.is_at_most_once()
            && !Box::pin(claim_durability::wait_until_durable(engine, attempt.lease)).await
        {
            return Err(DeliveryEvent::Released);
        }
        let consents = consent.await;
        let may_fail_over =
            attempt.lane_has_peers && delivery.pending_digest().is_none() && attempt.is_admitted(delivery, &consents);
        let trial_slot = if may_fail_over { attempt.failover(delivery, &consents).check_before_call()? } else { None };

        let permit = CallPermit::wait(attempt, claimed_when, trial_slot).await?;
        if *engine.abort_calls.borrow() {
            // Shutdown aborted all calls before this attempt got a slot.
            return Err(DeliveryEvent::Released);
        }

        let admitted_at = engine.deps.clock.monotonic();
        if delivery.merging_into().is_none() {
            match admission::decide(engine, attempt.candidate(delivery), class, &consents).await {
                Ok(None) => check_call(attempt, delivery)?,
                Ok(Some(DeliveryEvent::AddressChanged(change))) => {
                    return Err(Box::pin(removals::with_content_hash(engine, claim, change)).await?);
                }
                Ok(Some(event)) => return Err(event),
                Err(error) => return Err(engine.defer_for_unreadable("read", error)),
            }
        }
        if let Some(membership) = delivery.pending_digest() {
            // A digest item is never sent itself, so put it back into its digest.
            return Err(Box::pin(digests::rejoin_slot(engine, claim, membership.slot)).await);
        }
        Ok(Self { consents, admitted_at, permit })
    }
}

/// Checks that the message, which is wanted, can go to this provider now.
fn check_call(attempt: &Attempt<'_>, delivery: &Delivery) -> Result<(), DeliveryEvent> {
    let &Attempt { engine, claim, class, provider, .. } = attempt;
    if has_void_code(attempt) {
        let reason = "the store has lost writes, so the code may have been used".into();
        let stop_request = StopRequest::Cancel { cancelled_by: "belfry".into(), reason };
        return Err(DeliveryEvent::Admitted(AdmissionVerdict::Stop(stop_request)));
    }
    // Checked now rather than when the retry was planned, because a pause or an outage may have intervened.
    if delivery.needs_provider_deduplication(class)
        && unknown_outcomes::idempotency_window_end(provider, &claim.notification, delivery)
            .is_some_and(|end| engine.deps.clock.now() >= end)
    {
        return Err(DeliveryEvent::Parked(ParkReason::MayHaveArrived));
    }
    let allowance = engine.health.allowance(&delivery.lane.provider, engine.deps.clock.monotonic());
    if matches!(allowance, CallAllowance::Blocked { .. }) {
        // Claimed before the circuit opened. Defer only briefly: nothing is claimed while the circuit is open anyway,
        // and it closes early if the provider is reconfigured.
        return Err(engine.defer_for(OPEN_CIRCUIT_RETRY_DELAY, DeferReason::Breaker));
    }
    engine.check_retry_after(delivery)
}

/// Whether the message has a login code from before the live store last went back.
fn has_void_code(&Attempt { engine, claim, .. }: &Attempt<'_>) -> bool {
    let deps = &engine.deps;
    deps.loss_gate.last_loss().is_some_and(|loss| loss.affects(claim.notification.created_at, deps.clock.now()))
        && claim.inputs.as_ref().is_some_and(|inputs| deps.renderer.contains_login_code(inputs))
}
