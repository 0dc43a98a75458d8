//! How far a node claims ahead of its calls.
//!
//! A lane with a backlog claims a *page* at a time: what it can send in about 100 ms. The page shares one claim request
//! and one read of consent. Its claims then wait for their *turn*, which comes a few milliseconds before their calls.
//! Only then is a claim marked as attempted, or checked for a cancellation, so a large page neither delays a cancellation
//! nor adds to the at-most-once deliveries that a crash leaves `unknown`.

use std::time::Duration;

use crate::EngineState;
use crate::calls::SlotLimit;

/// Claims have their turn for the calls that a provider will make within this time. Must be longer than a store call
/// takes.
const TURN_WINDOW: Duration = Duration::from_millis(10);
const PAGE_WINDOW: Duration = Duration::from_millis(100);
/// Like [`TURN_WINDOW`], for the additional claims that are made at accept. Their permits are taken before the store
/// call, so this must be longer than an accept and a consent lookup take on a busy node.
const ACCEPT_WINDOW: Duration = Duration::from_millis(40);
/// The most claims that the claimer holds for a provider besides those in a call.
const MAX_AHEAD: u16 = 256;
/// Larger groups of turns would save little more.
const MAX_GROUP_SIZE: u16 = 16;

/// The limits of one provider at its current speed. Each priority gets [its share](crate::permits::available_permits).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct ClaimLimits {
    pub concurrency: u16,
    /// Claims that may have their turn at once, including those in a call.
    pub turns: u16,
    /// The claimer asks for the next page once it holds fewer claims than this.
    pub refill_below: u16,
    /// The claims that it then holds at most.
    pub max_claims: u16,
    /// Additional claims that may be made at accept.
    pub at_accept: u16,
}

impl ClaimLimits {
    /// `average_call` is zero until the provider has answered once.
    pub(super) fn new(concurrency: u16, average_call: Duration) -> Self {
        let calls_within = |window: Duration| {
            let count = (window.as_micros() * u128::from(concurrency)).checked_div(average_call.as_micros());
            u16::try_from(count.unwrap_or(0)).unwrap_or(u16::MAX).min(MAX_AHEAD)
        };
        let next_calls = calls_within(TURN_WINDOW).max(1);
        let page = calls_within(PAGE_WINDOW);
        // The next page is claimed while the last quarter of this one is sent.
        let reserve = (next_calls + page / 4).min(MAX_AHEAD / 2);
        Self {
            concurrency,
            turns: concurrency.saturating_add(next_calls),
            refill_below: concurrency.saturating_add(reserve),
            max_claims: concurrency.saturating_add((reserve + page).min(MAX_AHEAD)),
            at_accept: calls_within(ACCEPT_WINDOW),
        }
    }

    /// Limits for a provider that takes no pages, because it is failing or recovering.
    pub(super) const fn fixed(count: u16) -> Self {
        Self { concurrency: count, turns: count, refill_below: count, max_claims: count, at_accept: 0 }
    }

    /// Returns the limit on turns. With `writes_before_call`, it also bounds how many deliveries a crash can leave marked
    /// as attempted: two and a half times the provider's concurrency.
    pub(super) fn turn_limit(self, writes_before_call: bool) -> SlotLimit {
        let mut ahead = self.turns - self.concurrency;
        if writes_before_call {
            ahead = ahead.min(self.concurrency.saturating_add(self.concurrency / 2));
        }
        // Low priority has at least half of the turns. A quarter of those that are ahead bridge the next group's store call.
        SlotLimit::Grouped { count: self.concurrency + ahead, group_size: (ahead * 3 / 8).min(MAX_GROUP_SIZE) }
    }
}

impl EngineState {
    pub(super) fn claim_limits(&self, provider: &str, concurrency: u16) -> ClaimLimits {
        ClaimLimits::new(concurrency, self.call_slots.average_duration(provider))
    }
}

#[cfg(test)]
mod tests {
    use belfry_domain::Priority;

    use super::*;
    use crate::permits::available_permits;

    #[test]
    fn limits_follow_the_speed_of_the_calls() {
        for (call_us, expected) in [
            (0, [9, 9, 9, 0]),
            (200, [264, 136, 264, 256]),
            (20_000, [12, 22, 62, 16]),
            (100_000, [9, 11, 19, 3]),
            (5_000_000, [9, 9, 9, 0]),
        ] {
            let limits = ClaimLimits::new(8, Duration::from_micros(call_us));
            assert_eq!([limits.turns, limits.refill_below, limits.max_claims, limits.at_accept], expected, "{call_us}");
        }
    }

    #[test]
    fn a_group_always_fits_the_lowest_priority() {
        for concurrency in (1..=70).chain([1_000, u16::MAX]) {
            for call_us in (0..24).map(|exponent| 1 << exponent) {
                let limits = ClaimLimits::new(concurrency, Duration::from_micros(call_us));
                assert!(limits.turns <= limits.max_claims && limits.refill_below <= limits.max_claims, "{limits:?}");
                for limit in [limits.turn_limit(false), limits.turn_limit(true)] {
                    let SlotLimit::Grouped { count, group_size } = limit else { panic!("turns are grouped") };
                    assert!(group_size <= available_permits(Priority::Low, count, |_| 0), "{limits:?}");
                }
            }
        }
    }
}
