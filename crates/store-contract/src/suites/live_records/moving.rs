//! Moving to the history store: finding finished records, exporting them and replacing them with tombstones.

use belfry_core::message::attachments::AttachmentBlob;
use belfry_core::ports::deliveries::{AcceptResult, PlannedNotification};
use belfry_core::ports::history::{LiveState, RecordContent};
use belfry_domain::{Delivery, State, UnixMs};

use super::state_of;
use crate::fixture::{
    PARKED, acme, as_sms, claim_request, due_in, ended, intent, intent_for, next_revision, notification_id, query_all,
    requeued,
};
use crate::harness::Harness;
use crate::live_records::{MOVE_AFTER_MS, MOVE_LEASE_MS, tombstone_of};
use crate::suites::on_every_store;

on_every_store!(
    records_finished_before_history_was_enabled_are_moved,
    records_finished_while_history_is_enabled_are_moved,
    a_backlog_larger_than_a_batch_moves_completely,
    a_record_moves_only_once_finished_and_unchanged_for_the_delay,
    a_leased_record_is_offered_again_when_its_lease_ends,
    a_record_is_exported_whole_and_leaves_only_its_tombstone,
    a_record_that_changed_after_it_was_leased_is_not_moved,
);

/// Stores one record for each kind of finished state, and one unfinished record. Returns how many are finished.
async fn store_finished_records(h: &Harness) -> usize {
    let states = [State::Delivered, State::Failed, State::Unknown, PARKED];
    for (nonce, state) in (1..).zip(states) {
        h.create(intent(h, &format!("k{nonce}"))).await;
        h.claim_and_finish(nonce, state).await;
    }
    h.create(intent(h, "awaits-receipt")).await;
    let claim = h.claim_one(9).await;
    let receipt_until = Some(UnixMs(h.now().0 + 10 * MOVE_AFTER_MS));
    h.settle(&claim, &Delivery { receipt_until, ..next_revision(&claim.delivery, State::Accepted) }).await;
    h.create(ended_at_accept(h, "suppressed", State::Suppressed)).await;
    h.create(ended_at_accept(h, "failed", State::Failed)).await;
    h.create(due_in(intent(h, "scheduled"), 100 * MOVE_AFTER_MS)).await;
    7
}

fn ended_at_accept(h: &Harness, key: &str, state: State) -> PlannedNotification {
    let mut intent = intent(h, key);
    intent.deliveries[0].state = state;
    intent.deliveries[0].ended_at = Some(h.now());
    intent
}

async fn assert_every_finished_record_moves(h: &Harness) {
    let finished_count = store_finished_records(h).await;
    h.clock.step(MOVE_AFTER_MS - 1);
    assert_eq!(h.take_all_movable(MOVE_AFTER_MS).await, []);
    h.clock.step(1);
    let leased_records = h.take_all_movable(MOVE_AFTER_MS).await;
    assert_eq!(leased_records.len(), finished_count);
    for whole_record in &leased_records {
        assert!(h.try_replace_with_moved(whole_record).await);
    }
    assert_eq!(h.store.count_records().await.unwrap(), 1);
    assert_eq!(h.store.search(query_all(acme())).await.unwrap().records, [h.load_record("scheduled").await.unwrap()]);
    let depths = h.store.queue_depths().await.unwrap();
    assert_eq!((depths.unknown_count, depths.parked_count, depths.oldest_unknown_at), (0, 0, None));
    h.clock.step(10 * MOVE_AFTER_MS);
    assert_eq!(h.store.list_receipt_overdue(h.now(), 10).await.unwrap(), []);
    assert_eq!(h.take_all_movable(0).await, []);
}

async fn records_finished_before_history_was_enabled_are_moved(h: Harness) {
    assert_every_finished_record_moves(&h).await;
}

async fn records_finished_while_history_is_enabled_are_moved(h: Harness) {
    assert_eq!(h.take_all_movable(MOVE_AFTER_MS).await, []);
    assert_every_finished_record_moves(&h).await;
}

async fn a_backlog_larger_than_a_batch_moves_completely(h: Harness) {
    for batch in 0..6 {
        let state = if batch % 2 == 0 { State::Suppressed } else { State::Failed };
        let intents = (0..100).map(|n| ended_at_accept(&h, &format!("k{batch}-{n}"), state)).collect();
        h.store.accept(intents).await.unwrap();
    }
    assert_eq!(h.move_all_finished().await.len(), 600);
    assert_eq!(h.store.count_records().await.unwrap(), 0);
}

async fn a_record_moves_only_once_finished_and_unchanged_for_the_delay(h: Harness) {
    h.create(intent_for(&h, "k", "acme", 2)).await;
    let claims = h.claim_batch(claim_request(1, 2)).await.claims;
    h.settle(&claims[0], &ended(&h, &claims[0].delivery, State::Delivered)).await;
    h.clock.step(MOVE_AFTER_MS);
    assert_eq!(h.take_all_movable(0).await, [], "one delivery is still being sent");
    let unknown = ended(&h, &claims[1].delivery, State::Unknown);
    h.settle(&claims[1], &unknown).await;
    h.clock.step(MOVE_AFTER_MS - 1);
    h.apply(&ended(&h, &unknown, State::Delivered)).await;
    h.clock.step(MOVE_AFTER_MS - 1);
    assert_eq!(h.take_all_movable(MOVE_AFTER_MS).await, []);
    h.clock.step(1);
    assert_eq!(h.take_all_movable(MOVE_AFTER_MS).await.len(), 1);
}

async fn a_leased_record_is_offered_again_when_its_lease_ends(h: Harness) {
    h.create(intent(&h, "k")).await;
    h.claim_and_finish(1, State::Delivered).await;
    for (step_ms, expected_count) in [(0, 1), (MOVE_LEASE_MS - 1, 0), (1, 1), (0, 0)] {
        h.clock.step(step_ms);
        assert_eq!(h.take_all_movable(0).await.len(), expected_count, "after {step_ms}");
    }
}

async fn a_record_is_exported_whole_and_leaves_only_its_tombstone(h: Harness) {
    let attachments = [b"one", b"two"].map(|content| AttachmentBlob::new(&acme(), content.to_vec())).to_vec();
    let new_intent = PlannedNotification { attachments: attachments.clone(), ..as_sms(intent(&h, "k"), "phone") };
    h.create(new_intent.clone()).await;
    h.accept(new_intent.clone()).await;
    h.claim_and_finish(1, State::Delivered).await;
    let (id, record) = (notification_id("k"), h.load_record("k").await.unwrap());
    let duplicates = h.store.list_duplicates(id).await.unwrap();
    let page = h.store.search_with_positions(query_all(acme())).await.unwrap();

    let whole_record = h.take_all_movable(0).await.remove(0);
    assert_eq!(page.records, [(whole_record.position, record.clone())]);
    assert_eq!((&whole_record.record, &whole_record.duplicates, duplicates.len()), (&record, &duplicates, 1));
    assert_eq!(whole_record.content, Some(RecordContent { inputs: new_intent.inputs.clone(), attachments }));
    assert_eq!(state_of(&h, "k").await, LiveState::Record(Box::new(record)));
    // The second call is a retry after a lost reply.
    assert!(h.try_replace_with_moved(&whole_record).await && h.try_replace_with_moved(&whole_record).await);

    let moved = tombstone_of(&whole_record);
    assert!(matches!(h.accept(new_intent).await, AcceptResult::Tombstoned(tombstone) if tombstone == moved.tombstone));
    assert_eq!(state_of(&h, "k").await, LiveState::Moved(moved));
    assert_eq!((h.load_record("k").await, h.store.get_inputs(id).await.unwrap()), (None, None));
    assert_eq!(h.store.list_duplicates(id).await.unwrap(), []);
    assert_eq!(h.store.latest_sms_to("phone").await.unwrap(), []);
    assert!(h.stored_attachment_sizes().is_none_or(|sizes| sizes.is_empty()));
}

async fn a_record_that_changed_after_it_was_leased_is_not_moved(h: Harness) {
    h.create(intent(&h, "k")).await;
    let failed = h.claim_and_finish(1, State::Failed).await;
    let before_duplicate = h.take_all_movable(0).await.remove(0);
    h.accept(intent(&h, "k")).await;
    assert!(!h.try_replace_with_moved(&before_duplicate).await);

    h.clock.step(MOVE_LEASE_MS);
    let mut before_redrive = h.take_all_movable(0).await.remove(0);
    assert_eq!(before_redrive.record.duplicate_count, 1);
    h.apply(&requeued(&h, &failed)).await;
    assert!(!h.try_replace_with_moved(&before_redrive).await);
    before_redrive.record = h.load_record("k").await.unwrap();
    assert!(!h.try_replace_with_moved(&before_redrive).await, "the revision matches, but the delivery is waiting");

    h.claim_and_finish(2, State::Delivered).await;
    assert_eq!(h.move_all_finished().await.len(), 1);
    assert!(!h.try_replace_with_moved(&before_duplicate).await, "the tombstone has another revision");
}
