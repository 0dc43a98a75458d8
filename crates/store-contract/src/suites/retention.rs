//! Contract tests for [`belfry_core::ports::retention::RetentionStore`].

use std::time::Duration;

use belfry_core::ports::deliveries::{AcceptResult, PurgeRequest};
use belfry_core::ports::retention::RecordVersion;
use belfry_domain::delivery::StateName;
use belfry_domain::{Delivery, NotificationId, State, UnixMs};

use super::on_every_record_store;
use crate::fixture::{
    DEDUP_WINDOW_MS, PARKED, claim_request, ended, intent, intent_for, next_revision, notification_id,
    query_by_recipient, requeued, to_recipient,
};
use crate::harness::Harness;
use crate::moved::Archive;

on_every_record_store!(
    an_expired_record_is_leased_for_archiving_and_stays_until_tombstoned,
    records_leased_for_archiving_are_skipped_but_can_still_be_purged,
    a_failed_record_is_offered_for_archiving_once_its_window_has_closed,
    any_ended_record_can_be_tombstoned_at_any_age,
    an_unfinished_or_changed_record_is_not_tombstoned,
    content_is_deleted_only_from_a_finished_and_unchanged_record,
);

const RETENTION_MS: i64 = 60_000;
const RETENTION: Duration = Duration::from_millis(RETENTION_MS as u64);
const ARCHIVE_LEASE_MS: i64 = 10_000;

impl Harness {
    fn purge_request(&self, limit: u16) -> PurgeRequest {
        PurgeRequest { now: self.now(), record_retention: RETENTION, limit }
    }

    async fn take_for_archive(&self, limit: u16) -> Vec<NotificationId> {
        let result = self
            .archive_source()
            .purge_keeping_records(self.purge_request(limit), Duration::from_millis(ARCHIVE_LEASE_MS as u64))
            .await
            .unwrap();
        assert_eq!(result.purged.records as usize, result.records.len());
        result.records.iter().map(|record| record.notification.id).collect()
    }

    async fn record_version(&self, key: &str) -> RecordVersion {
        RecordVersion::from_record(&self.load_record(key).await.unwrap())
    }

    async fn confirm_archived(&self, version: RecordVersion) -> bool {
        self.archive_source().tombstone_records(vec![version]).await.unwrap() == [true]
    }

    async fn try_tombstone(&self, version: RecordVersion) -> bool {
        self.records().tombstone_records(vec![version]).await.unwrap() == [true]
    }
}

async fn an_expired_record_is_leased_for_archiving_and_stays_until_tombstoned(h: Harness) {
    let h = h.with_retention(RETENTION, Archive::On);
    h.create(intent(&h, "k")).await;
    h.claim_and_finish(1, State::Delivered).await;
    let record = h.load_record("k").await.unwrap();
    for (step_ms, expected_count) in [(RETENTION_MS - 1, 0), (1, 1), (ARCHIVE_LEASE_MS - 1, 0), (1, 1), (0, 0)] {
        h.clock.step(step_ms);
        assert_eq!(h.take_for_archive(100).await, vec![notification_id("k"); expected_count], "after {step_ms}");
        assert_eq!(h.load_record("k").await.as_ref(), Some(&record));
    }
    assert_eq!(
        h.records().get_inputs(notification_id("k")).await.unwrap(),
        None,
        "the content must be purged without waiting for the archive"
    );
    assert!(h.confirm_archived(RecordVersion::from_record(&record)).await);
    h.clock.step(ARCHIVE_LEASE_MS);
    assert_eq!((h.take_for_archive(100).await, h.load_record("k").await), (vec![], None));
    assert!(matches!(h.accept(intent(&h, "k")).await, AcceptResult::Tombstoned(_)));
    h.clock.step(DEDUP_WINDOW_MS);
    assert_eq!(
        h.archive_source().purge_keeping_records(h.purge_request(100), Duration::ZERO).await.unwrap().purged.tombstones,
        1
    );
}

async fn records_leased_for_archiving_are_skipped_but_can_still_be_purged(h: Harness) {
    let h = h.with_retention(RETENTION, Archive::On);
    for (nonce, key) in (1..).zip(["a", "b", "c"]) {
        h.create(intent(&h, key)).await;
        h.claim_and_finish(nonce, State::Delivered).await;
    }
    h.clock.step(RETENTION_MS);
    let mut batches = [h.take_for_archive(2).await, h.take_for_archive(2).await];
    assert_eq!(batches.each_ref().map(Vec::len), [2, 1]);
    let last_id = batches[1].remove(0);
    assert!(!batches[0].contains(&last_id));
    let h = h.with_retention(RETENTION, Archive::Off);
    h.clock.step(ARCHIVE_LEASE_MS);
    assert_eq!(h.purge_all(h.purge_request(100)).await.records, 3);
}

async fn a_failed_record_is_offered_for_archiving_once_its_window_has_closed(h: Harness) {
    let h = h.with_retention(RETENTION, Archive::On);
    h.create(intent(&h, "k")).await;
    h.claim_and_finish(1, State::Failed).await;
    let version = h.record_version("k").await;
    h.clock.step(DEDUP_WINDOW_MS - 1);
    assert_eq!(h.take_for_archive(100).await, []);
    h.clock.step(1);
    assert_eq!(h.take_for_archive(100).await, [notification_id("k")]);
    assert!(h.confirm_archived(version).await);
    assert_eq!(h.records().get_tombstone(notification_id("k")).await.unwrap(), None);
}

async fn any_ended_record_can_be_tombstoned_at_any_age(h: Harness) {
    let terminal_states = [("a", State::Unknown), ("b", PARKED), ("c", State::Failed), ("d", State::Accepted)];
    let mut versions = Vec::new();
    for (nonce, (key, state)) in (1..).zip(terminal_states) {
        h.create(to_recipient(intent(&h, key), "anna")).await;
        let claim = h.claim_one(nonce).await;
        let delivery_awaiting_receipt =
            Delivery { receipt_until: Some(UnixMs(h.now().0 + 1)), ..next_revision(&claim.delivery, State::Accepted) };
        h.settle(&claim, &if key == "d" { delivery_awaiting_receipt } else { ended(&h, &claim.delivery, state) }).await;
        versions.push(h.record_version(key).await);
    }
    h.create(to_recipient(intent(&h, "stays"), "anna")).await;
    versions.insert(1, h.record_version("stays").await);
    // The second call simulates a retry after a lost reply.
    for _ in 0..2 {
        assert_eq!(h.records().tombstone_records(versions.clone()).await.unwrap(), [true, false, true, true, true]);
    }
    for (key, state) in terminal_states {
        assert_eq!(
            (h.load_record(key).await, h.records().get_inputs(notification_id(key)).await.unwrap()),
            (None, None)
        );
        assert!(
            matches!(h.accept(intent(&h, key)).await, AcceptResult::Tombstoned(tombstone) if tombstone.state == state.name())
        );
    }
    assert_eq!(
        h.records().search(query_by_recipient("anna")).await.unwrap().records,
        [h.load_record("stays").await.unwrap()]
    );
    let depths = h.records().queue_depths().await.unwrap();
    assert_eq!(
        (depths.unknown_count, depths.parked_count, depths.oldest_unknown_at, depths.lanes[0].waiting),
        (0, 0, None, 1)
    );
    h.clock.step(DEDUP_WINDOW_MS);
    assert_eq!(h.records().list_receipt_overdue(h.now(), 10).await.unwrap(), []);
    let purge_counts = h.records().purge(h.purge_request(100)).await.unwrap();
    assert_eq!((purge_counts.contents, purge_counts.records, purge_counts.tombstones), (0, 0, 4));
}

async fn an_unfinished_or_changed_record_is_not_tombstoned(h: Harness) {
    let h = h.with_retention(RETENTION, Archive::On);
    h.create(intent_for(&h, "k", "acme", 2)).await;
    let claims = h.claim_batch(claim_request(1, 2)).await.claims;
    let [first_accepted, second_accepted] = [0, 1].map(|index| ended(&h, &claims[index].delivery, State::Accepted));
    h.settle(&claims[0], &first_accepted).await;
    assert!(!h.try_tombstone(h.record_version("k").await).await, "one delivery is still being sent");
    h.settle(&claims[1], &second_accepted).await;
    let stale_version = h.record_version("k").await;
    let second_delivered = next_revision(&second_accepted, State::Delivered);
    h.apply(&second_delivered).await;
    assert!(!h.try_tombstone(stale_version).await, "a receipt changed the record");
    h.clock.step(RETENTION_MS);
    assert_eq!(h.take_for_archive(100).await, [notification_id("k")]);
    h.apply(&requeued(&h, &second_delivered)).await;
    h.clock.step(ARCHIVE_LEASE_MS);
    assert_eq!(h.take_for_archive(100).await, [], "the record was reopened");
    assert!(!h.try_tombstone(h.record_version("k").await).await);
    assert_eq!(h.load_record("k").await.unwrap().state(), StateName::Queued);
}

async fn content_is_deleted_only_from_a_finished_and_unchanged_record(h: Harness) {
    h.create(intent(&h, "k")).await;
    let queued_version = h.record_version("k").await;
    assert!(!h.records().delete_content(queued_version).await.unwrap());
    h.claim_and_finish(1, State::Delivered).await;
    assert!(!h.records().delete_content(queued_version).await.unwrap());
    assert!(h.records().get_inputs(notification_id("k")).await.unwrap().is_some());

    assert!(h.records().delete_content(h.record_version("k").await).await.unwrap());
    assert_eq!(h.records().get_inputs(notification_id("k")).await.unwrap(), None);
    assert_eq!(h.load_record("k").await.unwrap().state(), StateName::Delivered);
}
