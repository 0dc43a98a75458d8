//! Contract tests for [`belfry_core::ports::outbox::OutboxStore`].

use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::outbox::{OutboxMessage, OutboxStore, SeqRange};

use super::on_every_store;
use crate::fixture::acme;
use crate::harness::Harness;
use crate::samples::outbox_message;

on_every_store!(
    messages_are_listed_newest_first_with_increasing_sequence_numbers,
    adding_the_same_message_twice_stores_two_copies,
    addresses_are_compared_case_insensitively,
    only_messages_after_a_sequence_number_are_listed,
    the_oldest_messages_are_dropped_beyond_the_limit,
    older_messages_are_listed_before_a_sequence_number,
    clearing_is_scoped_by_owner_and_address,
    sequence_numbers_are_never_reused,
);

async fn add_message(h: &Harness, message: OutboxMessage) -> u64 {
    h.store.add(message, 100).await.unwrap()
}

async fn list_messages(h: &Harness, to: Option<&str>, after: Option<u64>, limit: u16) -> Vec<OutboxMessage> {
    OutboxStore::list(&*h.store, &acme(), to, after, limit).await.unwrap()
}

fn seqs(messages: &[OutboxMessage]) -> Vec<u64> {
    messages.iter().map(|message| message.seq).collect()
}

async fn messages_are_listed_newest_first_with_increasing_sequence_numbers(h: Harness) {
    let mut expected = Vec::new();
    for to in ["a@x.example", "b@x.example", "c@x.example"] {
        let seq = add_message(&h, outbox_message("acme", to)).await;
        expected.insert(0, OutboxMessage { seq, ..outbox_message("acme", to) });
    }
    let listed = list_messages(&h, None, None, 100).await;
    assert_eq!(listed, expected);
    assert!(listed.windows(2).all(|pair| pair[0].seq > pair[1].seq));
    assert_eq!(list_messages(&h, None, None, 2).await, expected[..2]);
}

async fn adding_the_same_message_twice_stores_two_copies(h: Harness) {
    add_message(&h, outbox_message("acme", "a@x.example")).await;
    add_message(&h, outbox_message("acme", "a@x.example")).await;
    assert_eq!(list_messages(&h, Some("a@x.example"), None, 100).await.len(), 2);
}

async fn addresses_are_compared_case_insensitively(h: Harness) {
    add_message(&h, outbox_message("acme", "Ann@X.Example")).await;
    add_message(&h, outbox_message("acme", "ÅSA@x.example")).await;
    assert_eq!(list_messages(&h, Some("aNN@x.eXAMPLE"), None, 100).await[0].to, "Ann@X.Example");
    assert_eq!(list_messages(&h, Some("åsa@x.example"), None, 100).await.len(), 1);
    assert_eq!(list_messages(&h, Some("ann"), None, 100).await, []);
}

async fn only_messages_after_a_sequence_number_are_listed(h: Harness) {
    let first_seq = add_message(&h, outbox_message("acme", "a@x.example")).await;
    assert_eq!(list_messages(&h, None, Some(first_seq), 100).await, []);
    let second_seq = add_message(&h, outbox_message("acme", "a@x.example")).await;
    let third_seq = add_message(&h, outbox_message("acme", "b@x.example")).await;
    assert_eq!(seqs(&list_messages(&h, None, Some(first_seq), 100).await), [third_seq, second_seq]);
    assert_eq!(seqs(&list_messages(&h, Some("a@x.example"), Some(first_seq), 100).await), [second_seq]);
    assert_eq!(list_messages(&h, None, Some(u64::MAX), 100).await, []);
}

async fn the_oldest_messages_are_dropped_beyond_the_limit(h: Harness) {
    let mut added_seqs = Vec::new();
    for _ in 0..5 {
        added_seqs.insert(0, h.store.add(outbox_message("acme", "a@x.example"), 3).await.unwrap());
    }
    assert_eq!(seqs(&list_messages(&h, None, None, 100).await), added_seqs[..3]);
    h.store.add(outbox_message("acme", "a@x.example"), 1).await.unwrap();
    assert_eq!(list_messages(&h, None, None, 100).await.len(), 1);
}

async fn clearing_is_scoped_by_owner_and_address(h: Harness) {
    for to in ["a@x.example", "A@x.example", "b@x.example"] {
        add_message(&h, outbox_message("acme", to)).await;
        add_message(&h, outbox_message("other", to)).await;
    }
    assert_eq!(h.store.clear(&acme(), Some("a@X.example")).await.unwrap(), 2);
    assert_eq!(h.store.clear(&acme(), Some("a@x.example")).await.unwrap(), 0);
    assert_eq!(h.store.clear(&acme(), None).await.unwrap(), 1);
    assert_eq!(list_messages(&h, None, None, 100).await, []);
    let unknown_owner = Owner { tenant: "stranger".into(), environment: "live".into() };
    assert_eq!(h.store.clear(&unknown_owner, None).await.unwrap(), 0);
    let other_owner = Owner { tenant: "other".into(), ..acme() };
    assert_eq!(OutboxStore::list(&*h.store, &other_owner, None, None, 100).await.unwrap().len(), 3);
    // Cleared messages no longer count towards the limit.
    for _ in 0..2 {
        h.store.add(outbox_message("acme", "c@x.example"), 5).await.unwrap();
    }
    assert_eq!(OutboxStore::list(&*h.store, &other_owner, None, None, 100).await.unwrap().len(), 3);
}

async fn sequence_numbers_are_never_reused(h: Harness) {
    let first_seq = add_message(&h, outbox_message("acme", "a@x.example")).await;
    h.store.clear(&acme(), None).await.unwrap();
    assert!(add_message(&h, outbox_message("acme", "a@x.example")).await > first_seq);
}

async fn older_messages_are_listed_before_a_sequence_number(h: Harness) {
    let mut added_seqs = Vec::new();
    for to in ["ann", "ann", "bob", "ann", "ann"] {
        added_seqs.push(add_message(&h, outbox_message("acme", to)).await);
    }
    let range = SeqRange { after: Some(added_seqs[0]), before: Some(added_seqs[4]) };
    assert_eq!(seqs(&h.store.list_range(&acme(), None, range, 2).await.unwrap()), [added_seqs[3], added_seqs[2]]);
    assert_eq!(
        seqs(&h.store.list_range(&acme(), Some("ann"), range, 9).await.unwrap()),
        [added_seqs[3], added_seqs[1]]
    );
}
