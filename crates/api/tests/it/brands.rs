//! The brands API, and the `brand` field of requests.

use belfry_core::ports::api_keys::KeyPermission;
use reqwest::Method;
use serde_json::{Value, json};

use crate::broadcasts::broadcast_request;
use crate::recipient_pages::{ann_addresses, marketing_email, unsubscribe_path, visit};
use crate::test_app::*;

const MARKUP: &str = "\"'></style><script>alert(1)</script>";
const PERMISSIONS: &[KeyPermission] = &[KeyPermission::Send, KeyPermission::Read, KeyPermission::Templates];

async fn start_app() -> TestApp {
    let mut app = TestApp::new().await;
    app.api_key = app.create_api_key("acme", "live", "main", PERMISSIONS).await;
    app
}

async fn put_brand(app: &TestApp, id: &str, brand: &Value) -> TestResponse {
    app.request(Method::PUT, &format!("/v1/brands/{id}")).json(brand).send().await
}

fn with_brand(mut request: Value, id: &str) -> Value {
    request["brand"] = id.into();
    request
}

#[tokio::test]
async fn every_invalid_field_is_reported_and_nothing_is_stored() {
    let app = start_app().await;
    let brand = json!({"name": "A\r\nBcc: b@example.com", "from": MARKUP, "reply_to": MARKUP, "sms_from": MARKUP,
        "logo_url": "javascript:alert(1)", "color": "red;background:url(x)", "footer": "a\u{202e}b", "data": [1]});
    let pointers = ["/color", "/data", "/footer", "/from", "/logo_url", "/name", "/reply_to", "/sms_from"];
    assert_eq!(put_brand(&app, "a", &brand).await.error_pointers(), pointers);
    let disallowed_senders = json!({"name": "A", "from": "a@a.example", "sms_from": "Bank"});
    assert_eq!(put_brand(&app, "a", &disallowed_senders).await.error_pointers(), ["/from", "/sms_from"]);
    let oversized_brand = json!({"name": "A", "data": {"text": "x".repeat(4_096)}});
    assert_eq!(put_brand(&app, "a", &oversized_brand).await.error_pointers(), ["/data"]);
    assert_eq!(put_brand(&app, "-a", &json!({"name": "A"})).await.error_pointers(), ["/path/id"]);
    assert_eq!(app.get("/v1/brands").await.json()["data"], json!([]));
}

#[tokio::test]
async fn brands_belong_to_one_tenant_and_environment_and_a_send_key_cannot_write_them() {
    let mut app = start_app().await;
    assert_eq!(put_brand(&app, "a", &json!({"name": "A"})).await.status, 201);
    for (tenant, environment) in [("other", "live"), ("acme", "test")] {
        app.api_key = app.create_api_key(tenant, environment, "main", PERMISSIONS).await;
        assert_eq!(app.get("/v1/brands/a").await.status, 404);
        let response = app.send("k", &with_brand(marketing_email(ann_addresses()), "a")).await;
        assert_eq!(response.error_pointers(), ["/brand"]);
    }
    app.api_key = app.create_api_key("acme", "live", "main", &[KeyPermission::Send]).await;
    assert_eq!(app.get("/v1/brands/a").await.status, 200);
    assert_eq!(put_brand(&app, "a", &json!({"name": "B"})).await.status, 403);
}

#[tokio::test]
async fn requests_need_an_existing_brand_but_retries_replay_after_it_is_deleted() {
    let app = start_app().await;
    let notification = with_brand(marketing_email(ann_addresses()), "a");
    let code = json!({"recipient": "ann", "purpose": "login", "to": {"email": "ann@example.com"}, "brand": "a"});
    let mut broadcast = broadcast_request();
    broadcast["notification"]["brand"] = "a".into();
    let requests = [
        ("/v1/notifications", &notification, "/brand"),
        ("/v1/codes", &code, "/brand"),
        ("/v1/broadcasts", &broadcast, "/notification/brand"),
    ];
    let post = |path: &str, body: &Value| app.request(Method::POST, path).idempotency_key(path).json(body).send();
    let schedule = json!({"cron": "@daily", "time_zone": "UTC", "notification": notification});
    let put_schedule = || app.request(Method::PUT, "/v1/schedules/daily").json(&schedule).send();

    assert_eq!(put_schedule().await.error_pointers(), ["/notification/brand"]);
    for (path, body, pointer) in requests {
        assert_eq!(post(path, body).await.error_pointers(), [pointer], "{path}");
    }
    put_brand(&app, "a", &json!({"name": "A"})).await;
    assert_eq!(put_schedule().await.json()["notification"]["brand"], "a");
    for (path, body, _) in requests {
        let response = post(path, body).await;
        assert!(response.status.is_success() && !response.is_replayed(), "{path}: {}", response.text);
    }
    put_brand(&app, "a", &json!({"name": "Renamed"})).await;
    for (path, body, _) in requests {
        assert!(post(path, body).await.is_replayed(), "{path} after a change");
    }
    app.request(Method::DELETE, "/v1/brands/a").send().await;
    for (path, body, _) in requests {
        assert!(post(path, body).await.is_replayed(), "{path} after deletion");
    }
}

#[tokio::test]
async fn batch_items_have_their_own_brands_or_the_default() {
    let app = start_app().await;
    for id in ["a", "default"] {
        put_brand(&app, id, &json!({"name": id})).await;
    }
    let email = || marketing_email(ann_addresses());
    let mut items = [with_brand(email(), "a"), email(), with_brand(email(), "missing")];
    for (index, item) in items.iter_mut().enumerate() {
        item["key"] = index.to_string().into();
    }
    let results =
        app.request(Method::POST, "/v1/notifications/batch").json(&json!({"items": items})).send().await.json();
    for (index, brand) in ["a", "default"].into_iter().enumerate() {
        let id = results["data"][index]["notification"]["id"].as_str().unwrap();
        assert_eq!(app.get(&format!("/v1/notifications/{id}")).await.json()["brand"], brand);
    }
    assert_eq!(results["data"][2]["problem"]["errors"][0]["pointer"], "/brand");
}

#[tokio::test]
async fn recipient_pages_escape_brand_fields_and_render_without_a_brand() {
    let app = start_app().await;
    let brand = json!({"name": MARKUP, "footer": MARKUP, "color": "#036", "logo_url": "https://cdn.example/a.png?a&b"});
    assert_eq!(put_brand(&app, "default", &brand).await.status, 201);
    let path = unsubscribe_path(&app, "k", ann_addresses()).await;
    for path in [path.clone(), format!("{path}/preferences")] {
        let page = visit(&app, Method::GET, &path, None).await;
        assert!(!page.text.contains("<script"), "{}", page.text);
        assert_eq!(page.text.matches("&lt;script&gt;").count(), 2);
        assert!(page.text.contains("--accent:#003366") && page.text.contains("https://cdn.example/a.png?a&amp;b"));
        assert!(page.header("content-security-policy").unwrap().ends_with("; img-src https://cdn.example"));
    }
    app.request(Method::DELETE, "/v1/brands/default").send().await;
    let page = visit(&app, Method::GET, &path, None).await;
    assert!(page.status == 200 && !page.text.contains("cdn.example"), "{}", page.text);

    let create_link = || app.request(Method::POST, "/v1/preferences/ann/link").json(&json!({"brand": "b"})).send();
    assert_eq!(create_link().await.error_pointers(), ["/brand"]);
    put_brand(&app, "b", &json!({"name": "Bravo"})).await;
    let link = create_link().await.json();
    let path = link["url"].as_str().unwrap().strip_prefix("https://notify.example.com").unwrap();
    assert!(visit(&app, Method::GET, path, None).await.text.contains(">Bravo<"));
}
