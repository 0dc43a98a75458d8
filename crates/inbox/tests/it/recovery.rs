//! Conversion, races between nodes, and lost encryption keys.

use std::time::Duration;

use belfry_core::ports::clock::Clock as _;
use belfry_core::ports::installation::InstallationStore as _;
use belfry_core::ports::raw::{Collection, RawValue};
use belfry_domain::inbox::MessageState;
use belfry_inbox::{PageQuery, WithdrawalScope};

use crate::harness::{HOUR, Harness, ann, id, numbers, person, query, records};

#[tokio::test]
async fn conversion_keeps_messages_cursors_and_event_ids() {
    let harness = Harness::new();
    let old = harness.node_with("key", true);
    harness.deliver(&old, 0..5).await;
    let first = old.page(&ann(), &query(2)).await.unwrap();
    old.set_state(&ann(), &[id(1), id(3)], MessageState::Read, &*harness).await.unwrap();
    harness.deliver(&old, 5..6).await;
    let second = PageQuery { cursor: first.next_cursor, ..query(9) };
    let page = old.page(&ann(), &second).await.unwrap();
    let changes = old.changes(&ann(), Some(first.version.into())).await.unwrap();
    assert_eq!((numbers(&page), changes.events.len()), (vec![2, 1, 0], 3));

    let new = harness.node();
    new.export(&ann(), None).await.unwrap();
    new.clear(&person("bob")).await.unwrap();
    assert!(old.as_records().await.unwrap().is_err(), "neither call ends rollback");
    assert_eq!(new.page(&ann(), &second).await.unwrap().messages, page.messages);
    let converted = new.changes(&ann(), Some(first.version.into())).await.unwrap();
    assert_eq!(
        (converted.is_reset, converted.events, converted.position.version),
        (false, changes.events, changes.position.version)
    );
    assert!(harness.stored(Collection::Documents).await.is_empty());
}

#[tokio::test]
async fn a_write_to_a_document_survives_another_nodes_switch() {
    for is_delivery in [true, false] {
        let harness = Harness::new();
        let slow = harness.node_with("key", true);
        harness.deliver(&slow, 0..2).await;
        let other = harness.clone();
        harness.state().before_write = Some(Box::pin(async move { other.deliver(&other.node(), 2..3).await }));
        let expected = if is_delivery {
            harness.deliver(&slow, 3..4).await;
            (vec![3, 2, 1, 0], 4)
        } else {
            slow.set_state(&ann(), &[id(0)], MessageState::Read, &*harness).await.unwrap();
            (vec![2, 1, 0], 2)
        };
        assert!(harness.stored(Collection::Documents).await.is_empty());
        let page = harness.node().page(&ann(), &query(9)).await.unwrap();
        assert_eq!((numbers(&page), page.unread), expected);
    }
}

#[tokio::test]
async fn a_withdrawal_catches_a_delivery_that_was_about_to_commit() {
    let harness = Harness::new();
    let [node, other] = [harness.node(), harness.node()];
    harness.state().before_write = Some(Box::pin(async move {
        records(&other).await.withdraw(&ann().owner, id(0), WithdrawalScope::OneRequest).await.unwrap();
    }));
    harness.deliver(&node, 0..2).await;
    harness.work_after(&node, Duration::from_secs(1)).await;
    assert_eq!(numbers(&node.page(&ann(), &query(9)).await.unwrap()), [1]);
}

#[tokio::test]
async fn an_unreadable_inbox_can_be_cleared() {
    for (keep_rollback, head_keys) in [(true, "lost"), (false, "lost"), (false, "key\nlost")] {
        let harness = Harness::new();
        harness.deliver(&harness.node_with("lost", keep_rollback), 0..3).await;
        harness.deliver(&harness.node_with(head_keys, keep_rollback), 3..4).await;
        let node = harness.node();
        assert!(node.page(&ann(), &query(9)).await.unwrap_err().missing_key().is_some());
        node.clear(&ann()).await.unwrap();
        harness.deliver(&node, if keep_rollback { 4..6 } else { 0..6 }).await;
        let page = node.page(&ann(), &query(9)).await.unwrap();
        assert_eq!((numbers(&page), page.unread), (vec![5, 4], 2));
    }
}

#[tokio::test]
async fn the_counts_are_repaired_after_unreadable_messages_are_deleted() {
    let harness = Harness::new();
    harness.deliver(&harness.node_with("lost", false), 0..3).await;
    let unreadable = harness.stored(Collection::Records).await;
    harness.deliver(&harness.node_with("key\nlost", false), 3..4).await;
    for entry in unreadable {
        harness.store.rewrite(Collection::Records, entry, RawValue::default()).await.unwrap();
    }
    let page = harness.node().page(&ann(), &query(2)).await.unwrap();
    assert_eq!((numbers(&page), page.unread, page.next_cursor), (vec![3], 1, None));
}

#[tokio::test]
async fn an_erasure_that_is_repeated_after_a_restore_keeps_later_messages() {
    for keep_rollback in [true, false] {
        let harness = Harness::new();
        let node = harness.node_with("key", keep_rollback);
        harness.deliver(&node, 0..2).await;
        let erased_at = harness.clock.now();
        harness.deliver(&node, 2..3).await;
        node.repeat_clear(&ann(), erased_at).await.unwrap();
        assert_eq!(numbers(&node.page(&ann(), &query(9)).await.unwrap()), [2]);
    }
}

#[tokio::test]
async fn unreadable_records_make_way_and_expire_once_their_key_is_back() {
    let harness = Harness::new();
    harness.deliver(&harness.node_with("key", false), 0..1).await;
    let with_key = harness.node_with("lost\nkey", false);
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
        harness.deliver(&harness.node_with("lost", false), 0..3).await;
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
