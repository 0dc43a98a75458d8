//! Conversion, races between nodes, and lost encryption keys.

use std::time::Duration;

use belfry_core::ports::clock::Clock as _;
use belfry_core::ports::installation::InstallationStore as _;
use belfry_core::ports::raw::{Collection, RawValue};
use belfry_domain::inbox::MessageState;
use belfry_inbox::{Event, Filter, PageQuery, WithdrawalScope};

use crate::document::InboxDocument;
use crate::harness::{HOUR, Harness, ann, id, numbers, query};

#[tokio::test]
async fn conversion_keeps_messages_cursors_and_event_ids() {
    let harness = Harness::new();
    let mut document = InboxDocument::new(&harness).with_messages(0..4);
    let cursor = document.version;
    document = document.with_messages(4..5);
    let seen_version = document.version;
    let mut expected_events = Vec::new();
    for number in [1, 3] {
        document.set_state(id(number), MessageState::Read);
        expected_events.push((document.version, id(number), MessageState::Read));
    }
    document = document.with_messages(5..6);
    expected_events.push((document.version, id(5), MessageState::Unread));
    document.store("key").await;

    let node = harness.node();
    let page = node.page(&ann(), &PageQuery { cursor: Some(cursor), ..query(9) }).await.unwrap();
    assert_eq!((numbers(&page), page.unread), (vec![2, 1, 0], 4));
    let changes = node.changes(&ann(), Some(seen_version.into()), &Filter::default()).await.unwrap();
    let events = changes.events.iter().map(|(version, event)| match event {
        Event::Message(message) => (*version, message.id, message.state),
        Event::Removed { .. } => panic!("nothing was removed"),
    });
    assert_eq!(Vec::from_iter(events), expected_events);
    assert_eq!((changes.is_reset, changes.position.version), (false, document.version));
    assert!(harness.stored(Collection::Documents).await.is_empty());
}

#[tokio::test]
async fn a_document_that_an_older_node_writes_during_the_conversion_is_merged_too() {
    let harness = Harness::new();
    let document = InboxDocument::new(&harness).with_messages(0..2);
    document.store("key").await;
    let mut changed = document.with_messages(2..3);
    changed.set_state(id(0), MessageState::Read);
    harness.state().before_write = Some(Box::pin(async move { changed.store("key").await }));
    let page = harness.node().page(&ann(), &query(9)).await.unwrap();
    assert_eq!((numbers(&page), page.unread), (vec![2, 1, 0], 2));
    assert!(harness.stored(Collection::Documents).await.is_empty());
}

#[tokio::test]
async fn a_withdrawal_catches_a_delivery_that_was_about_to_commit() {
    let harness = Harness::new();
    let [node, other] = [harness.node(), harness.node()];
    harness.state().before_write = Some(Box::pin(async move {
        other.withdraw(&ann().owner, id(0), WithdrawalScope::OneRequest).await.unwrap();
    }));
    harness.deliver(&node, 0..2).await;
    harness.work_after(&node, Duration::from_secs(1)).await;
    assert_eq!(numbers(&node.page(&ann(), &query(9)).await.unwrap()), [1]);
}

#[tokio::test]
async fn an_unreadable_inbox_can_be_cleared() {
    for (is_document, head_keys) in [(true, "lost"), (false, "lost"), (false, "key\nlost")] {
        let harness = Harness::new();
        if is_document {
            InboxDocument::new(&harness).with_messages(0..4).store("lost").await;
        } else {
            harness.deliver(&harness.node_with("lost"), 0..3).await;
            harness.deliver(&harness.node_with(head_keys), 3..4).await;
        }
        let node = harness.node();
        assert!(node.page(&ann(), &query(9)).await.unwrap_err().missing_key().is_some());
        node.clear(&ann()).await.unwrap();
        harness.deliver(&node, if is_document { 4..6 } else { 0..6 }).await;
        let page = node.page(&ann(), &query(9)).await.unwrap();
        assert_eq!((numbers(&page), page.unread), (vec![5, 4], 2));
    }
}

#[tokio::test]
async fn the_counts_are_repaired_after_unreadable_messages_are_deleted() {
    let harness = Harness::new();
    harness.deliver(&harness.node_with("lost"), 0..3).await;
    let unreadable = harness.stored(Collection::Records).await;
    harness.deliver(&harness.node_with("key\nlost"), 3..4).await;
    for entry in unreadable {
        harness.store.rewrite(Collection::Records, entry, RawValue::default()).await.unwrap();
    }
    let page = harness.node().page(&ann(), &query(2)).await.unwrap();
    assert_eq!((numbers(&page), page.unread, page.next_cursor), (vec![3], 1, None));
}

#[tokio::test]
async fn an_erasure_that_is_repeated_after_a_restore_keeps_later_messages() {
    for is_document in [true, false] {
        let harness = Harness::new();
        let node = harness.node();
        if is_document {
            InboxDocument::new(&harness).with_messages(0..2).store("key").await;
        } else {
            harness.deliver(&node, 0..2).await;
        }
        let erased_at = harness.clock.now();
        harness.deliver(&node, 2..3).await;
        node.repeat_clear(&ann(), erased_at).await.unwrap();
        assert_eq!(numbers(&node.page(&ann(), &query(9)).await.unwrap()), [2]);
    }
}

#[tokio::test]
async fn unreadable_records_make_way_and_expire_once_their_key_is_back() {
    let harness = Harness::new();
    harness.deliver(&harness.node_with("key"), 0..1).await;
    let with_key = harness.node_with("lost\nkey");
    harness.deliver(&with_key, 1..2).await;
    harness.work_after(&harness.node(), 4 * HOUR).await;
    harness.clock.advance(HOUR / 2);
    assert_eq!(harness.node().process_due(&*harness).await, Ok(false));
    harness.work_after(&with_key, HOUR / 2).await;
    assert_eq!(with_key.page(&ann(), &query(9)).await.unwrap().unread, 0);
}

#[tokio::test]
async fn filtered_lists_are_repaired_once_after_an_unreadable_inbox_is_cleared() {
    for delay in [HOUR, 400 * HOUR] {
        let harness = Harness::new();
        harness.deliver(&harness.node_with("lost"), 0..3).await;
        let node = harness.node();
        node.clear(&ann()).await.unwrap();
        harness.work_after(&node, delay).await;
        harness.deliver(&node, 7..10).await;
        let mut filtered = query(1);
        filtered.filter.classes = vec!["c1".into()];
        let page = node.page(&ann(), &filtered).await.unwrap();
        assert_eq!((numbers(&page), page.unread, page.next_cursor), (vec![7], 1, None));
    }
}
