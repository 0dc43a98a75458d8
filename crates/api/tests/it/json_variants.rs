//! JSON variants that clients send: with a byte order mark, in UTF-16, and with `null` for absent members.

use belfry_core::ports::deliveries::{DeliveryStore as _, Owner, PlannedNotification};
use belfry_request::canonical::fingerprint;
use belfry_request::json::parse;
use reqwest::Method;
use serde_json::{Value, json};

use crate::broadcasts::{broadcast_request, create_broadcast};
use crate::test_app::*;

fn email_request() -> Value {
    json!({"class": "receipt", "to": {"email": "zoe@example.com"}, "content": {"subject": "Zoë", "text": "T"}})
}

pub async fn stored_inputs(app: &TestApp, response: &TestResponse) -> Value {
    assert_eq!(response.status, 202, "{}", response.text);
    let id = response.json()["id"].as_str().unwrap().parse().unwrap();
    app.store.get_inputs(id).await.unwrap().unwrap().parse().unwrap()
}

#[tokio::test]
async fn the_same_request_in_another_encoding_is_a_duplicate() {
    let app = TestApp::new().await;
    assert_eq!(app.send("k", &email_request()).await.status, 202);
    let post = |body: Vec<u8>| app.request(Method::POST, "/v1/notifications").idempotency_key("k").body(body).send();
    let json_with_bom = format!("\u{feff}{}\r\n", email_request());
    for body in [
        json_with_bom.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        json_with_bom.encode_utf16().flat_map(u16::to_be_bytes).collect(),
        json_with_bom.into_bytes(),
    ] {
        let response = post(body).await;
        assert!(response.is_replayed(), "{}", response.text);
    }
    let latin1_response = post(b"{\"class\":\n\"Zo\xeb\"}".to_vec()).await;
    assert_eq!(latin1_response.json()["detail"], "The body is not UTF-8 (line 2); save it as UTF-8.");
}

#[tokio::test]
async fn null_counts_as_absent_but_changes_the_request_fingerprint() {
    let app = TestApp::new().await;
    let with_nulls = json!({
        "class": "receipt", "template": null, "data": null, "channels": null, "send_at": null, "metadata": null,
        "unique": null, "version": null,
        "to": {"email": "zoe@example.com", "phone": null, "devices": null, "locale": null},
        "content": {"subject": "Zoë", "text": "T", "html": null, "cc": null, "headers": {"X-A": null}, "push": null},
    });
    let (plain_response, nulls_response) =
        (app.send("plain", &email_request()).await, app.send("nulls", &with_nulls).await);
    assert_eq!(
        stored_inputs(&app, &nulls_response).await["source"],
        stored_inputs(&app, &plain_response).await["source"]
    );
    assert!(app.send("nulls", &with_nulls).await.is_replayed());
    assert_eq!(app.send("nulls", &email_request()).await.problem(), (422, "key_reused".into()));
}

#[tokio::test]
async fn null_in_a_required_or_unknown_field_is_rejected() {
    let app = TestApp::new().await;
    let mut request = email_request();
    (request["class"], request["sned_at"]) = (Value::Null, Value::Null);
    let response = app.send("k", &request).await;
    assert_eq!(response.error_pointers(), ["/class", "/sned_at"]);
    assert_eq!(response.json()["errors"][0]["detail"], "is required");
    let cancel_all = json!({"filter": {"group": null}, "why": "a variable was not set"});
    let response = app.request(Method::POST, "/v1/cancellations").json(&cancel_all).send().await;
    assert_eq!(response.error_pointers(), ["/filter"]);
}

#[tokio::test]
async fn null_is_preserved_in_template_data_and_push_overrides() {
    let app = TestApp::new().await;
    let push = json!({"title": "T", "badge": null, "apns": {"aps": {"sound": null}},
        "actions": [{"id": "a", "title": "A", "link": null}]});
    let device = json!({"kind": "apns", "token": "ab".repeat(32), "app": null});
    let request = json!({"class": "transactional", "to": {"devices": [device]}, "content": {"push": push}});
    let inputs = stored_inputs(&app, &app.send("push", &request).await).await;
    let expected = json!({"title": "T", "apns": {"aps": {"sound": null}}, "actions": [{"id": "a", "title": "A"}]});
    assert_eq!(inputs["source"]["inline"]["push"], expected);
    let data = json!({"code": "1", "valid_until": "noon", "note": null});
    let request =
        json!({"class": "receipt", "to": {"email": "zoe@example.com"}, "template": "login_code", "data": data});
    assert_eq!(stored_inputs(&app, &app.send("data", &request).await).await["source"]["template"]["data"], data);
}

#[tokio::test]
async fn a_stored_request_with_a_null_webhook_body_is_still_a_duplicate() {
    let (app, scratch_app) = (TestApp::new().await, TestApp::new().await);
    let request = json!({"class": "receipt", "channels": ["webhook"], "to": {"webhook": "https://example.com/hook"},
        "content": {"webhook": null}});
    assert_eq!(app.send("k", &request).await.error_pointers(), ["/content/webhook"]);

    let id = scratch_app.send("k", &email_request()).await.json()["id"].as_str().unwrap().parse().unwrap();
    let owner = Owner { tenant: "acme".into(), environment: "live".into() };
    let mut record = scratch_app.store.read(&owner, id).await.unwrap().unwrap();
    record.notification.fingerprint =
        fingerprint(&app.services.platform.secret, &parse(request.to_string().as_bytes()).unwrap(), None);
    let legacy_notification = PlannedNotification {
        entry_point: record.notification.entry_point,
        notification: record.notification,
        deliveries: record.deliveries,
        inputs: scratch_app.store.get_inputs(id).await.unwrap().unwrap(),
        attachments: Vec::new(),
        recipient_hash: None,
        collapse_groups: vec![None],
    };
    app.store.accept(vec![legacy_notification]).await.unwrap();
    assert!(app.send("k", &request).await.is_replayed());
}

#[tokio::test]
async fn null_counts_as_absent_outside_notification_requests() {
    let app = TestApp::new().await;
    for (method, path, body) in [
        (
            Method::PUT,
            "/v1/recipients/zoe",
            json!({"email": "zoe@example.com", "phone": null, "attributes": {"a": null}}),
        ),
        (Method::PUT, "/v1/preferences/zoe", json!({"every": null, "categories": {"marketing": {"email": null}}})),
        (Method::POST, "/v1/suppressions", json!({"channel": "email", "address": "a@example.com", "until": null})),
        (Method::POST, "/v1/notifications/search", json!({"class": "receipt", "cursor": null, "limit": null})),
    ] {
        let response = app.request(method, path).json(&body).send().await;
        assert!(response.status.is_success(), "{path}: {}", response.text);
    }
    let mut broadcast = broadcast_request();
    for name in ["group", "reference", "scope"] {
        broadcast["notification"][name] = Value::Null;
    }
    let path = create_broadcast(&app, "news", &broadcast).await;
    assert_eq!(app.get(&path).await.status, 200);
}

#[tokio::test]
async fn an_array_far_beyond_its_limit_is_reported_by_its_length() {
    let app = TestApp::new().await;
    let batch = json!({"items": vec![0; 20_000]});
    let response = app.request(Method::POST, "/v1/notifications/batch").json(&batch).send().await;
    assert_eq!(
        response.json()["errors"],
        json!([{"pointer": "/items", "detail": "must contain at most 1000 items, got 20000"}])
    );
}
