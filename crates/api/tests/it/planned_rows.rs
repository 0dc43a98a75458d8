//! A broadcast's row is planned with the bytes and the fingerprint that it has always had. Otherwise an upgrade in the
//! middle of a broadcast would report its repeated rows as conflicts. The snapshot was recorded by a version that
//! planned each row alone, so do not update it for a change that is only meant to be faster.

use belfry_core::ports::api_keys::KeyPermission;
use belfry_core::ports::clock::Clock as _;
use belfry_core::ports::deliveries::{Owner, PlannedNotification};
use belfry_domain::UnixMs;
use reqwest::Method;
use serde_json::{Value, json};

use crate::broadcasts::{CSV, create_broadcast, upload};
use crate::test_app::{TestApp, TestAppOptions};

/// 2100-01-01, because the test's clock only moves forward.
const NOW: UnixMs = UnixMs(4_102_444_800_000);
const JSON_LINES: &str = "application/x-ndjson";

async fn put(app: &TestApp, path: &str, body: Value) -> Value {
    let response = app.request(Method::PUT, path).json(&body).send().await;
    assert!(response.status.is_success(), "{path}: {}", response.text);
    response.json()
}

async fn start_app() -> TestApp {
    let app = TestApp::with_options(TestAppOptions { frozen_clock: true, ..TestAppOptions::default() }).await;
    app.clock.advance(NOW.since(app.clock.now()));
    let app = TestApp { api_key: app.create_api_key("acme", "live", "main", &KeyPermission::ALL).await, ..app };
    let files = json!({
        "meta.toml": "description = 'A sale'\nchannels = ['email', 'sms', 'fcm']\nlocale = 'en'\n",
        "sample.json": r#"{"shop": "Shop", "offer": "Sale"}"#,
        "subject.txt": "{{ offer }} at {{ shop }}",
        "html.html": "<p>{{ offer }}</p><a href=\"{{ belfry.unsubscribe_url }}\">Unsubscribe</a>",
        "text.txt": "{{ offer }}\n{{ belfry.unsubscribe_url }}",
        "sms.txt": "{{ shop }}: {{ offer }}",
        "push.json": r#"{"title": "Hi {{ belfry.recipient.name|default('there') }}", "body": "{{ offer }}"}"#,
    });
    let draft = put(&app, "/v1/templates/sale", json!({"files": files})).await;
    let publish = app.request(Method::POST, "/v1/templates/sale/publish").json(&json!({"version": draft["version"]}));
    assert_eq!(publish.send().await.status, 200);
    put(&app, "/v1/recipients/ann", json!({"name": "Ann Lee", "email": "ann@example.com", "locale": "sv"})).await;
    put(&app, "/v1/recipients/ann/devices/phone", json!({"kind": "fcm", "token": "a".repeat(140), "app": "shop"}))
        .await;
    app
}

/// Returns one line for each part of each row that a store gets.
async fn plan(app: &TestApp, name: &str, notification: Value, content_type: &str, audience: &str) -> String {
    let path = create_broadcast(app, name, &json!({"name": name, "notification": notification})).await;
    let response = upload(app, &path, content_type, audience).await;
    assert_eq!(response.status, 200, "{}", response.text);
    let service = app.services.broadcasts(app.store.clone(), app.store.clone());
    let owner = Owner { tenant: "acme".into(), environment: "live".into() };
    let broadcast = service.find(&owner, path.rsplit('/').next().unwrap().parse().unwrap()).await.unwrap().unwrap();
    let rows = service.plan_first_rows(&broadcast).await.unwrap().unwrap();
    assert_eq!(response.json()["broadcast"]["rows"], rows.len(), "{name}: a row was refused");
    let describe = |(line, row): (u64, PlannedNotification)| {
        let PlannedNotification { notification, deliveries, inputs, recipient_hash, collapse_groups, .. } = row;
        let text = format!(
            "# {name}, line {line}\n{}\n{}\n{inputs}\n{recipient_hash:?} {collapse_groups:?}\n",
            json!(notification),
            json!(deliveries)
        );
        text.replace(&broadcast.created_by, "key_…")
    };
    rows.into_iter().map(describe).collect()
}

#[tokio::test]
async fn rows_are_planned_with_the_recorded_bytes_and_fingerprints() {
    let app = start_app().await;
    let templated = json!({"class": "marketing", "template": "sale", "data": {"shop": "Åsa's", "offer": "Sale", "z": [1.50, {"b": 1, "a": null}]}});
    let with = |name: &str, value: Value| {
        let mut notification = templated.clone();
        notification[name] = value;
        notification
    };
    let table = "email,name,offer,time_zone\nbob@example.com,Bob,\"2 \"\"for\"\" 1\",Asia/Tokyo\ncat@example.com,,Half price,\n";
    let lines = r#"{"id": "a\"b", "to": {"recipient": "ann"}, "data": {"offer": "\u00e9\n", "n": 9007199254740993}}"#;
    let mut push = with("channels", json!(["push", "email"]));
    push["app"] = "shop".into();
    let inline = json!({"class": "receipt", "content": {"sms": "Hello"}, "channels": ["sms"], "reference": "all",
        "group": "news", "metadata": {"b": 1, "a": 2}, "collapse": "news", "version": 2});
    let planned = [
        plan(&app, "table", with("channels", json!(["email"])), CSV, table).await,
        plan(&app, "stored", push, JSON_LINES, lines).await,
        plan(&app, "inline", inline, CSV, "phone\n+12025550199\n").await,
    ];
    insta::assert_snapshot!(planned.concat());
}
