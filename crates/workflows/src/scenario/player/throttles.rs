//! Takes and frees the slots of throttles as a server does.

use belfry_domain::UnixMs;
use belfry_domain::workflow::{ActionResult, ReserveThrottle, RunEnd, RunId, StepOutcome};

use super::{Player, Run};

/// A run that a throttle has let through.
pub(super) struct Slot {
    at: UnixMs,
    run_index: usize,
    step: u8,
}

impl Player<'_> {
    pub(super) fn throttle(&mut self, run_index: usize, throttle: ReserveThrottle) {
        let ReserveThrottle { step, ledger_key, limit, window, if_full, overflow_group, .. } = throttle;
        let now = self.now;
        let has_open_batch = overflow_group.is_some_and(|group| self.open_batches.contains_key(&group));
        let slots = self.throttles.entry(ledger_key).or_default();
        slots.retain(|slot| now.since(slot.at) < window);
        let is_under_limit = !has_open_batch && slots.len() < limit as usize;
        slots.extend(is_under_limit.then_some(Slot { at: now, run_index, step }));
        self.runs[run_index].state.apply(if is_under_limit { ActionResult::Reserved } else { if_full }, now);
    }

    pub(super) fn release_replaced_slots(&mut self) {
        let mut throttles = std::mem::take(&mut self.throttles);
        for slots in throttles.values_mut() {
            slots.retain(|slot| {
                let run = &self.runs[slot.run_index];
                let is_replaced = |origin| self.cancelled_origins.get(origin) == Some(&RunEnd::Replaced);
                !run.origins.iter().any(is_replaced) || self.may_send_after(run, slot.step)
            });
        }
        self.throttles = throttles;
    }

    /// Whether a step after `throttle` has sent a message or may still do so, also as part of a batch.
    fn may_send_after(&self, run: &Run<'_>, throttle: u8) -> bool {
        let is_cancelled = run.origins.iter().all(|origin| self.cancelled_origins.contains_key(origin));
        let was_handed_on = run.state.records.last().is_some_and(|record| record.outcome == StepOutcome::HandedOn);
        if !is_cancelled || was_handed_on || run.state.sends().any(|step| step > throttle) {
            return true;
        }
        let merged_into = run.state.batch().filter(|_| run.state.end() == Some(RunEnd::Merged)).map(RunId::from_batch);
        let continuation = merged_into.and_then(|id| self.runs.iter().find(|other| other.id == id));
        continuation.is_some_and(|continuation| self.may_send_after(continuation, throttle))
    }
}
