//! When a later escalation stage becomes due.

use std::time::Duration;

use belfry_domain::delivery::DeferReason;
use belfry_domain::escalation::{EscalationDecision, EscalationStage, SkipCondition, decide_escalation};
use belfry_domain::{Delivery, Priority, SendOrder, State, UnixMs};

use crate::fixtures::{ACCEPTED_AT, class, new_delivery};

fn secs_after_accept(seconds: u64) -> UnixMs {
    ACCEPTED_AT.plus(Duration::from_secs(seconds))
}

fn first_stage_delivery(state: State, has_ended: bool, possibly_reached: bool) -> Delivery {
    Delivery {
        state,
        ended_at: has_ended.then_some(ACCEPTED_AT),
        possibly_reached,
        ..new_delivery(&class(SendOrder::SendThenRecord))
    }
}

/// Returns the decision at `seconds` for a stage that follows `first_delivery` after 100 seconds.
fn next_stage_decision(first_delivery: Delivery, skip_if: SkipCondition, seconds: u64) -> EscalationDecision {
    let stage = EscalationStage { number: 1, delay: Duration::from_secs(100), skip_if, started_at: None };
    let second_delivery = new_delivery(&class(SendOrder::SendThenRecord)).with_stage(Some(stage));
    decide_escalation(
        &second_delivery,
        &[first_delivery, second_delivery.clone()],
        |delivery| delivery.lane.provider == "down",
        ACCEPTED_AT,
        secs_after_accept(seconds),
    )
    .unwrap()
}

#[test]
fn only_a_definite_failure_escalates_early() {
    let wait_until = |seconds| EscalationDecision::Wait { recheck_at: secs_after_accept(seconds) };
    for (first_delivery, skip_if, seconds, expected) in [
        (first_stage_delivery(State::Failed, true, false), SkipCondition::Seen, 1, EscalationDecision::Escalate),
        (first_stage_delivery(State::Bounced, true, true), SkipCondition::Accepted, 1, EscalationDecision::Escalate),
        (first_stage_delivery(State::Unknown, true, true), SkipCondition::Accepted, 4, wait_until(8)),
        (first_stage_delivery(State::Accepted, true, true), SkipCondition::Seen, 99, wait_until(100)),
        (first_stage_delivery(State::Accepted, true, true), SkipCondition::Seen, 100, EscalationDecision::Escalate),
        (first_stage_delivery(State::Queued, false, false), SkipCondition::Accepted, 100, EscalationDecision::Escalate),
        (first_stage_delivery(State::Delivered, true, true), SkipCondition::Accepted, 1, EscalationDecision::Unneeded),
        // A receipt may still report that the message did not arrive.
        (first_stage_delivery(State::Accepted, false, true), SkipCondition::Accepted, 100, wait_until(200)),
        (
            first_stage_delivery(State::Accepted, false, true),
            SkipCondition::Accepted,
            700,
            EscalationDecision::Unneeded,
        ),
    ] {
        let state = first_delivery.state;
        assert_eq!(next_stage_decision(first_delivery, skip_if, seconds), expected, "{state:?}, {skip_if}, {seconds}");
    }
}

#[test]
fn the_wait_begins_when_quiet_hours_end() {
    let mut push_delivery = first_stage_delivery(State::Accepted, true, true);
    push_delivery.timeline.push_deferral(ACCEPTED_AT, secs_after_accept(1_000), DeferReason::QuietHours, None);
    assert_eq!(
        next_stage_decision(push_delivery.clone(), SkipCondition::Seen, 1_099),
        EscalationDecision::Wait { recheck_at: secs_after_accept(1_100) }
    );
    assert_eq!(next_stage_decision(push_delivery, SkipCondition::Seen, 1_100), EscalationDecision::Escalate);
}

#[test]
fn escalation_waits_for_a_queued_stage_unless_its_provider_is_down() {
    let mut push_delivery = first_stage_delivery(State::Queued, false, false);
    assert_eq!(
        next_stage_decision(push_delivery.clone(), SkipCondition::Seen, 500),
        EscalationDecision::Wait { recheck_at: secs_after_accept(600) }
    );
    push_delivery.lane.provider = "down".into();
    assert_eq!(next_stage_decision(push_delivery, SkipCondition::Seen, 100), EscalationDecision::Escalate);
}

#[test]
fn a_login_code_escalates_without_waiting_for_a_retry_and_ignores_an_accepted_bcc_copy() {
    let stage = EscalationStage {
        number: 1,
        delay: Duration::from_secs(100),
        skip_if: SkipCondition::Accepted,
        started_at: None,
    };
    let mut sms = new_delivery(&class(SendOrder::SendThenRecord)).with_stage(Some(stage));
    sms.lane.priority = Priority::High;
    for defer_reason in [DeferReason::Retry, DeferReason::Breaker, DeferReason::Sender] {
        let email =
            first_stage_delivery(State::Deferred { until: secs_after_accept(9), reason: defer_reason }, false, false);
        let bcc_copy = Delivery { slot: "bcc/0".into(), ..first_stage_delivery(State::Accepted, true, true) };
        assert_eq!(
            decide_escalation(&sms, &[email, bcc_copy], |_| false, ACCEPTED_AT, secs_after_accept(1)),
            Some(EscalationDecision::Escalate),
            "{defer_reason}"
        );
    }
}

#[test]
fn a_later_stage_does_not_expire_while_an_earlier_one_waits_for_the_recipient() {
    let mut push_delivery = first_stage_delivery(State::Queued, false, false);
    let expires_at = UnixMs(push_delivery.expires_at.0 + 1_000);
    push_delivery.timeline.push_deferral(ACCEPTED_AT, push_delivery.expires_at, DeferReason::QuietHours, None);
    push_delivery.expires_at = expires_at;
    assert_eq!(next_stage_decision(push_delivery, SkipCondition::Seen, 1), EscalationDecision::Extend { expires_at });
}
