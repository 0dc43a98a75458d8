//! Withdrawals with a sequence, which must not depend on any node's clock.

use belfry_core::facts::Fact;
use belfry_core::ports::clock::Clock as _;
use belfry_domain::inbox::MessageSources;
use belfry_inbox::{AddResult, Inboxes, NewMessage, WithdrawalScope};

use crate::harness::{HOUR, Harness, ann, id, numbers, query};

const CANCEL_KEY: u64 = 99;

/// The message of a trigger whose sequence is `number`. Lower ones were accepted on a node whose clock is ahead, and
/// higher ones on a node whose clock is behind.
fn message(harness: &Harness, number: u64) -> NewMessage {
    let now = harness.clock.now();
    let at = if number <= 3 { now.plus(HOUR) } else { now.minus(HOUR) };
    let sources = MessageSources { keys: vec![id(CANCEL_KEY)], at, sequence: Some(number.cast_signed()) };
    NewMessage { sources, ..harness.message(number) }
}

async fn withdraw(harness: &Harness, node: &Inboxes, sequence: i64) {
    let scope = WithdrawalScope::RequestsUntil { until: harness.clock.now(), sequence: Some(sequence) };
    assert_eq!(node.withdraw(&ann().owner, id(CANCEL_KEY), scope).await, Ok(true));
}

#[tokio::test]
async fn the_highest_withdrawal_decides_for_stored_and_late_messages() {
    let harness = Harness::new();
    let node = harness.node();
    for number in [1, 4] {
        node.add(&ann(), &message(&harness, number), 9, &|| true).await.unwrap();
    }
    withdraw(&harness, &node, 3).await;
    withdraw(&harness, &node, 2).await;
    assert_eq!(node.add(&ann(), &message(&harness, 3), 9, &|| true).await, Ok(AddResult::Withdrawn));
    assert_eq!(node.add(&ann(), &message(&harness, 5), 9, &|| true).await, Ok(AddResult::Added));
    harness.work_after(&node, 2 * HOUR).await;
    assert_eq!(numbers(&node.page(&ann(), &query(9)).await.unwrap()), [5, 4]);
}

#[tokio::test]
async fn a_replayed_withdrawal_keeps_its_sequence() {
    let harness = Harness::new();
    let node = harness.node();
    for number in [3, 4] {
        node.add(&ann(), &message(&harness, number), 9, &|| true).await.unwrap();
    }
    let key = ann().owner.document_key("inbox withdrawal", &[&id(CANCEL_KEY).to_string()]);
    node.replay(&Fact::Withdrawal { key, through: harness.clock.now(), sequence: Some(3) }).await.unwrap();
    assert_eq!(numbers(&node.page(&ann(), &query(9)).await.unwrap()), [4]);
}
