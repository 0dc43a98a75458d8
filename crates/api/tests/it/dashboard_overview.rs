//! The overview's time series and first-steps checklist.

use std::time::Duration;

use belfry_admin::users::Role;
use belfry_core::observe::outcomes::{MAX_TEMPLATE_LOOKUPS, OutcomeCounter};
use belfry_core::ports::clock::Clock as _;
use belfry_core::ports::deliveries::{DeliveryStore as _, Owner};
use belfry_domain::delivery::StateName;
use belfry_domain::notification::NotificationRecord;
use belfry_domain::step::StepTelemetry;
use reqwest::Method;
use serde_json::{Value, json};

use crate::test_app::TestApp;
use crate::test_dashboard::dashboard_app;

async fn send_and_read_record(app: &TestApp, key: &str, mut request: Value) -> NotificationRecord {
    request["class"] = "receipt".into();
    request["to"] = json!({"email": "ann@example.com"});
    let id = app.send(key, &request).await.json()["id"].as_str().unwrap().parse().unwrap();
    app.store.read(&Owner { tenant: "acme".into(), environment: "live".into() }, id).await.unwrap().unwrap()
}

#[tokio::test]
async fn receipts_are_counted_by_template_and_estimated_beyond_the_lookup_limit() {
    let app = dashboard_app().await;
    let templated_record =
        send_and_read_record(&app, "a", json!({"template": "order_shipped", "data": {"order": 7}})).await;
    let inline_record = send_and_read_record(&app, "b", json!({"content": {"subject": "s", "text": "t"}})).await;
    let counter = OutcomeCounter::default();
    let record_final_state = |record: &NotificationRecord, state| {
        counter.record_transition(&record.deliveries[0], &StepTelemetry::Ended { state, since_accept: Duration::ZERO });
    };
    counter.record_sent(
        &templated_record.deliveries[0],
        &templated_record.notification,
        app.clock.now().plus(Duration::from_millis(70)),
    );
    record_final_state(&inline_record, StateName::Bounced);
    for _ in 0..MAX_TEMPLATE_LOOKUPS {
        [&templated_record, &templated_record, &templated_record, &inline_record]
            .into_iter()
            .for_each(|record| record_final_state(record, StateName::Delivered));
    }
    app.admin().add_outcomes(counter.take()).await.unwrap();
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
        assert_eq!(totals("channels"), json!([["email", 1, 800, 1]]), "{range}");
        assert_eq!(totals("providers"), json!([["outbox", 1, 800, 1]]), "{range}");
        assert_eq!(totals("templates"), json!([["order_shipped", 1, 600, 0], ["(none)", 0, 200, 1]]), "{range}");
    }
    assert_eq!(viewer.request(Method::GET, "/admin/api/outcomes/2y").send().await.status, 404);
}

#[tokio::test]
async fn the_first_steps_checklist_tracks_completed_steps() {
    let app = dashboard_app().await;
    let admin = app.sign_in(Role::Admin).await;
    let mut expected = json!({"notification": false, "provider": false, "api_key": true, "template": false,
        "brand": false, "teammate": false});
    assert_eq!(admin.get("/admin/api/first-steps").await, expected);
    send_and_read_record(&app, "a", json!({"content": {"subject": "s", "text": "t"}})).await;
    app.sign_in(Role::Viewer).await;
    expected["notification"] = true.into();
    expected["teammate"] = true.into();
    assert_eq!(admin.get("/admin/api/first-steps").await, expected);
    assert_eq!(
        admin.get("/admin/api/choices").await["classes"],
        json!(["code", "marketing", "receipt", "transactional"])
    );
}
