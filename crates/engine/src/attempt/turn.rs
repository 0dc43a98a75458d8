//! A claim's wait within its [page](crate::pages).

use std::time::Duration;

use belfry_domain::{DeliveryEvent, Priority};

use super::Attempt;
use crate::batcher::Urgency;
use crate::calls::CallSlot;
use crate::consent::Claimed;
use crate::pages::ClaimLimits;
use crate::stop_checks::StopCheck;

/// A claim that still waits this long after it was requested is released. Its consent is out of date, and another node
/// or provider may be faster.
const MAX_WAIT: Duration = Duration::from_secs(1);

/// Held from shortly before the call until it has ended.
pub(super) struct Turn {
    slot: Option<CallSlot>,
    priority: Priority,
}

impl Turn {
    /// # Errors
    /// The event that releases the claim, if it has waited too long or may have been stopped meanwhile.
    pub async fn wait(attempt: &Attempt<'_>, claimed_when: Claimed) -> Result<Self, DeliveryEvent> {
        let &Attempt { engine, claim, class, provider, lease, .. } = attempt;
        let lane = &claim.delivery.lane;
        let turns = match (attempt.writes_before_call(), claimed_when) {
            (true, _) => &engine.write_turns,
            (false, Claimed::AfterWaiting) => &engine.turns,
            // It is not part of a page.
            (false, Claimed::AtAccept) => return Ok(Self { slot: None, priority: lane.priority }),
        };
        let average_call = engine.call_slots.average_duration(&lane.provider);
        let limit = ClaimLimits::new(provider.concurrency, average_call).turn_limit(attempt.writes_before_call());
        let slot = tokio::select! {
            biased;
            slot = turns.acquire(lane, limit) => slot,
            () = async { engine.deps.clock.sleep_until(lease.requested_at + MAX_WAIT).await } => {
                // Calls that hang have no duration yet, so the next page would be as large. If calls have ended
                // meanwhile, the wait was for a higher priority, and says nothing about the provider.
                if engine.call_slots.average_duration(&lane.provider) == average_call {
                    engine.call_slots.record_duration(&lane.provider, MAX_WAIT);
                }
                return Err(DeliveryEvent::Released);
            }
        };
        // The mark of an at-most-once delivery fails if it was stopped, so that needs no check.
        let needs_check = slot.is_in_group() && !class.is_at_most_once();
        let mut turn = Self { slot: Some(slot), priority: lane.priority };
        if needs_check {
            let check = Box::pin(engine.stop_checker.write(claim.delivery.id, turn.urgency())).await;
            if check != Some(StopCheck::NotStopped) {
                return Err(DeliveryEvent::Released);
            }
        }
        Ok(turn)
    }

    /// Returns the urgency of the store call that precedes the provider call. Turns that began together share that call,
    /// which starts once the last of them asks for it.
    pub fn urgency(&mut self) -> Urgency {
        let is_last = self.slot.as_mut().is_none_or(CallSlot::leave_group);
        if is_last || self.priority == Priority::High { Urgency::Now } else { Urgency::Soon }
    }
}
