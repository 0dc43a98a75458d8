//! The dashboard says why each request was rejected.

use std::time::Duration;

use belfry_admin::users::Role;
use belfry_api::key_format::{RANDOM_BYTES, build_key};
use serde_json::{Value, json};

use crate::test_app::*;
use crate::test_dashboard::dashboard_app;

const SEND: &str = "POST /v1/notifications";

/// Returns each row as `count status route`, sorted.
async fn rows(app: &TestApp, find: Option<&str>) -> Vec<String> {
    app.admin().save_activity().await;
    let viewer = app.sign_in(Role::Viewer).await;
    let page = match find {
        Some(text) => viewer.post("/admin/api/refused", json!({"find": text})).await,
        None => viewer.get("/admin/api/refused").await,
    };
    let describe = |row: &Value| format!("{} {} {}", row["count"], row["status"], row["what"].as_str().unwrap());
    let mut rows = Vec::from_iter(page["data"].as_array().unwrap().iter().map(describe));
    rows.sort();
    rows
}

fn email(class: &str, reference: &str) -> Value {
    json!({"class": class, "reference": reference, "to": {"email": "zoe@example.com"}, "content": {"subject": "Hi", "text": "Secret"}})
}

#[tokio::test]
async fn each_cause_is_counted_and_found_by_its_key_or_reference() {
    let app = dashboard_app().await;
    let mut item = email("unknown", "order-9");
    item["key"] = "item-key".into();
    for (route, key, body) in [
        (SEND, "key-1", email("unknown", "order-1")),
        (SEND, "key-2", email("unknown", "order-2")),
        (SEND, "key-3", json!({"zoe@example.com": 1})),
        (SEND, "", email("receipt", "order-4")),
        ("POST /v1/notifications/batch", "", json!({"items": [item]})),
        ("POST /v1/workflows/absent/trigger", "key-5", json!({"to": {"recipients": ["ann"]}, "reference": "order-1"})),
        ("POST /v1/codes", "key-6", json!({"recipient": "ann", "purpose": "login", "reference": "order-6"})),
        ("PATCH /v1/recipients/zoe@example.com", "key-7", json!({"email": "nonsense"})),
        ("GET /v1/notifications?colour=red", "", Value::Null),
        ("GET /v1/people/zoe@example.com", "", Value::Null),
    ] {
        app.call_as(&app.api_key, route, key, &body).await;
        app.admin().save_activity().await;
    }
    let (unknown_class, trigger) = ("2 422 POST /v1/notifications", "1 404 POST /v1/workflows/{name}/trigger");
    let expected = [
        "1 400 GET /v1/notifications",
        "1 400 POST /v1/notifications",
        "1 404 GET (unknown path)",
        trigger,
        "1 422 PATCH /v1/recipients/{id}",
        "1 422 POST /v1/codes",
        "1 422 POST /v1/notifications",
        "1 422 POST /v1/notifications/batch",
        unknown_class,
    ];
    assert_eq!(rows(&app, None).await, expected);
    for (text, found) in [
        ("key-1", &[unknown_class][..]),
        ("order-1", &[trigger, unknown_class]),
        ("key-7", &[expected[4]]),
        ("order-6", &[expected[5]]),
        ("item-key", &[expected[7]]),
        ("order-9", &[expected[7]]),
        ("order-", &[]),
    ] {
        assert_eq!(rows(&app, Some(text)).await, found, "{text}");
    }
    let stored = json!(app.admin().list_rejections(None).await.unwrap()).to_string();
    for text in ["zoe@", "Secret", "nonsense", "order-1", "key-1"] {
        assert!(!stored.contains(text), "{text}: {stored}");
    }
    app.clock.advance(3 * DAY + Duration::from_secs(1));
    assert!(app.admin().list_rejections(None).await.unwrap().is_empty());
}

#[tokio::test]
async fn a_cause_is_said_once_and_ids_do_not_make_it_another() {
    let app = dashboard_app().await;
    for key in ["a", "b"] {
        let mut request = email("receipt", "order-1");
        app.send(key, &request).await;
        request["reference"] = "order-2".into();
        request["content"] = json!({"subject": "Other", "text": "Other"});
        assert!(app.send(key, &request).await.error_pointers().len() > 1);
    }
    assert_eq!(rows(&app, None).await, ["2 422 POST /v1/notifications"]);
    let reason = app.admin().list_rejections(None).await.unwrap().remove(0).latest.reason;
    assert_eq!(reason.matches("differs from the first request").count(), 1, "{reason}");
    assert!(reason.contains("/reference"), "{reason}");
}

#[tokio::test]
async fn a_flood_of_causes_or_of_invalid_keys_hides_no_other_keys_rejection() {
    let app = dashboard_app().await;
    let (noisy_key, _) = app.new_key(json!({})).await;
    app.send("quiet", &email("unknown", "order-1")).await;
    for number in 1..=40 {
        app.call_as(&noisy_key, SEND, "noisy", &json!({"x".repeat(number.into()): 1})).await;
        app.call_as(&build_key("live", [number; RANDOM_BYTES]), SEND, "invalid", &json!({})).await;
    }
    for (key, count) in [("quiet", 1), ("noisy", 30), ("invalid", 30)] {
        assert_eq!(rows(&app, Some(key)).await.len(), count, "{key}");
    }
}
