//! Large inboxes and audiences.

use std::time::Duration;

use belfry_domain::inbox::MessageState;
use belfry_inbox::{Filter, Folder, Inboxes, MarkAllRequest, MarkAllResult, PageQuery, WithdrawalScope};
use belfry_test_support::size::sized;

use crate::harness::{Harness, ann, id, numbers, person, query};

async fn cost_of_reads(harness: &Harness, node: &Inboxes) -> Vec<(&'static str, usize)> {
    harness.state().calls.clear();
    for names in [[None; 3], [Some("b1"), None, None], [None, Some("c1"), None], [Some("b1"), None, Some("c0")]] {
        let [brands, classes, categories] = names.map(|name| Vec::from_iter(name.map(str::to_owned)));
        let filter = Filter { brands, classes, categories, app: None };
        node.counts(&ann(), &filter).await.unwrap();
        assert_eq!(node.page(&ann(), &PageQuery { filter, ..query(2) }).await.unwrap().messages.len(), 2);
    }
    let archived = node.page(&ann(), &PageQuery { folders: vec![Folder::Archived], ..query(2) }).await.unwrap();
    assert_eq!(numbers(&archived), [0]);
    std::mem::take(&mut harness.state().calls)
}

#[tokio::test]
async fn reads_and_deliveries_cost_the_same_at_any_size() {
    let harness = Harness::new();
    let node = harness.node();
    harness.deliver(&node, 0..10).await;
    node.set_state(&ann(), &[id(0)], MessageState::Archived, &*harness).await.unwrap();
    let small = cost_of_reads(&harness, &node).await;
    // The newer messages are all in one group, so the filters must reach past them.
    for index in 2..sized(1_000, 9_991) {
        harness.deliver(&node, index * 6..index * 6 + 1).await;
    }
    assert_eq!(cost_of_reads(&harness, &node).await, small);
    harness.deliver(&node, 11..12).await;
    assert_eq!(harness.state().calls, [("get", 3), ("commit", 5)]);
    assert!(node.changes(&ann(), Some(0.into()), &Filter::default()).await.unwrap().is_reset);
    node.clear(&ann()).await.unwrap();
    assert_eq!(node.page(&ann(), &query(1)).await.unwrap().version, 0);
}

#[tokio::test]
async fn another_node_finishes_a_mark_all_without_undoing_later_changes() {
    let harness = Harness::new();
    let node = harness.node();
    harness.deliver(&node, 0..450).await;
    let request = MarkAllRequest {
        as_of: None,
        filter: Filter::default(),
        state: MessageState::Read,
        up_to: Some(id(448)),
        scope: Filter::default(),
    };
    let result = node.mark_all(&ann(), request, &*harness).await.unwrap();
    assert_eq!(result, Some(MarkAllResult { unread: 250, is_finished: false }));
    for state in [MessageState::Read, MessageState::Unread] {
        node.set_state(&ann(), &[id(7)], state, &*harness).await.unwrap();
    }
    harness.work_after(&harness.node(), Duration::ZERO).await;
    let unread = node.page(&ann(), &PageQuery { folders: vec![Folder::Unread], ..query(9) }).await.unwrap();
    assert_eq!(numbers(&unread), [449, 7]);
    assert_eq!(harness.state().seen.len(), 449);
}

#[tokio::test]
async fn a_withdrawal_reaches_every_inbox_of_its_own_tenant() {
    let harness = Harness::new();
    let node = harness.node();
    let mut people = Vec::from_iter((0..150).map(|index| person(&index.to_string())));
    people[0].owner.tenant = "other".into();
    for person in &people {
        node.add(person, &harness.message(1), 9, &|| true).await.unwrap();
    }
    assert!(!node.withdraw(&ann().owner, id(1), WithdrawalScope::OneRequest).await.unwrap());
    harness.work_after(&harness.node(), Duration::from_secs(1)).await;
    for (index, person) in people.iter().enumerate() {
        assert_eq!(node.page(person, &query(1)).await.unwrap().unread, u32::from(index == 0));
    }
}
