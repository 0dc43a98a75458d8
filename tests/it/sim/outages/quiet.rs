//! Outages on a quiet installation, where no other call shows that the provider is back.

use std::time::Duration;

use belfry_domain::{Outcome, Reason, ReasonCode, State};

use super::{MINUTE, SECOND, Scenario, down_for, messages, plain_traits, server_error};

/// Sends `count` messages into an outage of 503s. Returns the longest time until one was sent, or `None` if one was not.
fn longest_delay(class: &'static str, count: u32, outage: Duration) -> Option<Duration> {
    let scenario = Scenario::new(&plain_traits(), vec![down_for(outage, server_error())]);
    let max_calls = scenario.policy.classes[class].resend_limit + 1;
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
    // The class, the outage, and the seconds within which every message is sent.
    let table = [
        ("code", 3 * SECOND, Some(5..=7)),
        ("code", 90 * SECOND, Some(90..=240)),
        // A code expires after ten minutes.
        ("code", 10 * MINUTE + 3 * SECOND, None),
        ("security", 3 * SECOND, Some(5..=7)),
        ("security", 90 * SECOND, Some(90..=240)),
        ("security", 10 * MINUTE, Some(600..=1_380)),
        ("receipt", 3 * SECOND, Some(27..=34)),
        ("receipt", 90 * SECOND, Some(927..=1_120)),
        ("receipt", 10 * MINUTE, Some(927..=1_120)),
    ];
    for (class, outage, expected) in table {
        for count in [1, 3] {
            let delay = longest_delay(class, count, outage);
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
    for (class, minutes) in [("code", 9), ("security", 60), ("receipt", 15)] {
        assert!(longest_delay(class, 1, minutes * MINUTE).is_some(), "{class} for {minutes} minutes");
        assert_eq!(longest_delay(class, 1, 2 * minutes * MINUTE), None, "{class}");
    }
}

#[test]
fn a_code_is_retried_until_it_expires() {
    let greylisting = Outcome::NotAccepted { retry_after: None, reason: Reason::new(ReasonCode::TryLater) };
    let scenario = Scenario::new(&plain_traits(), vec![down_for(9 * MINUTE, greylisting)]);
    let code = &scenario.policy.classes["code"];
    // With full jitter, the average delay is half of the cap.
    assert!(code.retry.max_delay / 2 * code.retry.max_attempts >= code.expiry * 3 / 2);
    for delivery in scenario.send(messages(3, &["code"])) {
        assert_eq!(delivery.state, State::Accepted);
    }
}
