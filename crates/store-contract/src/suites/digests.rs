//! Contract tests for [`belfry_core::ports::digests::DigestStore`].

use std::collections::BTreeSet;
use std::time::Duration;

use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::digests::{DueSlot, DueSlots, JoinSlotRequest, MAX_SLOT_ITEMS_PER_READ};
use belfry_domain::digest::{DigestRules, DigestSlot};
use belfry_domain::{DeliveryId, Key, KeyKind, UnixMs, derive_key};

use super::on_every_store;
use crate::fixture::acme;
use crate::harness::{Harness, START};

on_every_store!(
    the_first_item_opens_a_slot_and_others_join_it,
    joining_again_with_the_same_item_changes_nothing,
    a_new_slot_opens_after_the_previous_one_ends,
    a_full_slot_is_due_at_once_and_the_next_item_opens_another,
    groups_have_separate_slots,
    due_slots_are_paged_earliest_first_with_the_next_due_time,
    a_slot_is_deleted_when_its_last_item_leaves,
    a_rejoining_item_makes_its_slot_due_again,
    a_postponed_slot_is_due_later,
    concurrent_joins_lose_no_item,
);

const WINDOW: Duration = Duration::from_secs(3_600);
const WINDOW_MS: i64 = 3_600_000;

fn at_ms(ms: i64) -> UnixMs {
    UnixMs(START.0 + ms)
}

fn group_key(number: u16) -> Key {
    // Hashing spreads the groups over all shards.
    derive_key(KeyKind::DigestGroup, &[&number.to_be_bytes()])
}

fn item_id(number: u32) -> DeliveryId {
    DeliveryId(derive_key(KeyKind::Delivery, &[&number.to_be_bytes()]))
}

fn join_request(group_number: u16, item_number: u32, ms: i64) -> JoinSlotRequest {
    JoinSlotRequest {
        group_key: group_key(group_number),
        item: item_id(item_number),
        owner: acme(),
        at: at_ms(ms),
        rules: DigestRules { window: WINDOW, max_items: 100 },
    }
}

fn slot(group_number: u16, until_ms: i64) -> DigestSlot {
    DigestSlot { group: group_key(group_number), ends_at: at_ms(until_ms) }
}

fn due_slot(group_number: u16, until_ms: i64) -> DueSlot {
    DueSlot { slot: slot(group_number, until_ms), owner: acme() }
}

impl Harness {
    async fn join_slot(&self, request: JoinSlotRequest) -> DigestSlot {
        self.store.join_digest_slots(vec![request]).await.unwrap().remove(0)
    }

    async fn due_slots(&self, ms: i64) -> DueSlots {
        self.store.due_digest_slots(at_ms(ms), 10).await.unwrap()
    }

    async fn slot_items(&self, slot: DigestSlot) -> BTreeSet<DeliveryId> {
        self.store.digest_slot_items(slot).await.unwrap().into_iter().collect()
    }
}

fn item_ids(numbers: impl IntoIterator<Item = u32>) -> BTreeSet<DeliveryId> {
    numbers.into_iter().map(item_id).collect()
}

async fn the_first_item_opens_a_slot_and_others_join_it(h: Harness) {
    let batch = vec![join_request(1, 1, 0), join_request(2, 2, 5), join_request(1, 3, 9)];
    let joined_slots = h.store.join_digest_slots(batch).await.unwrap();
    assert_eq!(joined_slots, [slot(1, WINDOW_MS), slot(2, WINDOW_MS + 5), slot(1, WINDOW_MS)]);
    // Items can join until just before the slot ends.
    assert_eq!(h.join_slot(join_request(1, 4, WINDOW_MS - 1)).await, slot(1, WINDOW_MS));
    assert_eq!(h.slot_items(slot(1, WINDOW_MS)).await, item_ids([1, 3, 4]));
    assert_eq!(h.slot_items(slot(2, WINDOW_MS + 5)).await, item_ids([2]));
}

async fn joining_again_with_the_same_item_changes_nothing(h: Harness) {
    let rules = DigestRules { window: WINDOW, max_items: 2 };
    for ms in [0, 700] {
        assert_eq!(h.join_slot(JoinSlotRequest { rules, ..join_request(1, 1, ms) }).await, slot(1, WINDOW_MS));
    }
    assert_eq!(h.slot_items(slot(1, WINDOW_MS)).await, item_ids([1]));
    assert_eq!(h.due_slots(700).await, DueSlots { slots: vec![], next_due: Some(at_ms(WINDOW_MS)) });
}

async fn a_new_slot_opens_after_the_previous_one_ends(h: Harness) {
    h.join_slot(join_request(1, 1, 0)).await;
    assert_eq!(h.join_slot(join_request(1, 2, WINDOW_MS)).await, slot(1, 2 * WINDOW_MS));
    assert_eq!(h.slot_items(slot(1, WINDOW_MS)).await, item_ids([1]));
    assert_eq!(h.slot_items(slot(1, 2 * WINDOW_MS)).await, item_ids([2]));
    // A node whose clock is behind does not open a separate slot.
    assert_eq!(h.join_slot(join_request(1, 3, WINDOW_MS - 1)).await, slot(1, 2 * WINDOW_MS));
}

async fn a_full_slot_is_due_at_once_and_the_next_item_opens_another(h: Harness) {
    let request_with_max_two_items = |number, ms| JoinSlotRequest {
        rules: DigestRules { window: WINDOW, max_items: 2 },
        ..join_request(1, number, ms)
    };
    assert_eq!(h.join_slot(request_with_max_two_items(1, 0)).await, slot(1, WINDOW_MS));
    assert_eq!(h.due_slots(0).await.slots, []);
    assert_eq!(h.join_slot(request_with_max_two_items(2, 10)).await, slot(1, WINDOW_MS));
    assert_eq!(h.due_slots(9).await.slots, []);
    assert_eq!(h.due_slots(10).await.slots, [due_slot(1, WINDOW_MS)]);
    // The next item opens a distinct slot, even with the same timestamp as the first.
    assert_eq!(h.join_slot(request_with_max_two_items(3, 0)).await, slot(1, WINDOW_MS + 1));
    assert_eq!(h.slot_items(slot(1, WINDOW_MS)).await, item_ids([1, 2]));
    assert_eq!(h.slot_items(slot(1, WINDOW_MS + 1)).await, item_ids([3]));
}

async fn groups_have_separate_slots(h: Harness) {
    let other_owner = Owner { tenant: "\"ä\" \u{1f514}".into(), environment: "test".into() };
    h.join_slot(join_request(1, 1, 0)).await;
    h.join_slot(JoinSlotRequest { owner: other_owner.clone(), ..join_request(2, 1, 0) }).await;
    let due_slots = h.due_slots(WINDOW_MS).await.slots;
    let owners: Vec<_> = due_slots.iter().map(|candidate| (candidate.slot, candidate.owner.clone())).collect();
    let mut expected = vec![(slot(1, WINDOW_MS), acme()), (slot(2, WINDOW_MS), other_owner)];
    expected.sort_by_key(|(slot, _)| owners.iter().position(|(candidate, _)| candidate == slot));
    assert_eq!(owners, expected);
}

async fn due_slots_are_paged_earliest_first_with_the_next_due_time(h: Harness) {
    for number in 0..5_u16 {
        h.join_slot(join_request(number, number.into(), i64::from(number))).await;
    }
    assert_eq!(h.due_slots(WINDOW_MS - 1).await, DueSlots { slots: vec![], next_due: Some(at_ms(WINDOW_MS)) });
    let due = h.due_slots(WINDOW_MS + 2).await;
    assert_eq!(due.slots, [due_slot(0, WINDOW_MS), due_slot(1, WINDOW_MS + 1), due_slot(2, WINDOW_MS + 2)]);
    assert_eq!(due.next_due, Some(at_ms(WINDOW_MS + 3)));
    let page = h.store.due_digest_slots(at_ms(WINDOW_MS + 9), 2).await.unwrap();
    assert_eq!(page, DueSlots { slots: vec![due_slot(0, WINDOW_MS), due_slot(1, WINDOW_MS + 1)], next_due: None });
}

async fn a_slot_is_deleted_when_its_last_item_leaves(h: Harness) {
    for number in 1..=3 {
        h.join_slot(join_request(1, number, 0)).await;
    }
    let digest_slot = slot(1, WINDOW_MS);
    for _ in 0..2 {
        h.store.leave_digest_slot(digest_slot, vec![item_id(1), item_id(9)]).await.unwrap();
        assert_eq!(h.slot_items(digest_slot).await, item_ids([2, 3]));
        assert_eq!(h.due_slots(WINDOW_MS).await.slots, [due_slot(1, WINDOW_MS)]);
    }
    for _ in 0..2 {
        h.store.leave_digest_slot(digest_slot, vec![item_id(2), item_id(3)]).await.unwrap();
        assert_eq!(h.slot_items(digest_slot).await, item_ids([]));
        assert_eq!(h.due_slots(WINDOW_MS).await, DueSlots::default());
    }
    // The deleted slot does not affect the next one.
    assert_eq!(h.join_slot(join_request(1, 4, 10)).await, slot(1, WINDOW_MS + 10));
    h.store.leave_digest_slot(slot(7, 7), vec![]).await.unwrap();
    assert_eq!(h.slot_items(slot(1, WINDOW_MS + 10)).await, item_ids([4]));
}

async fn a_rejoining_item_makes_its_slot_due_again(h: Harness) {
    h.join_slot(join_request(1, 1, 0)).await;
    h.store.postpone_digest_slot(slot(1, WINDOW_MS), at_ms(9 * WINDOW_MS)).await.unwrap();
    for number in [1, 2, 2] {
        h.store.rejoin_digest_slot(due_slot(1, WINDOW_MS), item_id(number)).await.unwrap();
    }
    assert_eq!(h.slot_items(slot(1, WINDOW_MS)).await, item_ids([1, 2]));
    // Rejoining a slot that no longer exists recreates it.
    h.store.rejoin_digest_slot(due_slot(2, WINDOW_MS - 5), item_id(3)).await.unwrap();
    assert_eq!(h.due_slots(WINDOW_MS).await.slots, [due_slot(2, WINDOW_MS - 5), due_slot(1, WINDOW_MS)]);
    // New items do not join a recreated slot.
    assert_eq!(h.join_slot(join_request(2, 4, 0)).await, slot(2, WINDOW_MS));
}

async fn a_postponed_slot_is_due_later(h: Harness) {
    h.join_slot(join_request(1, 1, 0)).await;
    h.store.postpone_digest_slot(slot(1, WINDOW_MS), at_ms(2 * WINDOW_MS)).await.unwrap();
    assert_eq!(h.due_slots(WINDOW_MS).await, DueSlots { slots: vec![], next_due: Some(at_ms(2 * WINDOW_MS)) });
    assert_eq!(h.due_slots(2 * WINDOW_MS).await.slots, [due_slot(1, WINDOW_MS)]);
    // Postponing a slot that does not exist does not create it.
    h.store.postpone_digest_slot(slot(2, WINDOW_MS), at_ms(0)).await.unwrap();
    assert_eq!(h.due_slots(WINDOW_MS).await.slots, []);
}

/// Joins all items concurrently, into slots that hold ten items each.
async fn concurrent_joins_lose_no_item(h: Harness) {
    const ITEMS: u32 = 95;
    let request =
        |number| JoinSlotRequest { rules: DigestRules { window: WINDOW, max_items: 10 }, ..join_request(1, number, 0) };
    let joins = (0..ITEMS).map(|number| h.store.join_digest_slots(vec![request(number)]));
    let joined_slots = futures::future::try_join_all(joins).await.unwrap();
    let slots: BTreeSet<DigestSlot> = joined_slots.into_iter().map(|slots| slots[0]).collect();
    let mut stored_items = BTreeSet::new();
    for digest_slot in &slots {
        let slot_items = h.slot_items(*digest_slot).await;
        assert!((1..=10).contains(&slot_items.len()), "{} in one slot", slot_items.len());
        stored_items.extend(slot_items);
    }
    assert_eq!((stored_items, slots.len()), (item_ids(0..ITEMS), 10));
    // A read returns a bounded number of items, however many the slot has.
    for number in 0..u32::from(MAX_SLOT_ITEMS_PER_READ) + 20 {
        h.store.rejoin_digest_slot(due_slot(3, WINDOW_MS), item_id(number)).await.unwrap();
    }
    assert_eq!(h.slot_items(slot(3, WINDOW_MS)).await.len(), usize::from(MAX_SLOT_ITEMS_PER_READ));
}
