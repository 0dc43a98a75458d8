//! Bulk redrives of expired deliveries: what the preview leaves out, and why.

use std::time::Duration;

use belfry_core::ports::clock::Clock as _;
use belfry_core::ports::holds::HoldStore as _;
use belfry_domain::admission::AdmissionVerdict;
use belfry_domain::{Delivery, DeliveryEvent, Outcome, Reason, ReasonCode};
use belfry_request::instant::rfc3339;
use reqwest::Method;
use serde_json::{Value, json};

use crate::test_app::*;

const HOUR: Duration = Duration::from_secs(3_600);

async fn post(app: &TestApp, path: &str, key: &str, body: Value) -> Value {
    let response = app.request(Method::POST, path).idempotency_key(key).json(&body).send().await;
    assert!(response.status.is_success(), "{path}: {}", response.text);
    response.json()
}

async fn send(app: &TestApp, key: &str, fields: &Value) {
    let mut body =
        json!({"class": "receipt", "to": {"email": "ann@example.com"}, "content": {"subject": "S", "text": "T"}});
    body.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
    post(app, "/v1/notifications", key, body).await;
}

async fn expire(app: &TestApp) -> Delivery {
    app.claim_and_settle(|_| DeliveryEvent::Admitted(AdmissionVerdict::Expire)).await
}

async fn time_out(app: &TestApp) -> Delivery {
    let outcome = || Outcome::Unknown { retry_after: None, reason: Reason::new(ReasonCode::TimedOutAfter) };
    app.claim_and_settle(provider_call_event(outcome)).await
}

/// Steps the redrive until it waits or has ended, and returns it.
async fn run(app: &TestApp, redrive: &Value) -> Value {
    for _ in 0..20 {
        app.clock.advance(Duration::from_secs(1));
        if !app.services.dead_letters().step_redrives(&*app.store, &*app.store).await.unwrap() {
            break;
        }
    }
    app.get(&format!("/v1/redrives/{}", redrive["id"].as_str().unwrap())).await.json()
}

async fn preview(app: &TestApp, key: &str, body: Value) -> Value {
    run(app, &post(app, "/v1/redrives", key, body).await).await
}

async fn start(app: &TestApp, redrive: &Value) -> Value {
    post(app, &format!("/v1/redrives/{}/start", redrive["id"].as_str().unwrap()), "-", json!({})).await;
    run(app, redrive).await
}

/// Redrives the only expired delivery with everything included. Returns its verdict, and whether it was requeued.
async fn redrive_all(app: &TestApp) -> (String, bool) {
    let redrive =
        preview(app, "all", json!({"kind": "expired", "include": ["may_repeat", "expired", "over_cap"]})).await;
    let verdicts = redrive["preview"].as_object().unwrap().iter().filter(|(_, count)| **count != 0);
    let verdicts = Vec::from_iter(verdicts.map(|(verdict, _)| verdict.as_str())).join(",");
    (verdicts, start(app, &redrive).await["redriven"] == 1)
}

#[tokio::test]
async fn a_message_that_is_no_longer_true_is_left_out() {
    let collapse = |version: Option<i64>| match version {
        Some(version) => json!({"collapse": "order-1", "version": version}),
        None => json!({"collapse": "order-1"}),
    };
    for (first, deadline_hours, second, expected) in [
        (json!({}), None, None, "safe"),
        (json!({"class": "code"}), None, None, "login_code"),
        (json!({}), Some(1), None, "outdated"),
        // Later than the class's expiry, and passed all the same.
        (json!({}), Some(95), None, "outdated"),
        (json!({}), Some(97), None, "safe"),
        (collapse(Some(1)), None, Some(collapse(Some(2))), "replaced"),
        (collapse(Some(2)), None, Some(collapse(Some(1))), "safe"),
        (collapse(None), None, Some(collapse(None)), "replaced"),
        (collapse(None), None, Some(json!({})), "safe"),
    ] {
        let app = TestApp::new().await;
        let deadline = deadline_hours.map(|hours| app.clock.now().plus(HOUR * hours));
        let mut first = first;
        first.as_object_mut().unwrap().extend(deadline.map(|at| ("expires_at".to_owned(), json!(rfc3339(at)))));
        send(&app, "first", &first).await;
        expire(&app).await;
        app.clock.advance(HOUR * 96);
        if let Some(second) = &second {
            send(&app, "second", second).await;
        }
        assert_eq!(redrive_all(&app).await, (expected.into(), expected == "safe"), "{first}, then {second:?}");
        if let Some(deadline) = deadline.filter(|_| expected == "safe") {
            assert_eq!(expire(&app).await.expires_at, deadline, "the caller's expiry still applies");
        }
    }
}

#[tokio::test]
async fn only_an_at_least_once_message_that_may_have_arrived_can_be_included() {
    let app = TestApp::new().await;
    send(&app, "k", &json!({})).await;
    time_out(&app).await;
    app.clock.advance(HOUR);
    expire(&app).await;
    assert_eq!(preview(&app, "default", json!({"kind": "expired"})).await["frozen"], 0);
    assert_eq!(redrive_all(&app).await, ("may_repeat".into(), true));
    assert_eq!(expire(&app).await.send, 1, "the copy has the same ids");

    let app = TestApp::new().await;
    send(&app, "k", &json!({"class": "marketing"})).await;
    let path = format!("/v1/deliveries/{}/send-again", time_out(&app).await.id);
    post(&app, &path, "again", json!({"after_send": 1})).await;
    expire(&app).await;
    assert_eq!(redrive_all(&app).await, ("at_most_once".into(), false));
}

#[tokio::test]
async fn a_message_from_a_restored_backup_may_have_arrived() {
    for (class, expected) in [("receipt", "may_repeat"), ("marketing", "at_most_once")] {
        let app = TestApp::new().await;
        send(&app, "k", &json!({"class": class})).await;
        let restored_at = app.store.place_hold(app.clock.now()).await.unwrap();
        app.store.lift_hold(restored_at).await.unwrap();
        expire(&app).await;
        assert_eq!(redrive_all(&app).await, (expected.into(), expected == "may_repeat"));
    }
}

#[tokio::test]
async fn a_cancellation_counts_also_after_the_expiry_and_the_preview() {
    let app = TestApp::new().await;
    send(&app, "k", &json!({})).await;
    let notification_id = expire(&app).await.notification;
    let redrive = preview(&app, "early", json!({"kind": "expired"})).await;
    assert_eq!(redrive["frozen"], 1);
    let path = format!("/v1/notifications/{notification_id}/cancel");
    app.request(Method::POST, &path).json(&json!({})).send().await;
    assert_eq!(start(&app, &redrive).await["left"], 1);
    assert_eq!(redrive_all(&app).await, ("cancelled".into(), false));
}

#[tokio::test]
async fn only_a_filter_that_asks_for_expired_deliveries_finds_them() {
    let app = TestApp::new().await;
    send(&app, "failed", &json!({})).await;
    app.claim_and_settle(provider_call_event(refused_outcome)).await;
    send(&app, "expired", &json!({})).await;
    let delivery = expire(&app).await;
    let (id, ended_at) = (delivery.id.to_string(), rfc3339(delivery.ended_at.unwrap()));
    for (key, filter, count) in [
        ("a", json!({}), 1),
        ("b", json!({"ids": [id], "include": ["expired"]}), 0),
        ("c", json!({"kind": "expired", "ids": [id]}), 1),
        ("d", json!({"kind": "expired", "provider": "outbox", "since": ended_at}), 1),
        ("e", json!({"kind": "expired", "provider": "main"}), 0),
        ("f", json!({"kind": "expired", "until": ended_at}), 0),
    ] {
        let redrive = preview(&app, key, filter.clone()).await;
        assert_eq!(redrive["found"], count, "{filter}");
        assert_eq!(redrive["preview"].get("outdated").is_some(), filter.get("kind").is_some());
    }
    assert_eq!(app.get("/v1/dead-letters?kind=expired").await.json()["data"][0]["id"], id);
}
