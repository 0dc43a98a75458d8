use std::collections::BTreeMap;

use belfry_core::ports::deliveries::{Claim, ClaimRequest, MAX_BATCH_ITEMS, SettleRequest, WriteResult};
use belfry_domain::delivery::StateName;
use belfry_domain::{Delivery, Lane, Priority, State, UnixMs};

use crate::fixture::{LEASE_MS, claim_request, due_in, ended, in_lane, intent, intent_for, main_lane, requeued};
use crate::harness::{Harness, START};
use crate::suites::on_every_record_store;

on_every_record_store!(
    claiming_sets_the_sending_state_and_a_fence,
    nothing_is_claimed_before_it_is_due,
    the_next_due_time_covers_only_the_requested_lanes,
    a_claimed_delivery_cannot_be_claimed_again,
    no_lane_returns_more_than_requested,
    a_providers_total_claim_limit_is_its_largest_lane_limit,
    a_claim_returns_a_bounded_number_of_deliveries,
    repeating_a_nonce_returns_the_claims_still_held,
    the_same_nonce_from_another_worker_is_not_a_retry,
    only_one_concurrent_claim_succeeds_and_ended_deliveries_are_not_claimed,
    suspected_poison_deliveries_are_claimed_only_one_at_a_time,
    a_claim_has_no_inputs_once_the_content_is_purged;
    without history:
    // This test is slow, and finishes no record, so none would move to the history store.
    slow_fences_grow_over_ten_thousand_claims_under_a_frozen_clock,
);

async fn claiming_sets_the_sending_state_and_a_fence(h: Harness) {
    let intent = intent(&h, "k");
    h.create(intent.clone()).await;
    let claim = h.claim_one(7).await;
    let expected = Delivery { state: State::Sending { fence: 1 }, rev: 1, ..intent.deliveries[0].clone() };
    assert_eq!(claim.delivery, expected);
    assert_eq!((claim.token.fence, claim.token.nonce), (1, 7));
    assert_eq!(claim.notification, intent.notification);
    assert_eq!(claim.inputs, Some(intent.inputs));
    assert_eq!(claim.newest_version, None);
    let record = h.load_record("k").await.unwrap();
    assert_eq!((record.state(), &record.deliveries), (StateName::Sending, &vec![expected]));
    let active_claims = h.records().list_active_claims(10).await.unwrap();
    assert_eq!(active_claims.len(), 1);
    assert_eq!((active_claims[0].token, active_claims[0].worker.as_str()), (claim.token, "w1"));
    assert_eq!(active_claims[0].lease_until, UnixMs(START.0 + LEASE_MS));
}

async fn nothing_is_claimed_before_it_is_due(h: Harness) {
    h.create(due_in(intent(&h, "k"), 3 * LEASE_MS)).await;
    for step_ms in [0, 3 * LEASE_MS - 1] {
        h.clock.step(step_ms);
        let batch = h.claim_batch(claim_request(1, 10)).await;
        assert!(batch.claims.is_empty());
        assert_eq!(batch.next_due, Some(UnixMs(START.0 + 3 * LEASE_MS)));
    }
    h.clock.step(1);
    assert_eq!(h.claim_one(2).await.delivery.rev, 1);
    // A clock that steps back makes nothing due early and loses nothing.
    h.clock.step(-3 * LEASE_MS);
    h.create(due_in(intent(&h, "l"), 10)).await;
    assert!(h.claim_batch(claim_request(3, 10)).await.claims.is_empty());
    h.clock.step(10);
    assert_eq!(h.claim_batch(claim_request(4, 10)).await.claims.len(), 1);
}

async fn the_next_due_time_covers_only_the_requested_lanes(h: Harness) {
    let other_lane = Lane::new("other", Priority::High);
    assert_eq!(h.claim_batch(claim_request(1, 10)).await.next_due, None);
    h.create(in_lane(due_in(intent(&h, "soon"), 10), &other_lane)).await;
    h.create(due_in(intent(&h, "later"), 500)).await;
    h.create(due_in(intent(&h, "latest"), 900)).await;
    assert_eq!(h.claim_batch(claim_request(2, 10)).await.next_due, Some(UnixMs(START.0 + 500)));
    let both_lanes_request = ClaimRequest { lanes: vec![(main_lane(), 1), (other_lane, 1)], ..claim_request(3, 1) };
    assert_eq!(h.claim_batch(both_lanes_request.clone()).await.next_due, Some(UnixMs(START.0 + 10)));
    h.clock.step(500);
    // The remaining delivery in the main lane is not due yet.
    let batch = h.claim_batch(ClaimRequest { nonce: 4, ..both_lanes_request }).await;
    assert_eq!((batch.claims.len(), batch.next_due), (2, Some(UnixMs(START.0 + 900))));
    // The delivery left unclaimed is already due, so no next due time is reported.
    h.create(intent(&h, "now")).await;
    h.create(intent(&h, "now too")).await;
    let batch = h.claim_batch(claim_request(5, 1)).await;
    assert_eq!((batch.claims.len(), batch.next_due), (1, None));
}

async fn a_claimed_delivery_cannot_be_claimed_again(h: Harness) {
    h.create(intent_for(&h, "k", "acme", 3)).await;
    assert_eq!(h.claim_batch(claim_request(1, 2)).await.claims.len(), 2);
    assert_eq!(h.claim_batch(claim_request(2, 2)).await.claims.len(), 1);
    assert!(h.claim_batch(claim_request(3, 2)).await.claims.is_empty());
    // The deliveries cannot be claimed even after their leases expire: only the sweeper ends a claim.
    h.clock.step(10 * LEASE_MS);
    assert!(h.claim_batch(claim_request(4, 2)).await.claims.is_empty());
}

async fn no_lane_returns_more_than_requested(h: Harness) {
    let lanes: Vec<Lane> = ["a", "b", "c"].map(|name| Lane::new(name, Priority::Normal)).into();
    for lane in &lanes {
        h.create(in_lane(intent_for(&h, &lane.provider, "acme", 5), lane)).await;
    }
    let unknown_lane = Lane::new("nobody", Priority::Low);
    let lanes = vec![(lanes[0].clone(), 2), (lanes[1].clone(), 0), (unknown_lane, 9), (lanes[2].clone(), 9)];
    let claims = h.claim_batch(ClaimRequest { lanes, ..claim_request(1, 0) }).await.claims;
    let mut count_by_provider = BTreeMap::new();
    claims.iter().for_each(|claim| *count_by_provider.entry(claim.delivery.lane.provider.clone()).or_insert(0) += 1);
    assert_eq!(count_by_provider, BTreeMap::from([("a".into(), 2), ("c".into(), 5)]));
}

async fn a_providers_total_claim_limit_is_its_largest_lane_limit(h: Harness) {
    let lanes: Vec<Lane> = Priority::ALL.iter().map(|priority| Lane::new("a", *priority)).collect();
    for (n, lane) in lanes.iter().enumerate() {
        h.create(in_lane(intent_for(&h, &format!("k{n}"), "acme", 5), lane)).await;
    }
    let lanes: Vec<_> = lanes.into_iter().zip([3, 7, 2]).collect();
    let claims = h.claim_batch(ClaimRequest { lanes, ..claim_request(1, 0) }).await.claims;
    let priorities: Vec<_> = claims.iter().map(|claim| claim.delivery.lane.priority).collect();
    assert_eq!(priorities, [&[Priority::High; 3][..], &[Priority::Normal; 4][..]].concat());
}

async fn a_claim_returns_a_bounded_number_of_deliveries(h: Harness) {
    for n in 0..3 {
        h.create(intent_for(&h, &format!("k{n}"), "acme", 50)).await;
    }
    assert_eq!(h.claim_batch(claim_request(1, u16::MAX)).await.claims.len(), MAX_BATCH_ITEMS);
    assert_eq!(h.claim_batch(claim_request(2, u16::MAX)).await.claims.len(), 150 - MAX_BATCH_ITEMS);
}

async fn repeating_a_nonce_returns_the_claims_still_held(h: Harness) {
    h.create(intent_for(&h, "k", "acme", 4)).await;
    let first_claims = h.claim_batch(claim_request(1, 3)).await.claims;
    let retried_claims = h.claim_batch(claim_request(1, 3)).await.claims;
    let summarize = |claims: &[Claim]| -> Vec<_> {
        let mut summaries: Vec<_> =
            claims.iter().map(|claim| (claim.delivery.clone(), claim.token, claim.inputs.clone())).collect();
        summaries.sort_by_key(|(delivery, ..)| delivery.id);
        summaries
    };
    assert_eq!(summarize(&first_claims), summarize(&retried_claims));
    // The worker measures its lease from just before the repeated request, so the store restarts the lease too.
    h.clock.step(10_000);
    h.claim_batch(claim_request(1, 3)).await;
    let lease_ends: Vec<_> =
        h.records().list_active_claims(10).await.unwrap().iter().map(|active_claim| active_claim.lease_until).collect();
    assert_eq!(lease_ends, [UnixMs(START.0 + 10_000 + LEASE_MS); 3]);
    assert_eq!(
        h.settle(&first_claims[0], &ended(&h, &first_claims[0].delivery, State::Accepted)).await,
        WriteResult::Done
    );
    assert_eq!(summarize(&h.claim_batch(claim_request(1, 3)).await.claims).len(), 2);
    // A different nonce gets the remaining delivery.
    assert_eq!(h.claim_batch(claim_request(2, 3)).await.claims.len(), 1);
}

async fn the_same_nonce_from_another_worker_is_not_a_retry(h: Harness) {
    h.create(intent_for(&h, "k", "acme", 2)).await;
    let first_claim = h.claim_batch(claim_request(1, 1)).await.claims.remove(0);
    let second_claim =
        h.claim_batch(ClaimRequest { worker: "w2".into(), ..claim_request(1, 1) }).await.claims.remove(0);
    assert_ne!(first_claim.delivery.id, second_claim.delivery.id);
}

async fn slow_fences_grow_over_ten_thousand_claims_under_a_frozen_clock(h: Harness) {
    for n in 0..2 {
        h.create(intent_for(&h, &format!("k{n}"), "acme", 50)).await;
    }
    let mut fences = BTreeMap::new();
    for round in 0..100 {
        let claims = h.claim_batch(claim_request(round, 100)).await.claims;
        assert_eq!(claims.len(), 100);
        for claim in &claims {
            let previous_fence = fences.insert(claim.delivery.id, claim.token.fence);
            assert!(
                previous_fence.is_none_or(|previous_fence| previous_fence < claim.token.fence),
                "{previous_fence:?} {claim:?}"
            );
            assert_eq!(claim.delivery.state, State::Sending { fence: claim.token.fence });
        }
        let requeues = claims.iter().map(|claim| SettleRequest::new(requeued(&h, &claim.delivery), claim.token));
        let results = h.settle_batch(requeues.collect()).await;
        assert!(results.iter().all(|result| *result == WriteResult::Done));
    }
}

async fn only_one_concurrent_claim_succeeds_and_ended_deliveries_are_not_claimed(h: Harness) {
    for round in 0..20_u64 {
        h.create(intent(&h, &format!("k{round}"))).await;
        let claim_attempts = (0..50).map(|worker| {
            let request = ClaimRequest { worker: format!("w{worker}"), ..claim_request(round * 100 + worker, 1) };
            let store = h.records();
            async move { store.claim(request).await.unwrap().claims }
        });
        let winning_claims: Vec<_> = futures::future::join_all(claim_attempts).await.into_iter().flatten().collect();
        assert_eq!(winning_claims.len(), 1, "round {round}");
        let ended_delivery = ended(&h, &winning_claims[0].delivery, State::Accepted);
        assert_eq!(h.settle(&winning_claims[0], &ended_delivery).await, WriteResult::Done);
        assert!(h.claim_batch(claim_request(round * 100 + 99, 1)).await.claims.is_empty());
        assert_eq!(h.load_delivery(&ended_delivery).await, ended_delivery);
    }
}

async fn suspected_poison_deliveries_are_claimed_only_one_at_a_time(h: Harness) {
    h.create(intent_for(&h, "k", "acme", 3)).await;
    let claims = h.claim_batch(claim_request(1, 3)).await.claims;
    for claim in &claims[..2] {
        let poison_suspect = Delivery { expired_leases: 2, ..requeued(&h, &claim.delivery) };
        assert!(poison_suspect.must_run_alone());
        assert_eq!(h.settle(claim, &poison_suspect).await, WriteResult::Done);
    }
    assert_eq!(h.settle(&claims[2], &requeued(&h, &claims[2].delivery)).await, WriteResult::Done);
    let normal_claims = h.claim_batch(claim_request(2, 10)).await.claims;
    assert_eq!(normal_claims.len(), 1);
    assert_eq!(normal_claims[0].delivery.id, claims[2].delivery.id);
    let isolated_request = |nonce| ClaimRequest { is_isolated: true, ..claim_request(nonce, 10) };
    let first_isolated_claims = h.claim_batch(isolated_request(3)).await.claims;
    let second_isolated_claims = h.claim_batch(isolated_request(4)).await.claims;
    assert_eq!((first_isolated_claims.len(), second_isolated_claims.len()), (1, 1));
    assert!(h.claim_batch(isolated_request(5)).await.claims.is_empty());
    let active_claims = h.records().list_active_claims(10).await.unwrap();
    for active_claim in active_claims {
        assert_eq!(active_claim.ran_alone, active_claim.id != claims[2].delivery.id);
    }
    // Once it is no longer suspected of crashing workers (a poison message), the delivery is claimed in normal batches
    // again.
    let no_longer_suspect = Delivery { expired_leases: 0, ..requeued(&h, &first_isolated_claims[0].delivery) };
    assert_eq!(h.settle(&first_isolated_claims[0], &no_longer_suspect).await, WriteResult::Done);
    assert_eq!(h.claim_batch(claim_request(6, 10)).await.claims.len(), 1);
}

async fn a_claim_has_no_inputs_once_the_content_is_purged(h: Harness) {
    h.create(intent(&h, "k")).await;
    let settled_delivery = h.claim_and_finish(1, State::Accepted).await;
    h.clock.step(super::purge::CONTENT_RETENTION_MS);
    assert_eq!(super::purge::purge(&h).await.contents, 1);
    let resend = Delivery { send: 2, ..requeued(&h, &settled_delivery) };
    assert_eq!(h.apply(&resend).await, WriteResult::Done);
    let claim = h.claim_one(2).await;
    assert_eq!((claim.inputs, claim.delivery.send), (None, 2));
}
