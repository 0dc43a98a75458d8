//! Deliveries held after the store was restored from a backup.

use std::time::Duration;

use belfry_core::observe::TelemetryEvent;
use belfry_core::policy::OUTBOX_PROVIDER;
use belfry_core::ports::clock::Clock as _;
use belfry_core::ports::deliveries::{ClaimRequest, DeliveryStore as _};
use belfry_core::ports::holds::HoldStore as _;
use belfry_domain::{Lane, Priority};
use belfry_request::instant::rfc3339;
use reqwest::Method;
use serde_json::{Value, json};

use crate::test_app::*;

const OPERATOR_KEY: &str = "operator-0123456789abcdef0123456789abcdef";

fn email_request(class: &str) -> Value {
    json!({"class": class, "to": {"email": "ann@example.com"}, "content": {"subject": "S", "text": "T"}})
}

/// Returns an app that uses the operator's key.
async fn operator_app() -> TestApp {
    let app =
        TestApp::with_options(TestAppOptions { bootstrap_key: Some(OPERATOR_KEY.into()), ..TestAppOptions::default() })
            .await;
    TestApp { api_key: OPERATOR_KEY.into(), ..app }
}

/// Accepts `receipt_count` receipt notifications and one marketing notification, then holds them. Returns the time of
/// the hold.
async fn accept_and_hold(app: &TestApp, receipt_count: usize) -> String {
    for index in 0..receipt_count {
        app.send(&format!("r{index}"), &email_request("receipt")).await;
    }
    app.send("m", &email_request("marketing")).await;
    let restored_at = app.store.place_hold(app.clock.now()).await.unwrap();
    // Let the cached hold status expire.
    app.clock.advance(Duration::from_secs(2));
    rfc3339(restored_at)
}

async fn post(app: &TestApp, path: &str, body: Value) -> TestResponse {
    app.request(Method::POST, path).json(&body).send().await
}

async fn claimable_count(app: &TestApp) -> usize {
    let lanes =
        [Priority::High, Priority::Normal, Priority::Low].map(|priority| (Lane::new(OUTBOX_PROVIDER, priority), 50));
    let nonce = getrandom::u64().unwrap();
    let claim_request = ClaimRequest { worker: "w1".into(), nonce, lanes: lanes.to_vec(), is_isolated: false };
    app.store.claim(claim_request).await.unwrap().claims.len()
}

#[tokio::test]
async fn held_deliveries_are_counted_by_class_and_show_the_hold_as_their_reason() {
    let app = operator_app().await;
    let before_hold = app.get("/v1/restore").await.json();
    assert_eq!((&before_hold["held"], before_hold.get("restored_at")), (&json!(0), None));
    let restored_at = accept_and_hold(&app, 2).await;
    let response = app.get("/v1/restore").await.json();
    assert_eq!(response["restored_at"], restored_at);
    assert_eq!((&response["held"], &response["has_more"]), (&json!(3), &json!(false)));
    let held_count_json =
        |class: &str, held: u64| json!({"class": class, "channel": "email", "held": held, "expired": 0});
    assert_eq!(response["counted"], json!([held_count_json("marketing", 1), held_count_json("receipt", 2)]));
    let sample = response["sample"].as_array().unwrap();
    assert_eq!(sample.len(), 3);
    assert!(!response.to_string().contains("example.com"), "the response must not contain addresses: {response}");
    let id = sample[0]["id"].as_str().unwrap();
    let delivery = app.get(&format!("/v1/deliveries/{id}")).await.json()["deliveries"][0].clone();
    let reason = delivery["reason"].as_str().unwrap();
    assert!(reason.contains(&restored_at) && reason.contains("belfry restored"), "{reason}");
    let listed_reason = app.get("/v1/notifications").await.json()["data"][0]["deliveries"][0]["reason"].clone();
    assert_eq!(listed_reason, delivery["reason"]);
    let readiness_response = app.get("/readyz?verbose").await;
    assert_eq!(
        (readiness_response.status.as_u16(), &readiness_response.json()["checks"][2]["name"]),
        (200, &json!("restore"))
    );
    // A duplicate gets the first response, whatever has happened to the notification since.
    let duplicate_response = app.send("m", &email_request("marketing")).await;
    assert!(
        duplicate_response.is_replayed() && duplicate_response.text.contains("Waiting for a worker."),
        "{duplicate_response:?}"
    );
    // An expired delivery will not be sent when it is released.
    app.clock.advance(2 * DAY);
    assert_eq!(app.get("/v1/restore").await.json()["counted"][1]["expired"], 2);
}

#[tokio::test]
async fn a_release_frees_all_held_deliveries_once() {
    let app = operator_app().await;
    let restored_at = accept_and_hold(&app, 2).await;
    assert_eq!(claimable_count(&app).await, 0);
    let stale_response = post(&app, "/v1/restore/release", json!({"restored_at": "2026-01-01T00:00:00Z"})).await;
    assert_eq!(stale_response.problem(), (409, "hold_moved".into()));
    let release_response = post(&app, "/v1/restore/release", json!({"restored_at": restored_at})).await;
    assert_eq!(
        (release_response.json(), release_response.is_replayed()),
        (json!({"restored_at": restored_at, "released": true}), false)
    );
    let duplicate_response = post(&app, "/v1/restore/release", json!({"restored_at": restored_at})).await;
    assert_eq!((duplicate_response.json(), duplicate_response.is_replayed()), (release_response.json(), true));
    assert_eq!(claimable_count(&app).await, 3);
    let events: Vec<TelemetryEvent> = app
        .telemetry_events()
        .into_iter()
        .filter(|event| matches!(event, TelemetryEvent::HoldReleased { .. }))
        .collect();
    assert_eq!(events.len(), 1, "{events:?}");
}

#[tokio::test]
async fn cancelling_held_deliveries_ends_the_named_classes_and_is_idempotent() {
    let app = operator_app().await;
    let restored_at = accept_and_hold(&app, 2).await;
    let body = json!({"restored_at": restored_at, "classes": ["marketing"], "why": "They have it."});
    for expected_cancelled in [1, 0] {
        let response = post(&app, "/v1/restore/cancel", body.clone()).await.json();
        assert_eq!(response, json!({"cancelled": expected_cancelled, "left": 2, "has_more": false}));
    }
    let notification_id = app.send("m", &email_request("marketing")).await.json()["id"].as_str().unwrap().to_owned();
    let cancelled_notification =
        app.request(Method::GET, &format!("/v1/notifications/{notification_id}")).send().await.json();
    let delivery = &cancelled_notification["deliveries"][0];
    assert_eq!(delivery["state"], "cancelled");
    let reason = delivery["reason"].as_str().unwrap();
    assert_eq!(
        reason,
        format!("Cancelled: held since the store was restored from a backup at {restored_at}: They have it.")
    );
    let stop_entry = &delivery["timeline"][1];
    assert_eq!((&stop_entry["what"], stop_entry["by"].is_string()), (&json!("stop_asked"), true), "{stop_entry}");
    post(&app, "/v1/restore/release", json!({"restored_at": restored_at})).await;
    assert_eq!(claimable_count(&app).await, 2);
}

#[tokio::test]
async fn hold_actions_need_the_operator_key_and_a_valid_restored_at() {
    let app = operator_app().await;
    let restored_at = accept_and_hold(&app, 1).await;
    let tenant_key = app.create_api_key("acme", "live", "main", ALL_PERMISSIONS).await;
    let tenant_app = TestApp { api_key: tenant_key, ..app };
    assert_eq!(tenant_app.get("/v1/restore").await.problem(), (403, "forbidden".into()));
    for path in ["/v1/restore/release", "/v1/restore/cancel"] {
        assert_eq!(
            post(&tenant_app, path, json!({"restored_at": restored_at})).await.problem(),
            (403, "forbidden".into())
        );
    }
    let app = TestApp { api_key: OPERATOR_KEY.into(), ..tenant_app };
    for (path, body, pointer) in [
        ("/v1/restore/release", json!({}), "/restored_at"),
        ("/v1/restore/release", json!({"restored_at": "soon"}), "/restored_at"),
        ("/v1/restore/release", json!({"restored_at": restored_at, "classes": ["x"]}), "/classes"),
        ("/v1/restore/cancel", json!({"restored_at": restored_at, "classes": []}), "/classes"),
        ("/v1/restore/cancel", json!({"restored_at": restored_at, "classes": [7]}), "/classes/0"),
    ] {
        let response = post(&app, path, body.clone()).await;
        assert_eq!((response.problem().0, response.error_pointers()), (422, vec![pointer.to_owned()]), "{body}");
    }
    assert_eq!(claimable_count(&app).await, 0);
}

#[tokio::test]
async fn a_large_hold_is_counted_and_cancelled_page_by_page() {
    const RECEIPT_COUNT: usize = 1_100;
    let app = operator_app().await;
    let items: Vec<Value> = (0..RECEIPT_COUNT)
        .map(|index| {
            let mut item = email_request("receipt");
            item["key"] = format!("b{index}").into();
            item
        })
        .collect();
    for batch in items.chunks(550) {
        let response = app.request(Method::POST, "/v1/notifications/batch").json(&json!({"items": batch})).send().await;
        assert_eq!(response.status.as_u16(), 200);
    }
    let restored_at = accept_and_hold(&app, 0).await;
    let (mut counted_total, mut cursor_query, mut call_count) = (0, String::new(), 0);
    loop {
        let page = app.get(&format!("/v1/restore{cursor_query}")).await.json();
        assert_eq!(page["held"], RECEIPT_COUNT + 1);
        counted_total +=
            page["counted"].as_array().unwrap().iter().map(|count| count["held"].as_u64().unwrap()).sum::<u64>();
        call_count += 1;
        let Some(next_cursor) = page["next_cursor"].as_str() else { break };
        cursor_query = format!("?cursor={next_cursor}");
    }
    assert_eq!((counted_total, call_count), (RECEIPT_COUNT as u64 + 1, 2));
    let (mut cancelled_total, mut call_count, mut body) = (0, 0, json!({"restored_at": restored_at}));
    loop {
        let page = post(&app, "/v1/restore/cancel", body.clone()).await.json();
        cancelled_total += page["cancelled"].as_u64().unwrap();
        call_count += 1;
        let Some(next_cursor) = page["next_cursor"].as_str() else { break };
        body["cursor"] = next_cursor.into();
    }
    assert_eq!((cancelled_total, call_count), (RECEIPT_COUNT as u64 + 1, 3));
    assert_eq!(app.get("/v1/restore").await.json()["held"], 0);
}
