//! When failures disable a webhook endpoint.

use std::time::Duration;

use belfry_domain::endpoint::EndpointHealth;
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
