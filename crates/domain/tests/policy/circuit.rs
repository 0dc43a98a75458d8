//! The reasons shown for deliveries that wait behind an open circuit or for a rate-limited provider.

use std::time::Duration;

use belfry_domain::breaker::{CircuitBreaker, CircuitOpenReason};
use belfry_domain::delivery::{DeferReason, State};
use belfry_domain::outcome::ThrottleScope;
use belfry_domain::warm_up::WarmUpDay;
use belfry_domain::{Outcome, Pace, PacePlan, Reason, ReasonCode, SendOrder, UnixMs};

use super::fixtures::{ACCEPTED_AT, NOW, class, new_delivery};

#[test]
fn a_delivery_blocked_only_by_the_circuit_reports_that_reason() {
    let class = class(SendOrder::SendThenRecord);
    let later = UnixMs(NOW.0 + 1);
    let mut delivery = new_delivery(&class);
    for (state, due_at, is_blocked) in [
        (State::Queued, ACCEPTED_AT, true),
        (State::Deferred { until: later, reason: DeferReason::Breaker }, later, true),
        (State::Deferred { until: NOW, reason: DeferReason::Retry }, NOW, true),
        (State::Scheduled { until: NOW }, NOW, true),
        // These deliveries would not be sent now even with a closed circuit.
        (State::Deferred { until: later, reason: DeferReason::Retry }, later, false),
        (State::Scheduled { until: later }, later, false),
        (State::Sending { fence: 1 }, ACCEPTED_AT, false),
        (State::Accepted, ACCEPTED_AT, false),
    ] {
        (delivery.state, delivery.due_at) = (state, due_at);
        let reason = delivery.explain_circuit_open(CircuitOpenReason::Unresponsive, "08:00", NOW);
        let expected = "Waiting: the provider's circuit has been open since 08:00: the provider accepts calls but never \
             responds.";
        assert_eq!(reason.as_deref(), is_blocked.then_some(expected), "{state:?}");
    }
    (delivery.state, delivery.maybe_sent) = (State::Queued, true);
    for partial_circuit_reason in [CircuitOpenReason::SenderRefused, CircuitOpenReason::RepeatedRefusals] {
        assert_eq!(delivery.explain_circuit_open(partial_circuit_reason, "08:00", NOW), None);
    }
    let reason = delivery.explain_circuit_open(CircuitOpenReason::Unresponsive, "08:00", NOW).unwrap();
    assert!(reason.ends_with("never responds. It may have arrived already."), "{reason}");
}

#[test]
fn a_due_delivery_reports_its_providers_rate_limit() {
    let class = class(SendOrder::SendThenRecord);
    let mut delivery = new_delivery(&class);
    delivery.state = State::Queued;
    let explain = |delivery: &belfry_domain::Delivery, warm_up_day| {
        delivery.explain_rate_limited("50 calls per 1d", warm_up_day, NOW)
    };
    assert_eq!(
        explain(&delivery, None).as_deref(),
        Some("Waiting for a worker. Its provider is limited to 50 calls per 1d.")
    );
    assert_eq!(
        explain(&delivery, Some(WarmUpDay { day: 3, total_days: 14 })).as_deref(),
        Some(
            "Waiting for a worker. Its provider is limited to 50 calls per 1d, on day 3 of 14 of its \
             warm-up."
        )
    );
    for (state, due_at) in [
        (State::Scheduled { until: UnixMs(NOW.0 + 1) }, UnixMs(NOW.0 + 1)),
        (State::Sending { fence: 1 }, ACCEPTED_AT),
        (State::Accepted, ACCEPTED_AT),
    ] {
        (delivery.state, delivery.due_at) = (state, due_at);
        assert_eq!(explain(&delivery, None), None, "{state:?}");
    }
}

#[test]
fn a_trial_call_can_be_brought_forward_unless_the_provider_requested_the_wait() {
    let now = Duration::from_secs(5);
    for (scope, is_due) in [(ThrottleScope::Credential, true), (ThrottleScope::Provider, false)] {
        let mut breaker = CircuitBreaker::default();
        breaker.record(
            &Outcome::Throttled { retry_after: now, scope, reason: Reason::new(ReasonCode::CredentialRefused) },
            now,
        );
        assert!(!breaker.allows_calls(now));
        breaker.allow_trial_now(now);
        assert_eq!((breaker.allows_calls(now), breaker.is_tripped()), (is_due, true));
    }
}

#[test]
fn a_rate_override_never_raises_the_configured_limit() {
    let pace = |rate| Pace::new(rate, Duration::from_secs(1), None).unwrap();
    let effective_pace = |rate| PacePlan::from(pace(50)).capped_at(pace(rate)).pace_at(NOW).pace;
    assert_eq!([10, 50, 90].map(effective_pace), [10, 50, 50].map(pace));
}
