//! Triggers with `start_at`. Such a trigger is an unfinished fan-out that is not due yet, so it is replaced, cancelled
//! and erased like any other.
//!
//! It may wait for years, so it is not in [`List::unfinished_fan_outs`], which every event, erasure and deletion reads
//! whole. It is in the [`List::waiting_triggers`] of its only recipient, or else in those of everyone and of its cancel
//! key.

use belfry_core::ports::deliveries::Owner;
use belfry_domain::UnixMs;
use belfry_domain::workflow::MAX_TIME_AHEAD;
use belfry_request::fields::FieldProblem;

use super::accept::Triggers;
use super::record::{Phase, TriggerState};
use super::request::TriggerRequest;
use crate::lists::{List, Waiting};
use crate::recovery::verdict::Work;

impl Triggers {
    /// Drops a start that has passed, and returns the problem of one that is too far ahead.
    pub(super) fn check_start(&self, request: &mut TriggerRequest) -> Option<FieldProblem> {
        let now = self.clock.now();
        request.start_at.take_if(|at| *at <= now);
        let is_too_late = request.start_at > Some(now.plus(MAX_TIME_AHEAD));
        is_too_late.then(|| FieldProblem::new("/start_at", "must be at most three years ahead"))
    }
}

/// Returns the lists that have every trigger which has yet to create this person's run. With the list of a cancel key,
/// those with other keys may be missing.
pub(crate) fn fan_out_lists(owner: &Owner, person: &str, cancel_key: Option<List>) -> [List; 3] {
    let shared = cancel_key.map_or(Waiting::Everyone, Waiting::CancelKey);
    let [shared, own] = [shared, Waiting::Person(person)].map(|scope| List::waiting_triggers(owner, scope));
    [List::unfinished_fan_outs(owner), shared, own]
}

impl TriggerState {
    /// Makes a trigger that is about to be stored wait.
    pub(super) fn start_later(&mut self, at: UnixMs, cancel_key: Option<List>) {
        let owner = self.owner();
        let Phase::FanOut(audience) = &mut self.phase else { return };
        self.start_at = Some(at);
        if audience.topics.is_empty() {
            // They exclude nobody, and an erasure would not find them.
            audience.excluded.retain(|id| audience.recipients.contains(id));
        }
        let only_recipient = audience.only_recipient();
        let scopes = match &only_recipient {
            Some(person) => vec![Waiting::Person(person)],
            None => [Waiting::Everyone].into_iter().chain(cancel_key.map(Waiting::CancelKey)).collect(),
        };
        audience.waiting_lists = scopes.into_iter().map(|scope| List::waiting_triggers(&owner, scope).key).collect();
    }

    /// Returns when the runs start, or have started.
    pub(crate) fn started_at(&self) -> UnixMs {
        self.start_at.unwrap_or(self.created_at)
    }

    pub(crate) fn awaits_start(&self, now: UnixMs) -> bool {
        matches!(self.phase, Phase::FanOut(_)) && self.start_at > Some(now)
    }

    /// Postpones the trigger until its start, once its profiles are written and it has replaced the others.
    pub(super) fn postpone_until_start(&mut self) {
        if self.awaits_start(self.due_at) && !self.has_pending_profiles() && self.pending_replacement().is_none() {
            self.due_at = self.started_at();
        }
    }

    pub(crate) fn fan_out_work(&self) -> Work {
        let written_at = self.start_at.and(Some(self.created_at));
        Work { started_at: self.created_at, due_at: self.started_at(), written_at }
    }
}
