use std::sync::Arc;

use belfry_core::ports::deliveries::{ClaimToken, MarkAttemptedRequest, SettleRequest, WriteResult};
use belfry_core::ports::search::SearchQuery;
use belfry_domain::delivery::StateName;
use belfry_domain::{Delivery, DeliveryId, Lane, Priority, State};

use crate::fixture::{acme, claim_request, ended, intent, intent_for, next_revision, query_all, requeued};
use crate::harness::Harness;
use crate::suites::on_every_record_store;

on_every_record_store!(
    mark_attempted_records_that_the_call_is_about_to_be_made,
    mark_attempted_requires_the_claim_token_and_revision,
    settle_ends_the_claim_and_stores_the_new_state,
    settle_keeps_the_claim_while_the_state_stays_sending,
    settle_with_another_token_is_stale,
    settle_on_an_older_rev_returns_the_newer_record,
    settle_may_change_the_lane,
    apply_requires_the_previous_revision,
    apply_preserves_an_active_claim,
    apply_never_ends_or_creates_a_claim,
    writes_to_a_missing_delivery_report_not_found,
    each_item_of_a_batch_succeeds_or_fails_independently,
    settles_and_marks_share_a_call_that_can_be_repeated,
    an_item_of_a_batch_sees_the_writes_of_earlier_items,
    each_claim_of_a_batch_has_its_own_fence_and_lease,
    a_notification_has_the_state_of_its_least_finished_delivery,
);

async fn mark_attempted_records_that_the_call_is_about_to_be_made(h: Harness) {
    h.create(intent(&h, "k")).await;
    let claim = h.claim_one(1).await;
    assert_eq!(h.mark_attempted(&claim, 1).await, WriteResult::Done);
    let attempted = Delivery { marked_attempted: true, rev: 2, ..claim.delivery.clone() };
    assert_eq!(h.load_delivery(&attempted).await, attempted);
    assert!(h.renew(&claim).await);
    assert_eq!(h.settle(&claim, &ended(&h, &attempted, State::Accepted)).await, WriteResult::Done);
}

async fn mark_attempted_requires_the_claim_token_and_revision(h: Harness) {
    h.create(intent(&h, "k")).await;
    let claim = h.claim_one(1).await;
    let id = claim.delivery.id;
    for token in [ClaimToken { fence: 2, ..claim.token }, ClaimToken { nonce: 2, ..claim.token }] {
        assert_eq!(
            h.records().mark_attempted(vec![MarkAttemptedRequest { id, token, rev: 1 }]).await.unwrap(),
            [WriteResult::Stale]
        );
    }
    for rev in [0, 2, u64::MAX] {
        assert_eq!(h.mark_attempted(&claim, rev).await, WriteResult::Conflict(Box::new(claim.delivery.clone())));
    }
    assert_eq!(h.load_delivery(&claim.delivery).await, claim.delivery);
    // A cancellation was requested meanwhile. The revision is one higher, but that must not be mistaken for a retry of
    // this worker's own `mark_attempted`.
    let cancel_requested = next_revision(&claim.delivery, claim.delivery.state);
    assert_eq!(h.apply(&cancel_requested).await, WriteResult::Done);
    assert_eq!(h.mark_attempted(&claim, 1).await, WriteResult::Conflict(Box::new(cancel_requested.clone())));
    assert_eq!(h.settle(&claim, &ended(&h, &cancel_requested, State::Cancelled)).await, WriteResult::Done);
    assert_eq!(h.mark_attempted(&claim, 3).await, WriteResult::Stale);
}

async fn settle_ends_the_claim_and_stores_the_new_state(h: Harness) {
    h.create(intent(&h, "k")).await;
    let claim = h.claim_one(1).await;
    let ended_delivery = ended(&h, &claim.delivery, State::Accepted);
    assert_eq!(h.settle(&claim, &ended_delivery).await, WriteResult::Done);
    assert_eq!(h.load_delivery(&ended_delivery).await, ended_delivery);
    assert_eq!(h.records().list_active_claims(10).await.unwrap(), []);
    assert!(!h.renew(&claim).await);
    assert_eq!(h.load_record("k").await.unwrap().state(), StateName::Accepted);
}

async fn settle_keeps_the_claim_while_the_state_stays_sending(h: Harness) {
    h.create(intent(&h, "k")).await;
    let claim = h.claim_one(1).await;
    let updated = Delivery { maybe_sent: true, ..next_revision(&claim.delivery, claim.delivery.state) };
    assert_eq!(h.settle(&claim, &updated).await, WriteResult::Done);
    assert_eq!(h.load_delivery(&updated).await, updated);
    assert!(h.renew(&claim).await);
    assert_eq!(h.settle(&claim, &requeued(&h, &updated)).await, WriteResult::Done);
    assert!(!h.renew(&claim).await);
    assert_eq!(h.claim_one(2).await.token.fence, 2);
}

async fn settle_with_another_token_is_stale(h: Harness) {
    h.create(intent(&h, "k")).await;
    let first_claim = h.claim_one(1).await;
    assert_eq!(h.settle(&first_claim, &requeued(&h, &first_claim.delivery)).await, WriteResult::Done);
    let second_claim = h.claim_one(2).await;
    // The first worker wakes up. Its write is rejected even though the revision would match.
    assert_eq!(h.settle(&first_claim, &ended(&h, &second_claim.delivery, State::Accepted)).await, WriteResult::Stale);
    let mismatched_token = ClaimToken { nonce: first_claim.token.nonce, ..second_claim.token };
    let failed_delivery = ended(&h, &second_claim.delivery, State::Failed);
    assert_eq!(
        h.settle_batch(vec![SettleRequest::new(failed_delivery.clone(), mismatched_token)]).await,
        [WriteResult::Stale]
    );
    assert_eq!(h.load_delivery(&failed_delivery).await, second_claim.delivery);
    assert_eq!(h.settle(&second_claim, &failed_delivery).await, WriteResult::Done);
}

async fn settle_on_an_older_rev_returns_the_newer_record(h: Harness) {
    h.create(intent(&h, "k")).await;
    let claim = h.claim_one(1).await;
    let newer = next_revision(&claim.delivery, claim.delivery.state);
    assert_eq!(h.apply(&newer).await, WriteResult::Done);
    let outdated = ended(&h, &claim.delivery, State::Accepted);
    assert_eq!(h.settle(&claim, &outdated).await, WriteResult::Conflict(Box::new(newer.clone())));
    assert!(h.renew(&claim).await);
    assert_eq!(h.settle(&claim, &ended(&h, &newer, State::Accepted)).await, WriteResult::Done);
}

async fn settle_may_change_the_lane(h: Harness) {
    h.create(intent(&h, "k")).await;
    let claim = h.claim_one(1).await;
    let backup_lane = Lane::new("backup", Priority::Normal);
    let rerouted = Delivery { lane: backup_lane.clone(), ..requeued(&h, &claim.delivery) };
    assert_eq!(h.settle(&claim, &rerouted).await, WriteResult::Done);
    assert!(h.claim_batch(claim_request(2, 1)).await.claims.is_empty());
    let mut backup_request = claim_request(3, 1);
    backup_request.lanes = vec![(backup_lane, 1)];
    assert_eq!(h.claim_batch(backup_request).await.claims.len(), 1);
}

async fn apply_requires_the_previous_revision(h: Harness) {
    let intent = intent(&h, "k");
    let original = intent.deliveries[0].clone();
    h.create(intent).await;
    let cancelled = ended(&h, &original, State::Cancelled);
    for rev in [0, 2, u64::MAX] {
        let wrong_rev = Delivery { rev, ..cancelled.clone() };
        assert_eq!(h.apply(&wrong_rev).await, WriteResult::Conflict(Box::new(original.clone())));
    }
    assert_eq!(h.apply(&cancelled).await, WriteResult::Done);
    assert_eq!(h.load_delivery(&original).await, cancelled);
    assert!(h.claim_batch(claim_request(1, 1)).await.claims.is_empty());
}

async fn apply_preserves_an_active_claim(h: Harness) {
    h.create(intent(&h, "k")).await;
    let claim = h.claim_one(1).await;
    let claims_before = h.records().list_active_claims(10).await.unwrap();
    let updated = Delivery { expired_leases: 1, ..next_revision(&claim.delivery, claim.delivery.state) };
    assert_eq!(h.apply(&updated).await, WriteResult::Done);
    assert_eq!(h.records().list_active_claims(10).await.unwrap(), claims_before);
    assert!(h.renew(&claim).await);
    assert_eq!(h.settle(&claim, &ended(&h, &updated, State::Accepted)).await, WriteResult::Done);
}

async fn apply_never_ends_or_creates_a_claim(h: Harness) {
    h.create(intent_for(&h, "k", "acme", 2)).await;
    let claim = h.claim_batch(claim_request(1, 1)).await.claims.remove(0);
    let conflict = WriteResult::Conflict(Box::new(claim.delivery.clone()));
    for state in [State::Cancelled, State::Queued, State::Sending { fence: 2 }] {
        assert_eq!(h.apply(&next_revision(&claim.delivery, state)).await, conflict);
    }
    assert!(h.renew(&claim).await);
    let record = h.load_record("k").await.unwrap();
    let waiting_delivery = record.deliveries.iter().find(|delivery| delivery.state.is_waiting()).unwrap();
    let forged_claim = next_revision(waiting_delivery, State::Sending { fence: 0 });
    assert_eq!(h.apply(&forged_claim).await, WriteResult::Conflict(Box::new(waiting_delivery.clone())));
    assert_eq!(h.claim_batch(claim_request(2, 1)).await.claims.len(), 1);
}

async fn writes_to_a_missing_delivery_report_not_found(h: Harness) {
    h.create(intent(&h, "k")).await;
    let mut claim = h.claim_one(1).await;
    claim.delivery.id = DeliveryId::new(claim.notification.id, "email", "nobody");
    let next = ended(&h, &claim.delivery, State::Accepted);
    assert_eq!(h.settle(&claim, &next).await, WriteResult::NotFound);
    assert_eq!(h.mark_attempted(&claim, 1).await, WriteResult::NotFound);
    assert_eq!(h.apply(&next).await, WriteResult::NotFound);
    assert!(!h.renew(&claim).await);
    assert_eq!(h.records().load(vec![next.id]).await.unwrap(), []);
    assert_eq!(h.records().read_by_delivery(&acme(), next.id).await.unwrap(), None);
}

async fn each_item_of_a_batch_succeeds_or_fails_independently(h: Harness) {
    h.create(intent_for(&h, "k", "acme", 4)).await;
    let claims = h.claim_batch(claim_request(1, 4)).await.claims;
    let mut batch: Vec<SettleRequest> = claims
        .iter()
        .map(|claim| SettleRequest::new(ended(&h, &claim.delivery, State::Accepted), claim.token))
        .collect();
    batch[1].token.nonce += 1;
    Arc::make_mut(&mut batch[2].next).rev += 1;
    let results = h.settle_batch(batch).await;
    let conflict = WriteResult::Conflict(Box::new(claims[2].delivery.clone()));
    assert_eq!(results, [WriteResult::Done, WriteResult::Stale, conflict, WriteResult::Done]);
    assert_eq!(h.records().list_active_claims(10).await.unwrap().len(), 2);
}

async fn settles_and_marks_share_a_call_that_can_be_repeated(h: Harness) {
    h.create(intent_for(&h, "k", "acme", 5)).await;
    let claims = h.claim_batch(claim_request(1, 5)).await.claims;
    let (settled, marked) = claims.split_at(2);
    let mut settles = Vec::from_iter(
        settled.iter().map(|claim| SettleRequest::new(ended(&h, &claim.delivery, State::Accepted), claim.token)),
    );
    let mut marks = Vec::from_iter(marked.iter().map(|claim| MarkAttemptedRequest {
        id: claim.delivery.id,
        token: claim.token,
        rev: 1,
    }));
    settles[0].token.nonce += 1;
    marks[1].token.fence += 1;
    marks[2].rev += 1;
    let conflict = WriteResult::Conflict(Box::new(marked[2].delivery.clone()));
    let expected = [WriteResult::Stale, WriteResult::Done, WriteResult::Done, WriteResult::Stale, conflict];
    for _ in 0..2 {
        assert_eq!(h.records().settle_and_mark(settles.clone(), marks.clone()).await.unwrap(), expected);
    }
    assert_eq!(h.load_delivery(&settled[1].delivery).await, *settles[1].next);
    let attempted = Delivery { marked_attempted: true, rev: 2, ..marked[0].delivery.clone() };
    for delivery in [&settled[0].delivery, &attempted, &marked[1].delivery, &marked[2].delivery] {
        assert_eq!(h.load_delivery(delivery).await, *delivery);
    }
}

async fn an_item_of_a_batch_sees_the_writes_of_earlier_items(h: Harness) {
    h.create(intent_for(&h, "k", "acme", 2)).await;
    let claims = h.claim_batch(claim_request(1, 2)).await.claims;
    let settle_as =
        |index: usize, state| SettleRequest::new(ended(&h, &claims[index].delivery, state), claims[index].token);
    let follow_up_settle =
        SettleRequest::new(next_revision(&settle_as(0, State::Accepted).next, State::Failed), claims[0].token);
    let batch = vec![
        settle_as(0, State::Accepted),
        settle_as(0, State::Accepted),
        follow_up_settle,
        settle_as(1, State::Accepted),
    ];
    assert_eq!(
        h.settle_batch(batch).await,
        [WriteResult::Done, WriteResult::Done, WriteResult::Stale, WriteResult::Done]
    );
    let query = SearchQuery { state: Some(StateName::Accepted), ..query_all(acme()) };
    assert_eq!(h.records().search(query).await.unwrap().records.len(), 1);
    assert!(h.records().queue_depths().await.unwrap().lanes.iter().all(|lane| lane.waiting + lane.sending == 0));
}

/// All deliveries belong to one notification, so one script claims them. There are more of them than fit in Redis's
/// compact encoding for small collections.
async fn each_claim_of_a_batch_has_its_own_fence_and_lease(h: Harness) {
    let mut large_intent = intent_for(&h, "k", "acme", 40);
    large_intent.deliveries.iter_mut().step_by(3).for_each(|delivery| delivery.lease *= 2);
    h.create(large_intent).await;
    let first_claims = h.claim_batch(claim_request(1, 5)).await.claims;
    for claim in &first_claims {
        assert_eq!(h.settle(claim, &requeued(&h, &claim.delivery)).await, WriteResult::Done);
    }
    let (claims, active_claims) =
        (h.claim_batch(claim_request(2, 100)).await.claims, h.records().list_active_claims(100).await.unwrap());
    assert_eq!((claims.len(), active_claims.len()), (40, 40));
    for claim in &claims {
        let active_claim = active_claims.iter().find(|active| active.id == claim.delivery.id).unwrap();
        assert_eq!((active_claim.token, active_claim.lease_until), (claim.token, h.now().plus(claim.delivery.lease)));
        assert_eq!(h.load_delivery(&claim.delivery).await, claim.delivery);
        let previous_claim = first_claims.iter().find(|earlier| earlier.delivery.id == claim.delivery.id);
        assert!(previous_claim.is_none_or(|previous_claim| previous_claim.token.fence < claim.token.fence));
    }
}

async fn a_notification_has_the_state_of_its_least_finished_delivery(h: Harness) {
    h.create(intent_for(&h, "k", "acme", 2)).await;
    let claims = h.claim_batch(claim_request(1, 2)).await.claims;
    let count_in_state = |state| {
        let query = SearchQuery { state: Some(state), ..query_all(acme()) };
        let store = h.records();
        async move { store.search(query).await.unwrap().records.len() }
    };
    for (claim, state, expected) in
        [(&claims[0], State::Delivered, StateName::Sending), (&claims[1], State::Failed, StateName::Failed)]
    {
        assert_eq!(h.settle(claim, &ended(&h, &claim.delivery, state)).await, WriteResult::Done);
        assert_eq!(h.load_record("k").await.unwrap().state(), expected);
        assert_eq!(count_in_state(expected).await, 1);
        assert_eq!(count_in_state(StateName::Delivered).await, 0);
    }
}
