//! The checks before a call, which can defer, suppress, park or fail a delivery.

use super::{StepError, StepTelemetry, TransitionBuilder};
use crate::admission::AdmissionVerdict;
use crate::delivery::{DeferReason, ParkReason, State, StopRequest};
use crate::device::UndeliverableReason;
use crate::escalation::EscalationDecision;
use crate::outcome::{Reason, ReasonCode};
use crate::timeline::TimelineEvent;

impl TransitionBuilder<'_> {
    pub(super) fn on_admitted(&mut self, verdict: AdmissionVerdict) -> Result<(), StepError> {
        // A suppressed delivery can end at accept, before it is ever claimed.
        match &verdict {
            AdmissionVerdict::Suppress(reason) if self.updated.state.is_waiting() => {
                self.updated.suppressed_at_accept = Some(reason.code)
            }
            _ => self.require_sending().map(drop)?,
        }
        match verdict {
            AdmissionVerdict::Call => return Err(StepError::Duplicate),
            AdmissionVerdict::Expire => self.end(State::Expired),
            AdmissionVerdict::Stop(stop_request) => {
                self.updated.stop_request = Some(stop_request.clone());
                self.end_as_stopped(&stop_request);
            }
            AdmissionVerdict::Suppress(reason) => self.suppress(reason),
            AdmissionVerdict::SuppressForCap { cap, available_at } => {
                if !self.apply_pending_stop() {
                    self.updated.last_reason = Some(Reason::with_detail(ReasonCode::CapReached, &cap));
                    self.updated.timeline.push(self.context.now, TimelineEvent::CapFull { cap, available_at });
                    self.end(State::Suppressed);
                }
            }
            AdmissionVerdict::Defer { until, reason } => self.defer_unless_stopped(until, reason),
            AdmissionVerdict::DeferForRecipient { until, max_expiry } => {
                self.updated.expires_at = until.plus(self.class.expiry).min(max_expiry).max(self.updated.expires_at);
                self.defer_unless_stopped(until, DeferReason::QuietHours);
            }
            AdmissionVerdict::DeferForCap { until, cap } => {
                if !self.apply_pending_stop() {
                    self.updated.last_reason = Some(Reason::with_detail(ReasonCode::CapReached, cap));
                    self.defer(until, DeferReason::Cap);
                }
            }
        }
        Ok(())
    }

    /// Suppresses the delivery, unless a stop was requested meanwhile, which takes precedence.
    pub(super) fn suppress(&mut self, reason: Reason) {
        if !self.apply_pending_stop() {
            self.updated.last_reason = Some(reason);
            self.end(State::Suppressed);
        }
    }

    /// Makes the delivery due now. The due time never moves later, so a delivery that is on hold after a restore from
    /// backup stays on hold.
    pub(super) fn on_resumed(&mut self) -> Result<(), StepError> {
        if !matches!(self.updated.state, State::Deferred { reason: DeferReason::Paused | DeferReason::Cap, .. }) {
            return Err(self.invalid_state());
        }
        self.updated.due_at = self.updated.due_at.min(self.context.now);
        self.requeue();
        Ok(())
    }

    pub(super) fn on_escalation(&mut self, decision: EscalationDecision) -> Result<(), StepError> {
        self.require_sending()?;
        match decision {
            _ if self.apply_pending_stop() => {}
            EscalationDecision::Wait { recheck_at } => self.defer(recheck_at, DeferReason::Escalation),
            EscalationDecision::Extend { expires_at } => {
                self.updated.expires_at = expires_at;
                self.defer(self.context.now, DeferReason::Escalation);
            }
            EscalationDecision::Unneeded => self.on_admitted(AdmissionVerdict::Stop(StopRequest::Unneeded))?,
            // Store the stage's start before any call. If a lease expires before that write, no call was made.
            EscalationDecision::Escalate => {
                self.updated.escalation_stage.iter_mut().for_each(|stage| stage.started_at = Some(self.context.now));
                self.updated.maybe_sent |= self.updated.earliest_lost_call().is_some();
                self.updated.timeline.push(self.context.now, TimelineEvent::Escalated);
                self.telemetry.push(StepTelemetry::Escalated);
                self.requeue();
            }
        }
        Ok(())
    }

    pub(super) fn on_parked(&mut self, reason: ParkReason) -> Result<(), StepError> {
        self.require_sending()?;
        if !self.apply_pending_stop() {
            self.end(State::Parked { reason });
        }
        Ok(())
    }

    pub(super) fn on_build_failed(&mut self, reason: Reason) -> Result<(), StepError> {
        self.require_sending()?;
        self.updated.last_reason = Some(reason);
        self.end(State::Failed);
        Ok(())
    }

    pub(super) fn on_undeliverable(&mut self, reason: UndeliverableReason) -> Result<(), StepError> {
        self.require_sending()?;
        self.updated.last_reason = Some(Reason::new(reason.code()));
        self.end(State::Suppressed);
        Ok(())
    }
}
