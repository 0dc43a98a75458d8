//! Actions on deliveries: cancel, redrive, send again and resolve.

use std::sync::Arc;

use belfry_core::observe::TelemetryEvent;
use belfry_core::policy::OUTBOX_PROVIDER;
use belfry_core::ports::clock::Clock as _;
use belfry_core::ports::deliveries::{ClaimRequest, DeliveryStore as _, PurgeRequest};
use belfry_domain::step::StepTelemetry;
use belfry_domain::timeline::EntryPoint;
use belfry_domain::{Lane, Outcome, Priority, Reason, ReasonCode};
use belfry_request::instant::rfc3339;
use belfry_store_contract::failing::FailingStore;
use reqwest::Method;
use serde_json::{Value, json};

use crate::test_app::*;

fn email_request(class: &str) -> Value {
    json!({"class": class, "to": {"email": "ann@example.com"}, "content": {"subject": "S", "text": "T"}})
}

fn unknown_outcome() -> Outcome {
    Outcome::Unknown { retry_after: None, reason: Reason::new(ReasonCode::TimedOutAfter) }
}

async fn post_action(app: &TestApp, delivery_id: &str, action: &str, key: &str, body: Value) -> TestResponse {
    app.request(Method::POST, &format!("/v1/deliveries/{delivery_id}/{action}"))
        .idempotency_key(key)
        .json(&body)
        .send()
        .await
}

/// Sends an email and returns `(notification id, delivery id)`.
async fn send_email(app: &TestApp, class: &str) -> (String, String) {
    let response = app.send("k", &email_request(class)).await.json();
    (response["id"].as_str().unwrap().into(), response["deliveries"][0]["id"].as_str().unwrap().into())
}

async fn get_first_delivery(app: &TestApp, notification_id: &str) -> Value {
    app.get(&format!("/v1/notifications/{notification_id}")).await.json()["deliveries"][0].clone()
}

#[tokio::test]
async fn redrive_or_send_again_of_a_delivery_in_flight_changes_nothing() {
    let app = TestApp::new().await;
    let (notification_id, delivery_id) = send_email(&app, "receipt").await;
    for (index, action_name) in ["redrive", "send-again", "redrive", "send-again", "redrive"].into_iter().enumerate() {
        let response =
            post_action(&app, &delivery_id, action_name, &format!("press-{index}"), json!({"after_send": 1})).await;
        assert_eq!(response.problem(), (409, "not_in_this_state".into()));
        assert!(response.json()["detail"].as_str().unwrap().contains("already in flight"));
    }
    assert_eq!(get_first_delivery(&app, &notification_id).await["timeline"].as_array().unwrap().len(), 1);
    app.claim_and_settle(provider_call_event(accepted_outcome)).await;
    let lanes = vec![(Lane::new(OUTBOX_PROVIDER, Priority::Normal), 5)];
    let claim_request = ClaimRequest { worker: "w2".into(), nonce: 1, lanes, is_isolated: false };
    assert!(app.store.claim(claim_request).await.unwrap().claims.is_empty());
}

#[tokio::test]
async fn redrive_requeues_once() {
    let app = TestApp::new().await;
    let (notification_id, delivery_id) = send_email(&app, "receipt").await;
    app.claim_and_settle(provider_call_event(refused_outcome)).await;
    assert_eq!(get_first_delivery(&app, &notification_id).await["state"], "failed");
    let first_response = post_action(&app, &delivery_id, "redrive", "r1", json!({"after_send": 1})).await;
    assert_eq!((first_response.status.as_u16(), first_response.is_replayed()), (200, false), "{}", first_response.text);
    assert_eq!((&first_response.json()["state"], &first_response.json()["send"]), (&json!("queued"), &json!(1)));
    let duplicate_response = post_action(&app, &delivery_id, "redrive", "r1", json!({"after_send": 1})).await;
    assert_eq!((duplicate_response.status.as_u16(), duplicate_response.is_replayed()), (200, true));
    assert!(
        app.telemetry_events()
            .iter()
            .any(|event| matches!(event, TelemetryEvent::DuplicateDetected { hop: EntryPoint::Action, .. }))
    );
    let timeline = get_first_delivery(&app, &notification_id).await["timeline"].clone();
    let redrive_entries: Vec<_> =
        timeline.as_array().unwrap().iter().filter(|entry| entry["what"] == "redriven").collect();
    assert_eq!(redrive_entries.len(), 1);
    assert!(redrive_entries[0]["by"].as_str().unwrap().starts_with("key_"));
}

#[tokio::test]
async fn send_again_requires_after_send_to_match_the_current_send_number() {
    let app = TestApp::new().await;
    let (_, delivery_id) = send_email(&app, "receipt").await;
    app.claim_and_settle(provider_call_event(accepted_outcome)).await;
    let response = post_action(&app, &delivery_id, "send-again", "s1", json!({"after_send": 1})).await;
    assert_eq!((response.status.as_u16(), &response.json()["send"]), (200, &json!(2)));
    app.claim_and_settle(provider_call_event(accepted_outcome)).await;
    let response = post_action(&app, &delivery_id, "send-again", "s2", json!({"after_send": 1})).await;
    assert_eq!(response.problem(), (409, "send_moved".into()));
    assert!(response.json()["detail"].as_str().unwrap().contains("send 2"));
    for invalid_body in
        [json!({}), json!({"after_send": 0}), json!({"after_send": "1"}), json!({"after_send": 1, "x": 2})]
    {
        assert_eq!(
            post_action(&app, &delivery_id, "send-again", "s3", invalid_body).await.problem(),
            (422, "invalid".into())
        );
    }
    let url = format!("/v1/deliveries/{delivery_id}/send-again");
    let keyless_response = app.request(Method::POST, &url).json(&json!({"after_send": 2})).send().await;
    assert_eq!(keyless_response.problem(), (400, "missing_idempotency_key".into()));
}

/// Returns a server whose store can fail over, and one whose store plays the old primary.
async fn apps_for_failover() -> (TestApp, Arc<FailingStore>, TestApp) {
    let store = FailingStore::new();
    let options =
        TestAppOptions { deliveries: Some(store.clone()), loss_gate: store.loss_gate(), ..TestAppOptions::default() };
    let app = TestApp::with_options(options).await;
    store.set_inner(app.store.clone());
    (app, store, TestApp::new().await)
}

#[tokio::test]
async fn a_request_that_only_the_old_primary_has_is_not_acknowledged() {
    let (app, store, old_app) = apps_for_failover().await;
    let mut body = email_request("receipt");
    body["expires_at"] = json!(rfc3339(app.clock.now().plus(DAY)));
    assert_eq!(old_app.send("k", &body).await.status, 202);
    // A request that is no longer valid is looked up by a read.
    app.clock.advance(2 * DAY);
    store.read_once_from(old_app.store.clone());
    assert_eq!(app.send("k", &body).await.problem(), (503, "store_unavailable".into()));
    assert_eq!(app.send("k", &body).await.status, 422);
}

#[tokio::test]
async fn a_cancellation_that_only_the_old_primary_has_is_not_acknowledged() {
    let (app, store, old_app) = apps_for_failover().await;
    let (id, _) = send_email(&app, "receipt").await;
    assert_eq!(send_email(&old_app, "receipt").await.0, id);
    let path = format!("/v1/notifications/{id}/cancel");
    let cancel = async |app: &TestApp| app.request(Method::POST, &path).json(&json!({})).send().await;
    assert_eq!(cancel(&old_app).await.status, 200);
    store.read_once_from(old_app.store.clone());
    assert_eq!(cancel(&app).await.problem(), (503, "store_unavailable".into()));
    assert_eq!(cancel(&app).await.status, 200);
    assert_eq!(get_first_delivery(&app, &id).await["state"], "cancelled");
}

/// A duplicate is detected by a read, which may see data that is not yet on disk. Its response therefore waits for
/// durability, like the original request's response.
#[tokio::test]
async fn a_duplicate_is_not_acknowledged_before_the_original_is_durable() {
    let failing_store = FailingStore::new();
    let app =
        TestApp::with_options(TestAppOptions { deliveries: Some(failing_store.clone()), ..TestAppOptions::default() })
            .await;
    failing_store.set_inner(app.store.clone());
    let mut body = email_request("receipt");
    body["expires_at"] = json!(rfc3339(app.clock.now().plus(DAY)));
    let first_response = app.send("k", &body).await;
    let delivery_id = first_response.json()["deliveries"][0]["id"].as_str().unwrap().to_owned();
    app.claim_and_settle(provider_call_event(refused_outcome)).await;
    let redrive = || post_action(&app, &delivery_id, "redrive", "press", json!({"after_send": 1}));
    assert_eq!(redrive().await.status, 200);
    // The lookup succeeds, but the durability check fails.
    failing_store.fail_after(1);
    assert_eq!(redrive().await.problem(), (503, "store_unavailable".into()));
    failing_store.stop_failing();
    let duplicate_response = redrive().await;
    assert_eq!((duplicate_response.status.as_u16(), duplicate_response.is_replayed()), (200, true));

    app.clock.advance(2 * DAY);
    failing_store.fail_after(1);
    assert_eq!(app.send("k", &body).await.problem(), (503, "store_unavailable".into()));
    failing_store.stop_failing();
    let duplicate_response = app.send("k", &body).await;
    assert_eq!(
        (duplicate_response.status, duplicate_response.is_replayed(), &duplicate_response.text),
        (first_response.status, true, &first_response.text)
    );
}

#[tokio::test]
async fn purged_content_is_not_sent_again() {
    let app = TestApp::new().await;
    let (notification_id, delivery_id) = send_email(&app, "receipt").await;
    app.claim_and_settle(provider_call_event(accepted_outcome)).await;
    app.clock.advance(4 * DAY);
    let purge_request = PurgeRequest { now: app.clock.now(), record_retention: 15 * DAY, limit: 100 };
    assert_eq!(app.store.purge(purge_request).await.unwrap().contents, 1);
    let response = post_action(&app, &delivery_id, "send-again", "s1", json!({"after_send": 1})).await;
    assert_eq!(response.problem(), (409, "content_purged".into()));
    assert_eq!(get_first_delivery(&app, &notification_id).await["send"], 1);
}

#[tokio::test]
async fn an_unknown_delivery_is_resolved_manually() {
    let app = TestApp::new().await;
    let (notification_id, delivery_id) = send_email(&app, "marketing").await;
    let response = post_action(&app, &delivery_id, "resolve", "x", json!({"to": "delivered"})).await;
    assert_eq!(response.problem(), (409, "not_in_this_state".into()));
    app.claim_and_settle(provider_call_event(unknown_outcome)).await;
    let unknown_delivery = get_first_delivery(&app, &notification_id).await;
    assert_eq!((&unknown_delivery["state"], &unknown_delivery["may_have_arrived"]), (&json!("unknown"), &json!(true)));
    assert_eq!(post_action(&app, &delivery_id, "resolve", "x", json!({"to": "maybe"})).await.error_pointers(), ["/to"]);
    let response =
        post_action(&app, &delivery_id, "resolve", "x", json!({"to": "delivered", "why": "She called."})).await;
    assert_eq!((response.status.as_u16(), &response.json()["state"]), (200, &json!("delivered")));
    assert!(
        post_action(&app, &delivery_id, "resolve", "x", json!({"to": "delivered", "why": "She called."}))
            .await
            .is_replayed()
    );
    let timeline = get_first_delivery(&app, &notification_id).await["timeline"].clone();
    assert!(timeline.as_array().unwrap().iter().any(|entry| entry["text"] == "She called."), "{timeline}");
}

#[tokio::test]
async fn reusing_a_key_for_a_different_action_is_rejected() {
    let app = TestApp::new().await;
    let (notification_id, delivery_id) = send_email(&app, "marketing").await;
    app.claim_and_settle(provider_call_event(unknown_outcome)).await;
    let resolve_body = json!({"to": "delivered"});
    assert_eq!(post_action(&app, &delivery_id, "resolve", "k1", resolve_body.clone()).await.status, 200);
    let resolved_delivery = get_first_delivery(&app, &notification_id).await;
    for (action_name, body, pointers) in [
        ("resolve", json!({"to": "failed"}), vec!["/to"]),
        ("resolve", json!({"to": "delivered", "why": "She called."}), vec!["/why"]),
        ("send-again", json!({"after_send": 1}), vec![""]),
        ("redrive", json!({"after_send": 1}), vec![""]),
    ] {
        let response = post_action(&app, &delivery_id, action_name, "k1", body).await;
        assert_eq!(response.problem(), (422, "key_reused".into()), "{action_name}");
        assert_eq!(
            (response.error_pointers(), response.is_replayed()),
            (pointers.iter().map(|&pointer| pointer.to_owned()).collect(), false)
        );
        assert!(
            response.json()["detail"].as_str().unwrap().contains("`resolve` request on this delivery"),
            "{}",
            response.text
        );
    }
    assert_eq!(get_first_delivery(&app, &notification_id).await, resolved_delivery);
    assert!(post_action(&app, &delivery_id, "resolve", "k1", resolve_body).await.is_replayed());
    // Under a new key the action succeeds. The same key with another `after_send` is a different request.
    assert_eq!(post_action(&app, &delivery_id, "send-again", "k2", json!({"after_send": 1})).await.json()["send"], 2);
    let response = post_action(&app, &delivery_id, "send-again", "k2", json!({"after_send": 2})).await;
    assert_eq!(
        (response.problem(), response.error_pointers()),
        ((422, "key_reused".into()), vec!["/after_send".into()])
    );
    let duplicate_response = post_action(&app, &delivery_id, "send-again", "k2", json!({"after_send": 1})).await;
    assert_eq!((duplicate_response.is_replayed(), &duplicate_response.json()["send"]), (true, &json!(2)));
    let is_mismatch =
        |event: &&TelemetryEvent| matches!(event, TelemetryEvent::FingerprintMismatch { hop: EntryPoint::Action, .. });
    assert_eq!(app.telemetry_events().iter().filter(is_mismatch).count(), 5);
}

#[tokio::test]
async fn cancel_lists_cancelled_in_flight_and_ended_deliveries() {
    let app = TestApp::new().await;
    let mut body = email_request("receipt");
    body["content"]["cc"] = json!(["bob@example.com", "eve@example.com"]);
    let response = app.send("k", &body).await.json();
    let id = response["id"].as_str().unwrap();
    let accepted_delivery = app.claim_and_settle(provider_call_event(accepted_outcome)).await;
    let lanes = vec![(Lane::new(OUTBOX_PROVIDER, Priority::Normal), 1)];
    let claim_request = ClaimRequest { worker: "w2".into(), nonce: 1, lanes, is_isolated: false };
    let claim = app.store.claim(claim_request).await.unwrap().claims.pop().unwrap();
    let path = format!("/v1/notifications/{id}/cancel");
    let response = app.request(Method::POST, &path).json(&json!({"why": "Wrong order"})).send().await;
    assert_eq!(response.status, 200, "{}", response.text);
    let body = response.json();
    assert_eq!(body["ended"], json!([accepted_delivery.id.to_string()]));
    assert_eq!(body["in_flight"], json!([claim.delivery.id.to_string()]));
    assert_eq!(body["cancelled"].as_array().unwrap().len(), 1);
    let events = app.telemetry_events();
    let is_ended_event = |event: &&TelemetryEvent| {
        matches!(event, TelemetryEvent::Transitioned { telemetry: StepTelemetry::Ended { .. }, .. })
    };
    assert_eq!(events.iter().filter(is_ended_event).count(), 1);
    // A duplicate request, even without a body, reports the same deliveries as cancelled.
    let duplicate_response = app.request(Method::POST, &path).send().await;
    assert_eq!(
        (duplicate_response.status.as_u16(), &duplicate_response.json()["cancelled"]),
        (200, &body["cancelled"])
    );
    let reasons = body["notification"]["deliveries"].to_string();
    assert!(reasons.contains("Cancelled: Wrong order."), "{reasons}");
    let other_tenant_key = app.create_api_key("other", "live", "main", ALL_PERMISSIONS).await;
    let foreign_response =
        app.client.post(format!("http://{}{path}", app.addr)).bearer_auth(other_tenant_key).send().await.unwrap();
    assert_eq!(foreign_response.status(), 404);
    assert_eq!(app.request(Method::POST, &path).json(&json!({"why": ""})).send().await.error_pointers(), ["/why"]);
}

#[tokio::test]
async fn cancellation_by_filter_supports_a_dry_run_and_is_idempotent() {
    let app = TestApp::new().await;
    for index in 0..5 {
        let mut body = email_request("receipt");
        body["group"] = json!(if index < 3 { "launch" } else { "other" });
        assert_eq!(app.send(&format!("k{index}"), &body).await.status, 202);
    }
    let cancel = |body: Value| app.request(Method::POST, "/v1/cancellations").json(&body).send();
    for (invalid_body, pointer) in [
        (json!({}), "/filter"),
        (json!({"filter": {}}), "/filter"),
        (json!({"filter": {"colour": "red"}}), "/filter/colour"),
        (json!({"filter": {"group": "launch"}, "dry_run": "yes"}), "/dry_run"),
        (json!({"filter": {"group": "launch"}}), "/why"),
        (json!({"filter": {"group": "launch"}, "why": ""}), "/why"),
    ] {
        let pointers = cancel(invalid_body).await.error_pointers();
        assert!(pointers.contains(&pointer.to_owned()), "{pointers:?}");
    }
    let dry_run = cancel(json!({"filter": {"group": "launch"}, "dry_run": true})).await.json();
    let ids = dry_run["ids"].as_array().unwrap();
    assert!(ids.iter().all(|id| id.as_str().unwrap().starts_with("ntf_")), "{dry_run}");
    let expected = json!({"dry_run": true, "notifications": 3, "ids": ids, "cancelled": 3,
        "cancelled_before": 0, "in_flight": 0, "ended": 0, "dead_letters": 0, "out": 0,
        "corrected_run": dry_run["corrected_run"], "has_more": false});
    assert_eq!(dry_run["corrected_run"]["code"], "needs_new_keys");
    assert_eq!(dry_run, expected);
    assert_eq!(app.get("/v1/notifications?state=cancelled").await.json()["data"], json!([]));
    let cancellation = cancel(json!({"filter": {"group": "launch"}, "why": "Called off"})).await.json();
    assert_eq!(
        (&cancellation["dry_run"], &cancellation["cancelled"], &cancellation["ids"]),
        (&json!(false), &json!(3), &dry_run["ids"])
    );
    let cancelled_page = app.get("/v1/notifications?state=cancelled").await.json();
    assert_eq!(cancelled_page["data"].as_array().unwrap().len(), 3);
    assert_eq!(app.get("/v1/notifications?state=queued").await.json()["data"].as_array().unwrap().len(), 2);
    let repeated_cancellation = cancel(json!({"filter": {"group": "launch"}, "why": "Once more"})).await.json();
    assert_eq!(
        (&repeated_cancellation["cancelled"], &repeated_cancellation["cancelled_before"]),
        (&json!(3), &json!(3))
    );
}
