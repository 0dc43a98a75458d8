//! An idempotency key identifies one action. A duplicate succeeds without changing anything; a different action under
//! the same key is rejected, never silently ignored.

use belfry_domain::delivery::{ParkReason, State, StopRequest};
use belfry_domain::step::StepError;
use belfry_domain::timeline::Resolution;
use belfry_domain::{ActionRequest, Class, Delivery, DeliveryEvent, Outcome, Reason, ReasonCode, SendOrder, step};

use super::fixtures::{FENCE, action, claim_ref, class, new_delivery, step_context};

fn action_event(key_index: u32, request: ActionRequest) -> DeliveryEvent {
    DeliveryEvent::OperatorAction { actor: "key_1".into(), action: action(key_index, request) }
}

fn resolve_request(resolution: Resolution, reason: &str) -> ActionRequest {
    ActionRequest::Resolve { resolution, reason: reason.into() }
}

fn parked_delivery(class: &Class) -> Delivery {
    let mut delivery = new_delivery(class);
    delivery.state = State::Parked { reason: ParkReason::MayHaveArrived };
    delivery.ended_at = Some(delivery.created_at);
    delivery
}

fn all_requests() -> [ActionRequest; 7] {
    [
        ActionRequest::Redrive { after_send: 1 },
        ActionRequest::Redrive { after_send: 2 },
        ActionRequest::SendAgain { after_send: 1 },
        ActionRequest::SendAgain { after_send: 2 },
        resolve_request(Resolution::Delivered, ""),
        resolve_request(Resolution::Delivered, "She called."),
        resolve_request(Resolution::Failed, ""),
    ]
}

#[test]
fn a_different_action_under_a_used_key_is_rejected_in_any_state() {
    let class = class(SendOrder::SendThenRecord);
    for first_request in
        all_requests().into_iter().filter(|request| request.name() == "resolve" || format!("{request:?}").contains('1'))
    {
        let after_first_action =
            step(&parked_delivery(&class), &class, action_event(1, first_request.clone()), step_context(false))
                .unwrap()
                .next;
        for second_request in all_requests() {
            let result =
                step(&after_first_action, &class, action_event(1, second_request.clone()), step_context(false));
            if first_request == second_request {
                assert_eq!(result, Err(StepError::Duplicate), "{first_request:?}");
                continue;
            }
            let Err(StepError::KeyReused { action_name, differing_fields }) = result else {
                panic!("{first_request:?} {second_request:?}: {result:?}")
            };
            assert_eq!(action_name, first_request.name());
            assert!(!differing_fields.is_empty());
        }
    }
}

#[test]
fn differing_fields_are_reported() {
    for (first_request, second_request, expected_fields) in [
        (ActionRequest::Redrive { after_send: 1 }, ActionRequest::Redrive { after_send: 1 }, &[][..]),
        (ActionRequest::Redrive { after_send: 1 }, ActionRequest::Redrive { after_send: 2 }, &["/after_send"]),
        (ActionRequest::SendAgain { after_send: 1 }, ActionRequest::SendAgain { after_send: 2 }, &["/after_send"]),
        (ActionRequest::Redrive { after_send: 1 }, ActionRequest::SendAgain { after_send: 1 }, &[""]),
        (resolve_request(Resolution::Failed, ""), ActionRequest::SendAgain { after_send: 1 }, &[""]),
        (resolve_request(Resolution::Failed, "a"), resolve_request(Resolution::Failed, ""), &["/why"]),
        (resolve_request(Resolution::Failed, "a"), resolve_request(Resolution::Delivered, "a"), &["/to"]),
        (resolve_request(Resolution::Failed, "a"), resolve_request(Resolution::Delivered, "b"), &["/to", "/why"]),
    ] {
        assert_eq!(first_request.differing_fields(&second_request), expected_fields);
        assert_eq!(second_request.differing_fields(&first_request), expected_fields);
    }
}

/// A rejected action had no effect, so the same key may be used again once the action is possible.
#[test]
fn a_rejected_action_does_not_consume_its_idempotency_key() {
    let class = class(SendOrder::SendThenRecord);
    let queued_delivery = new_delivery(&class);
    let event = action_event(1, ActionRequest::Redrive { after_send: 1 });
    assert!(matches!(
        step(&queued_delivery, &class, event.clone(), step_context(false)),
        Err(StepError::InvalidState(_))
    ));
    let redriven = step(&parked_delivery(&class), &class, event, step_context(false)).unwrap().next;
    assert_eq!((redriven.state, redriven.actions.len()), (State::Queued, 1));
}

#[test]
fn only_the_latest_eight_actions_are_stored() {
    let class = class(SendOrder::SendThenRecord);
    let mut delivery = parked_delivery(&class);
    for key_index in 1..=12 {
        delivery = step(
            &delivery,
            &class,
            action_event(key_index, ActionRequest::Redrive { after_send: 1 }),
            step_context(false),
        )
        .unwrap()
        .next;
        delivery.state = State::Parked { reason: ParkReason::MayHaveArrived };
    }
    let expected: Vec<_> =
        (5..=12).map(|key_index| action(key_index, ActionRequest::Redrive { after_send: 1 })).collect();
    assert_eq!(delivery.actions, expected);
}

#[test]
fn reverting_a_token_rejection_requeues_only_token_failures_and_keeps_the_expiry() {
    let class = &class(SendOrder::SendThenRecord);
    let context = step_context(false);
    let delivery_failed_with = |code| {
        let sending = Delivery { state: State::Sending { fence: FENCE }, ..new_delivery(class) };
        let outcome = Outcome::Refused { reason: Reason::new(code) };
        let event = DeliveryEvent::Called { claim: claim_ref(FENCE), outcome, duration: std::time::Duration::ZERO };
        step(&sending, class, event, context).unwrap().next
    };
    for code in [ReasonCode::BadToken, ReasonCode::WrongApp] {
        let failed_delivery = delivery_failed_with(code);
        assert_eq!(failed_delivery.state, State::Failed);
        let requeued_delivery =
            step(&failed_delivery, class, DeliveryEvent::TokenRejectionReverted, context).unwrap().next;
        assert_eq!(
            (requeued_delivery.state, requeued_delivery.send, requeued_delivery.expires_at),
            (State::Queued, failed_delivery.send, failed_delivery.expires_at)
        );
        assert_eq!(
            (requeued_delivery.attempts, requeued_delivery.last_reason.as_ref(), requeued_delivery.ended_at),
            (0, None, None)
        );
        assert!(
            step(&requeued_delivery, class, DeliveryEvent::TokenRejectionReverted, context).is_err(),
            "a second exoneration must be rejected"
        );
        // Requeued only once per send: a second refusal means that the token really is bad.
        let outcome = Outcome::Refused { reason: Reason::new(code) };
        let call_event =
            DeliveryEvent::Called { claim: claim_ref(FENCE), outcome, duration: std::time::Duration::ZERO };
        let retried_delivery = Delivery { state: State::Sending { fence: FENCE }, ..requeued_delivery };
        let retried_delivery = step(&retried_delivery, class, call_event, context).unwrap().next;
        assert!(
            retried_delivery.state == State::Failed
                && step(&retried_delivery, class, DeliveryEvent::TokenRejectionReverted, context).is_err()
        );
        // A stop request, made during the call or after the failure, also prevents the requeue.
        let cancel_event = DeliveryEvent::StopRequested(StopRequest::Cancel {
            cancelled_by: "key_1".into(),
            reason: "wrong list".into(),
        });
        let stopped_delivery = step(&failed_delivery, class, cancel_event, context).unwrap().next;
        assert_eq!(stopped_delivery.state, State::Failed);
        assert!(step(&stopped_delivery, class, DeliveryEvent::TokenRejectionReverted, context).is_err());
    }
    for code in [ReasonCode::TokenMalformed, ReasonCode::TooLarge] {
        assert!(
            step(&delivery_failed_with(code), class, DeliveryEvent::TokenRejectionReverted, context).is_err(),
            "{code}"
        );
    }
}
