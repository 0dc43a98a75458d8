//! What a support agent can look up: a notification's recipient, the devices it went to, and the devices left out.

use std::time::Duration;

use belfry_core::crypto::secret::Secret;
use belfry_core::ports::clock::Clock as _;
use belfry_core::ports::deliveries::{DeliveryStore as _, Owner, PurgeRequest};
use belfry_core::ports::recipients::{DeadToken, RecipientStore as _};
use belfry_domain::device::TokenRejection;
use belfry_domain::{ChannelKind, DeliveryEvent, DeliveryId, NotificationId};
use belfry_request::address;
use reqwest::Method;
use serde_json::{Value, json};

use crate::test_app::*;

const APP_ID: &str = "com.example.app";

/// A recipient id may itself be an address.
const ANN_RECIPIENT_ID: &str = "ann@example.com";

fn hex_token(byte: u8) -> String {
    format!("{byte:02x}").repeat(32)
}

async fn register_device(app: &TestApp, device: &str, body: &Value) {
    let path = format!("/v1/recipients/{ANN_RECIPIENT_ID}/devices/{device}");
    let response = app.request(Method::PUT, &path).json(body).send().await;
    assert!(response.status.is_success(), "{}", response.text);
}

/// Marks an APNs token as invalid, as a provider's response would. Returns the time of the report.
async fn invalidate_token(app: &TestApp, device: &str, token: &str, reason: TokenRejection) -> String {
    let (notification, at) = (NotificationId::from_idempotency_key("acme", "live", "main", "x"), app.clock.now());
    app.clock.advance(Duration::from_secs(1));
    let report = DeadToken {
        kind: ChannelKind::Apns,
        app: None,
        environment: None,
        recipient: Some(ANN_RECIPIENT_ID.into()),
        device: Some(device.into()),
        hash: address::hash(&Secret::new(&[7; 32]), ChannelKind::Apns, token),
        token_sha256: "0f".repeat(32),
        rejection: reason,
        since: Some(at),
        reported_at: at,
        notification,
        delivery: DeliveryId::new(notification, "apns", "device"),
    };
    assert!(
        app.store
            .invalidate_token(&Owner { tenant: "acme".into(), environment: "live".into() }, &report)
            .await
            .unwrap()
    );
    belfry_request::instant::rfc3339(at)
}

fn push_request(to: &Value) -> Value {
    json!({"class": "receipt", "to": to, "channels": ["push"], "content": {"push": {"title": "T"}}})
}

async fn send_expecting_202(app: &TestApp, key: &str, body: &Value) -> (String, TestResponse) {
    let response = app.send(key, body).await;
    assert_eq!(response.status, 202, "{}", response.text);
    (response.json()["id"].as_str().unwrap().to_owned(), response)
}

async fn get_notification(app: &TestApp, id: &str) -> Value {
    app.get(&format!("/v1/notifications/{id}")).await.json()
}

async fn search(app: &TestApp, body: &Value) -> Value {
    let response = app.request(Method::POST, "/v1/notifications/search").json(body).send().await;
    assert_eq!(response.status, 200, "{}", response.text);
    response.json()
}

fn notification_ids(page: &Value) -> Vec<&str> {
    page["data"].as_array().unwrap().iter().map(|notification| notification["id"].as_str().unwrap()).collect()
}

#[tokio::test]
async fn notifications_are_found_by_recipient_newest_first() {
    let app = TestApp::new().await;
    register_device(&app, "phone", &json!({"kind": "apns", "token": hex_token(1)})).await;
    let mut sent_ids = Vec::new();
    for key in ["a", "b", "c"] {
        sent_ids
            .insert(0, send_expecting_202(&app, key, &push_request(&json!({"recipient": ANN_RECIPIENT_ID}))).await.0);
    }
    // The request names a recipient that is not stored, and gives all of their details inline.
    let email_request = json!({"class": "marketing", "to": {"recipient": "bob", "email": ANN_RECIPIENT_ID},
        "content": {"subject": "S", "text": "T"}});
    let (bob_notification_id, _) = send_expecting_202(&app, "d", &email_request).await;
    assert_eq!(notification_ids(&search(&app, &json!({"recipient": ANN_RECIPIENT_ID})).await), sent_ids);
    assert_eq!(notification_ids(&search(&app, &json!({"recipient": "bob"})).await), [bob_notification_id.as_str()]);
    assert_eq!(
        notification_ids(&search(&app, &json!({"recipient": "bob", "class": "receipt"})).await),
        Vec::<&str>::new()
    );
    assert_eq!(notification_ids(&search(&app, &json!({"recipient": "carl"})).await), Vec::<&str>::new());
    let first_page = search(&app, &json!({"recipient": ANN_RECIPIENT_ID, "limit": 2})).await;
    assert_eq!(
        (notification_ids(&first_page), &first_page["data"][0]["recipient"]),
        (vec![&*sent_ids[0], &*sent_ids[1]], &json!(ANN_RECIPIENT_ID))
    );
    let second_page = search(&app, &json!({"recipient": ANN_RECIPIENT_ID, "cursor": first_page["next_cursor"]})).await;
    assert_eq!(notification_ids(&second_page), [sent_ids[2].as_str()]);
    // A recipient id is never accepted in a URL query.
    let response = app.get(&format!("/v1/notifications?recipient={ANN_RECIPIENT_ID}")).await;
    assert_eq!(response.problem(), (400, "bad_parameter".into()));
    let response = app.request(Method::POST, "/v1/notifications/search").json(&json!({"recipient": ""})).send().await;
    assert_eq!((response.problem().0, response.error_pointers()), (422, vec!["/recipient".to_owned()]));
    // The same filter cancels a recipient's pending notifications.
    let body = json!({"filter": {"recipient": "bob"}, "why": "He asked"});
    let response = app.request(Method::POST, "/v1/cancellations").json(&body).send().await.json();
    assert_eq!((&response["ids"], &response["cancelled"]), (&json!([bob_notification_id]), &json!(1)));
    let test_key = app.create_api_key("acme", "test", "main", ALL_PERMISSIONS).await;
    let test_env_app = TestApp { api_key: test_key, ..app };
    assert_eq!(
        notification_ids(&search(&test_env_app, &json!({"recipient": ANN_RECIPIENT_ID})).await),
        Vec::<&str>::new()
    );
}

#[tokio::test]
async fn a_delivery_shows_its_device_even_after_its_content_is_purged() {
    let app = TestApp::new().await;
    register_device(
        &app,
        "phone",
        &json!({"kind": "apns", "token": hex_token(1), "app": APP_ID, "environment": "sandbox"}),
    )
    .await;
    register_device(&app, "tablet", &json!({"kind": "fcm", "token": "android-token"})).await;
    let (stored_devices_notification_id, first_response) =
        send_expecting_202(&app, "stored", &push_request(&json!({"recipient": ANN_RECIPIENT_ID}))).await;
    let inline_devices = json!({"devices": [{"kind": "apns", "token": hex_token(2), "app": APP_ID}, {"kind": "apns", "token": hex_token(3)}]});
    let (inline_devices_notification_id, _) = send_expecting_202(&app, "own", &push_request(&inline_devices)).await;
    let devices_of = |notification: &Value| -> Vec<Value> {
        notification["deliveries"].as_array().unwrap().iter().map(|delivery| delivery["device"].clone()).collect()
    };
    let expected_devices = [json!({"id": "phone", "app": APP_ID, "environment": "sandbox"}), json!({"id": "tablet"})];
    let fetched_notification = get_notification(&app, &stored_devices_notification_id).await;
    assert_eq!(
        (&fetched_notification["recipient"], devices_of(&fetched_notification)),
        (&json!(ANN_RECIPIENT_ID), expected_devices.to_vec())
    );
    assert_eq!(fetched_notification.get("left_out"), None);
    let fetched_notification = get_notification(&app, &inline_devices_notification_id).await;
    assert_eq!(
        (fetched_notification.get("recipient"), devices_of(&fetched_notification)),
        (None, vec![json!({"app": APP_ID}), Value::Null])
    );
    for _ in 0..4 {
        app.claim_and_settle(provider_call_event(accepted_outcome)).await;
    }
    app.clock.advance(4 * DAY);
    let purge_request = PurgeRequest { now: app.clock.now(), record_retention: 15 * DAY, limit: 100 };
    assert_eq!(app.store.purge(purge_request).await.unwrap().contents, 2);
    let fetched_notification = get_notification(&app, &stored_devices_notification_id).await;
    assert_eq!(
        (&fetched_notification["recipient"], devices_of(&fetched_notification)),
        (&json!(ANN_RECIPIENT_ID), expected_devices.to_vec())
    );
    assert_eq!(
        notification_ids(&search(&app, &json!({"recipient": ANN_RECIPIENT_ID})).await),
        [stored_devices_notification_id.as_str()]
    );
    // The first response stays unchanged.
    let duplicate_response = app.send("stored", &push_request(&json!({"recipient": ANN_RECIPIENT_ID}))).await;
    assert_eq!((duplicate_response.is_replayed(), &duplicate_response.text), (true, &first_response.text));
}

#[tokio::test]
async fn a_device_left_out_for_a_dead_token_is_recorded() {
    let app = TestApp::new().await;
    register_device(&app, "phone", &json!({"kind": "apns", "token": hex_token(1)})).await;
    register_device(&app, "watch", &json!({"kind": "apns", "token": hex_token(2)})).await;
    register_device(&app, "tablet", &json!({"kind": "fcm", "token": "android-token"})).await;
    let phone_invalidated_at = invalidate_token(&app, "phone", &hex_token(1), TokenRejection::Unregistered).await;
    let body = push_request(&json!({"recipient": ANN_RECIPIENT_ID}));
    let (id, first_response) = send_expecting_202(&app, "one", &body).await;
    let dead_device = json!({"device": "phone", "kind": "apns", "why": "dead", "since": phone_invalidated_at});
    let notification = get_notification(&app, &id).await;
    assert_eq!(
        (&notification["left_out"], notification["deliveries"].as_array().unwrap().len()),
        (&json!([dead_device]), 2)
    );
    // Later changes to the device affect neither `left_out` nor the first response.
    register_device(&app, "phone", &json!({"kind": "apns", "token": hex_token(1)})).await;
    let duplicate_response = app.send("one", &body).await;
    assert_eq!((duplicate_response.is_replayed(), &duplicate_response.text), (true, &first_response.text));
    assert_eq!(get_notification(&app, &id).await["left_out"], json!([dead_device]));
    let watch_invalidated_at = invalidate_token(&app, "watch", &hex_token(2), TokenRejection::BadToken).await;
    let (id, _) = send_expecting_202(&app, "two", &push_request(&json!({"recipient": ANN_RECIPIENT_ID}))).await;
    let quarantined_device =
        json!({"device": "watch", "kind": "apns", "why": "quarantined", "since": watch_invalidated_at});
    assert_eq!(get_notification(&app, &id).await["left_out"], json!([quarantined_device]));
    // A request that lists its own devices does not use the stored ones.
    let inline_devices = json!({"recipient": ANN_RECIPIENT_ID, "devices": [{"kind": "apns", "token": hex_token(9)}]});
    let (id, _) = send_expecting_202(&app, "three", &push_request(&inline_devices)).await;
    assert_eq!(get_notification(&app, &id).await.get("left_out"), None);
}

#[tokio::test]
async fn falling_back_to_another_channel_records_the_skipped_devices() {
    let app = TestApp::new().await;
    register_device(&app, "phone", &json!({"kind": "apns", "token": hex_token(1)})).await;
    // FCM comes after email in this class, so this device would not have been used.
    register_device(&app, "tablet", &json!({"kind": "fcm", "token": "android-token"})).await;
    let path = format!("/v1/recipients/{ANN_RECIPIENT_ID}");
    assert!(app.request(Method::PUT, &path).json(&json!({"email": ANN_RECIPIENT_ID})).send().await.status.is_success());
    let since = invalidate_token(&app, "phone", &hex_token(1), TokenRejection::Unregistered).await;
    let content = json!({"subject": "S", "text": "T", "push": {"title": "T"}});
    let body = json!({"class": "transactional", "to": {"recipient": ANN_RECIPIENT_ID}, "content": content});
    let (id, _) = send_expecting_202(&app, "one", &body).await;
    let notification = get_notification(&app, &id).await;
    assert_eq!(notification["deliveries"][0]["channel"], "email");
    let dead_devices = json!([{"device": "phone", "kind": "apns", "why": "dead", "since": since}]);
    assert_eq!(notification["left_out"], dead_devices);
    // Email only: no device was a candidate.
    let mut email_request = body;
    email_request["channels"] = json!(["email"]);
    let (id, _) = send_expecting_202(&app, "two", &email_request).await;
    assert_eq!(get_notification(&app, &id).await.get("left_out"), None);
}

#[tokio::test]
async fn a_token_change_appears_in_the_timeline_without_revealing_either_token() {
    let app = TestApp::new().await;
    register_device(&app, "phone", &json!({"kind": "apns", "token": hex_token(1)})).await;
    let (id, _) = send_expecting_202(&app, "one", &push_request(&json!({"recipient": ANN_RECIPIENT_ID}))).await;
    let hash = address::hash(&Secret::new(&[7; 32]), ChannelKind::Apns, &hex_token(2));
    app.claim_and_settle(|_| DeliveryEvent::TokenChanged { hash: hash.clone(), mask: "…0202".into() }).await;
    let response = app.get(&format!("/v1/notifications/{id}")).await;
    let entry = response.json()["deliveries"][0]["timeline"][1].clone();
    assert_eq!((&entry["what"], entry.as_object().unwrap().len()), (&json!("readdressed"), 2), "{}", response.text);
    assert!(
        !response.text.contains(&hex_token(1)[..8]) && !response.text.contains(&hex_token(2)[..8]),
        "{}",
        response.text
    );
    // The notification is still found by the token that it was accepted with.
    assert_eq!(notification_ids(&search(&app, &json!({"address": hex_token(1)})).await), [id.as_str()]);
}
