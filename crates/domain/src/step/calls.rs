//! The outcome of a provider call, or of looking up an earlier one.

use std::time::Duration;

use super::{StepContext, StepError, StepTelemetry, TransitionBuilder};
use crate::delivery::{DeferReason, ParkReason, State};
use crate::outcome::{DuplicateProtection, Outcome, ProviderLookup, Reason, ReasonCode, ThrottleScope};
use crate::refusals::recheck_delay;
use crate::retry;
use crate::timeline::{ClaimRef, TimelineEvent};

/// An unrecognised response is retried once; then the delivery is parked for an operator.
const MAX_UNRECOGNISED_ATTEMPTS: u32 = 2;
/// Delay before repeating a provider lookup that found nothing, because providers' message lists lag.
const LOOKUP_RETRY_DELAY: Duration = Duration::from_secs(60);

impl TransitionBuilder<'_> {
    pub(super) fn on_called(&mut self, claim: ClaimRef, outcome: Outcome, duration: Duration) -> Result<(), StepError> {
        if self.require_sending()? != claim.fence {
            return Err(self.invalid_state());
        }
        // A throttle concerns the provider or the send rate, never this message. It does not count as an attempt, so
        // the next call has the same number.
        let attempt_number = self.updated.attempts + 1;
        if !matches!(outcome, Outcome::Throttled { .. }) {
            self.updated.attempts = attempt_number;
        }
        if self.updated.maybe_sent {
            self.telemetry.push(StepTelemetry::Resent);
            let may_have_effect = matches!(outcome, Outcome::Accepted { .. } | Outcome::Unknown { .. });
            self.updated.possibly_duplicated |= may_have_effect
                && outcome.reason().code != ReasonCode::Edited
                && !self.provider_deduplicates()
                && self.context.duplicate_protection != DuplicateProtection::Collapse;
        }
        self.updated.possibly_duplicated |= outcome.reason().code == ReasonCode::PossibleDuplicate;
        // The call has an outcome, so `marked_attempted` is cleared. `maybe_sent` tracks an unknown outcome.
        self.updated.marked_attempted = false;
        let reason = outcome.reason();
        self.telemetry.push(StepTelemetry::Attempted { outcome: outcome.kind(), reason: reason.code, duration });
        self.updated.timeline.push(
            self.context.now,
            TimelineEvent::Attempt {
                send: self.updated.send,
                attempt: attempt_number,
                claim,
                outcome: outcome.kind(),
                reason: reason.clone(),
                duration,
            },
        );
        self.updated.last_reason = Some(reason.clone());
        match outcome {
            Outcome::Accepted { provider_ref, .. } => self.on_accepted(provider_ref),
            Outcome::Refused { .. } => self.end(State::Failed),
            Outcome::RecipientGone { .. } => self.end(State::Bounced),
            Outcome::NotAccepted { retry_after, .. } => self.on_not_accepted(retry_after, reason.code),
            Outcome::Throttled { retry_after, scope, .. } => self.on_throttled(retry_after, scope),
            Outcome::Unknown { retry_after, .. } => self.on_unknown(retry_after, reason.code),
        }
        Ok(())
    }

    pub(super) fn on_accepted(&mut self, provider_ref: Option<String>) {
        self.updated.possibly_reached = true;
        self.updated.provider_ref = provider_ref.or(self.updated.provider_ref.take());
        if self.context.expects_receipts {
            self.updated.state = State::Accepted;
            self.updated.ended_at = None;
            self.updated.manual_resolution = None;
            self.updated.receipt_until = Some(self.context.now.plus(self.class.receipt_window));
        } else {
            self.end(State::Accepted);
        }
    }

    pub(super) fn on_not_accepted(&mut self, retry_after: Option<Duration>, reason: ReasonCode) {
        if self.apply_pending_stop() {
            return;
        }
        if reason == ReasonCode::Unrecognised && self.updated.attempts >= MAX_UNRECOGNISED_ATTEMPTS {
            self.end(State::Parked { reason: ParkReason::UnrecognisedAnswer });
        } else if self.updated.attempts >= self.class.retry.max_attempts {
            // An at-least-once message is never dropped, so an operator decides. An at-most-once message may fail here.
            let park_reason =
                if self.updated.maybe_sent { ParkReason::MayHaveArrived } else { ParkReason::AttemptsExhausted };
            self.end(if self.class.is_at_most_once() { State::Failed } else { State::Parked { reason: park_reason } });
        } else {
            self.schedule_retry(retry_after);
        }
    }

    fn schedule_retry(&mut self, retry_after: Option<Duration>) {
        let delay = retry::backoff(&self.class.retry, self.updated.attempts, retry_after, self.context.jitter);
        self.defer(self.context.now.plus(delay), DeferReason::Retry);
    }

    fn on_throttled(&mut self, retry_after: Duration, scope: ThrottleScope) {
        let StepContext { now, jitter, .. } = self.context;
        let backoff = |min_delay| retry::backoff(&self.class.retry, 1, min_delay, jitter);
        let (delay, reason) = match scope {
            ThrottleScope::Recipient | ThrottleScope::Provider => (backoff(Some(retry_after)), DeferReason::Pace),
            // With rejected credentials the circuit controls the wait, and a reload with valid credentials ends the
            // wait.
            ThrottleScope::Credential => (backoff(None), DeferReason::Breaker),
            ThrottleScope::Sender => {
                let recheck_after = recheck_delay(now.since(self.updated.created_at), jitter);
                (recheck_after.max(retry_after.min(retry::MAX_RETRY_AFTER)), DeferReason::Sender)
            }
        };
        self.defer_unless_stopped(now.plus(delay), reason);
    }

    fn on_unknown(&mut self, retry_after: Option<Duration>, reason: ReasonCode) {
        self.updated.unknown_outcomes += 1;
        self.mark_maybe_sent();
        self.telemetry.push(StepTelemetry::UnknownOutcome { reason });
        if self.class.is_at_most_once() {
            self.end(State::Unknown);
        } else if self.apply_pending_stop() {
        } else if self.updated.attempts >= self.class.retry.max_attempts
            || (self.updated.unknown_outcomes > self.class.resend_limit && !self.provider_deduplicates())
        {
            self.end(State::Parked { reason: ParkReason::MayHaveArrived });
        } else {
            self.schedule_retry(retry_after);
        }
    }

    pub(super) fn mark_maybe_sent(&mut self) {
        self.updated.maybe_sent = true;
        self.updated.first_unknown_at.get_or_insert(self.context.now);
    }

    /// Whether the provider's deduplication window is still open, so that a resend under the same key is not a second
    /// copy.
    fn provider_deduplicates(&self) -> bool {
        match self.context.duplicate_protection {
            DuplicateProtection::IdempotencyKey(window) => {
                !self.updated.failed_over_after_unknown_outcome()
                    && self
                        .updated
                        .first_unknown_at
                        .is_some_and(|first_unknown_at| self.context.now.since(first_unknown_at) < window)
            }
            DuplicateProtection::Lookup | DuplicateProtection::Collapse | DuplicateProtection::None => false,
        }
    }

    pub(super) fn on_looked_up(&mut self, lookup: ProviderLookup) -> Result<(), StepError> {
        self.require_sending()?;
        let found = matches!(lookup, ProviderLookup::Found { .. });
        self.updated.timeline.push(self.context.now, TimelineEvent::LookedUp { found });
        match lookup {
            ProviderLookup::Found { provider_ref } => self.on_accepted(provider_ref),
            // A report arrived during the lookup.
            _ if self.updated.is_reported_accepted() => self.requeue(),
            ProviderLookup::Inconclusive => {
                self.defer_unless_stopped(self.context.now.plus(LOOKUP_RETRY_DELAY), DeferReason::Retry)
            }
            ProviderLookup::Unlisted if self.updated.last_reason != Some(Reason::new(ReasonCode::LookedUpAbsent)) => {
                self.updated.last_reason = Some(Reason::new(ReasonCode::LookedUpAbsent));
                self.defer_unless_stopped(self.context.now.plus(LOOKUP_RETRY_DELAY), DeferReason::Retry);
            }
            // The message never arrived, so the next call is not a duplicate. The claim continues under the new `rev`.
            ProviderLookup::Absent | ProviderLookup::Unlisted => {
                self.updated.maybe_sent = false;
                self.updated.last_reason = Some(Reason::new(ReasonCode::LookedUpAbsent));
            }
        }
        Ok(())
    }
}
