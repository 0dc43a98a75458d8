//! Takes one claim from its start until its result is settled, which means written to the store under the claim's fence.
//!
//! | Class | Order | After a crash during the call |
//! |---|---|---|
//! | At least once (`SendThenRecord`) | wait for its turn, admit, prepare, check again, call, settle | Sent again |
//! | At most once (`RecordThenSend`) | wait for its turn, admit, prepare, **mark as attempted**, check again, call, settle | Never sent again |
//!
//! Each stage is a type that holds its slots and reservations until it is dropped: [`Admitted`] (the message may be
//! sent now), [`Prepared`] (it is rendered and addressed) and [`Called`]. A stage that fails returns the event to
//! settle instead of making the call.
//!
//! Hundreds of attempts wait at once, and each future is as large as its largest step. The provider call and rarely
//! used steps are boxed so that the futures do not evict each other from the CPU caches.

mod admitted;
mod call_permit;
mod called;
mod context;
mod pre_send_check;
mod prepared;
mod task;

use belfry_domain::admission::AdmissionVerdict;
use belfry_domain::{DeliveryEvent, SendOrder};

use self::admitted::Admitted;
use self::called::Called;
use self::context::Attempt;
use self::prepared::Prepared;
pub(super) use self::task::{Task, class_for_provider, spawn};
use crate::admission;
use crate::consent::{Claimed, ConsentLookup};
use crate::permits::ClaimPermit;
use crate::settle::{ClaimedDelivery, DeliverySnapshot, NoCall, SharedState};

/// Sends the claim's message if it may be sent, and records the result. The lease is renewed until then.
async fn run(engine: SharedState, Task { claim, claimed_when, consent, lease_guard, mut permit }: Task) {
    let trace = engine.deps.telemetry.tracer().map(|tracer| (tracer, engine.deps.clock.now()));
    let policy = engine.policy();
    let provider = policy.providers.get(&claim.delivery.lane.provider);
    let class = task::class_for_claim(&engine, &policy, &claim);
    let mut claimed = ClaimedDelivery {
        delivery: DeliverySnapshot::Claimed(&claim.delivery),
        notification: Some(&claim.notification),
        token: claim.token,
        class: &class,
        provider,
        is_part_of_backlog: false,
    };

    let result = match Attempt::new(&engine, &policy, &claim, &class, &lease_guard.lease).await {
        Ok(attempt) => send(&attempt, &mut claimed, claimed_when, consent, &mut permit).await,
        // The delivery expired without a provider. Ask for admission anyway, so that one that was opted out of or
        // replaced ends for that reason and raises no alert.
        Err(DeliveryEvent::Admitted(AdmissionVerdict::Expire)) => {
            let decision = Box::pin(admission::decide(&engine, (&*claim).into(), &class, &*consent.await)).await;
            let event = decision.map(|event| event.unwrap_or(DeliveryEvent::Released));
            Err(event.unwrap_or_else(|error| engine.defer_for_unreadable("read", error)).into())
        }
        Err(event) => Err(NoCall::Settle(event)),
    };
    let event = match result {
        // The delivery has a new URL or device. The next claim checks that address's suppressions.
        Err(NoCall::Settle(event @ DeliveryEvent::TokenChanged { .. })) => {
            Box::pin(engine.record_address_change(&mut claimed, event)).await.ok().map(|()| DeliveryEvent::Released)
        }
        Ok(event) | Err(NoCall::Settle(event)) => Some(event),
        Err(NoCall::NothingToSettle) => None,
    };

    // Release the permit so that the provider can take the next call while this result is written.
    let settle_guard = engine.permits.begin_settle();
    claimed.is_part_of_backlog = permit.has_backlog();
    drop(permit);
    let settled_delivery = match event {
        Some(event) => task::record_result(&engine, &claim, claimed, event).await,
        None => None,
    };
    trace.inspect(|(tracer, started_at)| tracer.record_claim(&claim, *started_at, settled_delivery.as_deref()));
    drop((lease_guard, settle_guard));
}

/// Runs the stages up to and including the provider call. Returns the event that records the call.
async fn send(
    attempt: &Attempt<'_>,
    claimed: &mut ClaimedDelivery<'_>,
    claimed_when: Claimed,
    consent: ConsentLookup,
    permit: &mut ClaimPermit,
) -> Result<DeliveryEvent, NoCall> {
    let admitted = Admitted::new(attempt, &claimed.delivery, claimed_when, consent).await?;
    Box::pin(async move {
        let mut prepared = Prepared::new(attempt, admitted, claimed).await?;
        match attempt.class.send_order {
            SendOrder::RecordThenSend => {
                attempt.engine.mark_attempted(claimed, prepared.admitted.permit.urgency()).await?
            }
            SendOrder::SendThenRecord => {}
        }
        // If this check stops the call, settling its event also clears the mark.
        let read_at = prepared.pre_send_check(&claimed.delivery, permit).await?;
        let called = Called::new(&mut prepared, &claimed.delivery, read_at).await;
        Ok(called.into_event().await)
    })
    .await
}
