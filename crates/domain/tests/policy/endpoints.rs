//! When a webhook is retried, and when failures disable its endpoint.

use std::time::Duration;

use belfry_domain::endpoint::{EndpointHealth, EndpointRules};
use belfry_domain::{Outcome, Reason, ReasonCode, UnixMs};

const HOUR: Duration = Duration::from_secs(3_600);

fn is_disabled_after_failures(hours: impl IntoIterator<Item = u32>) -> bool {
    let failure = Outcome::NotAccepted { retry_after: None, reason: Reason::new(ReasonCode::Unreachable) };
    let fail = |health: EndpointHealth, hour| health.with_outcome(&failure, 120 * HOUR, UnixMs(0).plus(hour * HOUR));
    hours.into_iter().fold(EndpointHealth::new(UnixMs(0)), fail).disabled.is_some()
}

#[test]
fn only_failures_without_a_long_gap_disable_an_endpoint() {
    assert!(!is_disabled_after_failures([0, 480, 481]));
    assert!(!is_disabled_after_failures((0..120).step_by(4)));
    assert!(is_disabled_after_failures((0..=120).step_by(4)));
    assert!(is_disabled_after_failures([0, 480, 540, 600]));
}

#[test]
fn a_retry_that_would_miss_the_expiry_comes_just_before_it() {
    let rules = EndpointRules { retry_schedule: vec![24 * HOUR], disable_after: 120 * HOUR, max_concurrent_calls: 1 };
    let minute = HOUR / 60;
    for (time_left, requested, expected) in [
        (48 * HOUR, None, 24 * HOUR),
        (20 * HOUR, None, 20 * HOUR - 5 * minute),
        (20 * HOUR, Some(21 * HOUR), 21 * HOUR),
        (4 * minute, None, 24 * HOUR),
    ] {
        let failure = Outcome::NotAccepted { retry_after: requested, reason: Reason::new(ReasonCode::Unreachable) };
        assert_eq!(rules.with_retry_delay(failure, 0, time_left, 0).retry_after(), Some(expected), "{time_left:?}");
    }
}
