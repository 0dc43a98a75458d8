//! Receipts can arrive in any order, more than once, and before Belfry has recorded the call.

use std::time::Duration;

use belfry_domain::delivery::{State, StateName};
use belfry_domain::step::StepError;
use belfry_domain::timeline::ReceiptKind;
use belfry_domain::{ActionRequest, Delivery, DeliveryEvent, Outcome, Reason, ReasonCode, SendOrder, step};

use super::fixtures::{FENCE, action, claim_ref, class, new_delivery, step_context};

fn accepted_call() -> DeliveryEvent {
    let outcome = Outcome::Accepted { provider_ref: None, reason: Reason::new(ReasonCode::Ok) };
    DeliveryEvent::Called { claim: claim_ref(FENCE), outcome, duration: Duration::ZERO }
}

const fn receipt_rank(state: StateName) -> u8 {
    match state {
        StateName::Accepted => 1,
        StateName::Delivered => 2,
        StateName::Bounced => 3,
        _ => 0,
    }
}

/// Applies `event`, queueing it if it is too early. After a successful step, replays the queued events, as the service
/// does with early receipts.
fn apply_event(delivery: &mut Delivery, event: DeliveryEvent, early_receipts: &mut Vec<DeliveryEvent>) {
    let rank_before = receipt_rank(delivery.state.name());
    match step(delivery, &class(SendOrder::SendThenRecord), event.clone(), step_context(true)) {
        Ok(transition) => {
            *delivery = transition.next;
            assert!(
                receipt_rank(delivery.state.name()) >= rank_before,
                "the state moved backwards: {:?}",
                delivery.state
            );
            for early_receipt in std::mem::take(early_receipts) {
                apply_event(delivery, early_receipt, early_receipts);
            }
        }
        Err(StepError::EarlyReceipt) => early_receipts.push(event),
        Err(StepError::Duplicate) => {}
        Err(error) => panic!("{event:?}: {error:?}"),
    }
}

#[test]
fn all_receipt_orders_reach_the_same_state_and_never_move_backwards() {
    let events = [
        accepted_call(),
        DeliveryEvent::Receipt(ReceiptKind::Delivered),
        DeliveryEvent::Receipt(ReceiptKind::Bounced),
        DeliveryEvent::Receipt(ReceiptKind::Delivered),
        DeliveryEvent::Receipt(ReceiptKind::Seen),
    ];
    let mut permutation_count = 0;
    permute(&mut [0, 1, 2, 3, 4], 0, &mut |order| {
        permutation_count += 1;
        let mut delivery = new_delivery(&class(SendOrder::SendThenRecord));
        delivery.state = State::Sending { fence: FENCE };
        let mut early_receipts = Vec::new();
        for index in order {
            apply_event(&mut delivery, events[*index].clone(), &mut early_receipts);
        }
        assert_eq!(early_receipts, [], "early receipts were never applied in order {order:?}");
        assert_eq!(delivery.state, State::Bounced, "{order:?}");
        assert!(delivery.has_ended());
    });
    assert_eq!(permutation_count, 120);
}

fn permute(order: &mut [usize; 5], start_index: usize, visit: &mut impl FnMut(&[usize; 5])) {
    if start_index == order.len() {
        visit(order);
        return;
    }
    for index in start_index..order.len() {
        order.swap(start_index, index);
        permute(order, start_index + 1, visit);
        order.swap(start_index, index);
    }
}

/// A receipt for the second send is not a duplicate of the first send's receipt.
#[test]
fn receipts_are_tracked_per_send() {
    let class = class(SendOrder::SendThenRecord);
    let mut delivery = new_delivery(&class);
    let mut early_receipts = Vec::new();
    for send in 1..=3 {
        delivery.state = State::Sending { fence: FENCE };
        apply_event(&mut delivery, accepted_call(), &mut early_receipts);
        assert_eq!(delivery.state, State::Accepted);
        apply_event(&mut delivery, DeliveryEvent::Receipt(ReceiptKind::Delivered), &mut early_receipts);
        assert_eq!(delivery.state, State::Delivered, "send {send}");
        let event = DeliveryEvent::Receipt(ReceiptKind::Delivered);
        assert_eq!(step(&delivery, &class, event, step_context(true)), Err(StepError::Duplicate));
        let event = DeliveryEvent::OperatorAction {
            actor: "key_1".into(),
            action: action(send, ActionRequest::SendAgain { after_send: send }),
        };
        delivery = step(&delivery, &class, event, step_context(true)).unwrap().next;
        assert_eq!(delivery.state, State::Queued);
    }
}
