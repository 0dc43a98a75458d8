//! Creating a broadcast from a dashboard session, and counting the rows that a pause holds.

use std::sync::Arc;
use std::time::Duration;

use belfry_admin::users::Role;
use belfry_core::ports::api_keys::{ApiKey, ApiKeyStore as _};
use belfry_core::ports::clock::Clock as _;
use belfry_request::instant;
use reqwest::Method;
use serde_json::{Value, json};

use crate::broadcasts::{CSV, audience_csv, broadcast_request, start_fan_out, wait_for_state};
use crate::test_app::{ALL_PERMISSIONS, api_key_record};
use crate::test_dashboard::{User, dashboard_app};
use crate::workflow_authoring::Author;

/// Creates a broadcast with an uploaded audience, and returns its id.
pub async fn create_with_audience(operator: &User<'_>, row_count: u32) -> String {
    let create_request = operator.request(Method::POST, "/v1/broadcasts").idempotency_key("sale");
    let response = create_request.json(&broadcast_request()).send().await;
    assert_eq!(response.status, 201, "{}", response.text);
    let id = response.json()["id"].as_str().unwrap().to_owned();
    let mut upload_request =
        operator.request(Method::PUT, &format!("/v1/broadcasts/{id}/audience")).header("content-type", CSV);
    upload_request.builder = upload_request.builder.body(audience_csv(row_count));
    let response = upload_request.send().await;
    assert_eq!(response.json()["broadcast"]["rows"], row_count, "{}", response.text);
    id
}

#[tokio::test]
async fn a_masked_sample_greets_a_sample_name_and_masks_other_values() {
    let app = dashboard_app().await;
    Author::new(&app, "live").await.publish_note("Hello {{ first_name }} in {{ city }}").await;
    let manager = app.sign_in(Role::Manager).await;
    let request = json!({"name": "news", "notification": {"class": "marketing", "template": "note"}});
    let created = manager.request(Method::POST, "/v1/broadcasts").idempotency_key("news").json(&request).send().await;
    let id = created.json()["id"].as_str().unwrap().to_owned();
    let mut upload = manager.request(Method::PUT, &format!("/v1/broadcasts/{id}/audience")).header("content-type", CSV);
    upload.builder = upload.builder.body("email,first_name,city\nh@example.com,Hanna,Lund\ni@example.com,Ivar,Ystad\n");
    assert_eq!(upload.send().await.json()["broadcast"]["rows"], 2);
    let sample = manager.post(&format!("/admin/api/broadcasts/{id}/sample"), json!({})).await.to_string();
    assert!(sample.contains("Hello Alex in L…") && sample.contains("Hello Dana in Y…"), "{sample}");
    assert!(!sample.contains("Hanna") && !sample.contains("Ivar"), "{sample}");
}

#[tokio::test]
async fn an_operator_uploads_previews_and_starts_a_broadcast_and_each_step_is_audited() {
    let app = dashboard_app().await;
    let (support, operator) = (app.sign_in(Role::Support).await, app.sign_in(Role::Operator).await);
    assert_eq!(support.post_status("/v1/broadcasts", broadcast_request()).await, 403);
    // The file is larger than the bodies that are buffered for the audit log.
    let id = create_with_audience(&operator, 2_500).await;
    let sample = operator.post(&format!("/admin/api/broadcasts/{id}/sample"), json!({})).await["data"].take();
    assert_eq!((sample.as_array().unwrap().len(), &sample[0]["line"]), (3, &json!(2)));
    assert_eq!(sample[0]["message"]["subject"], "Sale");
    assert_eq!(app.get("/v1/notifications").await.json()["data"], json!([]));
    assert_eq!(operator.post(&format!("/v1/broadcasts/{id}/start"), json!({})).await["state"], "running");
    assert_eq!(support.get(&format!("/v1/broadcasts/{id}")).await["progress"]["left"], 2_500);
    let audit_log = app.audit_entries().await.join("\n");
    for action in ["POST /v1/broadcasts in acme/live name=\"spring sale\"", "/audience in", "/sample in", "/start in"] {
        assert!(audit_log.contains(action), "{action}: {audit_log}");
    }
    assert!(!audit_log.contains("customer") && !audit_log.contains("Everything must go"), "{audit_log}");
}

#[tokio::test]
async fn a_pause_counts_and_names_a_broadcasts_unsent_rows() {
    let app = dashboard_app().await;
    let operator = app.sign_in(Role::Operator).await;
    let id = create_with_audience(&operator, 420).await;
    assert_eq!(operator.post(&format!("/v1/broadcasts/{id}/preview"), json!({})).await["sendable"], 420);
    let group_pause = json!({"what": "group", "name": id, "tenant": "acme"});
    let preview_pause = async |pause: &Value| operator.post("/admin/api/would-hold", pause.clone()).await;
    assert_eq!(preview_pause(&group_pause).await["total"], 0, "the broadcast has not been started");
    operator.post(&format!("/v1/broadcasts/{id}/start"), json!({})).await;
    for (pause, expected_total) in [
        (json!({"what": "all"}), 420),
        (json!({"what": "class", "name": "marketing"}), 420),
        (json!({"what": "channel", "name": "email"}), 420),
        (json!({"what": "channel", "name": "sms"}), 0),
        (json!({"what": "class", "name": "receipt"}), 0),
        (json!({"what": "all", "tenant": "other"}), 0),
    ] {
        assert_eq!(preview_pause(&pause).await["total"], expected_total, "{pause}");
    }
    let preview = preview_pause(&group_pause).await;
    assert_eq!(
        preview["broadcasts"],
        json!([{"id": id, "name": "spring sale", "state": "running", "unsent_rows": 420}])
    );
    let pause = operator.post("/v1/pauses", group_pause.clone()).await;
    let pauses = app.sign_in(Role::Viewer).await.get("/admin/api/pauses").await;
    assert_eq!((&pauses["data"][0]["id"], &pauses["data"][0]["unsent_rows"]), (&pause["id"], &json!(420)));
    assert_eq!(pauses["names"][&id], "spring sale");
    assert_eq!(pauses["names"][pause["by"].as_str().unwrap()], "operator");
}

#[tokio::test]
async fn api_keys_are_shown_by_name() {
    let app = dashboard_app().await;
    let key =
        ApiKey { name: Some("Checkout".into()), ..api_key_record("a key", "acme", "live", "main", ALL_PERMISSIONS) };
    app.store.create(key.clone()).await.unwrap();
    let request = json!({"ids": [key.id, "key_000000000000", "launch"]});
    let names = app.sign_in(Role::Viewer).await.post("/admin/api/names", request).await["names"].take();
    assert_eq!((names.as_object().unwrap().len(), &names[&key.id]), (1, &json!("Checkout")));
}

#[tokio::test]
async fn a_broadcast_is_moved_until_it_begins_and_still_shows_its_message_afterwards() {
    let app = dashboard_app().await;
    let manager = app.sign_in(Role::Manager).await;
    let id = create_with_audience(&manager, 4).await;
    let path = format!("/v1/broadcasts/{id}");
    let admin_path = |command: &str| format!("/admin/api/broadcasts/{id}/{command}");
    let in_minutes = |minutes: u64| instant::rfc3339(app.clock.now().plus(Duration::from_secs(minutes * 60)));
    let move_to = async |time: &str| manager.post_status(&admin_path("time"), json!({"starts_at": time})).await;
    assert_eq!(move_to(&in_minutes(60)).await, 200);
    manager.post(&format!("{path}/start"), json!({})).await;
    let new_time = in_minutes(5);
    assert_eq!(move_to(&new_time).await, 200);
    assert_eq!(move_to("2001-01-01T00:00:00Z").await, 422);
    assert_eq!(move_to(&in_minutes(91 * 24 * 60)).await, 422);
    let support = app.sign_in(Role::Support).await;
    assert_eq!(support.post_status(&admin_path("time"), json!({"starts_at": new_time})).await, 403);
    assert_eq!(manager.get(&path).await["starts_at"], new_time);

    app.clock.advance(Duration::from_secs(5 * 60));
    let tasks = Arc::default();
    let _supervisor = start_fan_out(&app, &tasks);
    assert_eq!(wait_for_state(&app, &path, "done").await["progress"]["accepted"], 4);
    assert_eq!(move_to(&in_minutes(60)).await, 409);
    assert_eq!(manager.get(&admin_path("setup")).await, json!({"request": broadcast_request(), "recipients": null}));
    let message = manager.get(&admin_path("message")).await["data"][0]["message"].take();
    assert_eq!((&message["subject"], &message["to"][0]["email"]), (&json!("Sale"), &json!("c…@example.com")));
}
