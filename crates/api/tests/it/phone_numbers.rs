//! All spellings of a phone number count as the same number, including in records that an earlier release stored
//! without normalizing it.

use belfry_core::message::Address;
use belfry_core::ports::clock::Clock as _;
use belfry_core::ports::deliveries::{DeliveryStore as _, Owner, PlannedNotification};
use belfry_core::ports::recipients::{Profile, RecipientStore as _};
use belfry_core::ports::suppressions::{SuppressionEntry, SuppressionStore as _};
use belfry_domain::ChannelKind;
use belfry_domain::suppression::SuppressionKind;
use belfry_request::address;
use belfry_service::receipts::opt_outs::{OptOutService, SmsKeyword};
use reqwest::Method;
use serde_json::{Value, json};

use crate::test_app::*;

const NORMALIZED_NUMBER: &str = "+525512345678";
const NUMBER_WITH_MOBILE_PREFIX: &str = "+5215512345678";

fn owner() -> Owner {
    Owner { tenant: "acme".into(), environment: "live".into() }
}

fn sms_request(to: Value) -> Value {
    json!({"class": "receipt", "to": to, "channels": ["sms"], "content": {"sms": "Hello"}})
}

fn hash_without_normalizing(app: &TestApp, number: &str) -> String {
    address::hash(&app.services.platform.secret, ChannelKind::Sms, number)
}

async fn post(app: &TestApp, path: &str, body: Value) -> Value {
    let response = app.request(Method::POST, path).json(&body).send().await;
    assert!(response.status.is_success(), "{}", response.text);
    response.json()
}

/// Sends an SMS and returns its notification's id and its delivery's state.
async fn send_sms(app: &TestApp, key: &str, number: &str) -> (Value, Value) {
    let mut notification = app.send(key, &sms_request(json!({"phone": number}))).await.json();
    (notification["id"].take(), notification["deliveries"][0]["state"].take())
}

/// Stores an SMS under the hash of the unnormalized `number`, as earlier releases did. Returns its notification's id.
async fn store_legacy_sms(app: &TestApp, key: &str, number: &str) -> Value {
    let scratch_app = TestApp::new().await;
    let id = send_sms(&scratch_app, key, number).await.0;
    let notification_id = id.as_str().unwrap().parse().unwrap();
    let mut record = scratch_app.store.read(&owner(), notification_id).await.unwrap().unwrap();
    record.deliveries[0].address_hash = hash_without_normalizing(app, number);
    let inputs =
        scratch_app.store.get_inputs(notification_id).await.unwrap().unwrap().replace(NORMALIZED_NUMBER, number);
    let legacy_notification = PlannedNotification {
        entry_point: record.notification.entry_point,
        notification: record.notification,
        deliveries: record.deliveries,
        inputs,
        attachments: Default::default(),
        recipient_hash: None,
        collapse_groups: vec![None],
    };
    app.store.accept(vec![legacy_notification]).await.unwrap();
    id
}

#[tokio::test]
async fn a_suppression_matches_every_format_of_a_phone_number() {
    let app = TestApp::new().await;
    let first_suppression =
        post(&app, "/v1/suppressions", json!({"channel": "sms", "address": "+4407400123999"})).await;
    let second_suppression =
        post(&app, "/v1/suppressions", json!({"channel": "sms", "address": "+447400123999"})).await;
    assert_eq!(second_suppression["id"], first_suppression["id"]);
    for number in ["+447400123999", "+4407400123999"] {
        assert_eq!(send_sms(&app, number, number).await.1, "suppressed");
    }
}

#[tokio::test]
async fn a_suppression_of_an_unnormalized_number_matches_and_can_be_removed() {
    check_suppression_stored_as(NUMBER_WITH_MOBILE_PREFIX, NORMALIZED_NUMBER).await;
    check_suppression_stored_as("+54111523456789", "+5491123456789").await;
    for (written, normalized) in [("+551161234567", "+5511961234567"), ("+54901123456789", "+5491123456789")] {
        check_suppression_stored_as(written, normalized).await;
        check_suppression_stored_as(normalized, written).await;
    }
}

async fn check_suppression_stored_as(stored: &str, other_spelling: &str) {
    let app = TestApp::new().await;
    let entry = SuppressionEntry {
        channel: ChannelKind::Sms,
        address_hash: hash_without_normalizing(&app, stored),
        address_mask: "+52…78".into(),
        kind: SuppressionKind::Manual,
        category: None,
        brand: None,
        except: Vec::new(),
        sender: None,
        since: app.clock.now(),
        until: None,
        origin: "key_1".into(),
        note: None,
        people: Default::default(),
    };
    app.store.put_suppression(&owner(), &entry).await.unwrap();
    let id = entry.id(&owner()).to_string();
    for number in [other_spelling, stored] {
        assert_eq!(send_sms(&app, number, number).await.1, "suppressed");
        let check_result = post(&app, "/v1/suppressions/check", json!({"channel": "sms", "address": number})).await;
        assert_eq!(check_result["data"][0]["id"], id);
    }
    assert_eq!(app.get("/v1/suppressions").await.json()["data"][0]["id"], id);
    assert_eq!(app.request(Method::DELETE, &format!("/v1/suppressions/{id}")).send().await.status, 204);
    assert_eq!(send_sms(&app, "after", other_spelling).await.1, "queued");
}

#[tokio::test]
async fn requests_and_stored_profiles_use_the_normalized_hash_that_caps_are_keyed_by() {
    let app = TestApp::new().await;
    let put_response =
        app.request(Method::PUT, "/v1/recipients/new").json(&json!({"phone": NUMBER_WITH_MOBILE_PREFIX})).send().await;
    assert!(put_response.status.is_success(), "{}", put_response.text);
    let recipient = app.store.get_recipient(&owner(), "new").await.unwrap().unwrap();
    assert_eq!(recipient.profile.phone.unwrap().0, NORMALIZED_NUMBER);
    let old_profile = Profile { phone: Some(Address(NUMBER_WITH_MOBILE_PREFIX.into())), ..Profile::default() };
    app.store.put_profile(&owner(), "old", &old_profile).await.unwrap();
    for (key, to) in [("a", json!({"phone": NUMBER_WITH_MOBILE_PREFIX})), ("b", json!({"recipient": "old"}))] {
        let id = app.send(key, &sms_request(to)).await.json()["id"].as_str().unwrap().parse().unwrap();
        let record = app.store.read(&owner(), id).await.unwrap().unwrap();
        assert_eq!(record.deliveries[0].address_hash, hash_without_normalizing(&app, NORMALIZED_NUMBER));
    }
}

#[tokio::test]
async fn search_and_erasure_cover_normalized_and_unnormalized_records() {
    let app = TestApp::new().await;
    let mut ids = vec![
        store_legacy_sms(&app, "1", NUMBER_WITH_MOBILE_PREFIX).await,
        store_legacy_sms(&app, "2", NUMBER_WITH_MOBILE_PREFIX).await,
    ];
    assert!(app.send("1", &sms_request(json!({"phone": NUMBER_WITH_MOBILE_PREFIX}))).await.is_replayed());
    for key in ["3", "4", "5"] {
        ids.push(send_sms(&app, key, NORMALIZED_NUMBER).await.0);
    }
    ids.sort_by_key(Value::to_string);
    for number in [NORMALIZED_NUMBER, NUMBER_WITH_MOBILE_PREFIX] {
        let (mut found_ids, mut cursor) = (Vec::new(), Value::Null);
        loop {
            let search_body = json!({"address": number, "limit": 2, "cursor": cursor});
            let mut page = post(&app, "/v1/notifications/search", search_body).await;
            assert!(page["data"].as_array().unwrap().len() <= 2);
            found_ids.extend(page["data"].as_array().unwrap().iter().map(|record| record["id"].clone()));
            cursor = page["next_cursor"].take();
            if cursor.is_null() {
                break;
            }
        }
        found_ids.sort_by_key(Value::to_string);
        assert_eq!(found_ids, ids);
    }
    let cancel_body = json!({"filter": {"address": NORMALIZED_NUMBER}, "dry_run": true});
    assert_eq!(post(&app, "/v1/cancellations", cancel_body).await["notifications"], 5);
    while post(&app, "/v1/erasures", json!({"addresses": [NORMALIZED_NUMBER]})).await["done"] != true {}
    assert_eq!(app.get("/v1/notifications").await.json()["data"], json!([]));
}

#[tokio::test]
async fn stop_and_start_apply_regardless_of_the_providers_number_format() {
    for (sent_to, replied_from) in
        [(NORMALIZED_NUMBER, NUMBER_WITH_MOBILE_PREFIX), (NUMBER_WITH_MOBILE_PREFIX, NORMALIZED_NUMBER)]
    {
        let app = TestApp::new().await;
        store_legacy_sms(&app, "first", sent_to).await;
        let (service, senders) =
            (OptOutService::new(app.services.receipts(), app.store.clone()), ["+46700000001".to_owned()]);
        let number = service.hash_number(&Address(replied_from.into()), &senders);
        let check_suppressions =
            || post(&app, "/v1/suppressions/check", json!({"channel": "sms", "address": NORMALIZED_NUMBER}));
        service.apply(service.record_reply(&number, &senders, SmsKeyword::Stop).await.unwrap().unwrap()).await;
        assert_eq!(check_suppressions().await["data"][0]["kind"], "stop");
        service.apply(service.record_reply(&number, &senders, SmsKeyword::Start).await.unwrap().unwrap()).await;
        assert_eq!(check_suppressions().await["data"], json!([]));
    }
}
