//! Attachment contents are stored once, for as long as a notification references them.

use std::time::Duration;

use belfry_core::message::attachments::{AttachmentBlob, AttachmentId};
use belfry_core::ports::deliveries::{AcceptResult, Owner, PlannedNotification, PurgeRequest};
use belfry_domain::{Delivery, NotificationId, State};

use super::purge::{CONTENT_RETENTION_MS, purge};
use crate::fixture::{DEDUP_WINDOW_MS, claim_request, ended, intent_for, notification_id};
use crate::harness::{Harness, in_a_file, in_redis, in_valkey_with_fsync};
use crate::moved::Archive;
use crate::suites::on_every_record_store;

on_every_record_store!(
    attachments_read_back_in_the_requested_order,
    content_shared_by_notifications_is_stored_once,
    content_is_deleted_with_its_last_reference,
    purging_a_record_releases_the_content_it_still_references,
    a_duplicate_adds_no_content_reference,
    attachments_are_not_shared_between_owners,
);

const CONTENT_LEN: usize = 70_000;

fn content(seed: u8) -> Vec<u8> {
    (0..CONTENT_LEN).map(|index| seed.wrapping_mul(31).wrapping_add((index % 251) as u8)).collect()
}

fn with_attachments(mut intent: PlannedNotification, seeds: &[u8]) -> PlannedNotification {
    let owner = Owner::from_notification(&intent.notification);
    intent.attachments = seeds.iter().map(|seed| AttachmentBlob::new(&owner, content(*seed))).collect();
    intent
}

/// Yields idempotency keys whose records share a shard, for any shard count used in these tests (at most 16).
fn same_shard_keys(tenant: &str) -> impl Iterator<Item = String> {
    let keys = (0..).map(|n| format!("k{n}"));
    let shard = |id: NotificationId| id.0.as_bytes()[1] % 16;
    let tenant = tenant.to_owned();
    keys.filter(move |key| shard(NotificationId::from_idempotency_key(&tenant, "live", "keys", key)) == 0)
}

fn attachment_id(intent: &PlannedNotification, index: usize) -> AttachmentId {
    intent.attachments[index].id
}

/// Asserts how many contents are stored, if the harness can inspect the store.
#[track_caller]
fn assert_stored_count(h: &Harness, expected: usize) {
    assert!(
        h.stored_attachment_sizes().is_none_or(|sizes| sizes == vec![CONTENT_LEN; expected]),
        "{:?}",
        h.stored_attachment_sizes()
    );
}

async fn is_attachment_stored(h: &Harness, intent: &PlannedNotification, index: usize) -> bool {
    let contents =
        h.records().get_attachments(intent.notification.id, vec![attachment_id(intent, index)]).await.unwrap();
    assert_eq!(contents.len(), 1);
    assert!(contents[0].as_ref().is_none_or(|bytes| **bytes == *intent.attachments[index].content));
    contents[0].is_some()
}

/// Claims every due delivery and settles it as delivered.
async fn finish_all(h: &Harness, nonce: u64) {
    for claim in h.claim_batch(claim_request(nonce, 100)).await.claims {
        h.settle(&claim, &ended(h, &claim.delivery, State::Delivered)).await;
    }
}

async fn attachments_read_back_in_the_requested_order(h: Harness) {
    let intent = with_attachments(intent_for(&h, "k", "acme", 2), &[1, 2]);
    h.create(intent.clone()).await;
    let absent_id = AttachmentId::new(&Owner::from_notification(&intent.notification), b"absent");
    let contents = h
        .records()
        .get_attachments(notification_id("k"), vec![attachment_id(&intent, 1), absent_id, attachment_id(&intent, 0)])
        .await
        .unwrap();
    assert_eq!(contents, [Some(content(2)), None, Some(content(1))]);
    assert_eq!(
        h.records().get_attachments(notification_id("k"), Vec::new()).await.unwrap(),
        Vec::<Option<Vec<u8>>>::new()
    );
    // `get_inputs` and a claim both return the notification's render inputs unchanged.
    assert_eq!(h.records().get_inputs(notification_id("k")).await.unwrap(), Some(intent.inputs.clone()));
    let claims = h.claim_batch(claim_request(1, 10)).await.claims;
    assert!(claims.len() == 2 && claims.iter().all(|claim| claim.inputs.as_ref() == Some(&intent.inputs)));
    assert_eq!(h.load_record("k").await.unwrap().deliveries.len(), 2);
}

async fn content_shared_by_notifications_is_stored_once(h: Harness) {
    let keys: Vec<String> = same_shard_keys("acme").take(5).collect();
    let intents: Vec<_> = keys.iter().map(|key| with_attachments(intent_for(&h, key, "acme", 1), &[1])).collect();
    h.create(intents[0].clone()).await;
    assert_stored_count(&h, 1);
    // Shared content is also stored only once within one batch.
    h.accept_batch(intents[1..].to_vec()).await;
    assert_stored_count(&h, 1);
    for intent in &intents {
        assert!(is_attachment_stored(&h, intent, 0).await);
    }
}

async fn content_is_deleted_with_its_last_reference(h: Harness) {
    let mut keys = same_shard_keys("acme");
    let long_lived = with_attachments(intent_for(&h, &keys.next().unwrap(), "acme", 1), &[1, 2]);
    let mut short_lived = with_attachments(intent_for(&h, &keys.next().unwrap(), "acme", 1), &[2, 3]);
    short_lived.notification.keep_content_ms = 0;
    let without_attachments = intent_for(&h, &keys.next().unwrap(), "acme", 1);
    h.accept_batch(vec![long_lived.clone(), short_lived.clone(), without_attachments]).await;
    assert_stored_count(&h, 3);
    finish_all(&h, 1).await;
    assert_eq!(purge(&h).await.contents, 1);
    assert_stored_count(&h, 2);
    assert!(
        is_attachment_stored(&h, &long_lived, 0).await
            && is_attachment_stored(&h, &long_lived, 1).await
            && !is_attachment_stored(&h, &short_lived, 1).await
    );
    h.clock.step(CONTENT_RETENTION_MS);
    assert_eq!(purge(&h).await.contents, 2);
    assert_stored_count(&h, 0);
    assert!(!is_attachment_stored(&h, &long_lived, 0).await && !is_attachment_stored(&h, &long_lived, 1).await);
    assert_eq!(purge(&h).await, Default::default());
}

/// The record's deduplication window closes before its content is due for deletion.
async fn purging_a_record_releases_the_content_it_still_references(h: Harness) {
    let record_retention = Duration::from_millis(1);
    let h = h.with_retention(record_retention, Archive::Off);
    let mut keys = same_shard_keys("acme");
    let mut long_retention = with_attachments(intent_for(&h, &keys.next().unwrap(), "acme", 1), &[1]);
    long_retention.notification.keep_content_ms = 10 * DEDUP_WINDOW_MS as u64;
    let second_intent = with_attachments(intent_for(&h, &keys.next().unwrap(), "acme", 1), &[1]);
    h.create(long_retention).await;
    finish_all(&h, 1).await;
    h.create(second_intent.clone()).await;
    h.clock.step(DEDUP_WINDOW_MS);
    let request = PurgeRequest { now: h.now(), record_retention, limit: 10 };
    assert_eq!(h.purge_all(request).await.records, 1);
    assert_stored_count(&h, 1);
    assert!(is_attachment_stored(&h, &second_intent, 0).await);
    finish_all(&h, 2).await;
    h.clock.step(1);
    let request = PurgeRequest { now: h.now(), record_retention, limit: 10 };
    assert_eq!(h.purge_all(request).await.records, 1);
    assert_stored_count(&h, 0);
    assert!(!is_attachment_stored(&h, &second_intent, 0).await);
}

async fn a_duplicate_adds_no_content_reference(h: Harness) {
    let original = with_attachments(intent_for(&h, "k", "acme", 1), &[1]);
    let results = h.accept_batch(vec![original.clone(), original.clone()]).await;
    assert!(matches!(&results[..], [AcceptResult::Created, AcceptResult::Duplicate(_)]), "{results:?}");
    assert!(matches!(h.accept(original.clone()).await, AcceptResult::Duplicate(_)));
    // A different request with the same key is rejected, and none of its attachments are stored.
    let mut conflicting = with_attachments(original.clone(), &[1, 2]);
    conflicting.notification.fingerprint.request_hash = "1e".repeat(32);
    assert!(matches!(h.accept(conflicting.clone()).await, AcceptResult::Duplicate(_)));
    assert_stored_count(&h, 1);
    assert!(is_attachment_stored(&h, &original, 0).await && !is_attachment_stored(&h, &conflicting, 1).await);
    finish_all(&h, 1).await;
    h.clock.step(CONTENT_RETENTION_MS);
    assert_eq!(purge(&h).await.contents, 1);
    assert_stored_count(&h, 0);
    // A duplicate also stores nothing once the original's content is purged, or when only its tombstone remains.
    assert!(matches!(h.accept(original.clone()).await, AcceptResult::Duplicate(_)));
    h.clock.step(2 * CONTENT_RETENTION_MS);
    assert_eq!(purge(&h).await.records, 1);
    assert!(matches!(h.accept(original.clone()).await, AcceptResult::Tombstoned(_)));
    assert_stored_count(&h, 0);
    assert!(!is_attachment_stored(&h, &original, 0).await);
}

async fn attachments_are_not_shared_between_owners(h: Harness) {
    let intents = ["acme", "other"].map(|tenant| {
        let key = same_shard_keys(tenant).next().unwrap();
        with_attachments(intent_for(&h, &key, tenant, 1), &[1])
    });
    assert_ne!(attachment_id(&intents[0], 0), attachment_id(&intents[1], 0));
    h.accept_batch(intents.to_vec()).await;
    assert_stored_count(&h, 2);
    let claims = h.claim_batch(claim_request(1, 10)).await.claims;
    let acme_claim = claims.iter().find(|claim| claim.notification.tenant == "acme").unwrap();
    let delivered: Delivery = ended(&h, &acme_claim.delivery, State::Delivered);
    h.settle(acme_claim, &delivered).await;
    h.clock.step(CONTENT_RETENTION_MS);
    assert_eq!(purge(&h).await.contents, 1);
    assert_stored_count(&h, 1);
    assert!(!is_attachment_stored(&h, &intents[0], 0).await && is_attachment_stored(&h, &intents[1], 0).await);
}

/// Runs only on the stores that a test can edit directly.
#[tokio::test]
async fn externally_deleted_content_is_stored_again_and_purged_once() {
    for harness in [in_a_file(), in_redis(), in_valkey_with_fsync()] {
        check_external_deletion(harness).await;
    }
}

/// After content is deleted externally, the next accept stores it again, and purging the earlier notification does not
/// delete the new copy.
async fn check_external_deletion(h: Harness) {
    let mut keys = same_shard_keys("acme");
    let first_intent = with_attachments(intent_for(&h, &keys.next().unwrap(), "acme", 1), &[1]);
    let second_intent = with_attachments(intent_for(&h, &keys.next().unwrap(), "acme", 1), &[1]);
    h.create(first_intent.clone()).await;
    assert!(h.delete_attachments(), "the store cannot be edited");
    assert!(!is_attachment_stored(&h, &first_intent, 0).await);
    finish_all(&h, 1).await;
    h.clock.step(CONTENT_RETENTION_MS);
    h.create(second_intent.clone()).await;
    assert!(is_attachment_stored(&h, &first_intent, 0).await && is_attachment_stored(&h, &second_intent, 0).await);
    assert_eq!(purge(&h).await.contents, 1);
    assert!(is_attachment_stored(&h, &second_intent, 0).await);
    finish_all(&h, 2).await;
    h.clock.step(CONTENT_RETENTION_MS);
    assert_eq!(purge(&h).await.contents, 1);
    assert_stored_count(&h, 0);
}
