//! Writes that any node may make without a claim: ending a held delivery at its expiry, and reclaiming an expired lease.
//! Exactly one node must report such a write, because nobody looks at an ended delivery again.

use std::time::Duration;

use belfry_core::observe::misses::CONFIRMATION_DELAYS_MS;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::WriteResult;
use belfry_domain::{Class, Delivery, DeliveryEvent, Notification, StepContext, Transition, step};

use crate::EngineState;

/// A transition, with the store's request that writes it.
pub(super) struct UnclaimedWrite<'a, R> {
    pub request: R,
    pub transition: Transition,
    pub notification: Option<&'a Notification>,
}

impl EngineState {
    /// Returns `None` if the event does not apply to the delivery's state.
    pub(super) fn unclaimed_step(
        &self,
        delivery: &Delivery,
        class: &Class,
        event: DeliveryEvent,
        context: StepContext,
    ) -> Option<Transition> {
        let mut transition = step(delivery, class, event, context).ok()?;
        transition.make_unique(context.jitter);
        Some(transition)
    }

    /// Sends the requests with `write`, and reports those that are stored. A write that causes a miss is repeated if its
    /// result is unknown, and the store answers `Done` if it was applied.
    pub(super) async fn write_unclaimed<R: Clone, F: Future<Output = Result<Vec<WriteResult>, StoreError>>>(
        &self,
        mut writes: Vec<UnclaimedWrite<'_, R>>,
        write: impl Fn(Vec<R>) -> F,
    ) -> Result<(), StoreError> {
        let mut delays_ms = CONFIRMATION_DELAYS_MS.into_iter();
        loop {
            let reply = write(writes.iter().map(|pending| pending.request.clone()).collect()).await;
            for (index, pending) in std::mem::take(&mut writes).into_iter().enumerate() {
                match reply.as_ref().ok().and_then(|results| results.get(index)) {
                    Some(WriteResult::Done) => self.report_transition(pending.transition, pending.notification),
                    Some(WriteResult::Unavailable) | None if pending.transition.miss.is_some() => writes.push(pending),
                    _ => {}
                }
            }
            match delays_ms.next() {
                Some(delay_ms) if !writes.is_empty() => self.sleep(Duration::from_millis(delay_ms)).await,
                _ => return reply.map(drop),
            }
        }
    }

    /// Counts and logs a transition that the store has confirmed.
    pub(super) fn report_transition(&self, transition: Transition, notification: Option<&Notification>) {
        self.deps.telemetry.count_stages(&transition.next, (&transition).into(), notification);
        self.emit_transition_events(&transition.next, transition.telemetry);
    }
}
