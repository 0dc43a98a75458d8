//! The initial state of a delivery that replaces one which the store has lost.

use super::{Delivery, State};
use crate::Class;
use crate::outcome::{Reason, ReasonCode};
use crate::time::UnixMs;
use crate::timeline::TimelineEvent;

impl Delivery {
    /// Makes a new, unstored delivery stand in for one that was accepted at `accepted_at` and may have been sent. It
    /// gets the original's due time, so that a post-restore hold covers it.
    pub fn replace_lost(&mut self, class: &Class, accepted_at: UnixMs) {
        // The original was not due yet either.
        if matches!(self.state, State::Scheduled { .. }) && self.escalation_stage.is_none() {
            return;
        }
        let age = self.created_at.since(accepted_at);
        self.due_at = self.due_at.minus(age);
        if self.expires_at == self.created_at.plus(class.expiry) {
            self.expires_at = self.expires_at.minus(age);
        }
        self.maybe_sent = true;
        self.first_unknown_at = Some(accepted_at);
        self.last_reason = Some(Reason::new(ReasonCode::RecordLost));
        if class.is_at_most_once() {
            self.state = State::Unknown;
            self.ended_at = Some(self.created_at);
            self.timeline.push(self.created_at, TimelineEvent::Ended { state: self.state.name() });
        }
    }
}
