//! Several providers of one channel: which takes a message, when one is slow, and when a message may go to another.

use std::time::Duration;

use crate::delivery::Delivery;
use crate::key::NotificationId;
use crate::lane::named_enum;
use crate::outcome::{Outcome, ThrottleScope};
use crate::time::UnixMs;
use crate::timeline::Happened;

named_enum!(
    /// Why a delivery left its provider.
    Cause {
        NotAccepted = "not_accepted",
        /// An earlier call may have arrived, and the next provider cannot know.
        AfterUnknown = "after_unknown",
        CircuitOpen = "circuit_open",
        Slow = "slow",
        Diverted = "diverted",
        Trial = "trial",
    }
);

impl Cause {
    #[must_use]
    pub const fn words(self) -> &'static str {
        match self {
            Self::NotAccepted => "it was not accepted there",
            Self::AfterUnknown => "it may have arrived from there",
            Self::CircuitOpen => "nothing goes through there",
            Self::Slow => "calls are slow there",
            Self::Diverted => "an operator has diverted it",
            Self::Trial => "an operator wanted the other tried",
        }
    }
}

/// Where a delivery could go instead.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Elsewhere {
    pub provider: String,
    pub cause: Cause,
    /// Its class has `failover_after_unknown`.
    pub after_unknown: bool,
}

/// Whether another provider might do better. What is wrong with the message or its recipient is wrong everywhere.
#[must_use]
pub const fn is_the_providers(outcome: &Outcome) -> bool {
    match outcome {
        Outcome::NotAccepted { .. } | Outcome::Unknown { .. } => true,
        Outcome::Throttled { scope, .. } => !matches!(scope, ThrottleScope::Recipient),
        Outcome::Accepted { .. } | Outcome::Refused { .. } | Outcome::RecipientGone { .. } => false,
    }
}

/// One of `among` by their weights, the first where none has any. By the id, so that all copies of a mail go one way.
pub fn choose<T>(mut among: impl Iterator<Item = (T, u16)> + Clone, of: NotificationId) -> Option<T> {
    let [.., a, b, c, d] = *of.0.as_bytes();
    let whole: u32 = among.clone().map(|(_, weight)| u32::from(weight)).sum();
    let Some(point) = u32::from_be_bytes([a, b, c, d]).checked_rem(whole) else {
        return among.next().map(|(first, _)| first);
    };
    let mut passed = 0;
    among.find_map(|(one, weight)| {
        passed += u32::from(weight);
        (point < passed).then_some(one)
    })
}

/// Whether a provider is slow: half of its last ten calls were. Times are on a monotonic clock.
#[derive(Clone, Copy, Debug, Default)]
pub struct Slowness {
    /// A bit for each call, the latest lowest.
    calls: u16,
    until: Duration,
}

impl Slowness {
    /// A provider that gets nothing cannot show that it is well again: after so long it gets another chance.
    pub const LASTS: Duration = Duration::from_secs(60);

    pub fn record(&mut self, was_slow: bool, now: Duration) {
        self.calls = (self.calls << 1 | u16::from(was_slow)) & 0b11_1111_1111;
        if self.calls.count_ones() >= 5 {
            *self = Self { calls: 0, until: now + Self::LASTS };
        }
    }

    #[must_use]
    pub fn is_slow(&self, now: Duration) -> bool {
        now < self.until
    }
}

impl Delivery {
    fn failovers(&self) -> impl Iterator<Item = (&str, Cause, UnixMs)> {
        self.timeline.of_send(self.send).iter().filter_map(|entry| match &entry.happened {
            Happened::FailedOver { from, cause, until, .. } => Some((from.as_str(), *cause, *until)),
            _ => None,
        })
    }

    /// Within the current send.
    #[must_use]
    pub fn has_left(&self, provider: &str) -> bool {
        self.left_until(provider).is_some()
    }

    pub(crate) fn left_until(&self, provider: &str) -> Option<UnixMs> {
        self.failovers().filter(|(from, ..)| *from == provider).map(|(.., until)| until).max()
    }

    /// The call that may have arrived was another provider's: this one neither lists nor recognises it.
    #[must_use]
    pub fn is_unknown_elsewhere(&self) -> bool {
        self.failovers().any(|(_, cause, _)| cause == Cause::AfterUnknown)
    }

    /// Its next call is no retry to the provider that gets it.
    #[must_use]
    pub fn is_new_to_provider(&self) -> bool {
        let latest = self.timeline.entries.iter().rev().map(|entry| &entry.happened);
        let mut since_last_call = latest.take_while(|it| !matches!(it, Happened::Attempt { .. }));
        self.attempts == 0
            || since_last_call.any(|it| matches!(it, Happened::FailedOver { .. }))
                && !self.has_left(&self.lane.provider)
    }
}
