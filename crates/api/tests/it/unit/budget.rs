//! The memory budget for request bodies.

use std::time::Duration;

use belfry_api::state::body_budget::{
    BodyBudget, BodySender, BodySize, DEFAULT_BUDGET_BYTES, OverBudget, ProcessingReservation, ReceiveReservation,
    UNCHARGED_BYTES,
};
use futures::FutureExt as _;

const MIB: usize = 1024 * 1024;

fn key_sender(id: &str) -> BodySender {
    BodySender::Key(id.into())
}

/// Opens bodies of `bytes` each until the budget refuses one.
fn fill_budget(budget: &BodyBudget, sender: &BodySender, bytes: usize) -> Vec<ReceiveReservation> {
    let try_reserve = || {
        let mut reservation = budget.start_receiving(sender.clone());
        reservation.grow_to(bytes).is_ok().then_some(reservation)
    };
    std::iter::from_fn(try_reserve).collect()
}

fn try_process(budget: &BodyBudget, sender: &BodySender, cost: usize) -> Option<ProcessingReservation> {
    budget.reserve_processing(sender, cost, Duration::from_secs(60)).now_or_never()?.ok()
}

#[test]
fn one_key_can_send_four_of_the_largest_bodies_at_once() {
    assert_eq!(fill_budget(&BodyBudget::default(), &key_sender("a"), 15 * MIB).len(), 4);
}

#[test]
fn stalled_senders_leave_room_for_others() {
    let budget = BodyBudget::default();
    let stalled_reservations =
        [fill_budget(&budget, &BodySender::Anonymous, MIB), fill_budget(&budget, &key_sender("a"), MIB)];
    assert!(budget.received_bytes() < DEFAULT_BUDGET_BYTES * 3 / 8);
    assert_eq!(budget.start_receiving(key_sender("b")).grow_to(8 * MIB), Ok(()));
    assert_eq!(budget.start_receiving(BodySender::Anonymous).grow_to(MIB), Err(OverBudget));
    assert_eq!(budget.start_receiving(BodySender::Anonymous).grow_to(UNCHARGED_BYTES), Ok(()));
    drop(stalled_reservations);
    assert_eq!(budget.received_bytes(), 0);
    assert_eq!(budget.sender_count(), 0);
}

#[tokio::test]
async fn a_single_body_fits_even_the_smallest_budget() {
    let budget = BodyBudget::new(MIB);
    let mut reservation = budget.start_receiving(key_sender("a"));
    assert_eq!((reservation.grow_to(MIB), reservation.grow_to(15 * MIB)), (Ok(()), Ok(())));
    assert_eq!(budget.start_receiving(key_sender("b")).grow_to(MIB), Err(OverBudget));
    assert!(try_process(&budget, &key_sender("a"), 120 * MIB).is_some());
}

#[tokio::test]
async fn large_and_anonymous_bodies_do_not_delay_small_ones() {
    let budget = BodyBudget::default();
    let mut large_reservation = try_process(&budget, &key_sender("a"), 120 * MIB).unwrap();
    let _anonymous_reservation = try_process(&budget, &BodySender::Anonymous, 120 * MIB).unwrap();
    assert!(try_process(&budget, &key_sender("a"), MIB).is_some());
    assert_eq!(budget.reserve_processing(&key_sender("b"), 8 * MIB, Duration::ZERO).await.err(), Some(OverBudget));
    large_reservation.shrink_to(MIB);
    assert!(try_process(&budget, &key_sender("b"), 8 * MIB).is_some());
}

#[test]
fn many_small_values_cost_more_than_text() {
    let (numbers, text) = (BodySize::measure("0,".repeat(500).as_bytes()), BodySize::measure(&[b'x'; 1000]));
    assert_eq!((numbers.processing_cost(), text.processing_cost()), (264_000, 8_000));
}

#[tokio::test]
async fn one_key_with_slow_requests_leaves_processing_memory_to_the_others() {
    let budget = BodyBudget::default();
    let slow = key_sender("slow");
    let reserve = |sender| Box::pin(budget.reserve_processing(sender, MIB, Duration::from_secs(60)));
    let mut requests: Vec<_> = (0..40).map(|_| reserve(&slow)).collect();
    let held: Vec<_> = requests.iter_mut().filter_map(|request| request.now_or_never()).collect();
    assert_eq!(held.len(), 16);
    assert!(budget.reserve_processing(&key_sender("other"), MIB, Duration::ZERO).await.is_ok());
}
