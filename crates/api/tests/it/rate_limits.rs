//! Rate limits per API key, tested with a frozen clock so that every header is exact.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use belfry_api::{document, key_format};
use belfry_domain::Pace;
use reqwest::Method;
use serde_json::{Value, json};

use crate::openapi::resolve;
use crate::test_app::*;

const MINUTE: Duration = Duration::from_secs(60);
const LIST_PATH: &str = "/v1/notifications";

type SharedLimit = Arc<Mutex<Option<Pace>>>;

/// Starts an app that allows one request a minute, with bursts of `burst`.
async fn rate_limited_app(burst: u32) -> (TestApp, SharedLimit) {
    let limit = Arc::new(Mutex::new(Some(Pace::new(1, MINUTE, Some(burst)).unwrap())));
    let shared_limit = limit.clone();
    let options = TestAppOptions {
        rate_limit: Arc::new(move || *shared_limit.lock().unwrap()),
        frozen_clock: true,
        ..TestAppOptions::default()
    };
    (TestApp::with_options(options).await, limit)
}

/// Returns the status and the `RateLimit-Policy`, `RateLimit` and `Retry-After` headers.
fn rate_limit_headers(response: &TestResponse) -> (u16, Option<&str>, Option<&str>, Option<&str>) {
    let (policy, remaining) = (response.header("ratelimit-policy"), response.header("ratelimit"));
    (response.status.as_u16(), policy, remaining, response.header("retry-after"))
}

fn receipt_request() -> Value {
    json!({"class": "receipt", "to": {"email": "ann@example.com"}, "content": {"subject": "S", "text": "T"}})
}

fn batch_request(item_count: usize) -> Value {
    let items = (0..item_count).map(|index| {
        let mut item = receipt_request();
        item["key"] = json!(format!("k{index}"));
        item
    });
    json!({"items": items.collect::<Vec<_>>()})
}

async fn send_batch(app: &TestApp, count: usize) -> TestResponse {
    app.request(Method::POST, "/v1/notifications/batch").json(&batch_request(count)).send().await
}

async fn stored_count(app: &TestApp) -> usize {
    app.get(LIST_PATH).await.json()["data"].as_array().unwrap().len()
}

#[tokio::test]
async fn responses_report_the_remaining_quota_and_a_429_has_retry_after() {
    let (app, _) = rate_limited_app(2).await;
    let policy = Some("\"default\";q=2;w=120");
    assert_eq!(rate_limit_headers(&app.get(LIST_PATH).await), (200, policy, Some("\"default\";r=1;t=60"), None));
    let not_found_response = app.get("/v1/notifications/ntf_xyz").await;
    assert_eq!(rate_limit_headers(&not_found_response), (404, policy, Some("\"default\";r=0;t=60"), None));
    app.clock.advance(Duration::from_millis(12_500));
    let throttled_response = app.get(LIST_PATH).await;
    assert_eq!(rate_limit_headers(&throttled_response), (429, policy, Some("\"default\";r=0;t=48"), Some("48")));
    assert_eq!(throttled_response.problem(), (429, "rate_limited".into()));
    // Refused requests do not extend the wait.
    app.clock.advance(Duration::from_millis(47_500));
    assert_eq!(rate_limit_headers(&app.get(LIST_PATH).await), (200, policy, Some("\"default\";r=0;t=60"), None));
}

#[tokio::test]
async fn a_rate_limited_request_does_not_consume_its_idempotency_key() {
    let (app, _) = rate_limited_app(1).await;
    assert_eq!(app.get(LIST_PATH).await.status, 200);
    assert_eq!(app.send("order-1", &receipt_request()).await.problem(), (429, "rate_limited".into()));
    app.clock.advance(MINUTE);
    let response = app.send("order-1", &receipt_request()).await;
    assert_eq!((response.status.as_u16(), response.is_replayed()), (202, false), "{}", response.text);
    app.clock.advance(MINUTE);
    let duplicate_response = app.send("order-1", &receipt_request()).await;
    assert_eq!(
        (duplicate_response.status.as_u16(), duplicate_response.is_replayed(), &duplicate_response.text),
        (202, true, &response.text)
    );
}

#[tokio::test]
async fn each_key_has_its_own_quota_and_invalid_keys_use_none() {
    let (app, _) = rate_limited_app(1).await;
    let other_key = app.create_api_key("acme", "live", "other", ALL_PERMISSIONS).await;
    let unknown_key = key_format::build_key("live", [9; key_format::RANDOM_BYTES]);
    let list_with_key = async |key: &str| {
        let mut request = app.request(Method::GET, LIST_PATH);
        request.builder = app.client.get(format!("http://{}{LIST_PATH}", app.addr)).bearer_auth(key);
        request.send().await
    };
    for _ in 0..3 {
        assert_eq!(rate_limit_headers(&list_with_key(&unknown_key).await), (401, None, None, None));
    }
    assert_eq!(
        (list_with_key(&app.api_key).await.status.as_u16(), list_with_key(&app.api_key).await.status.as_u16()),
        (200, 429)
    );
    assert_eq!(
        (list_with_key(&other_key).await.status.as_u16(), list_with_key(&other_key).await.status.as_u16()),
        (200, 429)
    );
    let livez_response = app.client.get(format!("http://{}/livez", app.addr)).send().await.unwrap();
    assert_eq!((livez_response.status().as_u16(), livez_response.headers().get("ratelimit")), (200, None));
}

#[tokio::test]
async fn a_batch_counts_its_items_and_is_accepted_whole_or_not_at_all() {
    let (app, limit) = rate_limited_app(5).await;
    let policy = Some("\"default\";q=5;w=300");
    assert_eq!(rate_limit_headers(&send_batch(&app, 3).await), (200, policy, Some("\"default\";r=2;t=60"), None));
    assert_eq!(
        rate_limit_headers(&send_batch(&app, 4).await),
        (429, policy, Some("\"default\";r=2;t=60"), Some("120"))
    );
    // An empty batch counts as one request; a batch that exceeds the burst size is not counted.
    assert_eq!(rate_limit_headers(&send_batch(&app, 0).await), (422, policy, Some("\"default\";r=1;t=60"), None));
    let oversized_response = send_batch(&app, 6).await;
    assert_eq!(
        (oversized_response.problem(), oversized_response.error_pointers()),
        ((422, "invalid".into()), vec!["/items".into()])
    );
    assert!(
        oversized_response.json()["errors"][0]["detail"].as_str().unwrap().contains("at most 5 items"),
        "{}",
        oversized_response.text
    );
    app.clock.advance(3 * MINUTE);
    let retry_response = send_batch(&app, 4).await;
    assert_eq!(rate_limit_headers(&retry_response), (200, policy, Some("\"default\";r=0;t=60"), None));
    let replayed_flags: Vec<bool> =
        retry_response.json()["data"].as_array().unwrap().iter().map(|result| result["replayed"] == true).collect();
    assert_eq!(replayed_flags, [true, true, true, false]);
    *limit.lock().unwrap() = None;
    assert_eq!(stored_count(&app).await, 4);
}

#[tokio::test]
async fn a_changed_limit_applies_from_the_next_request() {
    let (app, limit) = rate_limited_app(1).await;
    assert_eq!((app.get(LIST_PATH).await.status.as_u16(), app.get(LIST_PATH).await.status.as_u16()), (200, 429));
    *limit.lock().unwrap() = Some(Pace::new(10, Duration::from_secs(1), Some(30)).unwrap());
    let response = app.get(LIST_PATH).await;
    assert_eq!(rate_limit_headers(&response), (200, Some("\"default\";q=30;w=3"), Some("\"default\";r=29;t=1"), None));
    *limit.lock().unwrap() = None;
    assert_eq!(rate_limit_headers(&app.get(LIST_PATH).await), (200, None, None, None));
}

#[test]
fn openapi_documents_429_for_every_operation_that_needs_a_key() {
    let document = serde_json::to_value(document()).unwrap();
    let mut keyed_count = 0;
    for (path, operations) in document["paths"].as_object().unwrap() {
        for (method, operation) in operations.as_object().unwrap() {
            let needs_key = operation["security"]
                .as_array()
                .is_some_and(|schemes| schemes.iter().any(|scheme| scheme.get("key").is_some()));
            let response_429 = resolve(&document, &operation["responses"]["429"]);
            assert_eq!(needs_key, response_429["headers"]["Retry-After"].is_object(), "{method} {path}");
            keyed_count += usize::from(needs_key);
        }
    }
    assert!(keyed_count > 0, "no operation needs a key");
}
