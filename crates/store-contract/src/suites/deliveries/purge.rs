use belfry_core::ports::deliveries::{AcceptResult, PurgeCounts, PurgeRequest, WriteResult};
use belfry_domain::delivery::StateName;
use belfry_domain::notification::Tombstone;
use belfry_domain::{Delivery, ReasonCode, State, UnixMs};

use crate::fixture::{
    DEDUP_WINDOW_MS, KEEP_CONTENT_MS, PARKED, acme, claim_request, ended, in_collapse_group, intent, intent_for,
    next_revision, notification_id, requeued,
};
use crate::harness::{Harness, START};
use crate::moved::RECORD_RETENTION;
use crate::suites::on_every_record_store;

on_every_record_store!(
    content_is_purged_once_all_deliveries_ended_and_retention_passed,
    content_with_zero_retention_is_purged_immediately,
    a_notification_that_ends_on_accept_expires_like_any_other,
    content_is_retained_while_a_delivery_is_failed_or_parked,
    content_of_a_reopened_delivery_is_retained,
    a_record_is_purged_by_its_end_time_and_leaves_a_tombstone,
    a_record_whose_dedup_window_has_closed_leaves_no_tombstone,
    a_tombstone_is_readable_while_its_window_is_open,
    an_end_time_in_the_future_does_not_block_other_purges,
    parked_and_failed_records_are_retained_during_their_dedup_window,
    a_tombstone_is_purged_when_its_window_closes,
    a_collapse_group_is_retained_until_its_last_dedup_window_closes;
    without history:
    // This test never closes a delivery's receipt window, but a moved record expires as if the sweeper had closed it.
    a_record_that_has_not_ended_is_never_purged,
    // The purge limit does not apply to moved records, which expire by time alone.
    the_purge_limit_applies_to_contents_records_and_tombstones,
);

/// Time from a notification's end until its content is due for deletion.
pub const CONTENT_RETENTION_MS: i64 = KEEP_CONTENT_MS as i64;
const RECORD_RETENTION_MS: i64 = RECORD_RETENTION.as_millis() as i64;
const ONE_CONTENT: PurgeCounts = PurgeCounts { contents: 1, records: 0, tombstones: 0 };
const ONE_RECORD: PurgeCounts = PurgeCounts { contents: 0, records: 1, tombstones: 0 };
const ONE_TOMBSTONE: PurgeCounts = PurgeCounts { contents: 0, records: 0, tombstones: 1 };
const NOTHING_PURGED: PurgeCounts = PurgeCounts { contents: 0, records: 0, tombstones: 0 };

pub async fn purge(h: &Harness) -> PurgeCounts {
    purge_up_to(h, 100).await
}

async fn purge_up_to(h: &Harness, limit: u16) -> PurgeCounts {
    h.purge_all(PurgeRequest { now: h.now(), record_retention: RECORD_RETENTION, limit }).await
}

async fn content_is_purged_once_all_deliveries_ended_and_retention_passed(h: Harness) {
    h.create(intent_for(&h, "k", "acme", 2)).await;
    let claims = h.claim_batch(claim_request(1, 2)).await.claims;
    assert_eq!(h.settle(&claims[0], &ended(&h, &claims[0].delivery, State::Accepted)).await, WriteResult::Done);
    h.clock.step(CONTENT_RETENTION_MS);
    assert_eq!(purge(&h).await, NOTHING_PURGED);
    assert_eq!(h.settle(&claims[1], &ended(&h, &claims[1].delivery, State::Delivered)).await, WriteResult::Done);
    h.clock.step(CONTENT_RETENTION_MS - 1);
    assert_eq!(purge(&h).await, NOTHING_PURGED);
    assert!(h.records().get_inputs(notification_id("k")).await.unwrap().is_some());
    h.clock.step(1);
    let record_before_purge = h.load_record("k").await.unwrap();
    assert_eq!(purge(&h).await, ONE_CONTENT);
    assert_eq!(h.records().get_inputs(notification_id("k")).await.unwrap(), None);
    assert_eq!(h.load_record("k").await.unwrap(), record_before_purge);
    assert_eq!(purge(&h).await, NOTHING_PURGED);
}

async fn a_tombstone_is_readable_while_its_window_is_open(h: Harness) {
    h.create(intent(&h, "k")).await;
    h.claim_and_finish(1, State::Delivered).await;
    // There is no tombstone while the record exists, unless the record has moved to the history store.
    assert_eq!(h.records().get_tombstone(notification_id("k")).await.unwrap().is_some(), h.history_parts().is_some());
    let record = h.load_record("k").await.unwrap();
    h.clock.step(RECORD_RETENTION_MS);
    assert_eq!(purge(&h).await.records, 1);
    let expected = Tombstone {
        id: notification_id("k"),
        fingerprint: record.notification.fingerprint.short_hash().to_owned(),
        state: StateName::Delivered,
        dedup_until: record.notification.dedup_until,
    };
    assert_eq!(h.records().get_tombstone(notification_id("k")).await.unwrap(), Some(expected));
    assert_eq!(h.records().get_tombstone(notification_id("absent")).await.unwrap(), None);
}

/// Simulates an end time written by a node whose clock was far ahead.
async fn an_end_time_in_the_future_does_not_block_other_purges(h: Harness) {
    for key in ["ahead", "k"] {
        h.create(intent(&h, key)).await;
        let claim = h.claim_batch(claim_request(1, 1)).await.claims.remove(0);
        let mut ended = ended(&h, &claim.delivery, State::Accepted);
        if claim.delivery.notification == notification_id("ahead") {
            ended.ended_at = Some(UnixMs(h.now().0 + 10 * DEDUP_WINDOW_MS));
        }
        assert_eq!(h.settle(&claim, &ended).await, WriteResult::Done);
    }
    h.clock.step(RECORD_RETENTION_MS);
    assert_eq!(purge(&h).await, PurgeCounts { contents: 1, records: 1, tombstones: 0 });
    assert!(h.load_record("ahead").await.is_some() && h.load_record("k").await.is_none());
    h.clock.step(10 * DEDUP_WINDOW_MS);
    assert_eq!(purge(&h).await.records, 1);
}

async fn content_with_zero_retention_is_purged_immediately(h: Harness) {
    let mut zero_retention_intent = intent(&h, "k");
    zero_retention_intent.notification.keep_content_ms = 0;
    h.create(zero_retention_intent).await;
    assert_eq!(purge(&h).await, NOTHING_PURGED);
    h.claim_and_finish(1, State::Accepted).await;
    assert_eq!(purge(&h).await, ONE_CONTENT);
}

/// A delivery suppressed on accept is never claimed or settled.
async fn a_notification_that_ends_on_accept_expires_like_any_other(h: Harness) {
    let mut new_intent = intent_for(&h, "k", "acme", 2);
    for delivery in &mut new_intent.deliveries {
        *delivery = Delivery {
            suppressed_at_accept: Some(ReasonCode::BouncedBefore),
            ..ended(&h, delivery, State::Suppressed)
        };
    }
    h.create(new_intent.clone()).await;
    assert_eq!(h.load_record("k").await.unwrap().deliveries, new_intent.deliveries);
    assert!(h.claim_batch(claim_request(1, 2)).await.claims.is_empty());
    h.clock.step(CONTENT_RETENTION_MS);
    assert_eq!(purge(&h).await, ONE_CONTENT);
    h.clock.step(RECORD_RETENTION_MS - CONTENT_RETENTION_MS);
    assert_eq!(purge(&h).await, ONE_RECORD);
    assert_eq!(h.records().get_tombstone(notification_id("k")).await.unwrap().unwrap().state, StateName::Suppressed);
}

async fn content_is_retained_while_a_delivery_is_failed_or_parked(h: Harness) {
    for (nonce, state) in [(1, State::Failed), (2, PARKED)] {
        let key = format!("k{nonce}");
        h.create(intent(&h, &key)).await;
        h.claim_and_finish(nonce, state).await;
    }
    h.clock.step(CONTENT_RETENTION_MS + RECORD_RETENTION_MS);
    assert_eq!(purge(&h).await, NOTHING_PURGED);
    // An operator resolves one delivery, which then expires like any other.
    let parked = h.load_record("k2").await.unwrap().deliveries.remove(0);
    assert_eq!(h.apply(&ended(&h, &parked, State::Delivered)).await, WriteResult::Done);
    assert_eq!(purge(&h).await, NOTHING_PURGED);
    h.clock.step(CONTENT_RETENTION_MS);
    assert_eq!(purge(&h).await, ONE_CONTENT);
    assert!(h.records().get_inputs(notification_id("k1")).await.unwrap().is_some());
}

async fn content_of_a_reopened_delivery_is_retained(h: Harness) {
    h.create(intent(&h, "k")).await;
    let settled_delivery = h.claim_and_finish(1, State::Accepted).await;
    assert_eq!(h.apply(&requeued(&h, &settled_delivery)).await, WriteResult::Done);
    h.clock.step(CONTENT_RETENTION_MS + RECORD_RETENTION_MS);
    assert_eq!(purge(&h).await, NOTHING_PURGED);
    assert!(h.claim_one(2).await.inputs.is_some());
}

async fn a_record_is_purged_by_its_end_time_and_leaves_a_tombstone(h: Harness) {
    let original = intent(&h, "k");
    h.create(original.clone()).await;
    h.clock.step(1_000);
    let settled_delivery = h.claim_and_finish(1, State::Delivered).await;
    h.clock.step(RECORD_RETENTION_MS - 1);
    assert_eq!(purge(&h).await, ONE_CONTENT);
    assert_eq!(purge(&h).await, NOTHING_PURGED);
    assert!(h.load_record("k").await.is_some());
    h.clock.step(1);
    assert_eq!(purge(&h).await, ONE_RECORD);
    assert_eq!(h.load_record("k").await, None);
    assert_eq!(h.records().load(vec![settled_delivery.id]).await.unwrap(), []);
    assert_eq!(h.records().read_by_delivery(&acme(), settled_delivery.id).await.unwrap(), None);
    assert_eq!(h.apply(&next_revision(&settled_delivery, State::Bounced)).await, WriteResult::NotFound);
    let expected = Tombstone {
        id: notification_id("k"),
        fingerprint: original.notification.fingerprint.short_hash().to_owned(),
        state: StateName::Delivered,
        dedup_until: UnixMs(START.0 + DEDUP_WINDOW_MS),
    };
    for _ in 0..2 {
        match h.accept(original.clone()).await {
            AcceptResult::Tombstoned(tombstone) => assert_eq!(tombstone, expected),
            other => panic!("{other:?}"),
        }
    }
    assert!(h.claim_batch(claim_request(2, 10)).await.claims.is_empty());
}

async fn a_record_whose_dedup_window_has_closed_leaves_no_tombstone(h: Harness) {
    h.create(intent(&h, "k")).await;
    h.clock.step(DEDUP_WINDOW_MS);
    h.claim_and_finish(1, State::Accepted).await;
    h.clock.step(RECORD_RETENTION_MS);
    // The content was still stored, and is purged with the record or before it.
    assert_eq!(purge(&h).await, PurgeCounts { contents: 1, records: 1, tombstones: 0 });
    assert_eq!(purge(&h).await, NOTHING_PURGED);
    h.create(intent(&h, "k")).await;
}

async fn parked_and_failed_records_are_retained_during_their_dedup_window(h: Harness) {
    for (nonce, state) in [(1, State::Failed), (2, PARKED)] {
        h.create(intent(&h, &format!("k{nonce}"))).await;
        h.claim_and_finish(nonce, state).await;
    }
    assert_eq!(h.records().queue_depths().await.unwrap().parked_count, 1);
    h.clock.step(DEDUP_WINDOW_MS - 1);
    assert_eq!(purge(&h).await, NOTHING_PURGED);
    h.clock.step(1);
    // The records are purged with all their content and leave no tombstone.
    assert_eq!(purge(&h).await.records, 2);
    assert_eq!(h.records().get_inputs(notification_id("k1")).await.unwrap(), None);
    assert_eq!(h.records().queue_depths().await.unwrap().parked_count, 0);
    assert_eq!(purge(&h).await, NOTHING_PURGED);
}

async fn a_record_that_has_not_ended_is_never_purged(h: Harness) {
    for n in 0..3 {
        h.create(intent(&h, &format!("k{n}"))).await;
        h.clock.step(1);
    }
    let claims = h.claim_batch(claim_request(1, 2)).await.claims;
    let awaiting_receipt = belfry_domain::Delivery {
        receipt_until: Some(UnixMs(h.now().0 + 1_000)),
        ..next_revision(&claims[0].delivery, State::Accepted)
    };
    assert_eq!(h.settle(&claims[0], &awaiting_receipt).await, WriteResult::Done);
    h.clock.step(2 * (DEDUP_WINDOW_MS + RECORD_RETENTION_MS));
    assert_eq!(purge(&h).await, NOTHING_PURGED);
    for n in 0..3 {
        assert!(h.load_record(&format!("k{n}")).await.is_some());
    }
}

async fn a_tombstone_is_purged_when_its_window_closes(h: Harness) {
    h.create(intent(&h, "k")).await;
    h.claim_and_finish(1, State::Accepted).await;
    h.clock.step(RECORD_RETENTION_MS);
    purge(&h).await;
    h.clock.step(DEDUP_WINDOW_MS - RECORD_RETENTION_MS - 1);
    assert_eq!(purge(&h).await, NOTHING_PURGED);
    assert!(matches!(h.accept(intent(&h, "k")).await, AcceptResult::Tombstoned(_)));
    h.clock.step(1);
    assert_eq!(purge(&h).await, ONE_TOMBSTONE);
    h.create(intent(&h, "k")).await;
}

async fn the_purge_limit_applies_to_contents_records_and_tombstones(h: Harness) {
    for n in 0..5 {
        h.create(intent(&h, &format!("k{n}"))).await;
        h.claim_and_finish(n, State::Accepted).await;
    }
    h.clock.step(CONTENT_RETENTION_MS);
    for contents in [2, 2, 1, 0] {
        assert_eq!(purge_up_to(&h, 2).await, PurgeCounts { contents, ..NOTHING_PURGED });
    }
    h.clock.step(RECORD_RETENTION_MS);
    for records in [2, 2, 1, 0] {
        assert_eq!(purge_up_to(&h, 2).await, PurgeCounts { records, ..NOTHING_PURGED });
    }
    h.clock.step(DEDUP_WINDOW_MS);
    for tombstones in [2, 2, 1, 0] {
        assert_eq!(purge_up_to(&h, 2).await, PurgeCounts { tombstones, ..NOTHING_PURGED });
    }
}

async fn a_collapse_group_is_retained_until_its_last_dedup_window_closes(h: Harness) {
    h.create(in_collapse_group(intent(&h, "new"), "g", 9)).await;
    h.claim_and_finish(1, State::Accepted).await;
    h.clock.step(DEDUP_WINDOW_MS - 1);
    purge(&h).await;
    // An older version that arrives late is still superseded.
    h.create(in_collapse_group(intent(&h, "old"), "g", 3)).await;
    let claim = h.claim_one(2).await;
    assert_eq!(claim.newest_version, Some(9));
    h.settle(&claim, &ended(&h, &claim.delivery, State::Superseded)).await;
    // The late intent's deduplication window is still open, so the group is retained too.
    h.clock.step(1);
    purge(&h).await;
    h.create(in_collapse_group(intent(&h, "older"), "g", 1)).await;
    assert_eq!(h.claim_one(3).await.newest_version, Some(9));
}
