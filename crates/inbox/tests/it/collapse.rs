//! Messages that replace each other.

use belfry_core::ports::raw::Collection;
use belfry_domain::UnixMs;
use belfry_inbox::{AddResult, Collapse, Inboxes};
use belfry_test_support::policy::DAY;

use crate::harness::{Harness, ann, id, numbers, query};

/// Adds a message that was due at the time `number`. Odd and even numbers have different brands.
async fn add(harness: &Harness, node: &Inboxes, number: u64, version: Option<i64>) -> (AddResult, Vec<u64>) {
    let mut new = harness.message(number);
    new.collapse = Some(Collapse { key: id(99), version, due_at: UnixMs(number.cast_signed()) });
    let result = node.add(&ann(), &new, 2, &|| true).await.unwrap();
    let page = node.page(&ann(), &query(9)).await.unwrap();
    assert_eq!(page.unread as usize, page.messages.len());
    (result, numbers(&page))
}

#[tokio::test]
async fn only_a_brands_newest_message_stays_in_any_order_of_arrival() {
    let harness = Harness::new();
    let node = harness.node();
    add(&harness, &node, 1, None).await;
    for (number, version, shown) in
        [(2, None, 2), (6, None, 6), (4, None, 6), (2, None, 6), (10, Some(1), 10), (8, Some(3), 8)]
    {
        assert_eq!(add(&harness, &node, number, version).await, (AddResult::Added, vec![shown, 1]), "{number}");
    }
    node.delete(&ann(), &[id(8)], &*harness).await.unwrap();
    assert_eq!(add(&harness, &node, 12, Some(2)).await, (AddResult::Superseded { by_version: 3 }, vec![1]));
    for _ in 0..2 {
        harness.work_after(&node, DAY).await;
    }
    assert_eq!(harness.stored(Collection::Records).await, []);
}
