//! A misspelt name is never answered with a plain success.

use belfry_core::ports::api_keys::KeyPermission;
use reqwest::Method;
use serde_json::{Value, json};

use crate::test_app::*;

async fn admin_app() -> TestApp {
    let app = TestApp::new().await;
    TestApp { api_key: app.create_api_key("acme", "live", "main", &KeyPermission::ALL).await, ..app }
}

async fn post(app: &TestApp, path: &str, body: &Value) -> TestResponse {
    let key = belfry_domain::hex(body.to_string().as_bytes());
    app.request(Method::POST, path).idempotency_key(&key).json(body).send().await
}

#[tokio::test]
async fn a_cancellation_that_names_nothing_is_refused() {
    let app = admin_app().await;
    for (field, known) in [
        ("class", "receipt"),
        ("category", "receipt"),
        ("brand", "default"),
        ("template", "order_shipped"),
        ("workflow", "@topic"),
    ] {
        let cancel = async |name| post(&app, "/v1/cancellations", &json!({"filter": {field: name}, "why": "x"})).await;
        assert_eq!(cancel(known).await.status, 200, "{field}");
        assert_eq!(cancel("nope").await.error_pointers(), [format!("/filter/{field}")]);
    }
    let request = json!({"filter": {"group": "sale", "except_classes": ["receipt", "reciept"]}, "why": "x"});
    assert_eq!(post(&app, "/v1/cancellations", &request).await.error_pointers(), ["/filter/except_classes/1"]);
}

#[tokio::test]
async fn what_may_exist_at_another_time_gets_a_warning() {
    let app = admin_app().await;
    let key_for = |template| json!({"name": "shop", "can": ["send"], "only": {"templates": [template]}});
    for (path, body, is_unknown) in [
        ("/v1/pauses", json!({"what": "template", "name": "order_shipped"}), false),
        ("/v1/pauses", json!({"what": "template", "name": "order_shiped"}), true),
        ("/v1/pauses", json!({"what": "workflow", "name": "nope"}), true),
        ("/v1/pauses", json!({"what": "key", "name": "key_000000000000"}), true),
        ("/v1/pauses", json!({"what": "all"}), false),
        ("/v1/redrives", json!({"class": "receipt"}), false),
        ("/v1/redrives", json!({"provider": "nope"}), true),
        ("/v1/keys", key_for("order_shipped"), false),
        ("/v1/keys", key_for("order_shiped"), true),
    ] {
        let response = post(&app, path, &body).await;
        assert!(response.status.is_success(), "{body}: {}", response.text);
        let warning = response.headers.get("belfry-warning").map(|value| value.to_str().unwrap());
        assert_eq!(warning.is_some_and(|text| text.starts_with("unknown_name;")), is_unknown, "{body}");
    }
}
