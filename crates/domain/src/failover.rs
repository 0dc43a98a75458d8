//! Failover between the providers of one channel: choosing a provider, detecting a slow one, and deciding when a
//! message may move.

use std::time::Duration;

use crate::class::Class;
use crate::delivery::Delivery;
use crate::key::NotificationId;
use crate::lane::named_enum;
use crate::outcome::{Outcome, ThrottleScope};
use crate::time::UnixMs;
use crate::timeline::TimelineEvent;

named_enum!(
    /// Why a delivery moved to another provider.
    FailoverCause {
        NotAccepted = "not_accepted",
        /// An earlier call may have arrived, and the next provider cannot deduplicate it.
        AfterUnknown = "after_unknown",
        CircuitOpen = "circuit_open",
        Slow = "slow",
        Diverted = "diverted",
        Trial = "trial",
    }
);

impl FailoverCause {
    #[must_use]
    pub const fn describe(self) -> &'static str {
        match self {
            Self::NotAccepted => "the previous provider did not accept it",
            Self::AfterUnknown => "the outcome at the previous provider is unknown",
            Self::CircuitOpen => "the previous provider's circuit is open",
            Self::Slow => "the previous provider is slow",
            Self::Diverted => "an operator diverted it",
            Self::Trial => "an operator requested a trial of the other provider",
        }
    }
}

/// Another provider that a delivery could move to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FailoverTarget {
    pub provider: String,
    pub cause: FailoverCause,
    /// Whether the delivery's class or an operator accepts the risk of a duplicate, or waiting would not avoid it.
    pub allowed_after_unknown: bool,
}

/// Whether another provider might succeed. A problem with the message or its recipient would recur at any provider.
#[must_use]
pub const fn is_provider_failure(outcome: &Outcome) -> bool {
    match outcome {
        Outcome::NotAccepted { .. } | Outcome::Unknown { .. } => true,
        Outcome::Throttled { scope, .. } => !matches!(scope, ThrottleScope::Recipient),
        Outcome::Accepted { .. } | Outcome::Refused { .. } | Outcome::RecipientGone { .. } => false,
    }
}

/// Chooses one of `candidates` by weight, or the first if all weights are zero. The choice depends on the notification
/// id, so all copies of an email use the same provider.
pub fn choose_weighted<T>(
    mut candidates: impl Iterator<Item = (T, u16)> + Clone,
    notification: NotificationId,
) -> Option<T> {
    let [.., a, b, c, d] = *notification.0.as_bytes();
    let total_weight: u32 = candidates.clone().map(|(_, weight)| u32::from(weight)).sum();
    let Some(weight_offset) = u32::from_be_bytes([a, b, c, d]).checked_rem(total_weight) else {
        return candidates.next().map(|(first_candidate, _)| first_candidate);
    };
    let mut cumulative_weight = 0;
    candidates.find_map(|(candidate, weight)| {
        cumulative_weight += u32::from(weight);
        (weight_offset < cumulative_weight).then_some(candidate)
    })
}

/// Detects a slow provider: one for which half of the last ten calls were slow. Times are on a monotonic clock.
#[derive(Clone, Copy, Debug, Default)]
pub struct SlownessTracker {
    /// One bit per call; the lowest is the most recent.
    slow_call_bits: u16,
    slow_until: Duration,
}

impl SlownessTracker {
    /// How long a provider counts as slow. It is then tried again, because it cannot show recovery without traffic.
    pub const COOLDOWN: Duration = Duration::from_secs(60);

    pub fn record(&mut self, was_slow: bool, now: Duration) {
        self.slow_call_bits = (self.slow_call_bits << 1 | u16::from(was_slow)) & 0b11_1111_1111;
        if self.slow_call_bits.count_ones() >= 5 {
            *self = Self { slow_call_bits: 0, slow_until: now + Self::COOLDOWN };
        }
    }

    #[must_use]
    pub fn is_slow(&self, now: Duration) -> bool {
        now < self.slow_until
    }
}

impl Delivery {
    /// Whether another provider may send the message. It could not deduplicate a call that may have arrived, so such a
    /// message moves only if that is `allowed_after_unknown`, and never in an at-most-once class.
    #[must_use]
    pub fn may_fail_over(&self, class: &Class, allowed_after_unknown: bool) -> bool {
        let risks_duplicate = self.maybe_sent && (class.is_at_most_once() || !allowed_after_unknown);
        !risks_duplicate && !self.is_reported_accepted()
    }

    /// Returns the current send's failovers as `(previous provider, cause, earliest time to return to it)`.
    fn failovers(&self) -> impl Iterator<Item = (&str, FailoverCause, UnixMs)> {
        self.timeline.entries_for_send(self.send).iter().filter_map(|entry| match &entry.event {
            TimelineEvent::FailedOver { from, cause, until, .. } => Some((from.as_str(), *cause, *until)),
            _ => None,
        })
    }

    /// Whether the delivery has failed over from `provider` during the current send.
    #[must_use]
    pub fn has_failed_over_from(&self, provider: &str) -> bool {
        self.earliest_failback_at(provider).is_some()
    }

    pub(crate) fn earliest_failback_at(&self, provider: &str) -> Option<UnixMs> {
        self.failovers().filter(|(from, ..)| *from == provider).map(|(.., until)| until).max()
    }

    /// Whether the delivery failed over after an unknown outcome, so that its current provider can neither look up nor
    /// deduplicate the earlier call.
    #[must_use]
    pub fn failed_over_after_unknown_outcome(&self) -> bool {
        self.failovers().any(|(_, cause, _)| cause == FailoverCause::AfterUnknown)
    }

    /// Whether the next call is the first to the current provider, rather than a retry.
    #[must_use]
    pub fn is_new_to_provider(&self) -> bool {
        let events_newest_first = self.timeline.entries.iter().rev().map(|entry| &entry.event);
        let mut events_since_last_call =
            events_newest_first.take_while(|event| !matches!(event, TimelineEvent::Attempt { .. }));
        self.attempts == 0
            || events_since_last_call.any(|event| matches!(event, TimelineEvent::FailedOver { .. }))
                && !self.has_failed_over_from(&self.lane.provider)
    }
}
