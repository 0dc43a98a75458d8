//! The first stage of an attempt: waits for its turn, and checks everything that needs no rendered message.

use std::sync::Arc;
use std::time::Duration;

use belfry_core::policy::removals::Removals;
use belfry_core::ports::clock::MonotonicTime;
use belfry_domain::admission::AdmissionVerdict;
use belfry_domain::delivery::{DeferReason, ParkReason, StopRequest};
use belfry_domain::suppression::SuppressionKind;
use belfry_domain::{Delivery, DeliveryEvent};

use super::Attempt;
use super::turn::Turn;
use crate::calls::CallSlot;
use crate::consent::{BatchConsent, Claimed, ConsentLookup};
use crate::deferrals::STORE_RETRY_DELAY;
use crate::health::{CallAllowance, OPEN_CIRCUIT_RETRY_DELAY};
use crate::{claim_durability, collapse, digests, removals, unknown_outcomes};

/// A delivery that may be sent now, by the provider that it has.
pub(super) struct Admitted {
    pub consents: Arc<BatchConsent>,
    pub admitted_at: MonotonicTime,
    /// An attempt that writes before its call takes this only afterwards, so that the provider is not idle meanwhile.
    pub call_slot: Option<CallSlot>,
    pub turn: Turn,
    /// Held if the call is the trial of an open circuit.
    _trial_slot: Option<CallSlot>,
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

        let turn = Turn::wait(attempt, claimed_when).await?;
        let call_slot = if attempt.writes_before_call() { None } else { Some(attempt.acquire_call_slot().await) };
        if *engine.abort_calls.borrow() {
            // Shutdown aborted all calls before this attempt got a slot.
            return Err(DeliveryEvent::Released);
        }

        let admitted_at = engine.deps.clock.monotonic();
        if delivery.merging_into().is_none()
            && let Err(refusal) = check_admission(attempt, delivery, &consents)
        {
            // A suppression of the old address does not stop a message that follows the profile.
            if is_address_suppression(&refusal)
                && let Err(event @ (DeliveryEvent::AddressChanged(_) | DeliveryEvent::Deferred { .. })) =
                    check_removals(attempt, &consents).await
            {
                return Err(event);
            }
            return Err(refusal);
        }
        if let Some(membership) = delivery.pending_digest() {
            // Its digest is sent instead.
            return Err(Box::pin(digests::rejoin_slot(engine, claim, membership.slot)).await);
        }
        if collapse::has_version(claim) {
            Box::pin(collapse::check_newer_versions(engine, claim, delivery)).await?;
        }
        check_removals(attempt, &consents).await?;
        Ok(Self { consents, admitted_at, call_slot, turn, _trial_slot: trial_slot })
    }
}

fn is_address_suppression(event: &DeliveryEvent) -> bool {
    matches!(event, DeliveryEvent::Admitted(AdmissionVerdict::Suppress(reason))
        if SuppressionKind::ALL.iter().any(|kind| kind.reason_code() == reason.code))
}

async fn check_removals(attempt: &Attempt<'_>, consents: &BatchConsent) -> Result<(), DeliveryEvent> {
    let &Attempt { engine, claim, .. } = attempt;
    match consents.removals(claim.delivery.id) {
        Some(Ok(removals)) => Box::pin(removals::check(engine, claim, removals)).await,
        Some(Err(error)) => Err(engine.defer_for_unreadable(claim, "read", error.clone())),
        None if removals::lacks_address(claim) => Box::pin(removals::check(engine, claim, &Removals::default())).await,
        None => Ok(()),
    }
}

/// Checks that the data read with the claim and the provider's circuit allow a call now.
fn check_admission(attempt: &Attempt<'_>, delivery: &Delivery, consents: &BatchConsent) -> Result<(), DeliveryEvent> {
    let &Attempt { engine, claim, class, provider, .. } = attempt;
    let Some(consent) = consents.get(delivery.id) else {
        let delay = consents.error(delivery.id).and_then(|error| engine.yield_if_newer(claim, error));
        return Err(engine.defer_for(delay.unwrap_or(STORE_RETRY_DELAY), DeferReason::Retry));
    };
    match attempt.admission_verdict(delivery, consent) {
        AdmissionVerdict::Call => {}
        AdmissionVerdict::Expire if delivery.parks_on_expiry(&claim.notification, class) => {
            return Err(DeliveryEvent::Parked(ParkReason::EndpointFailing));
        }
        verdict => return Err(DeliveryEvent::Admitted(verdict)),
    }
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
    if claim.may_be_outdated {
        return Err(engine.defer_with_backoff(delivery, Duration::ZERO, DeferReason::Retry));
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
