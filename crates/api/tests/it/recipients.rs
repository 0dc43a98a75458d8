//! Stored recipients, their devices, and provider reports of invalid tokens.

use std::time::Duration;

use belfry_core::crypto::secret::Secret;
use belfry_core::ports::api_keys::KeyPermission;
use belfry_core::ports::clock::Clock as _;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::recipients::{DeadToken, DeviceRef, MAX_DEVICES, RecipientStore};
use belfry_domain::device::TokenRejection;
use belfry_domain::{ChannelKind, DeliveryId, NotificationId, UnixMs};
use belfry_request::address::{self, MASKED_MESSAGE};
use reqwest::Method;
use serde_json::{Value, json};

use crate::test_app::*;

const TOKEN: &str = "740f4707bebcf74f9b7c25d48e3358945f6aa01da5ddb387462c7eaf61bb78ad";
const ANN_PATH: &str = "/v1/recipients/ann";
const DEVICE_PATH: &str = "/v1/recipients/ann/devices/phone";

fn apns_device() -> Value {
    json!({"kind": "apns", "token": TOKEN, "app": "com.example.app"})
}

fn acme() -> Owner {
    Owner { tenant: "acme".into(), environment: "live".into() }
}

async fn put(app: &TestApp, path: &str, body: &Value) -> TestResponse {
    app.request(Method::PUT, path).json(body).send().await
}

async fn delete(app: &TestApp, path: &str) -> TestResponse {
    app.request(Method::DELETE, path).send().await
}

fn dead_token(token: &str, reason: TokenRejection, reported_at: UnixMs) -> DeadToken {
    let notification = NotificationId::from_idempotency_key("acme", "live", "main", "k");
    DeadToken {
        kind: ChannelKind::Apns,
        app: Some("com.example.app".into()),
        environment: None,
        recipient: Some("ann".into()),
        device: Some("phone".into()),
        hash: address::hash(&Secret::new(&[7; 32]), ChannelKind::Apns, token),
        token_sha256: "0f".repeat(32),
        rejection: reason,
        since: None,
        reported_at,
        notification,
        delivery: DeliveryId::new(notification, "apns", "device"),
    }
}

#[tokio::test]
async fn a_recipient_is_stored_replaced_and_deleted() {
    let app = TestApp::new().await;
    assert_eq!(app.get(ANN_PATH).await.problem(), (404, "not_found".into()));
    let full_profile = json!({"email": "Ann Lee <ann@example.com>", "phone": "+46701234567", "locale": "pt-BR",
        "time_zone": "Europe/Stockholm"});
    let response = put(&app, ANN_PATH, &full_profile).await;
    let expected = json!({"id": "ann", "email": "a…@example.com", "phone": "+46…67", "locale": "pt-BR",
        "time_zone": "Europe/Stockholm", "devices": []});
    assert_eq!((response.status.as_u16(), response.json()), (201, expected.clone()));
    assert_eq!(app.get(ANN_PATH).await.json(), expected);
    // Send the same profile again, then a smaller one: omitted fields are removed.
    let response = put(&app, ANN_PATH, &full_profile).await;
    assert_eq!((response.status.as_u16(), response.json()), (200, expected));
    assert_eq!(put(&app, DEVICE_PATH, &apns_device()).await.status, 201);
    let response = put(&app, ANN_PATH, &json!({"locale": "sv"})).await.json();
    assert_eq!(
        (response.get("email"), &response["locale"], &response["devices"][0]["id"]),
        (None, &json!("sv"), &json!("phone"))
    );
    for _ in 0..2 {
        let response = delete(&app, ANN_PATH).await;
        assert_eq!((response.status.as_u16(), response.text.as_str()), (204, ""));
        assert_eq!(app.get(ANN_PATH).await.status, 404);
        assert_eq!(app.get(DEVICE_PATH).await.status, 404);
    }
}

#[tokio::test]
async fn a_profile_is_validated_as_in_a_notification_request() {
    let app = TestApp::new().await;
    let invalid_profile =
        json!({"email": "ann", "phone": "070", "locale": "not a tag", "time_zone": "Nowhere/City", "devices": []});
    let response = put(&app, ANN_PATH, &invalid_profile).await;
    assert_eq!(response.problem(), (422, "invalid".into()));
    assert_eq!(response.error_pointers(), ["/devices", "/email", "/locale", "/phone", "/time_zone"]);
    for invalid_value in ["070", "not a tag", "Nowhere"] {
        assert!(!response.text.contains(invalid_value), "{}", response.text);
    }
    assert_eq!(put(&app, ANN_PATH, &json!([])).await.error_pointers(), [""]);
    assert_eq!(app.request(Method::PUT, ANN_PATH).body("{").send().await.problem(), (400, "invalid_json".into()));
    assert_eq!(app.request(Method::PUT, ANN_PATH).send().await.problem(), (415, "unsupported_media_type".into()));
    assert_eq!(app.get(ANN_PATH).await.status, 404);
    assert_eq!(put(&app, ANN_PATH, &json!({})).await.json(), json!({"id": "ann", "devices": []}));
}

#[tokio::test]
async fn a_device_is_registered_and_its_token_is_never_shown() {
    let app = TestApp::new().await;
    let response = put(&app, DEVICE_PATH, &apns_device()).await;
    assert_eq!(response.status, 201, "{}", response.text);
    let device = response.json();
    let registered_at = device["registered_at"].as_str().unwrap().to_owned();
    let expected = json!({"id": "phone", "kind": "apns", "app": "com.example.app", "token": "…78ad", "standing": "live",
        "registered_at": registered_at});
    assert_eq!(device, expected);
    assert_eq!(app.get(DEVICE_PATH).await.json(), expected);
    assert_eq!(app.get(ANN_PATH).await.json(), json!({"id": "ann", "devices": [expected]}));
    // The token is stored under the same hash that a delivery to it uses.
    let device_ref = DeviceRef { recipient: "ann".into(), device: "phone".into() };
    let stored_device = RecipientStore::get_device(&*app.store, &acme(), &device_ref).await.unwrap().unwrap();
    assert_eq!(
        (stored_device.token.token.0.as_str(), stored_device.token.hash),
        (TOKEN, dead_token(TOKEN, TokenRejection::BadToken, UnixMs(0)).hash)
    );
    app.clock.advance(Duration::from_secs(1));
    let second_response = put(&app, DEVICE_PATH, &apns_device()).await;
    assert_eq!(second_response.status, 200);
    assert!(second_response.json()["registered_at"].as_str().unwrap() > registered_at.as_str());
    let (auth_secret, public_key) = ("secret-secret-secretAA", format!("BAsecret{}", "A".repeat(79)));
    let subscription = json!({"kind": "web_push", "app": "e", "subscription":
        {"endpoint": "https://push.example/v2/secret-1", "keys": {"auth": auth_secret, "p256dh": public_key}}});
    let response = put(&app, "/v1/recipients/ann/devices/browser", &subscription).await;
    assert_eq!((&response.json()["token"], &response.json()["app"]), (&json!("push.example/…"), &json!("e")));
    for shown_response in [response, app.get(ANN_PATH).await] {
        assert!(
            !shown_response.text.contains("secret") && !shown_response.text.contains(&TOKEN[..8]),
            "{}",
            shown_response.text
        );
    }
    assert!(!format!("{:?}", app.telemetry_events()).contains(&TOKEN[..8]));
    assert_eq!(delete(&app, DEVICE_PATH).await.status, 204);
    assert_eq!(delete(&app, DEVICE_PATH).await.status, 204);
    assert_eq!(app.get(DEVICE_PATH).await.problem(), (404, "not_found".into()));
    assert_eq!(app.get(ANN_PATH).await.json()["devices"].as_array().unwrap().len(), 1);
}

#[tokio::test]
async fn a_device_is_validated_as_in_a_notification_request() {
    let app = TestApp::new().await;
    for (body, pointers) in [
        (json!({}), &["", "/kind"][..]),
        (json!({"kind": "sms", "token": "t"}), &["/kind"]),
        (json!({"kind": "apns", "token": "", "id": "x"}), &["/id", "/token"]),
        (json!({"kind": "apns", "token": "t", "subscription": {}}), &[""]),
        (json!({"kind": "apns", "subscription": {}}), &["/subscription"]),
        (json!({"kind": "fcm", "token": "t".repeat(4097), "app": "a".repeat(256)}), &["/app", "/token"]),
        (json!({"kind": "fcm", "token": "t", "environment": ""}), &["/environment"]),
        (json!({"kind": "fcm", "token": "t", "environment": "sandbox"}), &["/environment"]),
        (json!({"kind": "apns", "token": TOKEN, "environment": "development"}), &["/environment"]),
        (json!({"kind": "apns", "token": "<740f4707 bebcf74f>"}), &["/token"]),
        (json!({"kind": "apns", "token": "abcdef"}), &["/token"]),
        (json!({"kind": "fcm", "token": "a b"}), &["/token"]),
        (json!({"kind": "web_push", "token": "abcd"}), &["/token"]),
        (json!({"kind": "web_push", "subscription": {}}), &["/subscription/endpoint"]),
        (json!({"kind": "web_push", "subscription": {"endpoint": "http://x.example/y"}}), &["/subscription/endpoint"]),
        (
            json!({"kind": "web_push", "subscription": {"endpoint": "https://x.example/y", "keys": {"p256dh": "AAAA"}}}),
            &["/subscription/keys/p256dh"],
        ),
        (json!("t"), &[""]),
    ] {
        let response = put(&app, DEVICE_PATH, &body).await;
        assert_eq!(response.problem(), (422, "invalid".into()), "{body}");
        assert_eq!(response.error_pointers(), pointers, "{body}");
    }
    assert_eq!(app.get(ANN_PATH).await.status, 404);
}

#[tokio::test]
async fn a_token_belongs_to_one_device_and_devices_per_recipient_are_limited() {
    let app = TestApp::new().await;
    put(&app, DEVICE_PATH, &apns_device()).await;
    assert_eq!(put(&app, "/v1/recipients/bob/devices/phone", &apns_device()).await.status, 201);
    assert_eq!(app.get(DEVICE_PATH).await.status, 404);
    for index in 0..MAX_DEVICES {
        let response =
            put(&app, &format!("{ANN_PATH}/devices/{index}"), &json!({"kind": "fcm", "token": format!("t{index}")}))
                .await;
        assert_eq!(response.status, 201);
    }
    let response = put(&app, DEVICE_PATH, &apns_device()).await;
    assert_eq!(response.problem(), (409, "too_many_devices".into()));
    assert_eq!(put(&app, &format!("{ANN_PATH}/devices/7"), &apns_device()).await.status, 200);
    assert_eq!(app.get("/v1/recipients/bob").await.status, 404);
}

#[tokio::test]
async fn ids_in_paths_allow_only_a_restricted_character_set() {
    let app = TestApp::new().await;
    let longest_name = "n".repeat(255);
    for name in ["a", "A-z.0_~:@9", "%C3%A5'%23", "ann%40example.com", &longest_name] {
        let path = format!("/v1/recipients/{name}/devices/{name}");
        assert_eq!(put(&app, &path, &json!({"kind": "fcm", "token": "t"})).await.status, 201, "{name}");
        assert_eq!(app.get(&path).await.json()["id"], *percent_encoding::percent_decode_str(name).decode_utf8_lossy());
        assert_eq!(delete(&app, &format!("/v1/recipients/{name}")).await.status, 204);
    }
    let too_long_name = "n".repeat(256);
    for name in ["a%20b", "a%5Cb", "a%C2%A0b", "%FF", "a%252Fb", "a%00", "a*", &too_long_name] {
        for method in [Method::PUT, Method::GET, Method::DELETE] {
            for (path, pointer) in [
                (format!("/v1/recipients/{name}"), "/path/id"),
                (format!("/v1/recipients/ann/devices/{name}"), "/path/device"),
                (format!("/v1/recipients/{name}/devices/phone"), "/path/id"),
            ] {
                let response = app.request(method.clone(), &path).json(&json!({})).send().await;
                assert_eq!(response.problem(), (422, "invalid".into()), "{path}");
                assert!(
                    response.error_pointers().iter().any(|reported_pointer| reported_pointer == pointer),
                    "{path}: {}",
                    response.text
                );
                assert!(response.text.contains("A-Z a-z 0-9"), "{}", response.text);
            }
        }
    }
}

#[tokio::test]
async fn a_devices_status_is_shown_and_reset_by_registering_again() {
    let app = TestApp::new().await;
    put(&app, DEVICE_PATH, &apns_device()).await;
    let reported_at = app.clock.now();
    app.clock.advance(Duration::from_secs(1));
    let since = belfry_request::instant::rfc3339(reported_at);
    let report = |reason| dead_token(TOKEN, reason, reported_at);
    assert!(app.store.invalidate_token(&acme(), &report(TokenRejection::BadToken)).await.unwrap());
    let response = app.get(DEVICE_PATH).await.json();
    assert_eq!(
        (&response["standing"], &response["fault"], &response["since"]),
        (&json!("quarantined"), &json!("bad_token"), &json!(since))
    );
    assert!(app.store.invalidate_token(&acme(), &report(TokenRejection::Unregistered)).await.unwrap());
    let response = app.get(DEVICE_PATH).await.json();
    assert_eq!(
        (&response["standing"], response.get("fault"), &response["since"]),
        (&json!("dead"), None, &json!(since))
    );
    let response = put(&app, DEVICE_PATH, &apns_device()).await.json();
    assert_eq!((&response["standing"], response.get("since")), (&json!("live"), None));
}

#[tokio::test]
async fn dead_tokens_are_listed_in_pages() {
    let app = TestApp::new().await;
    let path = "/v1/devices/dead";
    assert_eq!(app.get(path).await.json(), json!({"data": [], "has_more": false}));
    let full_report = DeadToken {
        environment: Some("production".into()),
        since: Some(UnixMs(1_700_000_000_000)),
        ..dead_token("a", TokenRejection::Unregistered, UnixMs(1_800_000_000_000))
    };
    let minimal_report = DeadToken {
        app: None,
        recipient: None,
        device: None,
        ..dead_token("b", TokenRejection::WrongApp, UnixMs(1_800_000_000_001))
    };
    for report in [&full_report, &minimal_report] {
        app.store.invalidate_token(&acme(), report).await.unwrap();
    }
    let first_entry = json!({"kind": "apns", "app": "com.example.app", "environment": "production", "recipient": "ann",
        "device": "phone", "token_sha256": "0f".repeat(32), "fault": "unregistered",
        "since": "2023-11-14T22:13:20.000Z", "heard_at": "2027-01-15T08:00:00.000Z",
        "notification": full_report.notification.to_string(), "delivery": full_report.delivery.to_string()});
    let second_entry = json!({"kind": "apns", "token_sha256": "0f".repeat(32), "fault": "wrong_app",
        "heard_at": "2027-01-15T08:00:00.001Z", "notification": full_report.notification.to_string(),
        "delivery": full_report.delivery.to_string()});
    assert_eq!(app.get(path).await.json(), json!({"data": [first_entry, second_entry], "has_more": false}));
    let page = app.get(&format!("{path}?limit=1")).await.json();
    assert_eq!((&page["data"], &page["has_more"]), (&json!([first_entry]), &json!(true)));
    let cursor = page["next_cursor"].as_str().unwrap();
    let last_page = json!({"data": [second_entry], "has_more": false});
    assert_eq!(app.get(&format!("{path}?limit=1&cursor={cursor}")).await.json(), last_page);
    assert_eq!(app.get(&format!("{path}?since=2027-01-15T09:00:00.001%2B01:00")).await.json(), last_page);
    let response = app.get(&format!("{path}?since=yesterday&limit=501&cursor=&kind=apns")).await;
    assert_eq!(response.problem(), (400, "bad_parameter".into()));
    assert_eq!(
        app.get("/v1/recipients/dead?since=2027-01-15T08:00:00Z").await.problem(),
        (400, "bad_parameter".into())
    );
}

#[tokio::test]
async fn each_call_needs_its_permission_and_sees_only_its_owners_data() {
    let app = TestApp::new().await;
    put(&app, DEVICE_PATH, &apns_device()).await;
    app.store.invalidate_token(&acme(), &dead_token("a", TokenRejection::Unregistered, UnixMs(1))).await.unwrap();
    let (read_permissions, send_permissions) =
        (&[KeyPermission::Read, KeyPermission::Admin][..], &[KeyPermission::Send, KeyPermission::Admin][..]);
    let (mut test_key, original_key) =
        (app.create_api_key("acme", "test", "main", ALL_PERMISSIONS).await, app.api_key.clone());
    let (read_key, send_key) = (
        app.create_api_key("acme", "live", "main", read_permissions).await,
        app.create_api_key("acme", "live", "other", send_permissions).await,
    );
    let admin_only_key = app.create_api_key("acme", "live", "main", &[KeyPermission::Admin]).await;
    let mut app = TestApp { api_key: read_key, ..app };
    for path in [ANN_PATH, DEVICE_PATH] {
        for method in [Method::PUT, Method::DELETE] {
            let response = app.request(method, path).json(&json!({})).send().await;
            assert_eq!(response.problem(), (403, "forbidden".into()));
        }
        let read_response = app.get(path).await;
        assert!(read_response.status == 200 && !read_response.text.contains(TOKEN), "{}", read_response.text);
    }
    assert_eq!(app.get("/v1/devices/dead").await.json()["data"].as_array().unwrap().len(), 1);
    app.api_key = send_key;
    assert_eq!(app.get("/v1/devices/dead").await.problem(), (403, "forbidden".into()));
    // Namespaces separate idempotency keys, not recipients.
    assert_eq!(app.get(DEVICE_PATH).await.status, 200);
    app.api_key = admin_only_key;
    let response = app.get(ANN_PATH).await;
    assert_eq!(response.problem(), (403, "forbidden".into()));
    assert!(response.text.contains("`read` or `send`"), "{}", response.text);
    std::mem::swap(&mut app.api_key, &mut test_key);
    for path in [ANN_PATH, DEVICE_PATH] {
        assert_eq!(app.get(path).await.problem(), (404, "not_found".into()));
        assert_eq!(delete(&app, path).await.status, 204);
    }
    assert_eq!(put(&app, DEVICE_PATH, &apns_device()).await.status, 201);
    assert_eq!(app.get("/v1/devices/dead").await.json()["data"], json!([]));
    app.api_key = original_key;
    assert_eq!(app.get(DEVICE_PATH).await.status, 200);
}

#[tokio::test]
async fn a_masked_address_is_refused_wherever_an_address_is_taken() {
    let app = TestApp::new().await;
    let email = "a…@example.com";
    let device = json!({"kind": "fcm", "token": "…abcd"});
    for (method, path, body) in [
        (Method::PUT, "/v1/recipients/ann", json!({"email": email})),
        (Method::PUT, "/v1/recipients/ann", json!({"phone": "+46…67"})),
        (Method::PUT, "/v1/recipients/ann/devices/phone", device.clone()),
        (Method::POST, "/v1/erasures", json!({"addresses": [email]})),
        (Method::POST, "/v1/notifications/search", json!({"address": email})),
        (Method::POST, "/v1/suppressions", json!({"channel": "email", "address": email})),
    ] {
        let response = app.request(method, path).json(&body).send().await;
        assert!(response.status == 422 && response.text.contains(MASKED_MESSAGE), "{path}: {}", response.text);
    }
    for (field, value) in [
        ("email", json!("Ann <a…@example.com>")),
        ("chat", json!("telegram:…")),
        ("webhook", json!("example.com/…")),
        ("recipient", json!("a…")),
        ("devices", json!([device])),
    ] {
        let to = json!({"phone": "+46701234567", field: value});
        let body = json!({"class": "receipt", "to": to, "channels": ["sms"], "content": {"sms": "Hello"}});
        let response = app.send(field, &body).await;
        assert!(response.status == 422 && response.text.contains(MASKED_MESSAGE), "{field}: {}", response.text);
    }
}

#[tokio::test]
async fn a_masked_email_that_an_earlier_release_stored_counts_as_no_address() {
    let app = TestApp::new().await;
    let owner = Owner { tenant: "acme".into(), environment: "live".into() };
    let body = json!({"class": "receipt", "to": {"recipient": "ann"}, "channels": ["email"], "content": {"subject": "S", "text": "T"}});
    for (key, email, status) in [("full", "ann@example.com", 202), ("masked", "a…@example.com", 422)] {
        let profile = serde_json::from_value(json!({"email": address::parse_stored_mailbox(email).unwrap()})).unwrap();
        app.store.put_profile(&owner, "ann", &profile).await.unwrap();
        assert_eq!(app.send(key, &body).await.status, status);
    }
}

#[tokio::test]
async fn an_endpoint_name_cannot_be_mistaken_for_another_endpoints_destination() {
    let app = TestApp::new().await;
    let put = async |path, body| app.request(Method::PUT, path).json(&body).send().await;
    let endpoint = json!({"url": "https://hooks.example.com/e"});
    assert_eq!(put("/v1/endpoints/e", endpoint.clone()).await.status, 201);
    assert_eq!(put("/v1/endpoints/e%231", endpoint).await.error_pointers(), ["/path/id"]);
    assert_eq!(
        put("/v1/recipients/ann/destinations/d", json!({"endpoint": "e#1"})).await.error_pointers(),
        ["/endpoint"]
    );
    let request = json!({"class": "receipt", "channels": ["webhook"], "to": {"webhook": "endpoint:e#1"}, "content": {"webhook": {}}});
    assert!(app.send("k", &request).await.error_pointers().contains(&"/to/webhook".into()));
}
