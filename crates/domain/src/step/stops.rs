//! The transitions that stop a delivery. A delivery that cannot end at once keeps the request, so that nothing sends it
//! later.

use super::{StepError, TransitionBuilder};
use crate::delivery::{State, StopRequest};
use crate::timeline::TimelineEvent;

impl TransitionBuilder<'_> {
    pub(super) fn end_as_stopped(&mut self, stop_request: &StopRequest) {
        self.end(match stop_request {
            StopRequest::Cancel { .. } | StopRequest::MergeIntoDigest { .. } | StopRequest::Unneeded => {
                State::Cancelled
            }
            StopRequest::Supersede { .. } => State::Superseded,
        });
    }

    /// Ends the delivery if a stop was requested meanwhile; returns whether it did.
    pub(super) fn apply_pending_stop(&mut self) -> bool {
        let Some(stop_request) = self.updated.stop_request.clone().filter(|_| self.updated.merging_into().is_none())
        else {
            return false;
        };
        self.end_as_stopped(&stop_request);
        true
    }

    pub(super) fn on_stop_requested(&mut self, stop_request: StopRequest) -> Result<(), StepError> {
        if self.updated.stop_request.is_some() {
            return Err(StepError::Duplicate);
        }
        if let StopRequest::Cancel { cancelled_by: actor, reason } = &stop_request {
            let timeline_event = TimelineEvent::StopRequested { actor: actor.clone(), reason: reason.clone() };
            self.updated.timeline.push(self.context.now, timeline_event);
        }
        self.updated.stop_request = Some(stop_request);
        match self.updated.state {
            // If a digest may already include the item, the request takes effect only if the merge is aborted.
            State::Scheduled { .. } | State::Queued | State::Deferred { .. } => {
                self.apply_pending_stop();
                Ok(())
            }
            // A worker applies the request when it settles its claim. A dead letter keeps it against a redrive or a
            // replay, and so does an unknown outcome, which an operator may resolve as failed.
            State::Sending { .. } | State::Failed | State::Parked { .. } | State::Expired | State::Unknown => Ok(()),
            // The provider may still report that it did not arrive, which leads to a retry or a dead letter.
            State::Accepted if !self.updated.has_ended() => Ok(()),
            State::Accepted
            | State::Delivered
            | State::Bounced
            | State::Suppressed
            | State::Cancelled
            | State::Superseded => Err(self.invalid_state()),
        }
    }
}
