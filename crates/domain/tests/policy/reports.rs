//! Status reports that carry the provider's message id, and lookups in the provider's message list.

use std::time::Duration;

use belfry_domain::delivery::{ParkReason, StateName, StopRequest};
use belfry_domain::outcome::ProviderLookup;
use belfry_domain::report::{DeliveryReport, PollResult, ReportStatus};
use belfry_domain::step::StepError;
use belfry_domain::{Class, Delivery, DeliveryEvent, Outcome, Reason, ReasonCode, SendOrder, State, step};

use crate::fixtures::{FENCE, NOW, claim_ref, class, new_delivery, step_context};

const CALL_DURATION: Duration = Duration::from_secs(30);

struct DeliveryScenario {
    delivery: Delivery,
    class: Class,
}

impl DeliveryScenario {
    fn claimed(order: SendOrder) -> Self {
        let class = class(order);
        let mut scenario = Self { delivery: new_delivery(&class), class };
        scenario.claim();
        scenario
    }

    fn claim(&mut self) -> &mut Self {
        assert!(self.delivery.state.is_waiting(), "{:?}", self.delivery.state);
        self.delivery.state = State::Sending { fence: FENCE };
        self
    }

    fn apply(&mut self, event: DeliveryEvent) -> Result<StateName, StepError> {
        self.delivery = step(&self.delivery, &self.class, event, step_context(true))?.next;
        Ok(self.delivery.state.name())
    }
}

fn call_event(outcome: Outcome) -> DeliveryEvent {
    DeliveryEvent::Called { claim: claim_ref(FENCE), outcome, duration: CALL_DURATION }
}

fn accepted_call(provider_ref: &str) -> DeliveryEvent {
    call_event(Outcome::Accepted { provider_ref: Some(provider_ref.into()), reason: Reason::new(ReasonCode::Ok) })
}

fn unknown_call() -> DeliveryEvent {
    call_event(Outcome::Unknown { retry_after: None, reason: Reason::new(ReasonCode::TimedOutAfter) })
}

fn report_with_code(provider_ref: &str, status: ReportStatus, code: ReasonCode) -> DeliveryEvent {
    DeliveryEvent::Reported {
        send: 1,
        report: DeliveryReport { provider_ref: provider_ref.into(), status, reason: Reason::new(code) },
    }
}

fn report_event(provider_ref: &str, status: ReportStatus) -> DeliveryEvent {
    report_with_code(provider_ref, status, ReasonCode::PhoneUnreachable)
}

#[test]
fn a_soft_bounce_does_not_promise_a_retry() {
    let mut scenario = DeliveryScenario::claimed(SendOrder::SendThenRecord);
    scenario.apply(accepted_call("a")).unwrap();
    let bounce = report_with_code("a", ReportStatus::Bounced, ReasonCode::TryLater);
    assert_eq!(scenario.apply(bounce), Ok(StateName::Bounced));
    assert_eq!(
        scenario.delivery.explain_state(),
        "Bounced: the recipient's side had a temporary problem, such as a full mailbox or a rate limit. \
         Belfry will not retry it."
    );
}

#[test]
fn all_120_event_orders_reach_the_same_state_and_never_move_backwards() {
    let states_by_rank = [StateName::Sending, StateName::Accepted, StateName::Delivered, StateName::Bounced];
    for (late_status, expected_state) in
        [(ReportStatus::Bounced, State::Bounced), (ReportStatus::Accepted, State::Delivered)]
    {
        for order_index in 0..120 {
            let mut events = [ReportStatus::Accepted, ReportStatus::Delivered, late_status, ReportStatus::Delivered]
                .map(|status| report_event("a", status))
                .to_vec();
            events.push(accepted_call("a"));
            let (mut scenario, mut permutation, mut seen_ranks) =
                (DeliveryScenario::claimed(SendOrder::SendThenRecord), order_index, Vec::new());
            for remaining_count in (1..=5).rev() {
                seen_ranks.extend(
                    scenario
                        .apply(events.remove(permutation % remaining_count))
                        .map(|state| states_by_rank.iter().position(|ranked_state| *ranked_state == state).unwrap()),
                );
                permutation /= remaining_count;
            }
            assert!(seen_ranks.is_sorted(), "order {order_index}: {seen_ranks:?}");
            assert_eq!(scenario.delivery.state, expected_state, "order {order_index}");
            assert_eq!(scenario.apply(report_event("a", ReportStatus::Delivered)), Err(StepError::Duplicate));
        }
    }
}

#[test]
fn a_report_confirms_a_call_whose_response_was_lost_or_whose_worker_died() {
    for order in [SendOrder::SendThenRecord, SendOrder::RecordThenSend] {
        for lost_call_event in
            [unknown_call(), DeliveryEvent::LeaseExpired { claim: claim_ref(FENCE), was_alone: false }]
        {
            for [first_event, second_event] in [
                [lost_call_event.clone(), report_event("a", ReportStatus::Accepted)],
                [report_event("a", ReportStatus::Accepted), lost_call_event],
            ] {
                let mut scenario = DeliveryScenario::claimed(order);
                scenario.delivery.marked_attempted = order == SendOrder::RecordThenSend;
                scenario.apply(first_event).unwrap();
                assert_eq!(scenario.apply(second_event), Ok(StateName::Accepted));
                assert_eq!(
                    (scenario.delivery.provider_ref.as_deref(), scenario.delivery.has_ended()),
                    (Some("a"), false)
                );
            }
        }
    }
}

#[test]
fn an_undelivered_message_gets_three_attempts_if_at_least_once_and_one_if_at_most_once() {
    let mut scenario = DeliveryScenario::claimed(SendOrder::SendThenRecord);
    for provider_ref in ["a", "b"] {
        assert_eq!(scenario.apply(accepted_call(provider_ref)), Ok(StateName::Accepted));
        assert_eq!(scenario.apply(report_event(provider_ref, ReportStatus::Undelivered)), Ok(StateName::Deferred));
        assert!(
            scenario.apply(report_event(provider_ref, ReportStatus::Accepted)).is_err(),
            "a late report of an earlier stage must be rejected"
        );
        scenario.claim();
    }
    scenario.apply(report_event("c", ReportStatus::Undelivered)).unwrap();
    assert_eq!(scenario.apply(accepted_call("c")), Ok(StateName::Bounced));
    assert_eq!(scenario.delivery.explain_state(), "Bounced: the carrier could not reach the phone.");
    let mut scenario = DeliveryScenario::claimed(SendOrder::RecordThenSend);
    scenario.apply(accepted_call("a")).unwrap();
    assert_eq!(scenario.apply(report_event("a", ReportStatus::Undelivered)), Ok(StateName::Bounced));
}

#[test]
fn an_unrecognised_error_code_is_retried_once_and_then_parked() {
    let mut scenario = DeliveryScenario::claimed(SendOrder::SendThenRecord);
    scenario.apply(accepted_call("a")).unwrap();
    scenario.apply(report_with_code("a", ReportStatus::Undelivered, ReasonCode::Unrecognised)).unwrap();
    scenario.claim().apply(accepted_call("b")).unwrap();
    scenario.apply(report_with_code("b", ReportStatus::Undelivered, ReasonCode::Unrecognised)).unwrap();
    assert_eq!(scenario.delivery.state, State::Parked { reason: ParkReason::UnrecognisedAnswer });
}

#[test]
fn a_report_for_an_earlier_send_is_rejected() {
    let mut scenario = DeliveryScenario::claimed(SendOrder::SendThenRecord);
    scenario.delivery.send = 2;
    assert_eq!(
        scenario.apply(report_event("a", ReportStatus::Delivered)),
        Err(StepError::OutdatedSend { current_send: 2 })
    );
}

#[test]
fn a_message_is_absent_after_two_unlisted_lookups_unless_a_report_arrives_between_them() {
    for (intervening_report, expected_state) in
        [(None, StateName::Sending), (Some(report_event("a", ReportStatus::Accepted)), StateName::Accepted)]
    {
        let mut scenario = DeliveryScenario::claimed(SendOrder::SendThenRecord);
        scenario.apply(unknown_call()).unwrap();
        assert_eq!(scenario.delivery.unknown_since(), NOW.minus(CALL_DURATION));
        for lookup in [ProviderLookup::Inconclusive, ProviderLookup::Unlisted] {
            assert_eq!(scenario.claim().apply(DeliveryEvent::LookedUp(lookup)), Ok(StateName::Deferred));
            assert_eq!(
                (scenario.delivery.due_at, scenario.delivery.maybe_sent),
                (NOW.plus(Duration::from_secs(60)), true)
            );
        }
        scenario.claim();
        intervening_report.into_iter().for_each(|event| assert_eq!(scenario.apply(event), Ok(StateName::Sending)));
        assert_eq!(scenario.apply(DeliveryEvent::LookedUp(ProviderLookup::Unlisted)), Ok(expected_state));
    }
}

#[test]
fn a_delivery_cancelled_after_its_call_is_not_sent_again() {
    let mut scenario = DeliveryScenario::claimed(SendOrder::SendThenRecord);
    scenario.delivery.channel = belfry_domain::ChannelKind::Sms;
    scenario.apply(accepted_call("a")).unwrap();
    let cancel_event =
        DeliveryEvent::StopRequested(StopRequest::Cancel { cancelled_by: "key_1".into(), reason: "wrong".into() });
    assert_eq!(scenario.apply(cancel_event), Ok(StateName::Accepted));
    assert_eq!(scenario.apply(report_event("a", ReportStatus::Undelivered)), Ok(StateName::Cancelled));
}

#[test]
fn a_stale_acceptance_does_not_override_an_undelivered_report() {
    let mut scenario = DeliveryScenario::claimed(SendOrder::SendThenRecord);
    scenario.apply(DeliveryEvent::LeaseExpired { claim: claim_ref(FENCE), was_alone: false }).unwrap();
    scenario.apply(report_event("a", ReportStatus::Undelivered)).unwrap();
    let outcome = Outcome::Accepted { provider_ref: Some("a".into()), reason: Reason::new(ReasonCode::Ok) };
    assert_eq!(
        scenario.apply(DeliveryEvent::StaleOutcome { send: 1, claim: claim_ref(FENCE), outcome }),
        Ok(StateName::Queued)
    );
}

#[test]
fn a_reported_sender_error_fails_the_delivery_without_a_resend() {
    let sender_refusal_report = || report_with_code("a", ReportStatus::Undelivered, ReasonCode::SenderRefused);
    for order in [SendOrder::SendThenRecord, SendOrder::RecordThenSend] {
        for [first_event, second_event] in [
            [accepted_call("a"), sender_refusal_report()],
            [sender_refusal_report(), accepted_call("a")],
            [unknown_call(), sender_refusal_report()],
            [sender_refusal_report(), unknown_call()],
        ] {
            let mut scenario = DeliveryScenario::claimed(order);
            scenario.apply(first_event).unwrap();
            assert_eq!(scenario.apply(second_event), Ok(StateName::Failed));
        }
    }
}

#[test]
fn a_reported_sender_error_does_not_apply_to_the_call_after_a_redrive() {
    for (order, next_call, expected) in [
        (SendOrder::SendThenRecord, accepted_call("b"), StateName::Accepted),
        (SendOrder::SendThenRecord, unknown_call(), StateName::Deferred),
        (SendOrder::RecordThenSend, unknown_call(), StateName::Unknown),
    ] {
        let mut scenario = DeliveryScenario::claimed(order);
        scenario.apply(accepted_call("a")).unwrap();
        scenario.apply(report_with_code("a", ReportStatus::Undelivered, ReasonCode::SenderRefused)).unwrap();
        let action = crate::fixtures::action(1, belfry_domain::ActionRequest::Redrive { after_send: 1 });
        assert_eq!(
            scenario.apply(DeliveryEvent::OperatorAction { actor: "key_1".into(), action }),
            Ok(StateName::Queued)
        );
        assert_eq!(scenario.claim().apply(next_call), Ok(expected));
    }
}

#[test]
fn a_call_refused_for_its_sender_waits_without_using_an_attempt() {
    for order in [SendOrder::SendThenRecord, SendOrder::RecordThenSend] {
        let mut scenario = DeliveryScenario::claimed(order);
        let (scope, reason) = (belfry_domain::outcome::ThrottleScope::Sender, Reason::new(ReasonCode::SenderRefused));
        let refused_call = call_event(Outcome::Throttled { retry_after: Duration::ZERO, scope, reason });
        assert_eq!((scenario.apply(refused_call), scenario.delivery.attempts), (Ok(StateName::Deferred), 0));
        let expected = "Waiting because the provider does not allow sending from this address or number.";
        assert_eq!(scenario.delivery.explain_state(), expected);
    }
}

#[test]
fn a_poll_result_applies_only_to_the_polled_message() {
    let mut scenario = DeliveryScenario::claimed(SendOrder::SendThenRecord);
    let outcome = Outcome::Accepted { provider_ref: Some("t1".into()), reason: Reason::new(ReasonCode::Ok) };
    scenario.apply(DeliveryEvent::Called { claim: claim_ref(FENCE), outcome, duration: CALL_DURATION }).unwrap();
    assert_eq!(scenario.delivery.last_call_at(), NOW.minus(CALL_DURATION));

    let poll_event = |id: &str, result| DeliveryEvent::ReceiptPolled { provider_ref: id.into(), result };
    let (next_poll_at, passed_on) = (NOW.plus(CALL_DURATION), PollResult::PassedOn(Reason::new(ReasonCode::Ok)));
    assert!(scenario.apply(poll_event("t0", passed_on.clone())).is_err());
    scenario.apply(poll_event("t1", PollResult::NotReady { next_poll_at })).unwrap();
    assert_eq!((scenario.delivery.receipt_until, scenario.delivery.has_ended()), (Some(next_poll_at), false));

    assert_eq!(scenario.apply(poll_event("t1", passed_on.clone())), Ok(StateName::Accepted));
    assert!(scenario.delivery.has_ended());
    // A second node's poll changes nothing.
    assert!(scenario.apply(poll_event("t1", passed_on)).is_err());
    assert!(scenario.apply(poll_event("t1", PollResult::NotReady { next_poll_at })).is_err());
    assert_eq!(scenario.delivery.reports().count(), 1);
}
