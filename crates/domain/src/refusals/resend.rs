//! Keeps an outage from using up the `resend_limit` of at-least-once messages. The first resend follows after a short
//! delay. A later one waits until another call to the same destination has succeeded, or goes as a trial.
//!
//! Times are on the wall clock, because they are compared with calls that other nodes made.

use std::time::Duration;

use super::IDLE_TIMEOUT;
use crate::breaker::CircuitBreaker;
use crate::class::Class;
use crate::delivery::Delivery;
use crate::lane::Priority;
use crate::outcome::OutcomeKind;
use crate::retry::scale_by_jitter;
use crate::time::UnixMs;
use crate::timeline::{TimelineEntry, TimelineEvent};

const MIN_TRIAL_INTERVAL: Duration = Duration::from_secs(60);
/// Long, because each failed trial may park a message.
const MAX_TRIAL_INTERVAL: Duration = Duration::from_secs(30 * 60);
/// Below high priority, how long after its previous call a message's last resend may become a trial.
/// On a quiet installation every trial spends a real message's resend, so the last one is held back.
const LAST_RESEND_DELAY: Duration = Duration::from_secs(15 * 60);
/// The least time between a server error and the first resend, at high priority and below it.
const URGENT_FIRST_RESEND_DELAY: Duration = Duration::from_secs(5);
const FIRST_RESEND_DELAY: Duration = Duration::from_secs(27);

/// A second or later resend.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LaterResend {
    /// When the delivery's last call with an unknown outcome ended.
    pub failed_at: UnixMs,
    /// When the resend is made even without a sign of recovery.
    pub deadline: UnixMs,
    /// The resend does not go as a trial before this time, unless an operator asks for one.
    pub earliest_trial_at: UnixMs,
}

impl LaterResend {
    /// Postpones the trial of a message that is parked if this resend fails, unless the message is urgent.
    #[must_use]
    pub fn as_last(self, priority: Priority) -> Self {
        if priority == Priority::High {
            return self;
        }
        Self { earliest_trial_at: self.failed_at.plus(LAST_RESEND_DELAY), ..self }
    }
}

impl Delivery {
    /// Returns the least time between a server error and the first resend, so that one short outage does not fail both
    /// calls. It is at most the class's longest retry delay, and half of the time until the expiry.
    #[must_use]
    pub fn first_resend_delay(&self, class: &Class, now: UnixMs, jitter: u64) -> Duration {
        let delay = if self.lane.priority == Priority::High { URGENT_FIRST_RESEND_DELAY } else { FIRST_RESEND_DELAY };
        (delay + scale_by_jitter(delay / 6, jitter)).min(class.retry.max_delay).min(self.expires_at.since(now) / 2)
    }

    /// Returns the next call if it is a second or later resend, and not the first call to a provider. It waits for at
    /// most half of the time that was left until the expiry, or until the provider forgets its idempotency key.
    #[must_use]
    pub fn later_resend(&self, idempotency_window_end: Option<UnixMs>) -> Option<LaterResend> {
        if self.unknown_outcomes < 2 || self.is_new_to_provider() {
            return None;
        }
        let is_unknown = |entry: &&TimelineEntry| {
            matches!(entry.event, TimelineEvent::Attempt { outcome: OutcomeKind::Unknown, .. })
        };
        let failed_at = self.timeline.entries.iter().rfind(is_unknown)?.at;
        let window_end = idempotency_window_end.filter(|end| *end > failed_at);
        let last_chance = window_end.map_or(self.expires_at, |end| end.min(self.expires_at));
        Some(LaterResend {
            failed_at,
            deadline: failed_at.plus(last_chance.since(failed_at) / 2),
            earliest_trial_at: failed_at.plus(MIN_TRIAL_INTERVAL),
        })
    }
}

/// What one node knows about a destination at which calls have had unknown outcomes.
#[derive(Clone, Debug)]
pub struct ResendGate {
    succeeded_at: Option<UnixMs>,
    /// The number of unknown outcomes since the last success.
    failure_count: u32,
    failing_since: Option<UnixMs>,
    last_failure_at: UnixMs,
    trial_due_at: UnixMs,
    is_trial_running: bool,
    is_trial_requested: bool,
    last_used_at: UnixMs,
}

impl Default for ResendGate {
    fn default() -> Self {
        Self {
            succeeded_at: None,
            failure_count: 0,
            failing_since: None,
            last_failure_at: UnixMs(0),
            trial_due_at: UnixMs(0),
            is_trial_running: false,
            is_trial_requested: false,
            last_used_at: UnixMs(0),
        }
    }
}

impl ResendGate {
    /// Records an unknown outcome, and returns whether it is the first since a success. After a failed trial, the next
    /// waits for as long as the outage has lasted.
    pub fn record_failure(&mut self, now: UnixMs) -> bool {
        let failing_for = now.since(self.note_failure_at(now));
        if self.is_trial_running {
            self.trial_due_at = now.plus(failing_for.clamp(MIN_TRIAL_INTERVAL, MAX_TRIAL_INTERVAL));
        }
        self.last_failure_at = now;
        self.last_used_at = now;
        self.failure_count = self.failure_count.saturating_add(1);
        self.failure_count == 1
    }

    /// Returns when the outage began.
    fn note_failure_at(&mut self, failed_at: UnixMs) -> UnixMs {
        if self.failing_since.is_none() {
            self.trial_due_at = failed_at.plus(MIN_TRIAL_INTERVAL);
        }
        *self.failing_since.get_or_insert(failed_at)
    }

    pub fn record_success(&mut self, now: UnixMs) {
        *self = Self { succeeded_at: Some(now), last_used_at: self.last_used_at, ..Self::default() };
    }

    /// Whether so many calls in a row have failed that the destination is down, whatever succeeded before.
    #[must_use]
    pub const fn is_open(&self) -> bool {
        self.failure_count >= CircuitBreaker::FAILURE_THRESHOLD
    }

    /// Whether a call has succeeded since the resend's last one failed.
    #[must_use]
    pub fn has_recovered(&self, resend: LaterResend) -> bool {
        !self.is_open() && self.succeeded_at.is_some_and(|succeeded_at| succeeded_at >= resend.failed_at)
    }

    /// Keeps the gate from becoming idle while a resend depends on it.
    pub const fn touch(&mut self, now: UnixMs) {
        self.last_used_at = now;
    }

    /// Whether the resend may go as a trial. None is needed while other calls keep failing, but one tenant's content
    /// may be the cause of those, so they postpone a trial only for a limited time.
    pub fn is_trial_due(&mut self, resend: LaterResend, now: UnixMs) -> bool {
        self.note_failure_at(resend.failed_at);
        let quiet_at = self.last_failure_at.plus(MIN_TRIAL_INTERVAL);
        let due_at = quiet_at.clamp(self.trial_due_at, self.trial_due_at.plus(MAX_TRIAL_INTERVAL));
        let is_due = now >= due_at.max(resend.earliest_trial_at);
        !self.is_trial_running && (is_due || self.is_trial_requested)
    }

    pub const fn start_trial(&mut self) {
        self.is_trial_running = true;
        self.is_trial_requested = false;
    }

    /// Ends a trial. If it made no call, or one that surely had no effect, the next is due at once.
    pub const fn end_trial(&mut self) {
        self.is_trial_running = false;
    }

    #[must_use]
    pub const fn is_trial_running(&self) -> bool {
        self.is_trial_running
    }

    pub const fn allow_trial_now(&mut self) {
        self.is_trial_requested = true;
    }

    #[must_use]
    pub const fn last_used_at(&self) -> UnixMs {
        self.last_used_at
    }

    #[must_use]
    pub fn is_idle(&self, now: UnixMs) -> bool {
        !self.is_trial_running && now.since(self.last_used_at) >= IDLE_TIMEOUT
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn minute(minutes: i64) -> UnixMs {
        UnixMs(1_800_000_000_000 + minutes * 60_000)
    }

    const RESEND: LaterResend =
        LaterResend { failed_at: minute(0), deadline: minute(1_000), earliest_trial_at: minute(1) };

    /// Returns the minutes at which trials are made, if each fails.
    fn trial_minutes(mut gate: ResendGate, has_other_failures: bool) -> Vec<i64> {
        let mut trials = Vec::new();
        for minutes in 0..130 {
            if has_other_failures {
                gate.record_failure(minute(minutes));
            }
            if gate.is_trial_due(RESEND, minute(minutes)) {
                gate.start_trial();
                assert!(!gate.is_trial_due(RESEND, minute(minutes)), "one at a time");
                gate.record_failure(minute(minutes));
                gate.end_trial();
                trials.push(minutes);
            }
        }
        trials
    }

    #[test]
    fn trials_start_after_a_minute_and_become_rarer() {
        assert_eq!(trial_minutes(ResendGate::default(), false), [1, 2, 4, 8, 16, 32, 62, 92, 122]);
    }

    #[test]
    fn other_failing_calls_postpone_a_trial_for_a_limited_time() {
        assert_eq!(trial_minutes(ResendGate::default(), true), [31, 91]);
    }

    #[test]
    fn only_a_later_success_counts_and_only_until_the_next_outage() {
        let mut gate = ResendGate::default();
        gate.record_success(minute(-1));
        assert!(!gate.has_recovered(RESEND));
        gate.record_success(minute(1));
        let after_each_failure = [(); 5].map(|()| {
            gate.record_failure(minute(2));
            gate.has_recovered(RESEND)
        });
        assert_eq!(after_each_failure, [true, true, true, true, false]);
    }
}
