//! Claims that are granted when a notification is accepted.

use std::time::Duration;

use belfry_core::ports::claim_at_accept::ClaimOffer;
use belfry_core::ports::deliveries::{
    AcceptResult, Claim, ClaimToken, PlannedNotification, ReclaimRequest, WriteResult,
};
use belfry_domain::delivery::StateName;
use belfry_domain::digest::{DigestMembership, DigestSlot};
use belfry_domain::escalation::{EscalationStage, SkipCondition};
use belfry_domain::{Lane, Priority, State};

use crate::fixture::{
    LEASE_MS, claim_request, due_in, ended, in_collapse_group, in_lane, intent, intent_for, offer_all, requeued,
};
use crate::harness::{Harness, in_one_shard, in_redis};
use crate::suites::on_every_record_store;

on_every_record_store!(
    a_claim_at_accept_equals_a_claim_from_the_queue,
    a_claim_at_accept_is_counted_and_journalled,
    the_lease_of_a_claim_at_accept_expires,
    only_the_offered_deliveries_are_claimed,
    a_duplicate_is_never_claimed,
    deliveries_that_do_not_qualify_are_queued,
    nothing_is_claimed_during_a_hold,
    claim_offers_are_declined_while_the_lane_has_a_backlog,
    only_the_nonce_of_the_offer_releases_the_claim,
);

async fn claim_at_accept(h: &Harness, key: &str) -> Claim {
    let mut claims = h.accept_and_claim(7, intent(h, key)).await;
    assert_eq!(claims.len(), 1);
    claims.remove(0)
}

/// Accepts the batch and returns, for each offered delivery, whether it was claimed.
async fn claimed_flags(h: &Harness, batch: Vec<PlannedNotification>, offer: ClaimOffer) -> Vec<bool> {
    h.records().accept_and_claim(batch, offer).await.unwrap().claims.iter().map(Option::is_some).collect()
}

async fn a_claim_at_accept_equals_a_claim_from_the_queue(h: Harness) {
    let claim = claim_at_accept(&h, "k").await;
    assert_eq!((claim.token, claim.delivery.rev), (ClaimToken { fence: 1, nonce: 7 }, 1));
    assert_eq!(h.load_delivery(&claim.delivery).await, claim.delivery);
    assert_eq!(h.load_record("k").await.unwrap().notification, claim.notification);
    assert_eq!(h.records().get_inputs(claim.notification.id).await.unwrap(), claim.inputs);
    assert!(h.claim_batch(claim_request(1, 10)).await.claims.is_empty());
    assert!(h.renew(&claim).await);
    assert_eq!(h.mark_attempted(&claim, 1).await, WriteResult::Done);
    let accepted = ended(&h, &h.load_delivery(&claim.delivery).await, State::Accepted);
    assert_eq!(h.settle(&claim, &accepted).await, WriteResult::Done);
    assert_eq!(h.load_record("k").await.unwrap().state(), StateName::Accepted);
    assert!(h.records().list_active_claims(10).await.unwrap().is_empty());
}

async fn a_claim_at_accept_is_counted_and_journalled(h: Harness) {
    h.records().register_sinks(vec!["sink".into()], Duration::from_secs(60)).await.unwrap();
    let waiting_and_sending = async || {
        let lanes = h.records().queue_depths().await.unwrap().lanes;
        (lanes.iter().map(|lane| lane.waiting).sum::<u64>(), lanes.iter().map(|lane| lane.sending).sum::<u64>())
    };
    let claim = claim_at_accept(&h, "k").await;
    assert_eq!(waiting_and_sending().await, (0, 1));
    h.settle(&claim, &ended(&h, &claim.delivery, State::Accepted)).await;
    assert_eq!(waiting_and_sending().await, (0, 0));
    let entries = h.records().fetch_changes("sink", "node").await.unwrap().entries;
    let changes: Vec<_> = entries.iter().map(|(change, _)| (change.state, change.rev)).collect();
    assert_eq!(changes, [(StateName::Queued, 0), (StateName::Accepted, 2)]);
}

async fn the_lease_of_a_claim_at_accept_expires(h: Harness) {
    let claim = claim_at_accept(&h, "k").await;
    assert!(!h.records().list_active_claims(1).await.unwrap()[0].is_expired);
    h.clock.step(LEASE_MS);
    let observed = h.records().list_active_claims(1).await.unwrap().remove(0);
    assert_eq!((observed.token, observed.worker.as_str()), (claim.token, "w1"));
    assert!(observed.is_expired && !observed.ran_alone);
    assert_eq!(h.reclaim(ReclaimRequest { next: requeued(&h, &claim.delivery), observed }).await, WriteResult::Done);
    assert_eq!(h.claim_one(1).await.token.fence, 2);
    assert_eq!(h.settle(&claim, &ended(&h, &claim.delivery, State::Accepted)).await, WriteResult::Stale);
}

async fn only_the_offered_deliveries_are_claimed(h: Harness) {
    let batch = vec![intent_for(&h, "k", "acme", 4)];
    // The last offered delivery is not claimed, because it must not overtake the third, which is queued.
    let offer = ClaimOffer { deliveries: vec![(0, 0), (0, 1), (0, 3)], ..offer_all(7, &batch) };
    assert_eq!(claimed_flags(&h, batch, offer).await, [true, true, false]);
    assert_eq!(h.claim_batch(claim_request(1, 10)).await.claims.len(), 2);
}

async fn a_duplicate_is_never_claimed(h: Harness) {
    let batch = vec![intent(&h, "k"), intent(&h, "k")];
    let accepted = h.records().accept_and_claim(batch.clone(), offer_all(7, &batch)).await.unwrap();
    assert!(matches!(accepted.results[..], [AcceptResult::Created, AcceptResult::Duplicate(_)]));
    assert!(matches!(accepted.claims[..], [Some(_), None]));
    assert!(h.accept_and_claim(8, intent(&h, "k")).await.is_empty());
    assert_eq!(h.records().list_active_claims(10).await.unwrap().len(), 1);
}

async fn deliveries_that_do_not_qualify_are_queued(h: Harness) {
    let mut isolated = intent(&h, "solo");
    isolated.deliveries[0].expired_leases = 2;
    let mut digest_item = intent(&h, "item");
    let slot = DigestSlot { group: digest_item.notification.id.0, ends_at: h.now() };
    digest_item.deliveries[0].digest_membership = Some(DigestMembership::new(slot));
    let mut later_stage = intent(&h, "stage");
    later_stage.deliveries[0].escalation_stage =
        Some(EscalationStage { number: 2, delay: Duration::ZERO, skip_if: SkipCondition::Seen, started_at: None });
    let (scheduled, collapsed) = (due_in(intent(&h, "later"), 1_000), in_collapse_group(intent(&h, "c"), "group", 1));
    for (index, intent) in [scheduled, isolated, collapsed, digest_item, later_stage].into_iter().enumerate() {
        // Give each intent its own lane, so that it is not queued merely because the previous one is.
        let intent = in_lane(intent, &Lane::new(format!("provider-{index}"), Priority::Normal));
        let delivery = intent.deliveries[0].clone();
        assert!(h.accept_and_claim(7, intent).await.is_empty());
        assert_eq!(h.load_delivery(&delivery).await, delivery);
    }
}

async fn nothing_is_claimed_during_a_hold(h: Harness) {
    let held_at = h.store.place_hold(h.now()).await.unwrap();
    assert!(h.accept_and_claim(7, intent(&h, "held")).await.is_empty());
    h.store.lift_hold(held_at).await.unwrap();
    h.claim_one(1).await;
    claim_at_accept(&h, "after").await;
}

async fn claim_offers_are_declined_while_the_lane_has_a_backlog(h: Harness) {
    for index in 0..2 {
        h.create(intent_for(&h, &format!("old-{index}"), "other", 2)).await;
    }
    // Claim only one delivery, so that the node sees the lane's remaining backlog, whichever shard holds it.
    h.claim_batch(claim_request(1, 1)).await;
    h.clock.step(1_000);
    for index in 0..8 {
        assert!(h.accept_and_claim(10 + index, intent(&h, &format!("new-{index}"))).await.is_empty());
    }
    let other_lane = Lane::new("main", Priority::High);
    assert_eq!(h.accept_and_claim(20, in_lane(intent(&h, "urgent"), &other_lane)).await.len(), 1);
    assert_eq!(h.claim_batch(claim_request(2, 100)).await.claims.len(), 3 + 8);
    // A delivery that is not due yet does not count as a backlog.
    h.create(due_in(intent(&h, "later"), 1_000)).await;
    claim_at_accept(&h, "after").await;
}

async fn only_the_nonce_of_the_offer_releases_the_claim(h: Harness) {
    let claim = claim_at_accept(&h, "k").await;
    let released = requeued(&h, &h.load_delivery(&claim.delivery).await);
    let wrong_nonce_claim = Claim { token: ClaimToken { nonce: 8, ..claim.token }, ..claim.clone() };
    assert_eq!(h.settle(&wrong_nonce_claim, &released).await, WriteResult::Stale);
    assert_eq!(h.settle(&claim, &released).await, WriteResult::Done);
    assert_eq!(h.claim_one(1).await.delivery.expired_leases, 0);
}

#[tokio::test]
async fn a_claim_offer_is_declined_if_the_shard_has_unpolled_due_work() {
    let h = in_one_shard();
    h.create(intent_for(&h, "old", "other", 1)).await;
    assert!(h.accept_and_claim(7, intent(&h, "new")).await.is_empty());
}

#[tokio::test]
async fn the_claims_of_a_batch_that_spans_shards_are_in_the_order_of_the_offer() {
    let h = in_redis();
    let batch: Vec<_> = (0..20).map(|index| intent_for(&h, &format!("k{index}"), "acme", 2)).collect();
    let expected: Vec<_> = batch.iter().flat_map(|intent| &intent.deliveries).map(|delivery| delivery.id).collect();
    let accepted = h.records().accept_and_claim(batch.clone(), offer_all(7, &batch)).await.unwrap();
    assert_eq!(accepted.claims.iter().flatten().map(|claim| claim.delivery.id).collect::<Vec<_>>(), expected);
}
