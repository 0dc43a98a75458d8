use belfry_core::ports::deliveries::{ActiveClaim, ClaimToken, ReclaimRequest, WriteResult};
use belfry_domain::{State, UnixMs};

use crate::fixture::{LEASE, LEASE_MS, claim_request, ended, intent, intent_for, next_revision, requeued};
use crate::harness::{Harness, START};
use crate::suites::on_every_record_store;

on_every_record_store!(
    held_claims_are_listed_in_order_of_lease_expiry,
    an_expired_lease_may_be_renewed,
    reclaim_ends_an_expired_claim_and_the_next_fence_is_higher,
    reclaim_rejects_a_claim_whose_lease_has_not_expired,
    reclaim_rejects_a_claim_that_was_renewed_or_settled_since,
    reclaim_on_an_older_rev_returns_the_newer_record,
    after_a_reclaim_the_old_worker_is_stale,
    a_clock_that_steps_back_ends_no_claim_early,
);

async fn active_claims(h: &Harness) -> Vec<ActiveClaim> {
    h.records().list_active_claims(100).await.unwrap()
}

async fn held_claims_are_listed_in_order_of_lease_expiry(h: Harness) {
    h.create(intent_for(&h, "k", "acme", 3)).await;
    let first_claim = h.claim_batch(claim_request(1, 1)).await.claims.remove(0);
    h.clock.step(1_000);
    h.claim_batch(claim_request(2, 1)).await;
    h.clock.step(1_000);
    h.claim_batch(claim_request(3, 1)).await;
    let nonces_of = |claims: Vec<ActiveClaim>| claims.iter().map(|lease| lease.token.nonce).collect::<Vec<_>>();
    assert_eq!(nonces_of(active_claims(&h).await), [1, 2, 3]);
    assert_eq!(nonces_of(h.records().list_active_claims(2).await.unwrap()), [1, 2]);
    assert!(h.renew(&first_claim).await);
    // The last claim and the renewed one now expire at the same time.
    assert_eq!(nonces_of(h.records().list_active_claims(1).await.unwrap()), [2]);
    h.clock.step(LEASE_MS - 1_000);
    let leases = active_claims(&h).await;
    assert_eq!(leases.iter().map(|lease| lease.is_expired).collect::<Vec<_>>(), [true, false, false]);
    assert!(leases.iter().all(|lease| lease.lease == LEASE && lease.worker == "w1" && !lease.ran_alone));
}

async fn an_expired_lease_may_be_renewed(h: Harness) {
    h.create(intent(&h, "k")).await;
    let claim = h.claim_one(1).await;
    h.clock.step(LEASE_MS);
    assert!(active_claims(&h).await[0].is_expired);
    assert!(h.renew(&claim).await);
    let claims_after_renewal = active_claims(&h).await;
    assert_eq!(
        (claims_after_renewal[0].is_expired, claims_after_renewal[0].lease_until),
        (false, UnixMs(START.0 + 2 * LEASE_MS))
    );
    for token in [ClaimToken { fence: 2, ..claim.token }, ClaimToken { nonce: 2, ..claim.token }] {
        let results = h.records().renew(vec![(claim.delivery.id, token)]).await.unwrap();
        assert!(!results[0].is_held);
    }
    assert_eq!(active_claims(&h).await, claims_after_renewal);
    // A renewal does not modify the delivery record.
    assert_eq!(h.load_delivery(&claim.delivery).await, claim.delivery);
}

async fn reclaim_ends_an_expired_claim_and_the_next_fence_is_higher(h: Harness) {
    h.create(intent(&h, "k")).await;
    for round in 1..=5 {
        let claim = h.claim_one(round).await;
        assert_eq!(claim.token.fence, round);
        h.clock.step(LEASE_MS);
        let observed = active_claims(&h).await.remove(0);
        assert_eq!((observed.id, observed.token), (claim.delivery.id, claim.token));
        let next = requeued(&h, &claim.delivery);
        assert_eq!(h.reclaim(ReclaimRequest { next: next.clone(), observed }).await, WriteResult::Done);
        assert_eq!(h.load_delivery(&next).await, next);
        assert_eq!(active_claims(&h).await, []);
        assert!(!h.renew(&claim).await);
    }
}

async fn reclaim_rejects_a_claim_whose_lease_has_not_expired(h: Harness) {
    h.create(intent(&h, "k")).await;
    let claim = h.claim_one(1).await;
    h.clock.step(LEASE_MS - 1);
    // The store checks expiry by its own clock, even if the sweeper reports the lease as expired.
    let observed = ActiveClaim { is_expired: true, ..active_claims(&h).await.remove(0) };
    let reclaim = ReclaimRequest { next: requeued(&h, &claim.delivery), observed };
    assert_eq!(h.reclaim(reclaim.clone()).await, WriteResult::Stale);
    h.clock.step(1);
    assert_eq!(h.reclaim(reclaim).await, WriteResult::Done);
}

async fn reclaim_rejects_a_claim_that_was_renewed_or_settled_since(h: Harness) {
    h.create(intent(&h, "k")).await;
    let claim = h.claim_one(1).await;
    h.clock.step(LEASE_MS);
    let reclaim = ReclaimRequest { next: requeued(&h, &claim.delivery), observed: active_claims(&h).await.remove(0) };
    assert!(h.renew(&claim).await);
    assert_eq!(h.reclaim(reclaim.clone()).await, WriteResult::Stale);
    // Still rejected after the renewed lease expires: the lease the sweeper saw is not the stored one.
    h.clock.step(LEASE_MS);
    assert_eq!(h.reclaim(reclaim.clone()).await, WriteResult::Stale);
    let accepted_delivery = ended(&h, &claim.delivery, State::Accepted);
    assert_eq!(h.settle(&claim, &accepted_delivery).await, WriteResult::Done);
    assert_eq!(h.reclaim(reclaim).await, WriteResult::Stale);
    assert_eq!(h.load_delivery(&accepted_delivery).await, accepted_delivery);
}

async fn reclaim_on_an_older_rev_returns_the_newer_record(h: Harness) {
    h.create(intent(&h, "k")).await;
    let claim = h.claim_one(1).await;
    h.clock.step(LEASE_MS);
    let observed = active_claims(&h).await.remove(0);
    let newer = next_revision(&claim.delivery, claim.delivery.state);
    assert_eq!(h.apply(&newer).await, WriteResult::Done);
    let outdated = ReclaimRequest { next: requeued(&h, &claim.delivery), observed: observed.clone() };
    assert_eq!(h.reclaim(outdated).await, WriteResult::Conflict(Box::new(newer.clone())));
    assert_eq!(h.reclaim(ReclaimRequest { next: requeued(&h, &newer), observed }).await, WriteResult::Done);
}

async fn after_a_reclaim_the_old_worker_is_stale(h: Harness) {
    h.create(intent(&h, "k")).await;
    let old_claim = h.claim_one(1).await;
    h.clock.step(LEASE_MS);
    let reclaim =
        ReclaimRequest { next: requeued(&h, &old_claim.delivery), observed: active_claims(&h).await.remove(0) };
    assert_eq!(h.reclaim(reclaim).await, WriteResult::Done);
    // The old worker's settle has the same revision as the one the reclaim wrote.
    let late_update = ended(&h, &old_claim.delivery, State::Accepted);
    assert_eq!(h.settle(&old_claim, &late_update).await, WriteResult::Stale);
    assert_eq!(h.mark_attempted(&old_claim, old_claim.delivery.rev).await, WriteResult::Stale);
    let new_claim = h.claim_one(2).await;
    assert!(new_claim.token.fence > old_claim.token.fence);
    assert_eq!(h.settle(&old_claim, &late_update).await, WriteResult::Stale);
    assert_eq!(h.settle(&new_claim, &ended(&h, &new_claim.delivery, State::Accepted)).await, WriteResult::Done);
    assert_eq!(h.settle(&old_claim, &late_update).await, WriteResult::Stale);
}

async fn a_clock_that_steps_back_ends_no_claim_early(h: Harness) {
    h.create(intent(&h, "k")).await;
    let claim = h.claim_one(1).await;
    h.clock.step(-3_600_000);
    let observed = active_claims(&h).await.remove(0);
    assert!(!observed.is_expired);
    // A renewal counts from the current clock, so the lease does not outlive its worker by an hour.
    assert!(h.renew(&claim).await);
    assert_eq!(active_claims(&h).await[0].lease_until, UnixMs(h.now().0 + LEASE_MS));
    h.clock.step(LEASE_MS);
    let observed = active_claims(&h).await.remove(0);
    assert!(observed.is_expired);
    assert_eq!(h.reclaim(ReclaimRequest { next: requeued(&h, &claim.delivery), observed }).await, WriteResult::Done);
    assert_eq!(h.claim_one(2).await.token.fence, 2);
}
