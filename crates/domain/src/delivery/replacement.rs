//! The initial state of a delivery that replaces one which the store has lost.

use std::time::Duration;

use super::{Delivery, State};
use crate::Class;
use crate::outcome::{Reason, ReasonCode};
use crate::time::UnixMs;
use crate::timeline::TimelineEvent;

/// How long before its recorded time the original can have been sent: a step is timed after its accept, or at its retry.
const RECORDING_MARGIN: Duration = Duration::from_secs(120);

impl Delivery {
    /// Makes a new, unstored delivery stand in for one that came due at `due_at` and may have been sent. It gets the
    /// original's due time, so that a post-restore hold covers it.
    pub fn replace_lost(&mut self, class: &Class, due_at: UnixMs, earliest_call: UnixMs) {
        let age = self.created_at.since(due_at);
        self.due_at = self.due_at.minus(age);
        if self.expires_at == self.created_at.plus(class.expiry) {
            self.expires_at = self.expires_at.minus(age);
        }
        // A later stage still waits for the earlier ones, and is marked when it starts.
        self.maybe_sent = class.is_at_most_once() || self.escalation_stage.is_none();
        self.first_unknown_at = Some(earliest_call.min(self.created_at).minus(RECORDING_MARGIN));
        self.last_reason = Some(Reason::new(ReasonCode::RecordLost));
        if class.is_at_most_once() {
            self.state = State::Unknown;
            self.ended_at = Some(self.created_at);
            self.timeline.push(self.created_at, TimelineEvent::Ended { state: self.state.name() });
        }
    }

    /// For a replacement, returns the earliest time at which the lost original can have been sent.
    pub(crate) fn earliest_lost_call(&self) -> Option<UnixMs> {
        self.first_unknown_at.filter(|at| at.plus(RECORDING_MARGIN) <= self.created_at)
    }
}
