//! Deliveries that wait for a cap or for quiet hours to end: when they are rechecked, and what is reported about them.

use std::time::Duration;

use belfry_domain::admission::{AdmissionVerdict, IN_FLIGHT_RECHECK_DELAY, MAX_RECHECK_INTERVAL, full_cap_verdict};
use belfry_domain::caps::{Cap, CapDimension, CapLedger, CapUnit, OverCapAction};
use belfry_domain::delivery::DeferReason;
use belfry_domain::key::KeyKind;
use belfry_domain::outcome::OutcomeKind;
use belfry_domain::timeline::{Timeline, TimelineEvent};
use belfry_domain::{
    Class, Delivery, DeliveryEvent, Key, Reason, ReasonCode, SendOrder, State, UnixMs, derive_key, step,
};
use proptest::prelude::*;

use crate::fixtures::{NOW, claim_ref, class, new_delivery, step_context};

fn cap(limit: u32, window: Duration, when_full: OverCapAction) -> Cap {
    let (name, dimension) = ("x".into(), CapDimension::Scope);
    Cap {
        name,
        dimension,
        count: CapUnit::Messages,
        limit,
        window,
        when_full,
        classes: vec![],
        channels: vec![],
        templates: vec![],
    }
}

fn test_key(index: u64) -> Key {
    derive_key(KeyKind::CapReservation, &[&index.to_be_bytes()])
}

/// Claims the delivery and applies an admission verdict to it.
fn apply_verdict(delivery: &Delivery, class: &Class, verdict: AdmissionVerdict) -> Delivery {
    let claimed_delivery = Delivery { state: State::Sending { fence: 1 }, ..delivery.clone() };
    step(&claimed_delivery, class, DeliveryEvent::Admitted(verdict), step_context(false)).unwrap().next
}

fn defer_for_cap(cap: &str, wait: Duration) -> AdmissionVerdict {
    AdmissionVerdict::DeferForCap { until: NOW.plus(wait), cap: cap.into() }
}

fn defer_for_quiet_hours(wait: Duration) -> AdmissionVerdict {
    AdmissionVerdict::Defer { until: NOW.plus(wait), reason: DeferReason::QuietHours }
}

#[test]
fn resuming_brings_forward_only_a_delivery_that_a_pause_or_a_cap_deferred() {
    let class = class(SendOrder::SendThenRecord);
    let delivery_deferred_for = |reason| {
        let until = NOW.plus(Duration::from_secs(30));
        apply_verdict(&new_delivery(&class), &class, AdmissionVerdict::Defer { until, reason })
    };
    let resume = |delivery: &Delivery| {
        let transition = step(delivery, &class, DeliveryEvent::Resumed, step_context(false)).ok()?;
        Some((transition.next.state, transition.next.due_at))
    };
    for reason in [DeferReason::Paused, DeferReason::Cap] {
        assert_eq!(resume(&delivery_deferred_for(reason)), Some((State::Queued, NOW)));
    }
    // An earlier due time is kept, because a hold after a restore depends on it.
    let due_at = NOW.minus(Duration::from_secs(1));
    assert_eq!(
        resume(&Delivery { due_at, ..delivery_deferred_for(DeferReason::Paused) }),
        Some((State::Queued, due_at))
    );
    for reason in [DeferReason::QuietHours, DeferReason::Retry, DeferReason::Breaker] {
        assert_eq!(resume(&delivery_deferred_for(reason)), None);
    }
}

#[test]
fn a_provider_override_ends_only_the_waits_that_a_failure_caused() {
    let class = class(SendOrder::SendThenRecord);
    let until = NOW.plus(Duration::from_secs(30));
    let is_brought_forward = |reason: &DeferReason| {
        let delivery = apply_verdict(&new_delivery(&class), &class, AdmissionVerdict::Defer { until, reason: *reason });
        let result = step(&delivery, &class, DeliveryEvent::ProviderOverridden, step_context(false));
        result.is_ok_and(|transition| (transition.next.state, transition.next.due_at) == (State::Queued, NOW))
    };
    assert_eq!(
        Vec::from_iter(DeferReason::ALL.iter().copied().filter(is_brought_forward)),
        [DeferReason::Retry, DeferReason::Budget, DeferReason::Breaker, DeferReason::Sender]
    );
}

/// The early recheck notices a configuration reload that raised the cap's limit or removed the quiet hours.
#[test]
fn cap_and_quiet_hours_deferrals_are_rechecked_early_but_report_their_full_length() {
    let class = Class { expiry: Duration::from_secs(7_200), ..class(SendOrder::SendThenRecord) };
    let delivery = Delivery { expires_at: NOW.plus(class.expiry), ..new_delivery(&class) };
    let hour = Duration::from_secs(3_600);
    for (verdict, reason) in
        [(defer_for_cap("hourly", hour), DeferReason::Cap), (defer_for_quiet_hours(hour), DeferReason::QuietHours)]
    {
        let deferred_delivery = apply_verdict(&delivery, &class, verdict);
        assert_eq!(
            (deferred_delivery.state, deferred_delivery.due_at),
            (State::Deferred { until: NOW.plus(hour), reason }, NOW.plus(MAX_RECHECK_INTERVAL))
        );
    }
    let deferred_briefly = apply_verdict(&delivery, &class, defer_for_quiet_hours(IN_FLIGHT_RECHECK_DELAY));
    assert_eq!(deferred_briefly.due_at, NOW.plus(IN_FLIGHT_RECHECK_DELAY));
}

/// The delivery expires first, and its expiry must not be mistaken for the end of the recipient's quiet hours.
#[test]
fn the_timeline_shows_the_end_of_quiet_hours_even_if_it_is_after_the_expiry() {
    let class = class(SendOrder::SendThenRecord);
    let delivery = Delivery { expires_at: NOW.plus(IN_FLIGHT_RECHECK_DELAY), ..new_delivery(&class) };
    let deferred_delivery = apply_verdict(&delivery, &class, defer_for_quiet_hours(IN_FLIGHT_RECHECK_DELAY * 9));
    assert_eq!(
        deferred_delivery.state,
        State::Deferred { until: NOW.plus(IN_FLIGHT_RECHECK_DELAY), reason: DeferReason::QuietHours }
    );
    let last_event = &deferred_delivery.timeline.entries.last().unwrap().event;
    assert!(
        matches!(last_event, TimelineEvent::Deferred { until, .. } if *until == NOW.plus(IN_FLIGHT_RECHECK_DELAY * 9)),
        "{last_event:?}"
    );
}

#[test]
fn a_long_wait_is_one_timeline_entry_that_names_the_cap_and_evicts_nothing() {
    let class = class(SendOrder::SendThenRecord);
    let mut delivery = new_delivery(&class);
    let initial_entry_count = delivery.timeline.entries.len();
    for _ in 0..100 {
        delivery = apply_verdict(&delivery, &class, defer_for_cap("hourly", IN_FLIGHT_RECHECK_DELAY));
    }
    delivery = apply_verdict(&delivery, &class, defer_for_cap("daily", IN_FLIGHT_RECHECK_DELAY));
    delivery = apply_verdict(&delivery, &class, defer_for_quiet_hours(IN_FLIGHT_RECHECK_DELAY));
    let until = NOW.plus(IN_FLIGHT_RECHECK_DELAY);
    let deferral = |reason, cap: Option<&str>, count| TimelineEvent::Deferred {
        until,
        reason,
        cap: cap.map(str::to_owned),
        count,
    };
    let expected = [
        deferral(DeferReason::Cap, Some("hourly"), 100),
        deferral(DeferReason::Cap, Some("daily"), 1),
        deferral(DeferReason::QuietHours, None, 1),
    ];
    let actual: Vec<_> =
        delivery.timeline.entries[initial_entry_count..].iter().map(|deferral| deferral.event.clone()).collect();
    assert_eq!((actual.as_slice(), delivery.timeline.dropped_count), (expected.as_slice(), 0));
}

#[test]
fn an_expired_lease_is_an_unknown_outcome_of_its_own_send_only() {
    let mut timeline = Timeline::default();
    let lease_expired = |may_have_sent| TimelineEvent::LeaseExpired { claim: claim_ref(1), may_have_sent };
    let sent_again = |send| TimelineEvent::SentAgain { actor: "ann".into(), send };
    for event in [
        lease_expired(true),
        lease_expired(true),
        sent_again(2),
        lease_expired(false),
        sent_again(3),
        lease_expired(true),
    ] {
        timeline.push(NOW, event);
    }
    assert_eq!([1, 2, 3].map(|send| timeline.count_unknown_outcomes(send)), [2, 0, 1]);
}

#[test]
fn attempts_that_may_have_arrived_are_never_evicted_from_the_timeline() {
    let mut timeline = Timeline::default();
    let attempt = |attempt, outcome| TimelineEvent::Attempt {
        send: 1,
        attempt,
        claim: claim_ref(1),
        outcome,
        reason: Reason::new(ReasonCode::TryLater),
        duration: Duration::ZERO,
    };
    timeline.push(NOW, TimelineEvent::Received { entry_point: belfry_domain::timeline::EntryPoint::Http });
    for attempt_number in 0..500 {
        // Every twelfth outcome is unknown.
        let outcome = if attempt_number % 12 == 0 { OutcomeKind::Unknown } else { OutcomeKind::NotAccepted };
        timeline.push(NOW, attempt(attempt_number, outcome));
        timeline.push_deferral(NOW, NOW, DeferReason::Retry, None);
    }
    assert_eq!((timeline.entries.len(), timeline.count_unknown_outcomes(1)), (Timeline::MAX_ENTRIES, 42));
    assert_eq!(timeline.dropped_count, 1 + 2 * 500 - Timeline::MAX_ENTRIES as u32);
    assert!(matches!(timeline.entries[0].event, TimelineEvent::Received { .. }));
    assert!(matches!(timeline.entries[63].event, TimelineEvent::Deferred { .. }));
}

#[test]
fn the_expiry_reason_names_the_cap_only_if_the_delivery_last_waited_for_it() {
    let class = class(SendOrder::SendThenRecord);
    let waiting_for_cap =
        apply_verdict(&new_delivery(&class), &class, defer_for_cap("hourly", IN_FLIGHT_RECHECK_DELAY));
    let cap_phrase = "the cap \"hourly\"";
    assert_eq!(waiting_for_cap.explain_state(), format!("Waiting because {cap_phrase} has been reached."));
    let reason = apply_verdict(&waiting_for_cap, &class, AdmissionVerdict::Expire).explain_state();
    assert_eq!(reason, format!("Expired while waiting for a frequency cap: {cap_phrase} was reached."));
    // The cap has had capacity since, and the delivery then waited for something else.
    let waiting_for_quiet_hours =
        apply_verdict(&waiting_for_cap, &class, defer_for_quiet_hours(IN_FLIGHT_RECHECK_DELAY));
    assert_eq!(
        apply_verdict(&waiting_for_quiet_hours, &class, AdmissionVerdict::Expire).explain_state(),
        "Expired before it could be sent: it was waiting for the end of the recipient's quiet hours."
    );
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 1_000, max_global_rejects: 20_000, failure_persistence: None, ..ProptestConfig::default() })]

    /// For example, with a limit of 2, one accepted call and one in-flight call that sends nothing, a delivery must not
    /// wait for the accepted call to leave the window. Each item of `calls` holds how many seconds ago the call began,
    /// whether it has ended, and its maximum duration.
    #[test]
    fn a_delivery_is_rechecked_soon_if_an_in_flight_call_may_release_capacity(
        calls in prop::collection::vec((0u64..4_000, any::<bool>(), 1u64..1_200), 1..8),
        limit in 1u32..5, window in 1u64..4_000, suppresses_when_full: bool, maybe_sent: bool,
    ) {
        let now = UnixMs(10_000_000);
        let when_full = if suppresses_when_full { OverCapAction::Suppress } else { OverCapAction::Defer };
        let cap = cap(limit, Duration::from_secs(window), when_full);
        let mut ledger = CapLedger::default();
        let mut calls = calls;
        calls.sort_by(|earlier, other| other.cmp(earlier));
        let mut in_flight = Vec::new();
        for (call_index, (age_secs, has_ended, max_duration)) in calls.into_iter().enumerate() {
            let (started_at, reservation) = (now.minus(Duration::from_secs(age_secs)), test_key(call_index as u64));
            if ledger.reserve(started_at, &cap, reservation, Duration::from_secs(max_duration)).is_ok() {
                if has_ended {
                    ledger.commit(started_at, reservation);
                } else if max_duration > age_secs {
                    in_flight.push(reservation);
                }
            }
        }
        let Err(cap_full) = ledger.clone().reserve(now, &cap, test_key(99), Duration::ZERO) else {
            return Err(TestCaseError::reject("the cap is not full"));
        };
        let delivery = Delivery { maybe_sent, ..new_delivery(&class(SendOrder::SendThenRecord)) };
        let verdict = full_cap_verdict(&delivery, &cap, cap_full, now);
        in_flight.iter().for_each(|reservation| ledger.release(*reservation));
        let has_capacity = ledger.reserve(now, &cap, test_key(99), Duration::ZERO).is_ok();
        match verdict {
            AdmissionVerdict::DeferForCap { until, .. } if has_capacity => prop_assert!(until <= now.plus(IN_FLIGHT_RECHECK_DELAY), "{until:?} {cap_full:?}"),
            AdmissionVerdict::DeferForCap { until, .. } => prop_assert_eq!(until, cap_full.available_at),
            other => prop_assert!(suppresses_when_full && !maybe_sent && !has_capacity, "{:?}", other),
        }
    }
}
