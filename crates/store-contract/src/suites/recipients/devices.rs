//! Tests device registration and token ownership.

use std::iter::zip;

use belfry_core::message::PushType;
use belfry_core::policy::Route;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::recipients::{
    Device, DeviceToken, ImportDeviceResult, MAX_DEVICES, MAX_PREVIOUS_TOKENS, NewDevice, RecipientStore,
    RegisterDeviceResult, TokenHolder,
};
use belfry_domain::device::{DeviceStatus, TokenRejection};
use belfry_domain::{ChannelKind, UnixMs};

use super::{device, device_ref, device_token, other_owner};
use crate::fixture::acme;
use crate::harness::{Harness, START};
use crate::samples::token_report;
use crate::suites::on_every_store;

on_every_store!(
    a_registration_is_stored_unchanged,
    concurrent_reads_each_get_their_own_device,
    an_import_replaces_no_device_and_yields_to_a_registration,
    a_second_import_sets_the_app_of_imported_devices_only,
    a_large_import_answers_for_each_device_in_order,
    concurrent_imports_and_registrations_of_one_token_leave_one_device,
    the_oldest_live_activity_makes_room_but_not_for_an_import,
    registering_the_same_token_again_only_advances_the_time,
    previous_tokens_are_bounded_unique_and_newest_first,
    changing_the_kind_app_or_environment_drops_previous_tokens,
    at_the_device_limit_new_devices_are_rejected_but_updates_work,
    registering_a_token_for_another_recipient_removes_its_former_device,
    a_token_can_move_between_devices_of_one_recipient,
    token_ownership_is_scoped_by_kind_app_and_owner,
    a_previous_token_can_be_registered_by_another_device,
    removing_a_device_releases_its_token,
    concurrent_registrations_of_one_token_leave_one_device,
    a_token_has_one_owner_per_provider_however_it_is_spelled,
    the_longest_dead_device_makes_room_but_no_quarantined_one,
);

fn hashes(tokens: &[DeviceToken]) -> Vec<&str> {
    tokens.iter().map(|token| token.hash.as_str()).collect()
}

/// Returns those of the given devices whose current token has the given hash.
async fn devices_with_token<'a>(h: &Harness, devices: &[(&'a str, &'a str)], hash: &str) -> Vec<(&'a str, &'a str)> {
    let mut matching_devices = Vec::new();
    for (recipient, id) in devices {
        if h.device(recipient, id).await.is_some_and(|device| device.token.hash == hash) {
            matching_devices.push((*recipient, *id));
        }
    }
    matching_devices
}

async fn a_registration_is_stored_unchanged(h: Harness) {
    let browser = NewDevice { app: None, kind: ChannelKind::WebPush, ..device("browser", "a") };
    let phone = NewDevice { environment: Some("sandbox".into()), ..device("phone", "b") };
    let voip = NewDevice { push_type: Some(PushType::Voip), ..device("voip", "c") };
    for new_device in [browser, phone, voip] {
        let expected = Device {
            id: new_device.id.clone(),
            kind: new_device.kind,
            app: new_device.app.clone(),
            environment: new_device.environment.clone(),
            activity: None,
            push_type: new_device.push_type,
            is_self_registered: false,
            token: new_device.token.clone(),
            registered_at: START,
            added_at: None,
            status: DeviceStatus::Live,
            previous_tokens: Vec::new(),
        };
        assert_eq!(h.register("ann", new_device.clone()).await, expected);
        assert_eq!(h.device("ann", &new_device.id).await, Some(expected));
    }
    assert_eq!(h.device("ann", "other").await, None);
    assert_eq!(h.device("bob", "phone").await, None);
}

async fn registering_the_same_token_again_only_advances_the_time(h: Harness) {
    let first_registration = Device { added_at: Some(START), ..h.register("ann", device("phone", "a")).await };
    assert_eq!(h.register("ann", device("phone", "a")).await, first_registration);
    h.clock.step(10);
    let later_registration = h.register("ann", device("phone", "a")).await;
    assert_eq!(later_registration, Device { registered_at: UnixMs(START.0 + 10), ..first_registration });
    h.clock.step(-5);
    assert_eq!(h.register("ann", device("phone", "a")).await, later_registration);
    // Registering a different token does not move the registration time back either.
    assert_eq!(h.register("ann", device("phone", "b")).await.registered_at, later_registration.registered_at);
}

async fn previous_tokens_are_bounded_unique_and_newest_first(h: Harness) {
    for (token_name, previous_hashes) in [
        ("a", &[][..]),
        ("b", &["hash a"]),
        ("c", &["hash b", "hash a"]),
        ("a", &["hash c", "hash b"]),
        ("a", &["hash c", "hash b"]),
        ("d", &["hash a", "hash c", "hash b"]),
        ("e", &["hash d", "hash a", "hash c"]),
    ] {
        let stored_device = h.register("ann", device("phone", token_name)).await;
        assert_eq!(
            (stored_device.token.clone(), hashes(&stored_device.previous_tokens)),
            (device_token(token_name), previous_hashes.to_vec())
        );
        assert!(previous_hashes.len() <= MAX_PREVIOUS_TOKENS);
        assert_eq!(h.device("ann", "phone").await, Some(stored_device));
    }
}

async fn changing_the_kind_app_or_environment_drops_previous_tokens(h: Harness) {
    let original_device = device("phone", "a");
    let changed_devices = [
        NewDevice { app: Some("other.example".into()), ..device("phone", "b") },
        NewDevice { app: None, ..device("phone", "b") },
        NewDevice { push_type: Some(PushType::Voip), ..device("phone", "b") },
        NewDevice { environment: Some("sandbox".into()), ..device("phone", "b") },
        NewDevice { kind: ChannelKind::Fcm, ..device("phone", "b") },
    ];
    for changed_device in changed_devices {
        h.register("ann", original_device.clone()).await;
        let stored_device = h.register("ann", changed_device.clone()).await;
        assert_eq!(
            (stored_device.kind, &stored_device.app, &stored_device.environment),
            (changed_device.kind, &changed_device.app, &changed_device.environment)
        );
        assert_eq!(stored_device.previous_tokens, []);
        assert_eq!(h.register("ann", original_device.clone()).await.previous_tokens, []);
    }
}

async fn at_the_device_limit_new_devices_are_rejected_but_updates_work(h: Harness) {
    h.store.put_profile(&acme(), "ann", &super::profile("ann@example.com")).await.unwrap();
    for index in 0..MAX_DEVICES {
        h.register("ann", device(&format!("d{index:02}"), &index.to_string())).await;
    }
    // A new device is rejected even if it would take over another device's token.
    for token_name in ["new", "7"] {
        let result = h.store.register_device(&acme(), "ann", &device("more", token_name), h.now()).await.unwrap();
        assert_eq!(result, RegisterDeviceResult::TooMany);
    }
    assert_eq!(h.recipient("ann").await.unwrap().devices.len(), MAX_DEVICES);
    assert_eq!(h.device("ann", "d07").await.unwrap().token, device_token("7"));
    h.register("ann", device("d07", "new")).await;
    h.register("bob", device("more", "7")).await;
    assert!(h.store.remove_device(&acme(), &device_ref("ann", "d03")).await.unwrap());
    h.register("ann", device("more", "8")).await;
    let ids: Vec<_> = h.recipient("ann").await.unwrap().devices.into_iter().map(|registered| registered.id).collect();
    assert_eq!(ids.len(), MAX_DEVICES - 1);
    assert!(!ids.contains(&"d08".to_owned()), "its token has moved");
}

async fn registering_a_token_for_another_recipient_removes_its_former_device(h: Harness) {
    let phones = [("ann", "phone"), ("bob", "phone"), ("eve", "phone")];
    h.register("ann", device("pad", "b")).await;
    // The token moves back and forth, like a phone that is sold and bought back.
    for index in [0, 1, 2, 0, 1, 1, 0] {
        let (recipient, id) = phones[index];
        let stored = h.register(recipient, device(id, "a")).await;
        assert_eq!(devices_with_token(&h, &phones, "hash a").await, [phones[index]]);
        assert_eq!(stored.previous_tokens, []);
        for (recipient, id) in phones.iter().filter(|phone| **phone != phones[index]) {
            assert_eq!(h.device(recipient, id).await, None);
        }
    }
    assert_eq!(h.device("ann", "pad").await.unwrap().token, device_token("b"));
}

async fn a_token_can_move_between_devices_of_one_recipient(h: Harness) {
    h.register("ann", device("old", "a")).await;
    let stored = h.register("ann", device("new", "a")).await;
    assert_eq!(h.recipient("ann").await.unwrap().devices, [stored]);
}

async fn token_ownership_is_scoped_by_kind_app_and_owner(h: Harness) {
    let devices = [
        device("one", "a"),
        NewDevice { kind: ChannelKind::Fcm, ..device("two", "a") },
        NewDevice { app: Some("other.example".into()), ..device("three", "a") },
        NewDevice { app: None, ..device("four", "a") },
        NewDevice { app: Some(String::new()), ..device("five", "a") },
    ];
    let mut stored = Vec::new();
    for new_device in &devices {
        stored.push(h.register("ann", new_device.clone()).await);
        h.register_for(&other_owner(), "ann", new_device.clone()).await;
    }
    for (new_device, stored) in zip(&devices, stored) {
        assert_eq!(h.device("ann", &new_device.id).await, Some(stored));
    }
    // The environment is not part of a token's identity, because the APNs sandbox and production never share tokens.
    h.register("bob", NewDevice { environment: Some("sandbox".into()), ..device("phone", "a") }).await;
    assert_eq!(h.device("ann", "one").await, None);
}

async fn concurrent_reads_each_get_their_own_device(h: Harness) {
    let mut reads = Vec::new();
    let mut expected = Vec::new();
    for recipient in ["ann", "bob", "cy", "di", "ed", "flo"] {
        for id in ["tablet", "phone"] {
            expected.extend([None, Some(h.register(recipient, device(id, &format!("{recipient}-{id}"))).await)]);
            reads.extend([h.device(recipient, "absent"), h.device(recipient, id)]);
        }
    }
    assert_eq!(futures::future::join_all(reads).await, expected);
}

async fn a_previous_token_can_be_registered_by_another_device(h: Harness) {
    h.register("ann", device("phone", "a")).await;
    let rotated_device = h.register("ann", device("phone", "b")).await;
    h.register("bob", device("phone", "a")).await;
    assert_eq!(h.device("ann", "phone").await, Some(rotated_device));
    // The original device can take the token back, which removes the device that had it meanwhile.
    h.register("ann", device("phone", "a")).await;
    assert_eq!(h.device("bob", "phone").await, None);
}

async fn removing_a_device_releases_its_token(h: Harness) {
    h.register("ann", device("phone", "a")).await;
    assert!(h.store.remove_device(&acme(), &device_ref("ann", "phone")).await.unwrap());
    assert!(!h.store.remove_device(&acme(), &device_ref("ann", "phone")).await.unwrap());
    assert_eq!(h.recipient("ann").await, None);
    // The new holder keeps the token when its former holder registers a different one.
    h.register("bob", device("phone", "a")).await;
    h.register("ann", device("phone", "b")).await;
    assert!(h.store.remove_device(&acme(), &device_ref("ann", "phone")).await.unwrap());
    assert_eq!(h.device("bob", "phone").await.unwrap().token, device_token("a"));
}

async fn concurrent_registrations_of_one_token_leave_one_device(h: Harness) {
    let recipients: Vec<String> = (0..6).map(|index| format!("r{index}")).collect();
    for _ in 0..5 {
        let (owner, phone, now): (Owner, _, _) = (acme(), device("phone", "a"), h.now());
        let calls = recipients.iter().map(|name| RecipientStore::register_device(&*h.store, &owner, name, &phone, now));
        for result in futures::future::join_all(calls).await {
            assert!(matches!(result.unwrap(), RegisterDeviceResult::Stored(_)));
        }
        let devices: Vec<_> = recipients.iter().map(|name| (name.as_str(), "phone")).collect();
        assert_eq!(devices_with_token(&h, &devices, "hash a").await.len(), 1);
    }
}

async fn a_token_has_one_owner_per_provider_however_it_is_spelled(h: Harness) {
    let owner = acme();
    let routes = ["shop", "driver"].map(|app| Route { app: Some(app.into()), ..Route::unrestricted(app) });
    let spellings =
        [("ann", Some("shop"), "ab"), ("bob", Some("driver"), "ab"), ("cem", None, "ab"), ("dan", Some("shop"), "aB")];
    let phones = spellings.map(|(recipient, ..)| device_ref(recipient, "phone"));
    for (recipient, app, token) in spellings {
        h.clock.step(1);
        h.register(recipient, NewDevice { app: app.map(String::from), ..device("phone", token) }).await;
    }
    let owners = async || {
        let devices = futures::future::join_all(phones.iter().map(|phone| h.device(&phone.recipient, "phone"))).await;
        Vec::from_iter(devices.iter().map(Option::is_some))
    };
    let checks = phones.iter().map(|phone| h.store.deduplicate_token(&owner, phone, &routes));
    futures::future::try_join_all(checks).await.unwrap();
    assert_eq!(owners().await, [false, true, false, true]);

    // A registration that is dated earlier loses, and learns which time to beat.
    h.store.register_device(&owner, "cem", &NewDevice { app: None, ..device("phone", "AB") }, START).await.unwrap();
    assert_eq!(h.store.deduplicate_token(&owner, &phones[2], &routes).await, Ok(Some(h.now())));
    assert_eq!(h.store.deduplicate_token(&owner, &phones[3], &[Route::unrestricted("all")]).await, Ok(None));
    assert_eq!(owners().await, [false, false, false, true]);
}

async fn the_longest_dead_device_makes_room_but_no_quarantined_one(h: Harness) {
    for id in (0..MAX_DEVICES).map(|index| index.to_string()) {
        h.register("ann", device(&id, &id)).await;
    }
    for (id, rejection) in
        [("1", TokenRejection::BadToken), ("7", TokenRejection::Unregistered), ("3", TokenRejection::Unregistered)]
    {
        h.clock.step(1);
        h.store.invalidate_token(&acme(), &token_report(&device_ref("ann", id), id, rejection, h.now())).await.unwrap();
    }
    for (new, evicted) in [("a", "7"), ("b", "3")] {
        h.register("ann", device(new, new)).await;
        assert_eq!(h.device("ann", evicted).await, None);
        assert_eq!(h.recipient("ann").await.unwrap().devices.len(), MAX_DEVICES);
    }
    assert_eq!(
        h.store.register_device(&acme(), "ann", &device("c", "c"), h.now()).await,
        Ok(RegisterDeviceResult::TooMany)
    );
}

async fn import(h: &Harness, recipient: &str, device: NewDevice) -> ImportDeviceResult {
    h.store.import_devices(&acme(), vec![(recipient.into(), device)], &Default::default()).await.unwrap()[0]
}

/// Registers a phone as the service does.
async fn register_and_deduplicate(h: &Harness, recipient: &str, token: &str) -> Device {
    let stored = h.register(recipient, device("phone", token)).await;
    assert_eq!(h.store.deduplicate_token(&acme(), &device_ref(recipient, "phone"), &[]).await, Ok(None));
    stored
}

async fn an_import_replaces_no_device_and_yields_to_a_registration(h: Harness) {
    let registered = register_and_deduplicate(&h, "ann", "ab").await;
    for (recipient, id, token) in [("ann", "phone", "cd"), ("ann", "other", "ab"), ("bob", "phone", "AB")] {
        assert_eq!(import(&h, recipient, device(id, token)).await, ImportDeviceResult::Known, "{recipient} {id}");
    }
    let holder = TokenHolder { recipient: "ann".into(), device: registered.clone() };
    assert_eq!(h.store.other_token_holders(&acme(), "bob", &device("x", "AB")).await, Ok(vec![holder]));
    assert_eq!(h.store.other_token_holders(&acme(), "ann", &device("x", "AB")).await, Ok(Vec::new()));
    assert_eq!(h.store.get_recipient(&acme(), "ann").await.unwrap().unwrap().devices, [registered]);
    assert_eq!(h.device("bob", "phone").await, None);

    for expected in [ImportDeviceResult::Added, ImportDeviceResult::Known] {
        assert_eq!(import(&h, "bob", device("phone", "ef")).await, expected);
    }
    assert!(h.device("bob", "phone").await.unwrap().is_imported());
    register_and_deduplicate(&h, "cem", "ef").await;
    assert_eq!(h.device("bob", "phone").await, None);
}

async fn a_second_import_sets_the_app_of_imported_devices_only(h: Harness) {
    use ImportDeviceResult::{Added, Known, Updated};
    let phone = |token, app: Option<&str>| NewDevice { app: app.map(Into::into), ..device("phone", token) };
    for (token, app, expected) in [
        ("ab", None, Added),
        ("ab", Some("shop"), Updated),
        ("ab", Some("shop"), Known),
        ("ab", None, Known),
        ("cd", Some("courier"), Known),
    ] {
        assert_eq!(import(&h, "ann", phone(token, app)).await, expected, "{token} {app:?}");
    }
    assert_eq!(h.device("ann", "phone").await.unwrap().app.as_deref(), Some("shop"));
    let registered = register_and_deduplicate(&h, "bob", "ab").await;
    assert_eq!(import(&h, "bob", phone("ab", Some("courier"))).await, Known);
    assert_eq!([h.device("ann", "phone").await, h.device("bob", "phone").await], [None, Some(registered)]);
}

async fn a_large_import_answers_for_each_device_in_order(h: Harness) {
    register_and_deduplicate(&h, "bob", "t7").await;
    let devices = (0..300).map(|number| ("ann".to_owned(), device(&format!("d{number}"), &format!("t{number}"))));
    let results = h.store.import_devices(&acme(), devices.collect(), &Default::default()).await.unwrap();
    assert_eq!(results[7], ImportDeviceResult::Known);
    let stored = h.store.get_recipient(&acme(), "ann").await.unwrap().unwrap().devices;
    assert_eq!([stored.len(), results.len()], [MAX_DEVICES, 300]);
    for (number, result) in results.into_iter().enumerate() {
        assert_eq!(result == ImportDeviceResult::Added, stored.iter().any(|device| device.id == format!("d{number}")));
    }
}

async fn concurrent_imports_and_registrations_of_one_token_leave_one_device(h: Harness) {
    for round in 0..10 {
        let token = format!("t{round}");
        let names = ["ann", "bob", "cem"].map(|name| format!("{name}{round}"));
        let is_registered = round % 2 == 0;
        let registration = async {
            if is_registered {
                register_and_deduplicate(&h, &names[0], &token).await;
            }
        };
        let imports = names[1..].iter().map(|name| import(&h, name, device("phone", &token)));
        futures::join!(futures::future::join_all(imports), registration);
        let devices = futures::future::join_all(names.iter().map(|name| h.device(name, "phone"))).await;
        assert_eq!((devices.iter().flatten().count(), devices[0].is_some()), (1, is_registered), "round {round}");
    }
}

async fn the_oldest_live_activity_makes_room_but_not_for_an_import(h: Harness) {
    for index in 0..MAX_DEVICES {
        h.clock.step(1);
        let id = index.to_string();
        h.register("ann", NewDevice { activity: (index > 0).then(|| id.clone()), ..device(&id, &id) }).await;
    }
    assert_eq!(import(&h, "ann", device("old", "old")).await, ImportDeviceResult::TooMany);
    h.register("ann", device("new", "new")).await;
    assert!(h.device("ann", "0").await.is_some() && h.device("ann", "1").await.is_none());
    assert_eq!(h.device("ann", "2").await.unwrap().activity.as_deref(), Some("2"));
}
