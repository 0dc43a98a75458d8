//! Deliveries that are on hold after the store was restored from a backup.

use std::time::Duration;

use belfry_domain::delivery::{DeferReason, State};
use belfry_domain::{ActionRequest, DeliveryEvent, SendOrder, UnixMs, step};

use crate::fixtures::{ACCEPTED_AT, NOW, action, claim_ref, class, new_delivery, step_context};

#[test]
fn a_waiting_delivery_due_by_the_restore_is_held_and_reports_why() {
    let class = class(SendOrder::SendThenRecord);
    let mut delivery = new_delivery(&class);
    delivery.due_at = ACCEPTED_AT;
    let before_due_time = UnixMs(ACCEPTED_AT.0 - 1);
    for (state, is_held) in [
        (State::Queued, true),
        (State::Scheduled { until: ACCEPTED_AT }, true),
        (State::Deferred { until: ACCEPTED_AT, reason: DeferReason::Retry }, true),
        (State::Sending { fence: 1 }, false),
        (State::Accepted, false),
        (State::Cancelled, false),
    ] {
        delivery.state = state;
        assert_eq!(delivery.is_on_hold(Some(ACCEPTED_AT)), is_held, "{state:?}");
        assert!(!delivery.is_on_hold(Some(before_due_time)) && !delivery.is_on_hold(None), "{state:?}");
    }
    delivery.state = State::Queued;
    delivery.maybe_sent = true;
    let reason = delivery.explain_on_hold("2026-11-30T08:00:00Z");
    assert!(reason.contains("restored from a backup at 2026-11-30T08:00:00Z") && reason.contains("belfry restored"));
    assert!(reason.ends_with("It may have arrived already."), "{reason}");
}

#[test]
fn a_claim_without_a_call_keeps_the_due_time_and_a_redrive_resets_it() {
    for order in [SendOrder::SendThenRecord, SendOrder::RecordThenSend] {
        let class = class(order);
        let mut delivery = new_delivery(&class);
        delivery.due_at = ACCEPTED_AT;
        delivery.state = State::Sending { fence: 1 };
        for event in [DeliveryEvent::Released, DeliveryEvent::LeaseExpired { claim: claim_ref(1), was_alone: false }] {
            let requeued = step(&delivery, &class, event, step_context(false)).unwrap().next;
            assert_eq!((requeued.state, requeued.due_at), (State::Queued, ACCEPTED_AT));
            assert!(requeued.is_on_hold(Some(NOW)));
        }
        delivery.state = State::Failed;
        delivery.ended_at = Some(ACCEPTED_AT);
        let request = ActionRequest::Redrive { after_send: delivery.send };
        let event = DeliveryEvent::OperatorAction { actor: "key_1".into(), action: action(1, request) };
        let requeued = step(&delivery, &class, event, step_context(false)).unwrap().next;
        assert_eq!((requeued.state, requeued.due_at), (State::Queued, NOW));
        assert!(!requeued.is_on_hold(Some(UnixMs(NOW.0 - Duration::from_secs(1).as_millis() as i64))));
    }
}
