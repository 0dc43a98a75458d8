//! The overview's time series and first-steps checklist.

use std::time::Duration;

use belfry_admin::outcomes::OutcomeWriter;
use belfry_admin::users::Role;
use belfry_core::observe::outcome_counter::OutcomeTally;
use belfry_core::ports::clock::Clock as _;
use belfry_core::ports::deliveries::{DeliveryStore as _, Owner};
use belfry_domain::funnel::{Stage, Stages};
use belfry_domain::notification::NotificationRecord;
use belfry_domain::timeline::TimelineEvent;
use reqwest::Method;
use serde_json::{Value, json};

use crate::test_app::TestApp;
use crate::test_dashboard::dashboard_app;

pub async fn send_and_read_record(app: &TestApp, key: &str, mut request: Value) -> NotificationRecord {
    request["class"] = "receipt".into();
    request["to"] = json!({"email": "ann@example.com"});
    let id = app.send(key, &request).await.json()["id"].as_str().unwrap().parse().unwrap();
    app.store.read(&Owner { tenant: "acme".into(), environment: "live".into() }, id).await.unwrap().unwrap()
}

#[tokio::test]
async fn outcomes_are_reported_by_channel_provider_and_template() {
    let app = dashboard_app().await;
    // Start with a new minute, so that everything below is counted in it.
    app.clock.advance(Duration::from_millis(60_000 - app.clock.now().0.unsigned_abs() % 60_000));
    let mut templated_record =
        send_and_read_record(&app, "a", json!({"template": "order_shipped", "data": {"order": 7}})).await;
    let inline_record = send_and_read_record(&app, "b", json!({"content": {"subject": "s", "text": "t"}})).await;
    let now = app.clock.now();
    let delivery = &mut templated_record.deliveries[0];
    delivery
        .timeline
        .push(delivery.created_at.plus(Duration::from_millis(70)), TimelineEvent::LookedUp { found: true });
    let mut tally = OutcomeTally::default();
    tally.add(delivery, delivery.stages().with(Stage::Delivered), &templated_record.notification);
    tally.add(&inline_record.deliveries[0], Stages::default().with(Stage::Bounced), &inline_record.notification);
    let mut writer = OutcomeWriter::new(1);
    for (at, counts) in &tally.counts["acme"]["live"] {
        writer.add(&Owner::from_notification(&inline_record.notification), *at, counts, now);
    }
    writer.flush(&app.admin().deps.vault, now, Duration::ZERO).await;
    app.clock.advance(Duration::from_secs(60));
    let viewer = app.sign_in(Role::Viewer).await;
    let report = viewer.get("/admin/api/outcomes/1h").await;
    assert_eq!((&report["all"]["sent"][58], &report["all"]["sent"][59]), (&json!(1), &json!(0)));
    assert_eq!((&report["all"]["p50_ms"][58], &report["all"]["p50_ms"][59]), (&json!(75), &Value::Null));
    for range in ["1h", "24h", "7d", "30d", "90d"] {
        let report = viewer.get(&format!("/admin/api/outcomes/{range}")).await;
        let totals = |dimension: &str| {
            Value::from_iter(report[dimension].as_array().unwrap().iter().map(|series| {
                json!([
                    series["name"],
                    series["totals"]["sent"],
                    series["totals"]["delivered"],
                    series["totals"]["bounced"]
                ])
            }))
        };
        assert_eq!(totals("channels"), json!([["email", 1, 1, 1]]), "{range}");
        assert_eq!(totals("providers"), json!([["outbox", 1, 1, 1]]), "{range}");
        assert_eq!(totals("templates"), json!([["order_shipped", 1, 1, 0], ["(none)", 0, 0, 1]]), "{range}");
    }
    assert_eq!(viewer.request(Method::GET, "/admin/api/outcomes/2y").send().await.status, 404);
}

#[tokio::test]
async fn the_first_steps_checklist_tracks_completed_steps() {
    let app = dashboard_app().await;
    let admin = app.sign_in(Role::Admin).await;
    let mut expected = json!({"notification": false, "api_call": false, "provider": false, "inbox": false,
        "api_key": true, "template": false, "brand": false, "teammate": false});
    assert_eq!(admin.get("/admin/api/first-steps").await, expected);
    send_and_read_record(&app, "a", json!({"content": {"subject": "s", "text": "t"}})).await;
    app.sign_in(Role::Viewer).await;
    expected["notification"] = true.into();
    expected["api_call"] = true.into();
    expected["teammate"] = true.into();
    assert_eq!(admin.get("/admin/api/first-steps").await, expected);
    assert_eq!(
        admin.get("/admin/api/choices").await["classes"],
        json!(["code", "marketing", "receipt", "transactional"])
    );
}

#[tokio::test]
async fn a_trigger_counts_as_the_first_call_before_it_sends_but_not_if_a_dashboard_user_made_it() {
    let app = dashboard_app().await;
    let admin = app.sign_in(Role::Admin).await;
    let steps = json!([{"name": "wait", "delay": "1h"}, {"name": "mail", "send": {"template": "order_shipped"}}]);
    let definition = json!({"class": "receipt", "steps": steps});
    let response = admin.request(Method::PUT, "/v1/workflows/shipping").json(&definition).send().await;
    assert!(response.status.is_success(), "{}", response.text);
    let path = "/v1/workflows/shipping/trigger";
    let trigger = json!({"to": {"recipients": [{"id": "ann", "email": "ann@example.com"}]}, "data": {"order": 7}});
    let response = admin.request(Method::POST, path).idempotency_key("a").json(&trigger).send().await;
    assert_eq!(response.status, 202, "{}", response.text);
    assert_eq!(admin.get("/admin/api/first-steps").await["api_call"], false);

    app.clock.advance(Duration::from_secs(2));
    let response = app.request(Method::POST, path).idempotency_key("b").json(&trigger).send().await;
    assert_eq!(response.status, 202, "{}", response.text);
    let status = admin.get("/admin/api/first-steps").await;
    assert_eq!([&status["api_call"], &status["notification"]], [true, false]);
}
