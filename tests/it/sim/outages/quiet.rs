//! Outages on a quiet installation, where no other call shows that the provider is back.

use std::sync::Arc;
use std::time::Duration;

use belfry_domain::State;

use super::{MINUTE, SECOND, Scenario, down_for, messages, plain_traits, server_error};

/// What `belfry init` and the deployment recipes set for codes and security alerts.
const RECOMMENDED_LIMIT: Option<u32> = Some(8);

/// Sends `count` messages into an outage of 503s. Returns the longest time until one was sent, or `None` if one was not.
fn longest_delay(class: &'static str, resend_limit: Option<u32>, count: u32, outage: Duration) -> Option<Duration> {
    let mut scenario = Scenario::new(&plain_traits(), vec![down_for(outage, server_error())]);
    let rules = Arc::make_mut(&mut scenario.policy).classes.get_mut(class).unwrap();
    rules.resend_limit = resend_limit.unwrap_or(rules.resend_limit);
    let max_calls = rules.resend_limit + 1;
    let mut longest = Duration::ZERO;
    for delivery in scenario.send(messages(count, &[class])) {
        assert!(delivery.attempts <= max_calls);
        let sent_at = delivery.ended_at.filter(|_| delivery.state == State::Accepted)?;
        longest = longest.max(sent_at.since(delivery.created_at));
    }
    Some(longest)
}

#[test]
fn one_message_and_three_outlast_a_blip_and_an_outage() {
    // The class, its `resend_limit`, the outage, and the seconds within which every message is sent.
    let table = [
        ("code", None, 3 * SECOND, Some(5..=7)),
        ("code", None, 90 * SECOND, Some(90..=240)),
        // A code expires after ten minutes.
        ("code", RECOMMENDED_LIMIT, 10 * MINUTE + 3 * SECOND, None),
        ("security", None, 3 * SECOND, Some(5..=7)),
        ("security", None, 90 * SECOND, Some(90..=240)),
        ("security", RECOMMENDED_LIMIT, 10 * MINUTE, Some(600..=1_380)),
        ("receipt", None, 3 * SECOND, Some(27..=34)),
        ("receipt", None, 90 * SECOND, Some(927..=1_120)),
        ("receipt", None, 10 * MINUTE, Some(927..=1_120)),
    ];
    for (class, resend_limit, outage, expected) in table {
        for count in [1, 3] {
            let delay = longest_delay(class, resend_limit, count, outage);
            let is_expected = match (&expected, delay) {
                (Some(seconds), Some(delay)) => seconds.contains(&delay.as_secs()),
                _ => expected.is_none() && delay.is_none(),
            };
            assert!(is_expected, "{count} × {class} in an outage of {outage:?}: {delay:?}");
        }
    }
}

#[test]
fn a_lone_message_survives_as_long_as_the_manual_says() {
    let table = [
        ("code", None, 2),
        ("code", RECOMMENDED_LIMIT, 9),
        ("security", None, 2),
        ("security", RECOMMENDED_LIMIT, 60),
        ("receipt", None, 15),
    ];
    for (class, resend_limit, minutes) in table {
        assert!(longest_delay(class, resend_limit, 1, minutes * MINUTE).is_some(), "{class} for {minutes} minutes");
        assert_eq!(longest_delay(class, resend_limit, 1, 2 * minutes * MINUTE), None, "{class}");
    }
}
