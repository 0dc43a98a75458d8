//! Contract tests for [`belfry_core::ports::caps::CapStore`].

mod sequences;

use std::time::Duration;

use belfry_core::ports::caps::{CapLimit, EndReservationRequest, EndReservationResult, ReserveRequest, ReserveResult};
use belfry_domain::caps::{CapFull, ReservationOutcome};
use belfry_domain::{Key, KeyKind, UnixMs, derive_key};
use futures::future::join_all;

use super::on_every_store;
use crate::harness::{Harness, START};

on_every_store!(
    a_cap_admits_up_to_its_limit_and_again_when_the_window_slides,
    an_unfinished_reservation_counts_from_its_latest_possible_end,
    repeating_a_reservation_after_a_lost_reply_reserves_nothing_more,
    a_call_reserves_under_all_its_caps_or_none,
    a_reservation_whose_message_was_not_sent_is_released,
    an_ended_reservation_counts_from_its_end,
    ending_an_unknown_reservation_affects_no_other,
    a_cap_is_definitely_full_only_once_its_reservations_have_ended,
    an_expired_reservation_is_not_treated_as_a_duplicate,
    expired_reservations_do_not_accumulate,
    concurrent_reservations_succeed_exactly_up_to_the_limit,
    a_lowered_limit_waits_for_all_excess_reservations_to_expire,
    batch_results_are_in_request_order,
    a_group_holds_one_slot_until_all_its_calls_are_released,
    a_released_call_does_not_free_the_slot_that_its_group_has_used,
);

const WINDOW: Duration = Duration::from_secs(60);
/// Maximum duration of every provider call in these tests.
const MAX_CALL_DURATION: Duration = Duration::from_secs(10);

fn reservation_key(call_number: u32) -> Key {
    derive_key(KeyKind::CapReservation, &[&call_number.to_be_bytes()])
}

fn cap_limit(name: &str, limit: u32) -> CapLimit {
    CapLimit { ledger_key: derive_key(KeyKind::Cap, &[name.as_bytes()]), limit, window: WINDOW, group: None }
}

fn group_key(ledger: Key, number: u64) -> Key {
    derive_key(KeyKind::Cap, &[ledger.as_bytes(), &number.to_be_bytes()]).in_partition_of(ledger)
}

/// A cap of one, for a call in the group with this number.
fn in_group(number: u64) -> [CapLimit; 1] {
    let cap = cap_limit("cap", 1);
    [CapLimit { group: Some(group_key(cap.ledger_key, number)), ..cap }]
}

fn reserve_request(caps: &[CapLimit], call_number: u32) -> ReserveRequest {
    let mut caps = caps.to_vec();
    caps.sort_by_key(|cap| cap.ledger_key);
    ReserveRequest { limits: caps, reservation_key: reservation_key(call_number), max_duration: MAX_CALL_DURATION }
}

/// Returns the time `seconds` after the start of the test.
fn at_secs(seconds: i64) -> UnixMs {
    UnixMs(START.0 + 1_000 * seconds)
}

impl Harness {
    async fn reserve(&self, caps: &[CapLimit], call_number: u32) -> ReserveResult {
        let results = self.store.reserve_caps(vec![reserve_request(caps, call_number)]).await.unwrap();
        assert_eq!(results.len(), 1);
        results[0]
    }

    async fn end_reservation(&self, caps: &[CapLimit], call_number: u32, outcome: ReservationOutcome) {
        let results = self
            .store
            .end_reservations(vec![EndReservationRequest {
                limits: caps.to_vec(),
                reservation_key: reservation_key(call_number),
                outcome,
            }])
            .await
            .unwrap();
        assert_eq!(results, [EndReservationResult::Done]);
    }

    /// Builds the result expected when the first cap of a request is full.
    fn full_result(&self, available_at: UnixMs, in_flight_until: Option<UnixMs>) -> ReserveResult {
        ReserveResult::Full { index: 0, full: CapFull { available_at, in_flight_until }, now: self.now() }
    }
}

async fn a_cap_admits_up_to_its_limit_and_again_when_the_window_slides(h: Harness) {
    let cap = [cap_limit("cap", 2)];
    for call_number in 0..2 {
        assert_eq!(h.reserve(&cap, call_number).await, ReserveResult::Reserved);
        h.end_reservation(&cap, call_number, ReservationOutcome::Committed).await;
        h.clock.step(1_000);
    }
    assert_eq!(h.reserve(&cap, 2).await, h.full_result(at_secs(60), None));
    assert_eq!(h.reserve(&[cap_limit("other", 2)], 2).await, ReserveResult::Reserved);
    h.clock.step(57_999);
    assert_eq!(h.reserve(&cap, 2).await, h.full_result(at_secs(60), None));
    h.clock.step(1);
    assert_eq!(h.reserve(&cap, 2).await, ReserveResult::Reserved);
    assert_eq!(h.reserve(&cap, 3).await, h.full_result(at_secs(61), Some(at_secs(70))));
}

async fn an_unfinished_reservation_counts_from_its_latest_possible_end(h: Harness) {
    let cap = [cap_limit("cap", 1)];
    assert_eq!(h.reserve(&cap, 0).await, ReserveResult::Reserved);
    // The worker died and never ends the reservation.
    h.clock.step(69_999);
    assert_eq!(h.reserve(&cap, 1).await, h.full_result(at_secs(70), None));
    h.clock.step(1);
    assert_eq!(h.reserve(&cap, 1).await, ReserveResult::Reserved);
}

async fn repeating_a_reservation_after_a_lost_reply_reserves_nothing_more(h: Harness) {
    let caps = [cap_limit("cap", 2), cap_limit("other", 2)];
    for _ in 0..5 {
        assert_eq!(h.reserve(&caps, 0).await, ReserveResult::Reserved);
        h.clock.step(1_000);
    }
    assert_eq!(h.reserve(&caps, 1).await, ReserveResult::Reserved);
    // The first reservation was last retried four seconds into the test, so its maximum duration counts from then.
    assert_eq!(h.reserve(&[caps[0]], 2).await, h.full_result(at_secs(74), Some(at_secs(14))));
    // A repeated reservation succeeds even when the cap is full.
    assert_eq!(h.reserve(&caps, 1).await, ReserveResult::Reserved);
}

async fn a_call_reserves_under_all_its_caps_or_none(h: Harness) {
    let mut caps = ["a", "b", "c"].map(|name| cap_limit(name, 1));
    caps.sort_by_key(|ledger_limit| ledger_limit.ledger_key);
    caps[1].limit = 5;
    assert_eq!(h.reserve(&[caps[2]], 0).await, ReserveResult::Reserved);
    let cap_full = CapFull { available_at: at_secs(70), in_flight_until: Some(at_secs(10)) };
    for _ in 0..3 {
        assert_eq!(h.reserve(&caps, 1).await, ReserveResult::Full { index: 2, full: cap_full, now: h.now() });
    }
    // The refused reservations used no capacity in the first two caps.
    assert_eq!(h.reserve(&[caps[0]], 2).await, ReserveResult::Reserved);
    for call_number in 3..8 {
        assert_eq!(h.reserve(&[caps[1]], call_number).await, ReserveResult::Reserved);
    }
    assert_eq!(h.reserve(&[caps[1]], 8).await, h.full_result(at_secs(70), Some(at_secs(10))));
}

async fn a_reservation_whose_message_was_not_sent_is_released(h: Harness) {
    let caps = [cap_limit("cap", 1), cap_limit("other", 1)];
    for call_number in 0..3 {
        assert_eq!(h.reserve(&caps, call_number).await, ReserveResult::Reserved);
        for _ in 0..2 {
            h.end_reservation(&caps, call_number, ReservationOutcome::Released).await;
        }
    }
}

async fn an_ended_reservation_counts_from_its_end(h: Harness) {
    let cap = [cap_limit("cap", 1)];
    assert_eq!(h.reserve(&cap, 0).await, ReserveResult::Reserved);
    h.clock.step(3_000);
    h.end_reservation(&cap, 0, ReservationOutcome::Committed).await;
    assert_eq!(h.reserve(&cap, 1).await, h.full_result(at_secs(63), None));
    // Ending the reservation again, or late, does not extend it.
    h.clock.step(30_000);
    h.end_reservation(&cap, 0, ReservationOutcome::Committed).await;
    assert_eq!(h.reserve(&cap, 1).await, h.full_result(at_secs(63), None));
}

async fn ending_an_unknown_reservation_affects_no_other(h: Harness) {
    let cap = [cap_limit("cap", 1)];
    h.end_reservation(&cap, 0, ReservationOutcome::Committed).await;
    h.end_reservation(&cap, 0, ReservationOutcome::Released).await;
    assert_eq!(h.reserve(&cap, 0).await, ReserveResult::Reserved);
    h.end_reservation(&cap, 1, ReservationOutcome::Released).await;
    h.end_reservation(&cap, 1, ReservationOutcome::Committed).await;
    assert_eq!(h.reserve(&cap, 1).await, h.full_result(at_secs(70), Some(at_secs(10))));
}

async fn a_cap_is_definitely_full_only_once_its_reservations_have_ended(h: Harness) {
    let cap = [cap_limit("cap", 2)];
    for call_number in 0..2 {
        assert_eq!(h.reserve(&cap, call_number).await, ReserveResult::Reserved);
        h.clock.step(1_000);
    }
    assert_eq!(h.reserve(&cap, 2).await, h.full_result(at_secs(70), Some(at_secs(10))));
    h.end_reservation(&cap, 0, ReservationOutcome::Committed).await;
    assert_eq!(h.reserve(&cap, 2).await, h.full_result(at_secs(62), Some(at_secs(11))));
    h.end_reservation(&cap, 1, ReservationOutcome::Committed).await;
    assert_eq!(h.reserve(&cap, 2).await, h.full_result(at_secs(62), None));
}

async fn an_expired_reservation_is_not_treated_as_a_duplicate(h: Harness) {
    let cap = [cap_limit("cap", 1)];
    assert_eq!(h.reserve(&cap, 0).await, ReserveResult::Reserved);
    h.clock.step(70_000);
    assert_eq!(h.reserve(&cap, 1).await, ReserveResult::Reserved);
    // The first, expired reservation may still be in the ledger.
    assert_eq!(h.reserve(&cap, 0).await, h.full_result(at_secs(140), Some(at_secs(80))));
    h.end_reservation(&cap, 0, ReservationOutcome::Committed).await;
    assert_eq!(h.reserve(&cap, 2).await, h.full_result(at_secs(140), Some(at_secs(80))));
}

async fn expired_reservations_do_not_accumulate(h: Harness) {
    let cap = [cap_limit("cap", 300)];
    let reserve_hundred = async |first_call: u32| {
        let requests = (first_call..first_call + 100).map(|call_number| reserve_request(&cap, call_number)).collect();
        assert_eq!(h.store.reserve_caps(requests).await.unwrap(), vec![ReserveResult::Reserved; 100]);
    };
    for first_call in [0, 100, 200] {
        reserve_hundred(first_call).await;
    }
    h.clock.step(70_000);
    for first_call in [300, 400, 500] {
        reserve_hundred(first_call).await;
    }
    assert_eq!(h.reserve(&cap, 600).await, h.full_result(at_secs(140), Some(at_secs(80))));
}

async fn concurrent_reservations_succeed_exactly_up_to_the_limit(h: Harness) {
    let caps = [cap_limit("cap", 10), cap_limit("wider", 60), cap_limit("wide", 50)];
    let results = join_all((0..100).map(|call_number| h.reserve(&caps, call_number))).await;
    assert_eq!(results.iter().filter(|result| **result == ReserveResult::Reserved).count(), 10);
    // The wider caps also hold ten: the refused reservations left nothing in them.
    let wide_cap_results = join_all((100..200).map(|call_number| h.reserve(&caps[2..], call_number))).await;
    assert_eq!(wide_cap_results.iter().filter(|result| **result == ReserveResult::Reserved).count(), 40);
}

async fn a_lowered_limit_waits_for_all_excess_reservations_to_expire(h: Harness) {
    for call_number in 0..5 {
        assert_eq!(h.reserve(&[cap_limit("cap", 5)], call_number).await, ReserveResult::Reserved);
        h.end_reservation(&[cap_limit("cap", 5)], call_number, ReservationOutcome::Committed).await;
        h.clock.step(1_000);
    }
    assert_eq!(h.reserve(&[cap_limit("cap", 2)], 5).await, h.full_result(at_secs(63), None));
    assert_eq!(h.reserve(&[cap_limit("cap", 6)], 5).await, ReserveResult::Reserved);
}

async fn batch_results_are_in_request_order(h: Harness) {
    let caps_for =
        |call_number: u32| (0..3).map(move |index| cap_limit(&format!("{call_number}-{index}"), 1)).collect::<Vec<_>>();
    let requests: Vec<ReserveRequest> =
        (0..128).map(|call_number| reserve_request(&caps_for(call_number), call_number)).collect();
    let even_requests = requests.iter().step_by(2).cloned().collect();
    assert_eq!(h.store.reserve_caps(even_requests).await.unwrap(), vec![ReserveResult::Reserved; 64]);
    let competing_request =
        |request: &ReserveRequest| ReserveRequest { reservation_key: reservation_key(1_000), ..request.clone() };
    let competing_requests = requests.iter().map(competing_request).collect();
    let results = h.store.reserve_caps(competing_requests).await.unwrap();
    let expected: Vec<bool> = (0..128).map(|call_number| call_number % 2 == 1).collect();
    assert_eq!(results.iter().map(|result| *result == ReserveResult::Reserved).collect::<Vec<_>>(), expected);
    let release = |request: &ReserveRequest| EndReservationRequest {
        limits: request.limits.clone(),
        reservation_key: request.reservation_key,
        outcome: ReservationOutcome::Released,
    };
    let releases = requests
        .iter()
        .chain(&requests.iter().map(competing_request).collect::<Vec<_>>())
        .map(release)
        .collect::<Vec<_>>();
    for batch in releases.chunks(128) {
        assert_eq!(h.store.end_reservations(batch.to_vec()).await.unwrap(), vec![EndReservationResult::Done; 128]);
    }
    assert_eq!(h.store.reserve_caps(requests).await.unwrap(), vec![ReserveResult::Reserved; 128]);
    assert_eq!(h.store.reserve_caps(vec![reserve_request(&[], 1)]).await.unwrap(), [ReserveResult::Reserved]);
    assert_eq!(
        (h.store.reserve_caps(vec![]).await.unwrap(), h.store.end_reservations(vec![]).await.unwrap()),
        (vec![], vec![])
    );
}

async fn a_group_holds_one_slot_until_all_its_calls_are_released(h: Harness) {
    for call_number in 0..3 {
        assert_eq!(h.reserve(&in_group(0), call_number).await, ReserveResult::Reserved);
    }
    assert_eq!(h.records().cap_usage(cap_limit("cap", 1)).await.unwrap().reservation_count, 1);
    for call_number in [0, 1, 1, 2] {
        assert_eq!(h.reserve(&in_group(1), 9).await, h.full_result(at_secs(70), Some(at_secs(10))));
        h.end_reservation(&in_group(0), call_number, ReservationOutcome::Released).await;
    }
    assert_eq!(h.reserve(&in_group(1), 9).await, ReserveResult::Reserved);
}

async fn a_released_call_does_not_free_the_slot_that_its_group_has_used(h: Harness) {
    use ReservationOutcome::{Committed, Released};
    for (call_number, outcome, full_until) in [(0, Committed, 60), (1, Released, 60), (2, Committed, 62)] {
        assert_eq!(h.reserve(&in_group(0), call_number).await, ReserveResult::Reserved);
        for _ in 0..2 {
            h.end_reservation(&in_group(0), call_number, outcome).await;
            assert_eq!(h.reserve(&[cap_limit("cap", 1)], 9).await, h.full_result(at_secs(full_until), None));
        }
        h.clock.step(1_000);
    }
    // A call that comes after its group has left the window needs room again.
    h.clock.step(59_000);
    assert_eq!(h.reserve(&in_group(1), 9).await, ReserveResult::Reserved);
    assert_eq!(h.reserve(&in_group(0), 3).await, h.full_result(at_secs(132), Some(at_secs(72))));
}
