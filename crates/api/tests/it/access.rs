//! Authentication, permissions and the format of error responses.

use std::time::Duration;

use belfry_api::{ApiLimits, key_format};
use belfry_core::observe::TelemetryEvent;
use belfry_core::ports::api_keys::{ApiKeyStore as _, KeyPermission};
use belfry_core::ports::clock::Clock as _;
use reqwest::Method;
use serde_json::json;

use crate::test_app::*;

async fn get_with_key(app: &TestApp, key: &str, method: Method, path: &str) -> TestResponse {
    let mut request = app.request(method, path);
    request.builder = app.client.request(Method::GET, format!("http://{}{path}", app.addr)).bearer_auth(key);
    request.send().await
}

#[tokio::test]
async fn only_valid_keys_are_accepted() {
    let app = TestApp::new().await;
    let unknown_key = key_format::build_key("live", [9; key_format::RANDOM_BYTES]);
    let mut mistyped_key = app.api_key.clone();
    mistyped_key.replace_range(20..21, if &mistyped_key[20..21] == "0" { "1" } else { "0" });
    for key in [unknown_key.as_str(), &mistyped_key, "x", "blf_live_"] {
        let response = get_with_key(&app, key, Method::GET, "/v1/notifications").await;
        assert_eq!(response.problem(), (401, "unauthenticated".into()), "{key}");
        assert!(response.header("www-authenticate").unwrap().starts_with("Bearer"));
        assert!(key == "x" || !response.text.contains(key));
    }
    let url = format!("http://{}/v1/notifications", app.addr);
    for (name, value) in [("x-nothing", "x"), ("authorization", "Basic YTpi"), ("authorization", "Bearer")] {
        let response = app.client.get(&url).header(name, value).send().await.unwrap();
        assert_eq!(response.status(), 401, "{value}");
    }
    assert_eq!(app.get("/v1/notifications").await.status, 200);
}

#[tokio::test]
async fn forbidden_response_names_the_missing_permission() {
    let app = TestApp::new().await;
    let read_key = app.create_api_key("acme", "live", "r", &[KeyPermission::Read]).await;
    let send_key = app.create_api_key("acme", "live", "s", &[KeyPermission::Send]).await;
    assert_eq!(get_with_key(&app, &read_key, Method::GET, "/v1/notifications").await.status, 200);
    let response = get_with_key(&app, &send_key, Method::GET, "/v1/notifications").await;
    assert_eq!(response.problem(), (403, "forbidden".into()));
    assert!(response.json()["detail"].as_str().unwrap().contains("`read`"));
    let redrive_url = format!("http://{}/v1/deliveries/dlv_{}/redrive", app.addr, "0".repeat(24));
    let response = app.client.post(redrive_url).bearer_auth(&send_key).send().await.unwrap();
    assert_eq!(response.status(), 403);
    assert!(response.text().await.unwrap().contains("`admin`"));
}

#[tokio::test]
async fn a_revoked_key_is_rejected_after_the_cache_ttl() {
    let limits =
        ApiLimits { key_cache_ttl: Duration::from_secs(3), store_deadline: TEST_TIMEOUT, ..ApiLimits::default() };
    let app = TestApp::with_options(TestAppOptions { limits, ..TestAppOptions::default() }).await;
    assert_eq!(app.get("/v1/notifications").await.status, 200);
    let id = key_format::public_id(&key_format::hash(&app.api_key));
    assert!(app.store.revoke(&id, app.clock.now()).await.unwrap());
    app.clock.advance(Duration::from_secs(3));
    assert_eq!(app.get("/v1/notifications").await.problem(), (401, "unauthenticated".into()));
}

#[tokio::test]
async fn the_bootstrap_key_works_without_being_stored() {
    let bootstrap_key = "a-bootstrap-key-of-40-visible-characters";
    let app = TestApp::with_options(TestAppOptions {
        bootstrap_key: Some(bootstrap_key.into()),
        ..TestAppOptions::default()
    })
    .await;
    assert_eq!(get_with_key(&app, bootstrap_key, Method::GET, "/v1/notifications").await.status, 200);
    assert_eq!(
        get_with_key(&app, "a-bootstrap-key-of-40-visible-charactert", Method::GET, "/v1/notifications").await.status,
        401
    );
    assert_eq!(app.store.list().await.unwrap().len(), 1);
}

#[tokio::test]
async fn unknown_routes_and_methods_get_a_json_problem() {
    let app = TestApp::new().await;
    for (method, path, expected) in [
        (Method::GET, "/nothing", (404, "not_found")),
        (Method::GET, "/v1/nothing", (404, "not_found")),
        (Method::GET, "/v1/notifications/ntf_xyz", (404, "not_found")),
        (Method::GET, "/v1/notifications/%ff", (404, "not_found")),
        (Method::DELETE, "/v1/notifications", (405, "method_not_allowed")),
        (Method::GET, "/v1/notifications/batch", (405, "method_not_allowed")),
        (Method::PATCH, "/livez", (405, "method_not_allowed")),
    ] {
        let response = app.request(method, path).send().await;
        assert_eq!(response.problem(), (expected.0, expected.1.into()), "{path}");
        assert_eq!(response.header("allow").is_some(), expected.0 == 405, "{path}");
    }
    let response = app.request(Method::GET, "/v1/notifications").header("accept", "text/html").send().await;
    assert_eq!(response.problem(), (406, "not_acceptable".into()));
    let response = app.request(Method::GET, "/nothing/ann@example.com?to=bob@example.com").send().await;
    assert!(!response.text.contains("bob@"));
}

#[tokio::test]
async fn responses_are_counted_by_route_template() {
    let app = TestApp::new().await;
    let id = "0".repeat(24);
    for path in [format!("/v1/notifications/ntf_{id}"), "/livez".into(), "/x/ann@example.com".into()] {
        app.get(&path).await;
    }
    let recorded_responses: Vec<_> = app
        .telemetry_events()
        .into_iter()
        .filter_map(|event| match event {
            TelemetryEvent::HttpResponded { route, method, status, .. } => Some((route, method, status)),
            _ => None,
        })
        .collect();
    let expected = [("/v1/notifications/{id}", "GET", 404), ("/livez", "GET", 200), ("other", "GET", 404)];
    assert_eq!(recorded_responses, expected);
    assert_eq!(app.get("/v1/notifications?state=queued&colour=red").await.error_pointers(), ["/query/colour"]);
    assert_eq!(json!(app.get("/metrics").await.text), "# EOF\n");
}

#[tokio::test]
async fn metrics_need_a_key_of_the_default_tenant_only_through_a_proxy() {
    let app = TestApp::new().await;
    let scrape = || app.anonymous_request(Method::GET, "/metrics");
    assert_eq!(scrape().send().await.status, 200);
    for (name, value) in [("x-forwarded-for", "192.0.2.1"), ("forwarded", "for=192.0.2.1")] {
        assert_eq!(scrape().header(name, value).send().await.status, 401);
        for (tenant, permission, status) in [
            ("default", KeyPermission::Read, 200),
            ("default", KeyPermission::Send, 403),
            ("acme", KeyPermission::Read, 403),
        ] {
            let bearer = format!("Bearer {}", app.create_api_key(tenant, "live", "main", &[permission]).await);
            let response = scrape().header(name, value).header("authorization", &bearer).send().await;
            assert_eq!(response.status, status, "{tenant} {permission:?}");
        }
    }
}
