//! How a node's latest calls to each provider ended. The counters of a quarter of an hour cannot say whether a provider
//! works now.

use std::collections::BTreeMap;

use belfry_core::observe::counters::{Counter, Counters};
use belfry_domain::UnixMs;
use belfry_domain::outcome::OutcomeKind;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct ProviderCalls {
    accepted_at: Option<UnixMs>,
    failed_at: Option<UnixMs>,
    /// The calls since `accepted_at` that were not accepted or had an unknown outcome.
    failures: u64,
}

/// By provider. Times are those of the heartbeat that counted the call.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct LatestCalls(BTreeMap<String, ProviderCalls>);

impl LatestCalls {
    /// Adds the calls of one heartbeat's interval.
    pub fn record(&mut self, counters: &Counters, now: UnixMs) {
        for (counter, count) in counters.iter() {
            let Counter::Calls { provider, outcome } = counter else { continue };
            let calls = self.0.entry(provider.to_owned()).or_default();
            if outcome == OutcomeKind::Accepted {
                *calls = ProviderCalls { accepted_at: Some(now), ..ProviderCalls::default() };
            } else if matches!(outcome, OutcomeKind::NotAccepted | OutcomeKind::Unknown)
                && calls.accepted_at != Some(now)
            {
                calls.failed_at = Some(now);
                calls.failures += count;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failures_count_from_the_last_accepted_call() {
        let mut latest = LatestCalls::default();
        let mut record = |at, counts: &[(&str, u64)]| {
            let mut counters = Counters::default();
            for (outcome, count) in counts {
                counters.add(Counter::Calls { provider: "sms", outcome: outcome.parse().unwrap() }, *count);
            }
            latest.record(&counters, UnixMs(at));
            latest.0["sms"].failures
        };
        assert_eq!(record(1, &[("accepted", 1_000), ("unknown", 1)]), 0);
        assert_eq!(record(2, &[("not_accepted", 2), ("refused", 9), ("unknown", 3)]), 5);
        assert_eq!(record(3, &[("unknown", 1)]), 6);
        assert_eq!(record(4, &[("accepted", 1)]), 0);
    }
}
