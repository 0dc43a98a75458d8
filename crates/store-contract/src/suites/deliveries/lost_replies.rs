//! Calls every store operation twice, as a caller does after a lost reply.

use belfry_core::ports::deliveries::{AcceptResult, ReclaimRequest, WriteResult};
use belfry_domain::State;

use crate::fixture::{LEASE_MS, claim_request, ended, intent, next_revision, requeued};
use crate::harness::Harness;
use crate::suites::on_every_record_store;

on_every_record_store!(
    accept_twice,
    claim_twice,
    renew_twice,
    mark_attempted_twice,
    settle_twice,
    settle_twice_with_other_writes_in_between,
    settle_twice_while_keeping_the_claim,
    apply_twice,
    reclaim_twice,
    purge_and_probe_twice,
);

async fn accept_twice(h: Harness) {
    h.create(intent(&h, "k")).await;
    assert!(matches!(h.accept(intent(&h, "k")).await, AcceptResult::Duplicate(_)));
    assert_eq!(h.claim_batch(claim_request(1, 10)).await.claims.len(), 1);
}

async fn claim_twice(h: Harness) {
    h.create(intent(&h, "k")).await;
    let (first_claim, retried_claim) = (h.claim_one(1).await, h.claim_one(1).await);
    assert_eq!((first_claim.delivery, first_claim.token), (retried_claim.delivery, retried_claim.token));
}

async fn renew_twice(h: Harness) {
    h.create(intent(&h, "k")).await;
    let claim = h.claim_one(1).await;
    assert!(h.renew(&claim).await);
    assert!(h.renew(&claim).await);
}

async fn mark_attempted_twice(h: Harness) {
    h.create(intent(&h, "k")).await;
    let claim = h.claim_one(1).await;
    assert_eq!(h.mark_attempted(&claim, 1).await, WriteResult::Done);
    assert_eq!(h.mark_attempted(&claim, 1).await, WriteResult::Done);
    assert_eq!(h.load_delivery(&claim.delivery).await.rev, 2);
}

async fn settle_twice(h: Harness) {
    h.create(intent(&h, "k")).await;
    let claim = h.claim_one(1).await;
    let ended_delivery = ended(&h, &claim.delivery, State::Accepted);
    assert_eq!(h.settle(&claim, &ended_delivery).await, WriteResult::Done);
    assert_eq!(h.settle(&claim, &ended_delivery).await, WriteResult::Done);
    assert_eq!(h.load_delivery(&ended_delivery).await, ended_delivery);
    // A different write by the same worker is not treated as a retry.
    assert_eq!(h.settle(&claim, &requeued(&h, &ended_delivery)).await, WriteResult::Stale);
}

async fn settle_twice_with_other_writes_in_between(h: Harness) {
    h.create(intent(&h, "k")).await;
    let claim = h.claim_one(1).await;
    let requeued = requeued(&h, &claim.delivery);
    assert_eq!(h.settle(&claim, &requeued).await, WriteResult::Done);
    // After another write and another claim, the retry still reports success and is not applied again.
    assert_eq!(h.apply(&next_revision(&requeued, State::Queued)).await, WriteResult::Done);
    assert_eq!(h.settle(&claim, &requeued).await, WriteResult::Done);
    let second_claim = h.claim_one(2).await;
    assert_eq!(h.settle(&claim, &requeued).await, WriteResult::Done);
    assert_eq!(h.load_delivery(&requeued).await, second_claim.delivery);
    assert!(h.renew(&second_claim).await);
}

async fn settle_twice_while_keeping_the_claim(h: Harness) {
    h.create(intent(&h, "k")).await;
    let claim = h.claim_one(1).await;
    let updated = next_revision(&claim.delivery, claim.delivery.state);
    assert_eq!(h.settle(&claim, &updated).await, WriteResult::Done);
    assert_eq!(h.settle(&claim, &updated).await, WriteResult::Done);
    assert_eq!(h.settle(&claim, &ended(&h, &updated, State::Accepted)).await, WriteResult::Done);
}

async fn apply_twice(h: Harness) {
    let intent = intent(&h, "k");
    let cancelled = ended(&h, &intent.deliveries[0], State::Cancelled);
    h.create(intent).await;
    assert_eq!(h.apply(&cancelled).await, WriteResult::Done);
    assert_eq!(h.apply(&cancelled).await, WriteResult::Done);
    // A different write with the same revision is not treated as a retry.
    let superseded = next_revision(&cancelled, State::Superseded);
    let conflicting = belfry_domain::Delivery { rev: cancelled.rev, ..superseded };
    assert_eq!(h.apply(&conflicting).await, WriteResult::Conflict(Box::new(cancelled)));
}

async fn reclaim_twice(h: Harness) {
    h.create(intent(&h, "k")).await;
    let claim = h.claim_one(1).await;
    h.clock.step(LEASE_MS);
    let observed_claim = h.records().list_active_claims(1).await.unwrap().remove(0);
    let reclaim = ReclaimRequest { next: requeued(&h, &claim.delivery), observed: observed_claim };
    assert_eq!(h.reclaim(reclaim.clone()).await, WriteResult::Done);
    assert_eq!(h.reclaim(reclaim.clone()).await, WriteResult::Done);
    let second_claim = h.claim_one(2).await;
    assert_eq!(h.reclaim(reclaim).await, WriteResult::Stale);
    assert!(h.renew(&second_claim).await);
}

async fn purge_and_probe_twice(h: Harness) {
    h.create(intent(&h, "k")).await;
    assert_eq!(super::purge::purge(&h).await, Default::default());
    assert_eq!(super::purge::purge(&h).await, Default::default());
    h.records().probe().await.unwrap();
    h.records().probe().await.unwrap();
}
