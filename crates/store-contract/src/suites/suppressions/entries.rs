//! Tests storing suppressions and looking them up by address.

use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::suppressions::{
    Addressee, MAX_ENTRIES_PER_ADDRESS, OnConflict, PutSuppressionResult, RESERVED_ENTRIES, SuppressionEntry,
};
use belfry_domain::suppression::SuppressionKind;
use belfry_domain::{ChannelKind, UnixMs};

use super::{email_addressee, list_all_suppressions, manual_suppression};
use crate::fixture::acme;
use crate::harness::{Harness, START};
use crate::suites::on_every_store;
use crate::suites::recipients::other_owner;

on_every_store!(
    concurrent_lookups_each_get_their_own_results,
    an_entry_round_trips_and_is_found_only_by_its_address,
    storing_or_lifting_an_entry_twice_changes_nothing,
    a_later_entry_replaces_an_active_one_and_keeps_its_start_time,
    entries_of_different_kinds_categories_and_senders_coexist,
    one_lookup_covers_many_addresses_of_many_owners,
    an_owner_can_lift_only_its_own_suppressions,
    the_number_of_entries_per_address_is_limited,
    expired_entries_free_capacity,
    a_swap_replaces_only_the_expected_entry,
    an_entry_keeps_everyone_who_made_it,
    keep_longer_retains_the_later_end_time_in_any_write_order,
    capacity_is_reserved_for_entries_without_a_category,
);

fn after_start(offset_ms: i64) -> UnixMs {
    UnixMs(START.0 + offset_ms)
}

async fn an_entry_round_trips_and_is_found_only_by_its_address(h: Harness) {
    let full_entry = SuppressionEntry {
        kind: SuppressionKind::Unsubscribe,
        category: Some("marketing".into()),
        sender: Some("+46701234567".into()),
        until: Some(after_start(100)),
        note: Some("\"ä\" \u{1f514}\0".into()),
        ..manual_suppression("ann", START)
    };
    assert_eq!(h.find_suppressions(&email_addressee("ann")).await, []);
    assert_eq!(h.suppress(&acme(), &full_entry).await, full_entry);
    assert_eq!(h.find_suppressions(&email_addressee("ann")).await, std::slice::from_ref(&full_entry));
    let other_channel = Addressee { channel: ChannelKind::Sms, ..email_addressee("ann") };
    let other_tenant = Addressee { owner: other_owner(), ..email_addressee("ann") };
    let other_environment = Owner { environment: "test".into(), ..acme() };
    let other_environment = Addressee { owner: other_environment, ..email_addressee("ann") };
    for unrelated in [other_channel, other_tenant, other_environment, email_addressee("bob")] {
        assert_eq!(h.find_suppressions(&unrelated).await, []);
    }
    // The store still returns expired entries. The caller decides whether an entry has expired.
    h.clock.step(1_000_000);
    assert_eq!(h.find_suppressions(&email_addressee("ann")).await, [full_entry]);
}

async fn storing_or_lifting_an_entry_twice_changes_nothing(h: Harness) {
    let entry = manual_suppression("ann", START);
    for _ in 0..3 {
        assert_eq!(h.suppress(&acme(), &entry).await, entry);
        assert_eq!(list_all_suppressions(&h, &acme(), 10).await, std::slice::from_ref(&entry));
    }
    h.store.remove_suppression(&acme(), entry.id(&acme())).await.unwrap();
    h.store.remove_suppression(&acme(), entry.id(&acme())).await.unwrap();
    assert_eq!(
        (h.find_suppressions(&email_addressee("ann")).await, list_all_suppressions(&h, &acme(), 10).await),
        (vec![], vec![])
    );
}

async fn a_later_entry_replaces_an_active_one_and_keeps_its_start_time(h: Harness) {
    let first_entry = SuppressionEntry {
        until: Some(after_start(10)),
        note: Some("first".into()),
        ..manual_suppression("ann", START)
    };
    h.suppress(&acme(), &first_entry).await;
    let second_entry = SuppressionEntry {
        since: after_start(5),
        until: Some(after_start(20)),
        origin: "key_2".into(),
        ..manual_suppression("ann", after_start(5))
    };
    let expected = SuppressionEntry { since: START, ..second_entry.clone() };
    assert_eq!(h.suppress(&acme(), &second_entry).await, expected);
    assert_eq!(h.find_suppressions(&email_addressee("ann")).await, std::slice::from_ref(&expected));
    // An entry expires exactly at its end time, so this one starts afresh.
    let third_entry = manual_suppression("ann", after_start(20));
    assert_eq!(h.suppress(&acme(), &third_entry).await, third_entry);
    assert_eq!(list_all_suppressions(&h, &acme(), 10).await, std::slice::from_ref(&third_entry));
    // An entry without an end never expires, and a clock that is behind does not move its start time back.
    for since_ms in [0, 1_000_000] {
        let later_entry = SuppressionEntry {
            until: Some(after_start(2_000_000)),
            ..manual_suppression("ann", after_start(since_ms))
        };
        assert_eq!(h.suppress(&acme(), &later_entry).await, SuppressionEntry { since: after_start(20), ..later_entry });
    }
    assert_eq!(list_all_suppressions(&h, &acme(), 10).await.len(), 1);
}

async fn entries_of_different_kinds_categories_and_senders_coexist(h: Harness) {
    let base_entry = manual_suppression("ann", START);
    let mut entries = vec![
        base_entry.clone(),
        SuppressionEntry { kind: SuppressionKind::HardBounce, ..base_entry.clone() },
        SuppressionEntry { category: Some("news".into()), ..base_entry.clone() },
        SuppressionEntry { category: Some("offers".into()), ..base_entry.clone() },
        SuppressionEntry { sender: Some("news".into()), ..base_entry },
    ];
    for entry in &entries {
        h.suppress(&acme(), entry).await;
    }
    entries.sort_by_key(|entry| entry.id(&acme()));
    assert_eq!(h.find_suppressions(&email_addressee("ann")).await, entries);
    let lifted_entry = entries.remove(2);
    h.store.remove_suppression(&acme(), lifted_entry.id(&acme())).await.unwrap();
    assert_eq!(h.find_suppressions(&email_addressee("ann")).await, entries);
}

async fn one_lookup_covers_many_addresses_of_many_owners(h: Harness) {
    assert_eq!(h.store.find_suppressions(Vec::new()).await, []);
    let mut addressees = Vec::new();
    for index in 0..300 {
        let (name, owner) = (format!("ann {index}"), if index % 2 == 0 { acme() } else { other_owner() });
        let entry = manual_suppression(&name, START);
        if index % 3 == 0 {
            h.suppress(&owner, &entry).await;
        }
        addressees.push(entry.addressee(&owner));
    }
    // Results are in request order, including an address requested twice.
    addressees.push(addressees[0].clone());
    let results = h.store.find_suppressions(addressees).await;
    assert_eq!(results.len(), 301);
    for (index, result) in results.iter().enumerate() {
        let name = format!("ann {}", index % 300);
        let expected = if index % 3 == 0 { vec![manual_suppression(&name, START)] } else { vec![] };
        assert_eq!(*result, Ok(expected), "{index}");
    }
}

async fn an_owner_can_lift_only_its_own_suppressions(h: Harness) {
    let entry = manual_suppression("ann", START);
    h.suppress(&acme(), &entry).await;
    h.suppress(&other_owner(), &entry).await;
    let test_owner = Owner { environment: "test".into(), ..acme() };
    for owner in [&other_owner(), &test_owner] {
        h.store.remove_suppression(owner, entry.id(&acme())).await.unwrap();
    }
    assert_eq!(h.find_suppressions(&email_addressee("ann")).await, std::slice::from_ref(&entry));
    h.store.remove_suppression(&acme(), entry.id(&acme())).await.unwrap();
    assert_eq!(h.find_suppressions(&email_addressee("ann")).await, []);
    assert_eq!(list_all_suppressions(&h, &other_owner(), 10).await, [entry]);
}

async fn the_number_of_entries_per_address_is_limited(h: Harness) {
    let in_category =
        |index: usize| SuppressionEntry { category: Some(index.to_string()), ..manual_suppression("ann", START) };
    for index in 0..MAX_ENTRIES_PER_ADDRESS {
        h.suppress(&acme(), &in_category(index)).await;
    }
    assert_eq!(
        h.store.put_suppression(&acme(), &in_category(MAX_ENTRIES_PER_ADDRESS)).await.unwrap(),
        PutSuppressionResult::TooMany
    );
    assert_eq!(h.find_suppressions(&email_addressee("ann")).await.len(), MAX_ENTRIES_PER_ADDRESS);
    // At the limit, existing entries can still be updated, and lifting one frees capacity.
    h.suppress(&acme(), &in_category(3)).await;
    h.suppress(&acme(), &manual_suppression("bob", START)).await;
    h.store.remove_suppression(&acme(), in_category(3).id(&acme())).await.unwrap();
    h.suppress(&acme(), &in_category(MAX_ENTRIES_PER_ADDRESS)).await;
    assert_eq!(list_all_suppressions(&h, &acme(), 500).await.len(), MAX_ENTRIES_PER_ADDRESS + 1);
}

/// If expired entries counted, 32 unsubscribes from last year's campaigns would leave no capacity for this year's.
async fn expired_entries_free_capacity(h: Harness) {
    let in_category = |index: usize| SuppressionEntry {
        category: Some(index.to_string()),
        // Two of the entries expire at 10 ms.
        until: (index < 2).then_some(after_start(10)),
        ..manual_suppression("ann", START)
    };
    for index in 0..MAX_ENTRIES_PER_ADDRESS {
        h.suppress(&acme(), &in_category(index)).await;
    }
    let new_entry_at =
        |ms| SuppressionEntry { category: Some("new".into()), ..manual_suppression("ann", after_start(ms)) };
    assert_eq!(h.store.put_suppression(&acme(), &new_entry_at(9)).await.unwrap(), PutSuppressionResult::TooMany);
    assert_eq!(h.find_suppressions(&email_addressee("ann")).await.len(), MAX_ENTRIES_PER_ADDRESS);
    assert_eq!(h.suppress(&acme(), &new_entry_at(10)).await, new_entry_at(10));
    let mut expected: Vec<_> = (2..MAX_ENTRIES_PER_ADDRESS).map(in_category).chain([new_entry_at(10)]).collect();
    expected.sort_by_key(|entry| entry.id(&acme()));
    assert_eq!(h.find_suppressions(&email_addressee("ann")).await, expected);
    assert_eq!(list_all_suppressions(&h, &acme(), 500).await.len(), expected.len());
}

async fn capacity_is_reserved_for_entries_without_a_category(h: Harness) {
    let in_category =
        |index: usize| SuppressionEntry { category: Some(index.to_string()), ..manual_suppression("ann", START) };
    for index in 0..MAX_ENTRIES_PER_ADDRESS {
        h.suppress(&acme(), &in_category(index)).await;
    }
    for kind in [SuppressionKind::HardBounce, SuppressionKind::Complaint, SuppressionKind::Manual] {
        let entry = SuppressionEntry { kind, ..manual_suppression("ann", START) };
        assert_eq!(h.suppress(&acme(), &entry).await, entry);
    }
    for index in 3..RESERVED_ENTRIES {
        h.suppress(&acme(), &SuppressionEntry { sender: Some(index.to_string()), ..manual_suppression("ann", START) })
            .await;
    }
    let excess_entry = SuppressionEntry { sender: Some("x".into()), ..manual_suppression("ann", START) };
    assert_eq!(h.store.put_suppression(&acme(), &excess_entry).await.unwrap(), PutSuppressionResult::TooMany);
}

/// Looks up more addresses than fit in one Redis script call, while some callers cancel their lookups.
async fn concurrent_lookups_each_get_their_own_results(h: Harness) {
    let address = |index: usize| format!("a{index}");
    for index in (0..300).step_by(7) {
        h.suppress(&acme(), &manual_suppression(&address(index), h.now())).await;
    }
    let lookup = async |caller_index: usize| {
        let indices = caller_index * 10..caller_index * 10 + 10;
        let pending_lookup =
            h.store.find_suppressions(indices.clone().map(|index| email_addressee(&address(index))).collect());
        if caller_index % 4 == 1 {
            return drop(futures::FutureExt::now_or_never(pending_lookup));
        }
        let masks =
            |entries: Vec<SuppressionEntry>| Vec::from_iter(entries.into_iter().map(|entry| entry.address_mask));
        let results: Vec<_> = pending_lookup.await.into_iter().map(|entries| masks(entries.unwrap())).collect();
        let expected = indices.map(|index| Vec::from_iter((index % 7 == 0).then(|| format!("a{index}…"))));
        assert_eq!(results, expected.collect::<Vec<_>>());
    };
    futures::future::join_all((0..30).map(lookup)).await;
}

async fn keep_longer_retains_the_later_end_time_in_any_write_order(h: Harness) {
    let (early, late) = (Some(after_start(10)), Some(after_start(20)));
    let cases = [([None, early], None), ([early, None], None), ([late, early], late), ([early, late], late)];
    for (index, (end_times, latest_end)) in cases.into_iter().enumerate() {
        let (address, owner) = (index.to_string(), acme());
        let entry = |until| SuppressionEntry { until, ..manual_suppression(&address, START) };
        let [first, second] = end_times.map(entry);
        let write = |entry| h.store.write_suppression(&owner, entry, OnConflict::KeepLonger);
        futures::future::try_join(write(&first), write(&second)).await.unwrap();
        assert_eq!(h.find_suppressions(&email_addressee(&address)).await, [entry(latest_end)], "{end_times:?}");
        let shorter_entry = entry(early);
        let result = h.store.write_suppression(&owner, &shorter_entry, OnConflict::KeepLonger).await.unwrap();
        assert_eq!(result, PutSuppressionResult::Stored(Box::new(entry(latest_end))));
    }
}

async fn a_swap_replaces_only_the_expected_entry(h: Harness) {
    let owner = acme();
    h.suppress(&owner, &manual_suppression("ann", START)).await;
    let stored = h.suppress(&owner, &manual_suppression("ann", after_start(1))).await;
    let updates = ["a", "b"].map(|note| SuppressionEntry { note: Some(note.into()), ..stored.clone() });
    let swaps = updates.each_ref().map(|updated| h.store.swap_suppression(&owner, &stored, updated));
    let swapped = futures::future::try_join_all(swaps).await.unwrap();
    assert_ne!(swapped[0], swapped[1]);
    let winner = &updates[usize::from(swapped[1])];
    assert_eq!(h.find_suppressions(&email_addressee("ann")).await, std::slice::from_ref(winner));
    h.store.remove_suppression(&owner, stored.id(&owner)).await.unwrap();
    assert!(!h.store.swap_suppression(&owner, winner, &stored).await.unwrap());
    assert_eq!(h.find_suppressions(&email_addressee("ann")).await, []);
}

async fn an_entry_keeps_everyone_who_made_it(h: Harness) {
    let by = |people: &[&str]| SuppressionEntry {
        kind: SuppressionKind::Unsubscribe,
        people: people.iter().map(ToString::to_string).collect(),
        ..manual_suppression("home", START)
    };
    let (owner, entries) = (acme(), ["ann", "bob", "cy"].map(|person| by(&[person])));
    futures::future::join_all(entries.iter().map(|entry| h.suppress(&owner, entry))).await;
    assert_eq!(h.find_suppressions(&email_addressee("home")).await, [by(&["ann", "bob", "cy"])]);

    let shorter = SuppressionEntry { until: Some(after_start(10)), ..by(&[]) };
    h.store.write_suppression(&owner, &shorter, OnConflict::KeepLonger).await.unwrap();
    assert_eq!(h.find_suppressions(&email_addressee("home")).await, [by(&["*", "ann", "bob", "cy"])]);
}
