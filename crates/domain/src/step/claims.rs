//! Claims that end without an outcome, because they were released or their lease expired.

use super::{StepError, StepTelemetry, TransitionBuilder};
use crate::delivery::{ParkReason, State};
use crate::outcome::{Outcome, OutcomeKind, Reason, ReasonCode};
use crate::timeline::{ClaimRef, TimelineEvent};

/// A delivery is parked as poison after this many lease expiries while it was the worker's only claim.
pub const POISON_THRESHOLD: u32 = 3;

impl TransitionBuilder<'_> {
    pub(super) fn on_released(&mut self) -> Result<(), StepError> {
        self.require_sending()?;
        if !self.apply_pending_stop() {
            self.updated.marked_attempted = false;
            self.requeue();
        }
        Ok(())
    }

    pub(super) fn on_lease_expired(&mut self, claim: ClaimRef, was_alone: bool) -> Result<(), StepError> {
        self.require_sending()?;
        let was_attempted = std::mem::take(&mut self.updated.marked_attempted);
        // No call is made while the delivery waits for a digest or for its escalation stage.
        let may_have_sent = was_attempted
            || !self.class.is_at_most_once()
                && self.updated.pending_digest().is_none()
                && !self.updated.awaits_escalation();
        self.updated.expired_leases += 1;
        self.updated.expired_leases_alone += u32::from(was_alone);
        self.updated.timeline.push(self.context.now, TimelineEvent::LeaseExpired { claim, may_have_sent });
        self.telemetry.push(StepTelemetry::LeaseExpired { may_have_sent });
        if may_have_sent {
            self.mark_maybe_sent();
            self.updated.last_reason = Some(Reason::new(ReasonCode::WorkerDied));
            self.telemetry.push(StepTelemetry::UnknownOutcome { reason: ReasonCode::WorkerDied });
        }
        if was_attempted {
            self.end(State::Unknown);
        } else if self.apply_pending_stop() {
        } else if self.updated.expired_leases_alone >= POISON_THRESHOLD {
            self.end(State::Parked { reason: ParkReason::Poison });
        } else {
            self.requeue();
        }
        Ok(())
    }

    /// Records the outcome from a worker that lost its claim. That worker cannot settle the delivery, but its call did
    /// happen, so an acceptance is applied if no other worker holds the delivery.
    pub(super) fn on_stale_outcome(&mut self, send: u32, claim: ClaimRef, outcome: &Outcome) {
        let kind = outcome.kind();
        let reason = outcome.reason().clone();
        self.updated.timeline.push(self.context.now, TimelineEvent::StaleReport { claim, outcome: kind, reason });
        self.telemetry.push(StepTelemetry::StaleReport { outcome: kind });
        self.updated.possibly_reached |= matches!(kind, OutcomeKind::Accepted | OutcomeKind::Unknown);
        let is_unresolved =
            self.updated.state.is_waiting() || matches!(self.updated.state, State::Unknown | State::Parked { .. });
        match outcome {
            // A later report says that this message did not arrive.
            Outcome::Accepted { provider_ref: Some(id), .. } if self.updated.failure_report(id).is_some() => {}
            // An earlier send's acceptance says nothing about the current one.
            Outcome::Accepted { provider_ref, .. } if is_unresolved && send == self.updated.send => {
                self.on_accepted(provider_ref.clone())
            }
            _ => {}
        }
    }
}
