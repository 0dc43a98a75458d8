//! Pins the stored format. A released line of `format.jsonl` must stay readable.

use belfry_core::crypto::vault::Vault;
use belfry_core::ports::clock::Clock as _;
use belfry_core::ports::records::{RecordStore as _, TakeDueRequest, WorkQueue};
use belfry_domain::UnixMs;
use belfry_inbox::{AddResult, WithdrawalScope};
use belfry_test_support::policy::DAY;

use crate::harness::{HOUR, Harness, ann, id};

#[tokio::test]
async fn the_format_is_stable() {
    let harness = Harness::new();
    harness.clock.advance(UnixMs(4_000_000_000_000).since(harness.clock.now()));
    let node = harness.node();
    let inboxes = &node;
    inboxes.withdraw(&ann().owner, id(3), WithdrawalScope::OneRequest).await.unwrap();
    assert_eq!(node.add(&ann(), &harness.message(3), 9, &|| true).await, Ok(AddResult::Withdrawn));
    let mut plain = harness.message(0);
    plain.message.group.brand = Some("default".into());
    node.add(&ann(), &plain, 9, &|| true).await.unwrap();
    let mut delayed = harness.message(1);
    harness.deliver(&node, 2..3).await;
    delayed.sources.at = delayed.sources.at.minus(HOUR);
    node.add(&ann(), &delayed, 9, &|| true).await.unwrap();
    inboxes.set_completed(&ann(), id(1), "approve", true, &*harness).await.unwrap();
    inboxes.snooze(&ann(), &[id(1)], harness.clock.now().plus(HOUR), &*harness).await.unwrap();
    inboxes.delete(&ann(), &[id(2)], &*harness).await.unwrap();

    let vault = Vault::new(harness.clone(), harness.clock.clone(), "key", &[7; 32]);
    let open = |key, body: &[u8]| String::from_utf8(vault.open_record(key, body).unwrap()).unwrap();
    let later = harness.clock.now().plus(DAY);
    let request = TakeDueRequest { queue: WorkQueue::Inbox, limit: 9 };
    let stored = harness.take_due_records(vec![request], later, later.plus(DAY)).await.unwrap().records;
    let mut lines: Vec<String> = stored.iter().map(|record| open(record.key, &record.body)).collect();
    let head = ann().inbox_key();
    lines.push(open(head, &harness.get_records(vec![head]).await.remove(0).unwrap()));
    lines.sort();
    assert_eq!(lines, Vec::from_iter(include_str!("format.jsonl").lines()));
}
