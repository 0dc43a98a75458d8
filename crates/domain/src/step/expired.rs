//! The transitions that end an unclaimed delivery at its expiry, and that requeue an expired one.

use super::{ExpiryAction, StepError, TransitionBuilder};
use crate::action::Action;
use crate::delivery::{ParkReason, State};
use crate::time::UnixMs;
use crate::timeline::TimelineEvent;

impl TransitionBuilder<'_> {
    pub(super) fn on_expiry_passed(&mut self, action: ExpiryAction) -> Result<(), StepError> {
        // A digest may already include an item that is being merged.
        if !self.updated.state.is_waiting()
            || self.context.now < self.updated.expires_at
            || self.updated.merging_into().is_some()
        {
            return Err(self.invalid_state());
        }
        match action {
            ExpiryAction::Expire { held_by } => {
                if let Some(reason) = held_by {
                    self.updated.timeline.push_deferral(self.context.now, self.updated.expires_at, reason, None);
                }
                self.end(State::Expired);
            }
            ExpiryAction::Park => self.end(State::Parked { reason: ParkReason::EndpointFailing }),
            ExpiryAction::Stop(stop_request) => self.on_stop_requested(stop_request)?,
            ExpiryAction::Suppress(reason) => self.suppress(reason),
            ExpiryAction::Extend { expires_at } => self.updated.expires_at = expires_at,
        }
        Ok(())
    }

    /// Checks again what a redrive's preview has checked, because a cancellation or a late outcome may arrive in between.
    pub(super) fn on_expired_redriven(
        &mut self,
        actor: String,
        action: &Action,
        deadline: Option<UnixMs>,
    ) -> Result<(), StepError> {
        self.record_action(action)?;
        let risks_duplicate = self.class.is_at_most_once() && self.updated.may_have_arrived();
        if self.updated.state != State::Expired || self.updated.stop_request.is_some() || risks_duplicate {
            return Err(self.invalid_state());
        }
        // Its digest has closed, so it is sent individually.
        self.updated.digest_membership = None;
        self.updated.timeline.push(self.context.now, TimelineEvent::Redriven { actor });
        self.reopen();
        if let Some(deadline) = deadline {
            self.updated.expires_at = self.updated.expires_at.min(deadline);
        }
        Ok(())
    }
}
