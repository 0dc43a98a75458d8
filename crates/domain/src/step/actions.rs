//! The transitions that reopen or resolve a delivery that has ended: an operator's actions, and Belfry's own redrive.

use super::{StepError, TransitionBuilder};
use crate::action::{Action, ActionRequest};
use crate::delivery::{ManualResolution, State};
use crate::outcome::{Reason, ReasonCode};
use crate::timeline::{Resolution, TimelineEvent};

/// Maximum number of operator actions stored per delivery.
const MAX_STORED_ACTIONS: usize = 8;
/// The actor recorded when Belfry itself redrives a delivery whose token was wrongly rejected.
const SYSTEM_ACTOR: &str = "belfry";

impl TransitionBuilder<'_> {
    /// Recognises a duplicate action, rejects a different action under the same key, and records a new one.
    pub(super) fn record_action(&mut self, action: &Action) -> Result<(), StepError> {
        if let Some(previous_action) = self.updated.actions.iter().find(|stored_action| stored_action.key == action.key)
        {
            let differing_fields = previous_action.request.differing_fields(&action.request);
            let key_reused_error =
                StepError::KeyReused { action_name: previous_action.request.name(), differing_fields };
            return Err(if differing_fields.is_empty() { StepError::Duplicate } else { key_reused_error });
        }
        if self.updated.actions.len() == MAX_STORED_ACTIONS {
            self.updated.actions.remove(0);
        }
        self.updated.actions.push(action.clone());
        Ok(())
    }

    pub(super) fn on_operator_action(&mut self, actor: String, action: Action) -> Result<(), StepError> {
        self.record_action(&action)?;
        match action.request {
            ActionRequest::Redrive { after_send } => self.redrive(actor, after_send),
            ActionRequest::SendAgain { after_send } => self.send_again(actor, after_send),
            ActionRequest::Resolve { resolution, reason } => self.resolve(actor, resolution, reason),
        }
    }

    /// Queues an ended delivery again, with reset counters and an extended expiry.
    pub(super) fn reopen(&mut self) {
        self.updated.attempts = 0;
        self.updated.unknown_outcomes = 0;
        self.updated.expired_leases = 0;
        self.updated.expired_leases_alone = 0;
        self.updated.marked_attempted = false;
        self.updated.stop_request = None;
        self.updated.ended_at = None;
        self.updated.receipt_until = None;
        self.updated.manual_resolution = None;
        // The previous attempt's reason does not explain anything that happens from now on.
        self.updated.last_reason = None;
        let new_expiry = self.context.now.plus(self.class.expiry);
        self.updated.expires_at = self.updated.expires_at.max(new_expiry);
        self.queue_now();
    }

    fn redrive(&mut self, actor: String, after_send: u32) -> Result<(), StepError> {
        if self.updated.send != after_send {
            return Err(StepError::OutdatedSend { current_send: self.updated.send });
        }
        // Only `send_again` overrides a cancellation.
        if !matches!(self.updated.state, State::Failed | State::Parked { .. }) || self.updated.stop_request.is_some() {
            return Err(self.invalid_state());
        }
        self.updated.timeline.push(self.context.now, TimelineEvent::Redriven { actor });
        self.reopen();
        Ok(())
    }

    /// Requeues a delivery whose token was wrongly rejected, keeping its original expiry.
    pub(super) fn on_token_rejection_reverted(&mut self) -> Result<(), StepError> {
        // A stop request also prevents this automatic requeue.
        if !self.may_requeue_after_token_rejection() || self.updated.stop_request.is_some() {
            return Err(self.invalid_state());
        }
        let expires_at = self.updated.expires_at;
        self.updated.timeline.push(self.context.now, TimelineEvent::Redriven { actor: SYSTEM_ACTOR.into() });
        self.reopen();
        self.updated.expires_at = expires_at;
        Ok(())
    }

    /// Whether the delivery failed because its token was rejected, and this send has not yet been requeued
    /// automatically. A token that is rejected again after others were accepted really is bad.
    fn may_requeue_after_token_rejection(&self) -> bool {
        let is_token_rejection = |reason: &Reason| matches!(reason.code, ReasonCode::BadToken | ReasonCode::WrongApp);
        let is_automatic_redrive =
            |event: &TimelineEvent| matches!(event, TimelineEvent::Redriven { actor } if actor == SYSTEM_ACTOR);
        self.updated.state == State::Failed
            && self.updated.manual_resolution.is_none()
            && self.updated.last_reason.as_ref().is_some_and(is_token_rejection)
            && !self
                .updated
                .timeline
                .entries_for_send(self.updated.send)
                .iter()
                .any(|entry| is_automatic_redrive(&entry.event))
    }

    fn send_again(&mut self, actor: String, after_send: u32) -> Result<(), StepError> {
        if self.updated.send != after_send {
            return Err(StepError::OutdatedSend { current_send: self.updated.send });
        }
        // The current send is still in progress; a new one would race it.
        if self.updated.state.is_waiting() || matches!(self.updated.state, State::Sending { .. }) {
            return Err(self.invalid_state());
        }
        self.updated.send += 1;
        self.updated.possibly_reached |= self.updated.maybe_sent;
        self.updated.maybe_sent = false;
        self.updated.possibly_duplicated = false;
        self.updated.first_unknown_at = None;
        self.updated.provider_ref = None;
        self.updated.timeline.push(self.context.now, TimelineEvent::SentAgain { actor, send: self.updated.send });
        self.reopen();
        Ok(())
    }

    fn resolve(&mut self, actor: String, resolution: Resolution, reason: String) -> Result<(), StepError> {
        if !matches!(self.updated.state, State::Unknown | State::Parked { .. }) {
            return Err(self.invalid_state());
        }
        self.updated.possibly_reached |= resolution == Resolution::Delivered;
        let manual_resolution = ManualResolution { resolved_by: actor.clone(), reason: reason.clone() };
        self.updated.timeline.push(self.context.now, TimelineEvent::Resolved { actor, to: resolution, reason });
        self.updated.ended_at = None;
        self.end(match resolution {
            Resolution::Delivered => State::Delivered,
            Resolution::Failed => State::Failed,
        });
        self.updated.manual_resolution = Some(manual_resolution);
        Ok(())
    }
}
