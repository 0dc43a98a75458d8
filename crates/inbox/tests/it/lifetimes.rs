//! What must be remembered for as long as a message is retained.

use belfry_core::ports::clock::Clock as _;
use belfry_inbox::{Inboxes, Message, WithdrawalScope};
use belfry_test_support::policy::DAY;

use crate::document::InboxDocument;
use crate::harness::{HOUR, Harness, ann, id, numbers, query};

async fn deliver_for_a_year(harness: &Harness, node: &Inboxes) {
    for number in 0..3 {
        let mut new = harness.message(number);
        new.message.expires_at = harness.clock.now().plus(365 * DAY);
        node.add(&ann(), &new, 9, &|| true).await.unwrap();
    }
}

#[tokio::test]
async fn a_withdrawal_outlasts_an_unconverted_message() {
    let harness = Harness::new();
    let mut document = InboxDocument::new(&harness);
    for number in 0..3 {
        document.add(Message { expires_at: harness.clock.now().plus(365 * DAY), ..harness.message(number).message });
    }
    document.store("key").await;
    let node = harness.node();
    node.keep_withdrawals_for(365 * DAY);
    node.withdraw(&ann().owner, id(1), WithdrawalScope::OneRequest).await.unwrap();
    harness.work_after(&node, 364 * DAY).await;
    assert_eq!(numbers(&node.page(&ann(), &query(9)).await.unwrap()), [2, 0]);
}

#[tokio::test]
async fn a_message_stays_seen_after_its_snooze_or_deletion() {
    let harness = Harness::new();
    let node = harness.node();
    deliver_for_a_year(&harness, &node).await;
    harness.clock.advance(HOUR);
    let now = harness.clock.now();
    node.snooze(&ann(), &[id(0)], now.plus(HOUR), &*harness).await.unwrap();
    node.delete(&ann(), &[id(1)], &*harness).await.unwrap();
    harness.work_after(&node, 364 * DAY).await;
    for (number, expected) in [(0, Some(now)), (1, Some(now)), (2, None)] {
        assert_eq!(node.seen_at(&ann(), &[id(number)]).await, Ok(expected));
    }
}
