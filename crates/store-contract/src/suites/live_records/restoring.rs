//! A restored record behaves as if it had never been moved to the history store.

use std::time::Duration;

use belfry_core::message::attachments::AttachmentBlob;
use belfry_core::ports::deliveries::{PlannedNotification, SmsSummary, WriteResult};
use belfry_core::ports::history::{LiveState, RestoreRequest, WholeRecord};
use belfry_core::ports::search::SearchQuery;
use belfry_domain::delivery::StateName;
use belfry_domain::notification::Collapse;
use belfry_domain::{Delivery, NotificationId, State, UnixMs};

use super::{purge, state_of};
use crate::fixture::{
    DEDUP_WINDOW_MS, KEEP_CONTENT_MS, PARKED, acme, as_sms, due_in, ended, in_collapse_group, intent, next_revision,
    notification_id, query_all, query_by_recipient, requeued, to_recipient,
};
use crate::harness::Harness;
use crate::live_records::{MOVE_AFTER_MS, restore_request};
use crate::suites::on_every_store;

on_every_store!(
    a_restored_record_is_unchanged_and_moves_again_later,
    a_restore_needs_a_tombstone_with_the_expected_revision,
    a_restored_record_is_found_by_every_index,
    a_restored_record_keeps_its_search_position,
    restored_records_are_counted_and_time_out_and_expire,
    fences_increase_across_restores_and_old_claims_are_rejected,
    a_restored_delivery_is_still_in_its_collapse_group,
    moving_and_restoring_are_not_journaled,
);

async fn finish_and_move(h: &Harness, new_intent: PlannedNotification, state: State) -> WholeRecord {
    h.create(new_intent).await;
    h.claim_and_finish(1, state).await;
    h.move_all_finished().await.remove(0)
}

async fn search_ids(h: &Harness, mut query: SearchQuery) -> Vec<NotificationId> {
    let mut ids = Vec::new();
    loop {
        let page = h.store.search(query.clone()).await.unwrap();
        ids.extend(page.records.iter().map(|record| record.notification.id));
        query.after = page.next_cursor;
        if query.after.is_none() {
            return ids;
        }
    }
}

async fn a_restored_record_is_unchanged_and_moves_again_later(h: Harness) {
    let attachment = AttachmentBlob::new(&acme(), b"content".to_vec());
    let new_intent = PlannedNotification { attachments: vec![attachment.clone()], ..intent(&h, "k") };
    h.create(new_intent.clone()).await;
    h.accept(new_intent.clone()).await;
    h.claim_and_finish(1, State::Delivered).await;
    let whole_record = h.move_all_finished().await.remove(0);
    h.clock.step(10 * MOVE_AFTER_MS);
    // The second call is a retry after a lost reply.
    assert!(h.try_restore(restore_request(&whole_record)).await && h.try_restore(restore_request(&whole_record)).await);

    let id = notification_id("k");
    assert_eq!(h.load_record("k").await.as_ref(), Some(&whole_record.record));
    assert_eq!(h.store.get_tombstone(id).await.unwrap(), None);
    assert_eq!(h.store.get_inputs(id).await.unwrap(), Some(new_intent.inputs));
    assert_eq!(h.store.get_attachments(id, vec![attachment.id]).await.unwrap(), [Some(b"content".to_vec())]);
    assert_eq!(h.store.count_records().await.unwrap(), 1);
    h.clock.step(MOVE_AFTER_MS - 1);
    assert_eq!(h.take_all_movable(MOVE_AFTER_MS).await, []);
    h.clock.step(1);
    assert_eq!(h.take_all_movable(MOVE_AFTER_MS).await, std::slice::from_ref(&whole_record));
    assert!(h.try_replace_with_moved(&whole_record).await);

    let without_content = WholeRecord { content: None, ..whole_record };
    assert!(h.try_restore(restore_request(&without_content)).await);
    assert_eq!(h.store.get_inputs(id).await.unwrap(), None);
    assert_eq!(h.move_all_finished().await, [without_content]);
}

async fn a_restore_needs_a_tombstone_with_the_expected_revision(h: Harness) {
    let outdated_record = finish_and_move(&h, intent(&h, "k"), State::Failed).await;
    assert!(h.try_restore(restore_request(&outdated_record)).await);
    let delivered = ended(&h, &outdated_record.record.deliveries[0], State::Delivered);
    assert_eq!(h.apply(&delivered).await, WriteResult::Done);
    assert!(h.try_restore(restore_request(&outdated_record)).await);
    assert_eq!(h.load_delivery(&delivered).await, delivered, "a late restore must not overwrite the record");

    let current_record = h.move_all_finished().await.remove(0);
    assert!(!h.try_restore(restore_request(&outdated_record)).await);
    assert!(matches!(state_of(&h, "k").await, LiveState::Moved(_)));
    let mut never_stored = restore_request(&current_record);
    never_stored.whole.record.notification.id = notification_id("other");
    assert!(!h.try_restore(never_stored).await);
}

async fn a_restored_record_is_found_by_every_index(h: Harness) {
    let mut new_intent = to_recipient(as_sms(intent(&h, "k"), "phone"), "anna");
    (new_intent.notification.reference, new_intent.notification.group) = (Some("order".into()), Some("batch".into()));
    new_intent.notification.event_id = Some("event".into());
    let recipient_hash = new_intent.recipient_hash.clone();
    h.create(new_intent).await;
    let claim = h.claim_one(1).await;
    let failed = Delivery { provider_ref: Some("ref".into()), ..ended(&h, &claim.delivery, State::Failed) };
    h.settle(&claim, &failed).await;
    let whole_record = h.move_all_finished().await.remove(0);
    assert!(h.try_restore(RestoreRequest { recipient_hash, ..restore_request(&whole_record) }).await);
    let base_query = || query_all(acme());
    for query in [
        base_query(),
        query_by_recipient("anna"),
        SearchQuery { reference: Some("order".into()), ..base_query() },
        SearchQuery { group: Some("batch".into()), ..base_query() },
        SearchQuery { event_id: Some("event".into()), ..base_query() },
        SearchQuery { address_hash: Some("phone".into()), ..base_query() },
        SearchQuery { provider_ref: Some("ref".into()), ..base_query() },
        SearchQuery { state: Some(StateName::Failed), ..base_query() },
    ] {
        assert_eq!(search_ids(&h, query.clone()).await, [notification_id("k")], "{query:?}");
    }
    assert_eq!(h.store.latest_sms_to("phone").await.unwrap(), [(acme(), SmsSummary::from(&failed))]);
    h.apply(&ended(&h, &failed, State::Bounced)).await;
    let bounced = SearchQuery { state: Some(StateName::Bounced), ..base_query() };
    assert_eq!(search_ids(&h, bounced).await, [notification_id("k")]);
}

async fn a_restored_record_keeps_its_search_position(h: Harness) {
    let (mut newest_first, mut moved) = (Vec::new(), Vec::new());
    // Each record moves before the next is accepted, so a store could wrongly use its position again.
    for n in 0..24 {
        let key = format!("k{n}");
        if n % 3 == 2 {
            h.create(due_in(intent(&h, &key), MOVE_AFTER_MS)).await;
        } else {
            h.create(intent(&h, &key)).await;
            h.claim_and_finish(n, State::Delivered).await;
            moved.extend(h.move_all_finished().await);
        }
        newest_first.insert(0, notification_id(&key));
    }
    let requests = moved.iter().rev().map(restore_request).collect();
    assert_eq!(h.store.restore(requests).await.unwrap(), [true; 16]);
    for limit in [1, 5, 100] {
        assert_eq!(search_ids(&h, SearchQuery { limit, ..query_all(acme()) }).await, newest_first);
    }
    let after_second = SearchQuery { after: Some(moved[1].position), ..query_all(acme()) };
    assert_eq!(search_ids(&h, after_second).await, [notification_id("k0")]);
}

async fn restored_records_are_counted_and_time_out_and_expire(h: Harness) {
    for (nonce, state) in (1..).zip([State::Unknown, PARKED]) {
        h.create(intent(&h, &format!("k{nonce}"))).await;
        h.claim_and_finish(nonce, state).await;
    }
    h.create(intent(&h, "awaits-receipt")).await;
    let (claim, now) = (h.claim_one(3).await, h.now());
    let accepted =
        Delivery { receipt_until: Some(UnixMs(now.0 + 1)), ..next_revision(&claim.delivery, State::Accepted) };
    h.settle(&claim, &accepted).await;
    for whole_record in h.move_all_finished().await {
        assert!(h.try_restore(restore_request(&whole_record)).await);
    }
    let depths = h.store.queue_depths().await.unwrap();
    assert_eq!((depths.unknown_count, depths.parked_count, depths.oldest_unknown_at), (1, 1, Some(now)));
    assert_eq!(h.store.list_receipt_overdue(now, 10).await.unwrap(), []);
    h.clock.step(KEEP_CONTENT_MS.cast_signed());
    assert_eq!(h.store.list_receipt_overdue(h.now(), 10).await.unwrap(), [accepted]);
    assert_eq!(purge(&h).await.contents, 1, "a parked record keeps its content");
    h.clock.step(DEDUP_WINDOW_MS);
    assert_eq!(purge(&h).await.records, 2);
    assert_eq!(h.move_all_finished().await.len(), 1);
    assert_eq!(h.store.count_records().await.unwrap(), 0);
}

async fn fences_increase_across_restores_and_old_claims_are_rejected(h: Harness) {
    h.create(intent(&h, "k")).await;
    let mut previous_claim = h.claim_one(1).await;
    for nonce in 2..5 {
        let failed = ended(&h, &previous_claim.delivery, State::Failed);
        h.settle(&previous_claim, &failed).await;
        let whole_record = h.move_all_finished().await.remove(0);
        let late_update = ended(&h, &previous_claim.delivery, State::Delivered);
        assert_eq!(h.settle(&previous_claim, &late_update).await, WriteResult::NotFound);
        assert!(h.try_restore(restore_request(&whole_record)).await);
        assert_eq!(h.settle(&previous_claim, &late_update).await, WriteResult::Stale);
        h.apply(&requeued(&h, &failed)).await;
        let claim = h.claim_one(nonce).await;
        assert!(claim.token.fence > previous_claim.token.fence, "{:?} after {:?}", claim.token, previous_claim.token);
        assert_eq!(h.settle(&previous_claim, &ended(&h, &claim.delivery, State::Delivered)).await, WriteResult::Stale);
        assert!(!h.renew(&previous_claim).await);
        previous_claim = claim;
    }
}

async fn a_restored_delivery_is_still_in_its_collapse_group(h: Harness) {
    let mut old_intent = in_collapse_group(intent(&h, "old"), "group", 1);
    old_intent.notification.collapse = Some(Collapse { key: "key".into(), version: Some(1) });
    let collapse_groups = old_intent.collapse_groups.clone();
    let whole_record = finish_and_move(&h, old_intent, State::Failed).await;
    h.create(due_in(in_collapse_group(intent(&h, "new"), "group", 2), MOVE_AFTER_MS)).await;
    assert!(h.try_restore(RestoreRequest { collapse_groups, ..restore_request(&whole_record) }).await);
    h.apply(&requeued(&h, &whole_record.record.deliveries[0])).await;
    assert_eq!(h.claim_one(2).await.collapse_versions(), (Some(1), Some(2)));
}

async fn moving_and_restoring_are_not_journaled(h: Harness) {
    h.store.register_sinks(vec!["sink".into()], Duration::from_secs(60)).await.unwrap();
    let whole_record = finish_and_move(&h, intent(&h, "k"), State::Delivered).await;
    assert!(h.try_restore(restore_request(&whole_record)).await);
    let changes = h.store.fetch_changes("sink", "node").await.unwrap();
    let states: Vec<_> = changes.entries.iter().map(|(change, _)| change.state).collect();
    assert_eq!(states, [StateName::Queued, StateName::Delivered]);
    assert!(changes.entries.iter().all(|(_, record)| record.as_ref() == Some(&whole_record.record)));
}
