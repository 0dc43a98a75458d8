//! Everything that an attempt waits for before its call: its turn within its [page](crate::pages), and a call slot.

use belfry_domain::{DeliveryEvent, Priority};

use super::Attempt;
use super::pre_send_check::RECHECK_AFTER;
use crate::batcher::BatchDelay;
use crate::calls::{CallSlot, SlotLimit};
use crate::consent::Claimed;
use crate::pages::ClaimLimits;
use crate::stop_checks::StopCheck;

/// Held from shortly before the call until it has ended.
pub(super) struct CallPermit {
    /// An attempt that writes before its call takes this only afterwards, so that the provider is not idle meanwhile.
    call_slot: Option<CallSlot>,
    turn: Option<CallSlot>,
    /// Held if the call is the trial of an open circuit.
    _trial: Option<CallSlot>,
    priority: Priority,
}

impl CallPermit {
    /// # Errors
    /// The event that releases the claim, if it has waited too long for its turn or may have been stopped meanwhile.
    pub async fn wait(
        attempt: &Attempt<'_>,
        claimed_when: Claimed,
        trial: Option<CallSlot>,
    ) -> Result<Self, DeliveryEvent> {
        let &Attempt { engine, claim, class, .. } = attempt;
        let turn = wait_for_turn(attempt, claimed_when).await?;
        // The mark of an at-most-once delivery fails if it was stopped, so that needs no check.
        let needs_check = turn.as_ref().is_some_and(CallSlot::is_in_group) && !class.is_at_most_once();
        let mut permit = Self { call_slot: None, turn, _trial: trial, priority: claim.delivery.lane.priority };
        if needs_check {
            let check = Box::pin(engine.stop_checker.write(claim.delivery.id, permit.urgency())).await;
            if check != Some(StopCheck::NotStopped) {
                return Err(DeliveryEvent::Released);
            }
        }
        if !attempt.writes_before_call() {
            permit.wait_for_call_slot(attempt).await;
        }
        Ok(permit)
    }

    /// Takes a call slot, unless the attempt already has one. The wait needs no timeout, because the calls that hold
    /// the slots have one.
    pub async fn wait_for_call_slot(&mut self, &Attempt { engine, claim, provider, .. }: &Attempt<'_>) {
        if self.call_slot.is_none() {
            let limit = SlotLimit::Shared(provider.concurrency);
            self.call_slot = Some(engine.call_slots.acquire(&claim.delivery.lane, limit).await);
        }
    }

    /// Returns the urgency of the store call that precedes the provider call. Turns that began together share that call,
    /// which starts once the last of them asks for it.
    pub fn urgency(&mut self) -> BatchDelay {
        let is_last = self.turn.as_mut().is_none_or(CallSlot::leave_group);
        if is_last || self.priority == Priority::High { BatchDelay::Now } else { BatchDelay::Soon }
    }
}

/// Gives up once what was read with the claim is out of date, because another node or provider may be faster.
async fn wait_for_turn(attempt: &Attempt<'_>, claimed_when: Claimed) -> Result<Option<CallSlot>, DeliveryEvent> {
    let &Attempt { engine, claim, provider, lease, .. } = attempt;
    let lane = &claim.delivery.lane;
    let turns = match (attempt.writes_before_call(), claimed_when) {
        (true, _) => &engine.write_turns,
        (false, Claimed::AfterWaiting) => &engine.turns,
        // It is not part of a page.
        (false, Claimed::AtAccept) => return Ok(None),
    };
    let average_call = engine.call_slots.average_duration(&lane.provider);
    let limit = ClaimLimits::new(provider.concurrency, average_call).turn_limit(attempt.writes_before_call());
    tokio::select! {
        biased;
        turn = turns.acquire(lane, limit) => Ok(Some(turn)),
        () = async { engine.deps.clock.sleep_until(lease.requested_at + RECHECK_AFTER).await } => {
            // If no call ended during the wait, the provider hangs. Record the wait as a call's duration, so that the
            // next page of claims is smaller. Otherwise the slots only went to a higher priority.
            if engine.call_slots.average_duration(&lane.provider) == average_call {
                engine.call_slots.record_duration(&lane.provider, RECHECK_AFTER);
            }
            Err(DeliveryEvent::Released)
        }
    }
}
