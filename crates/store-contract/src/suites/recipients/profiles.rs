//! Tests recipient profiles, and what is deleted with a recipient.

use belfry_core::ports::recipients::{Profile, ProfileSwap, Recipient};

use super::{device, device_ref, other_owner, profile};
use crate::fixture::acme;
use crate::harness::Harness;
use crate::suites::on_every_store;

on_every_store!(
    a_swap_needs_the_stored_profile,
    a_profile_round_trips_and_replaces_the_previous_one,
    profile_and_devices_are_updated_independently,
    an_empty_profile_still_creates_a_recipient,
    recipients_are_isolated_by_owner,
    removing_a_recipient_deletes_all_its_data_and_no_other,
    names_with_separators_do_not_collide,
);

async fn a_profile_round_trips_and_replaces_the_previous_one(h: Harness) {
    assert_eq!(h.recipient("ann").await, None);
    let first_profile = profile("ann@example.com");
    h.store.put_profile(&acme(), "ann", &first_profile).await.unwrap();
    assert_eq!(h.recipient("ann").await, Some(Recipient { profile: first_profile, devices: Vec::new() }));
    let second_profile = Profile { locale: Some("en".into()), ..Profile::default() };
    for _ in 0..2 {
        h.store.put_profile(&acme(), "ann", &second_profile).await.unwrap();
        assert_eq!(h.recipient("ann").await.unwrap().profile, second_profile);
    }
}

async fn profile_and_devices_are_updated_independently(h: Harness) {
    let phone = h.register("ann", device("phone", "a")).await;
    assert_eq!(h.recipient("ann").await, Some(Recipient { profile: Profile::default(), devices: vec![phone.clone()] }));
    h.store.put_profile(&acme(), "ann", &profile("ann@example.com")).await.unwrap();
    // Devices are ordered by id, not by registration time.
    let pad = h.register("ann", device("pad", "b")).await;
    let watch = h.register("ann", device("Watch", "c")).await;
    let recipient = h.recipient("ann").await.unwrap();
    assert_eq!(recipient, Recipient { profile: profile("ann@example.com"), devices: vec![watch, pad, phone] });
    assert!(h.store.remove_device(&acme(), &device_ref("ann", "pad")).await.unwrap());
    let after_removal = h.recipient("ann").await.unwrap();
    assert_eq!((after_removal.profile, after_removal.devices.len()), (profile("ann@example.com"), 2));
}

async fn an_empty_profile_still_creates_a_recipient(h: Harness) {
    h.store.put_profile(&acme(), "ann", &Profile::default()).await.unwrap();
    assert_eq!(h.recipient("ann").await, Some(Recipient::default()));
    assert!(h.store.remove_recipient(&acme(), "ann").await.unwrap());
    assert_eq!(h.recipient("ann").await, None);
}

async fn recipients_are_isolated_by_owner(h: Harness) {
    let test_owner = belfry_core::ports::deliveries::Owner { environment: "test".into(), ..acme() };
    for owner in [other_owner(), test_owner] {
        h.store.put_profile(&owner, "ann", &profile("x@example.com")).await.unwrap();
        h.register_for(&owner, "ann", device("phone", "a")).await;
    }
    assert_eq!(h.recipient("ann").await, None);
    assert_eq!(h.device("ann", "phone").await, None);
    assert!(!h.store.remove_device(&acme(), &device_ref("ann", "phone")).await.unwrap());
    assert!(!h.store.remove_recipient(&acme(), "ann").await.unwrap());
    let other_owners_recipient =
        belfry_core::ports::recipients::RecipientStore::get_recipient(&*h.store, &other_owner(), "ann")
            .await
            .unwrap()
            .unwrap();
    assert_eq!((other_owners_recipient.profile, other_owners_recipient.devices.len()), (profile("x@example.com"), 1));
}

async fn removing_a_recipient_deletes_all_its_data_and_no_other(h: Harness) {
    for recipient in ["ann", "bob"] {
        h.store.put_profile(&acme(), recipient, &profile("x@example.com")).await.unwrap();
        for id in ["phone", "pad"] {
            h.register(recipient, device(id, &format!("{recipient} {id}"))).await;
        }
    }
    assert!(h.store.remove_recipient(&acme(), "ann").await.unwrap());
    assert!(!h.store.remove_recipient(&acme(), "ann").await.unwrap());
    assert_eq!(h.recipient("ann").await, None);
    assert_eq!(h.device("ann", "phone").await, None);
    assert_eq!(h.recipient("bob").await.unwrap().devices.len(), 2);
    // The removed recipient's tokens are now free to register.
    let eves_phone = h.register("eve", device("phone", "ann phone")).await;
    assert_eq!(h.recipient("eve").await.unwrap().devices, [eves_phone]);
}

async fn names_with_separators_do_not_collide(h: Harness) {
    let names = ["a:b", "a", "b:a", "", " ", "a b", "ä", "d:a", "p"];
    for (index, name) in names.iter().enumerate() {
        h.register(name, device(name, &index.to_string())).await;
    }
    for (index, name) in names.iter().enumerate() {
        let devices = h.recipient(name).await.unwrap().devices;
        assert_eq!(devices.len(), 1, "{name}");
        assert_eq!(devices[0], h.device(name, name).await.unwrap());
        assert_eq!(devices[0].token.hash, format!("hash {index}"));
    }
}

async fn a_swap_needs_the_stored_profile(h: Harness) {
    let swap = |id: &str, expected: &Profile, email| ProfileSwap {
        recipient: id.into(),
        expected: expected.clone(),
        new: profile(email),
    };
    let first = profile("1@example.com");
    let absent = Profile::default();
    let swaps = vec![swap("a|b/c", &absent, "1@example.com"), swap("bob", &first, "2@example.com")];
    assert_eq!(h.store.swap_profiles(&acme(), swaps).await.unwrap(), [true, false]);
    for (expected, is_applied) in [(&absent, false), (&first, true)] {
        let swaps = vec![swap("a|b/c", expected, "3@example.com")];
        assert_eq!(h.store.swap_profiles(&acme(), swaps).await.unwrap(), [is_applied]);
    }
    let page = h.store.list_recipients(&acme(), None, 9).await.unwrap();
    assert_eq!(page.recipients, [("a|b/c".to_owned(), profile("3@example.com"))]);
}
