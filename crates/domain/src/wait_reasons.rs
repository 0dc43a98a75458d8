//! Explanations that replace a delivery's own reason when something external delays it: a post-restore hold, a pause,
//! an open circuit or the provider's rate limit.

use crate::breaker::CircuitOpenReason;
use crate::delivery::{DeferReason, Delivery, State};
use crate::explain::trim_full_stop;
use crate::time::UnixMs;
use crate::warm_up::WarmUpDay;

impl Delivery {
    /// Whether the delivery is on hold because it was due by `restored_at`, when the store was restored from a backup.
    #[must_use]
    pub fn is_on_hold(&self, restored_at: Option<UnixMs>) -> bool {
        self.state.is_waiting() && restored_at.is_some_and(|restored_at| self.due_at <= restored_at)
    }

    /// Returns the wait that belongs to the delivery itself, such as its schedule or a retry backoff, and when it ends.
    /// Caps, quiet hours, pauses and circuits are excluded: they may have changed since the delivery was deferred.
    #[must_use]
    pub fn intrinsic_wait(&self) -> Option<(&'static str, UnixMs)> {
        match (self.state, self.pending_digest()) {
            (_, Some(membership)) => Some((DeferReason::Gathering.name(), membership.slot.ends_at)),
            (State::Scheduled { until }, _) => Some(("schedule", until)),
            (
                State::Deferred {
                    reason:
                        DeferReason::Cap
                        | DeferReason::QuietHours
                        | DeferReason::Paused
                        | DeferReason::Breaker
                        | DeferReason::Sender,
                    ..
                },
                _,
            ) => None,
            (State::Deferred { until, reason }, _) => Some((reason.name(), until)),
            _ => None,
        }
    }

    /// Returns the explanation that replaces [`Self::explain_state`] during a post-restore hold. `restored_at` is the
    /// restore time, formatted for display.
    #[must_use]
    pub fn explain_on_hold(&self, restored_at: &str) -> String {
        let duplicate_warning =
            self.duplicate_warning().map(|duplicate_warning| format!(" {duplicate_warning}")).unwrap_or_default();
        format!(
            "On hold: the store was restored from a backup at {restored_at} and this delivery was already due, so it \
             may have been sent before. An operator must release or cancel it (belfry restored).{duplicate_warning}"
        )
    }

    /// Whether a pause could be delaying the delivery at `now`: the delivery is due, or was deferred by a pause.
    #[must_use]
    pub fn waits_for_pause(&self, now: UnixMs) -> bool {
        let is_paused = matches!(self.state, State::Deferred { reason: DeferReason::Paused, .. });
        self.state.is_waiting() && (is_paused || self.due_at <= now)
    }

    /// Returns the explanation that replaces [`Self::explain_state`] during a pause. The arguments are formatted for
    /// display: the paused target, the start, the end and the operator's reason.
    #[must_use]
    pub fn explain_paused(&self, target: &str, since: &str, (until, reason): (Option<&str>, Option<&str>)) -> String {
        let duplicate_warning =
            self.duplicate_warning().map(|duplicate_warning| format!(" {duplicate_warning}")).unwrap_or_default();
        let until = until.map(|until| format!(" until {until}")).unwrap_or_default();
        let reason = reason.map(|reason| format!(": {}", trim_full_stop(reason))).unwrap_or_default();
        format!("Held: {target} has been paused since {since}{until}{reason}.{duplicate_warning}")
    }

    /// Returns the explanation that replaces [`Self::explain_state`] while the provider's circuit is open and the
    /// delivery is due but unclaimed. `since` is when the circuit opened, formatted for display. `None` if the delivery
    /// waits for something else.
    #[must_use]
    pub fn explain_circuit_open(&self, reason: CircuitOpenReason, since: &str, now: UnixMs) -> Option<String> {
        let waits_for_circuit = match self.state {
            // These circuits block only some deliveries, and each blocked delivery records its own reason.
            _ if matches!(reason, CircuitOpenReason::SenderRefused | CircuitOpenReason::RepeatedRefusals) => false,
            State::Queued | State::Deferred { reason: DeferReason::Breaker, .. } => true,
            State::Scheduled { .. } | State::Deferred { .. } => self.due_at <= now,
            _ => false,
        };
        let duplicate_warning =
            self.duplicate_warning().map(|duplicate_warning| format!(" {duplicate_warning}")).unwrap_or_default();
        waits_for_circuit.then(|| {
            format!(
                "Waiting: the provider's circuit has been open since {since}: {}.{duplicate_warning}",
                reason.hint()
            )
        })
    }

    /// Returns the explanation that replaces [`Self::explain_state`] when the delivery is due but waits for the
    /// provider's rate limit. `rate_limit` is that limit formatted for display (`50 calls per 1d`).
    #[must_use]
    pub fn explain_rate_limited(
        &self,
        rate_limit: &str,
        warm_up_day: Option<WarmUpDay>,
        now: UnixMs,
    ) -> Option<String> {
        let is_due = self.state.is_waiting() && self.due_at <= now;
        let day =
            warm_up_day.map(|WarmUpDay { day, total_days }| format!(", on day {day} of {total_days} of its warm-up"));
        let day = day.unwrap_or_default();
        is_due.then(|| format!("{} Its provider is limited to {rate_limit}{day}.", self.explain_state()))
    }
}
