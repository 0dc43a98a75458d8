//! Tests paging through all recipients of an owner.

use std::collections::BTreeMap;

use belfry_core::ports::recipients::{MAX_RECIPIENT_PAGE_SIZE, NON_ASCII_TERM, Profile};

use super::{device, device_ref, other_owner, profile};
use crate::fixture::acme;
use crate::harness::Harness;
use crate::suites::on_every_store;

on_every_store!(
    each_recipient_appears_once_for_any_page_size,
    recipients_with_only_devices_are_listed_and_removed_ones_are_not,
    a_recipient_whose_only_device_changes_owner_is_no_longer_listed,
    an_address_finds_its_current_holders,
);

/// Reads all recipients in pages of `limit`.
async fn all_recipients(h: &Harness, limit: u16) -> BTreeMap<String, Profile> {
    let (mut recipients, mut cursor) = (BTreeMap::new(), None::<String>);
    loop {
        let page = h.store.list_recipients(&acme(), cursor.as_deref(), limit).await.unwrap();
        assert!(page.recipients.len() <= usize::from(limit.clamp(1, MAX_RECIPIENT_PAGE_SIZE)));
        for (name, profile) in page.recipients {
            assert_eq!(recipients.insert(name.clone(), profile), None, "{name} is listed twice");
        }
        cursor = page.next_cursor;
        if cursor.is_none() {
            return recipients;
        }
    }
}

async fn each_recipient_appears_once_for_any_page_size(h: Harness) {
    assert_eq!(all_recipients(&h, 10).await, BTreeMap::new());
    let mut expected = BTreeMap::new();
    for index in 0..40 {
        let (name, profile) = (format!("customer-{index}@example.com"), profile(&format!("c{index}@example.com")));
        h.store.put_profile(&acme(), &name, &profile).await.unwrap();
        h.store.put_profile(&other_owner(), &name, &Profile::default()).await.unwrap();
        expected.insert(name, profile);
    }
    for limit in [0, 1, 7, 40, 1_000] {
        assert_eq!(all_recipients(&h, limit).await, expected, "{limit}");
    }
    // A recipient stored again still appears once, with its current profile.
    let name = "customer-7@example.com".to_owned();
    h.store.put_profile(&acme(), &name, &Profile::default()).await.unwrap();
    expected.insert(name, Profile::default());
    assert_eq!(all_recipients(&h, 7).await, expected);
    assert_eq!(h.store.list_recipients(&acme(), Some("no place"), 128).await.unwrap().recipients.len() % 40, 0);
}

async fn recipients_with_only_devices_are_listed_and_removed_ones_are_not(h: Harness) {
    h.store.put_profile(&acme(), "ann", &profile("ann@example.com")).await.unwrap();
    for (recipient, token) in [("ann", "a"), ("bob", "b"), ("carl", "c"), ("dora", "d")] {
        h.register(recipient, device("phone", token)).await;
    }
    h.register("bob", device("pad", "p")).await;
    let list_names = async |limit| all_recipients(&h, limit).await.into_keys().collect::<Vec<_>>();
    assert_eq!(list_names(2).await, ["ann", "bob", "carl", "dora"]);
    assert_eq!(all_recipients(&h, 10).await["bob"], Profile::default());
    for (recipient, id) in [("ann", "phone"), ("bob", "pad"), ("carl", "phone")] {
        assert!(h.store.remove_device(&acme(), &device_ref(recipient, id)).await.unwrap());
    }
    h.store.remove_recipient(&acme(), "dora").await.unwrap();
    assert_eq!(list_names(1).await, ["ann", "bob"]);
    // A removed recipient who registers again is listed again.
    h.register("dora", device("phone", "d")).await;
    assert_eq!(list_names(3).await, ["ann", "bob", "dora"]);
}

async fn a_recipient_whose_only_device_changes_owner_is_no_longer_listed(h: Harness) {
    h.register("ann", device("phone", "a")).await;
    h.register("bob", device("phone", "a")).await;
    assert_eq!(all_recipients(&h, 10).await.into_keys().collect::<Vec<_>>(), ["bob"]);
}

async fn an_address_finds_its_current_holders(h: Harness) {
    let find = async |term| h.store.find_by_address(&acme(), term, None).await.unwrap().recipients;
    h.store.put_profile(&other_owner(), "eve", &profile("ann@example.com")).await.unwrap();
    h.store.put_profile(&acme(), "ann", &profile("Ann@Example.com")).await.unwrap();
    assert_eq!(find("ann@example.com").await, ["ann"]);
    h.store.put_profile(&acme(), "ann", &profile("änn@example.com")).await.unwrap();
    assert_eq!(find("ann@example.com").await, [""; 0]);
    assert_eq!(find(NON_ASCII_TERM).await, ["ann"]);
    assert_eq!(find("+46701234567").await, ["ann"]);
    h.store.put_profile(&acme(), "bob", &Profile { phone: None, ..profile("bob@example.com") }).await.unwrap();
    let terms = ["ann@example.com", "bob@example.com", "cy@example.com", "+46701234567"].map(str::to_owned);
    let pages = h.store.find_by_addresses(&acme(), &terms).await.unwrap();
    assert_eq!(Vec::from_iter(pages.iter().map(|page| page.recipients.join(" "))), ["", "bob", "", "ann"]);
    h.store.remove_recipient(&acme(), "ann").await.unwrap();
    h.register("ann", device("phone", "a")).await;
    assert_eq!(find("+46701234567").await, [""; 0]);
}
