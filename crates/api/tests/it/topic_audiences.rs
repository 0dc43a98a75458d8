//! Topics and workflows in broadcasts, schedules, erasure and the preferences page.

use std::sync::Arc;
use std::time::Duration;

use belfry_core::ports::api_keys::KeyPermission;
use belfry_core::ports::clock::Clock as _;
use belfry_domain::UnixMs;
use belfry_domain::workflow::TriggerId;
use belfry_service::schedules::worker::run_due_schedules;
use reqwest::Method;
use serde_json::{Value, json};

use crate::broadcasts::{broadcast_action, broadcast_request, create_broadcast, start_fan_out, upload, wait_for_state};
use crate::recipient_pages::visit;
use crate::schedule_runs::scheduler_deps;
use crate::schedules::{app_at_full_minute, get_schedule, put_schedule, save_schedule};
use crate::test_app::*;

async fn request_expecting_success(app: &TestApp, method: Method, path: &str, body: &Value) -> Value {
    let response = app.request(method, path).json(body).send().await;
    assert!(response.status.is_success(), "{}", response.text);
    response.json()
}

async fn subscribe(app: &TestApp, recipients: &[&str]) {
    request_expecting_success(app, Method::POST, "/v1/topics/doc-7/subscribers", &json!({"add": recipients})).await;
}

async fn define_workflow(app: &TestApp) {
    let steps = json!([{"name": "in_app", "send": {"channels": ["inbox"], "template": "welcome"}}]);
    request_expecting_success(
        app,
        Method::PUT,
        "/v1/workflows/weekly",
        &json!({"class": "transactional", "steps": steps}),
    )
    .await;
}

fn workflow_schedule() -> Value {
    let trigger = json!({"to": {"recipients": ["ann"]}, "data": {"title": "Plan"}});
    json!({"cron": "* * * * *", "time_zone": "UTC", "workflow": "weekly", "trigger": trigger})
}

#[tokio::test]
async fn a_broadcast_leaves_out_those_who_have_muted_the_topic_unless_it_is_required() {
    let app = TestApp::new().await;
    let path = create_broadcast(&app, "k", &broadcast_request()).await;
    let selection = r#"{"recipients": {"topic": "doc-7"}}"#;
    assert_eq!(upload(&app, &path, "application/json", selection).await.error_pointers(), ["/recipients/topic"]);
    subscribe(&app, &["ann", "bob", "cat"]).await;
    app.request(Method::PUT, "/v1/recipients/bob/topics/doc-7/mute").send().await;
    let response = upload(&app, &path, "application/json", selection).await;
    assert_eq!(response.json()["broadcast"]["rows"], 2, "{}", response.text);

    let mut required = broadcast_request();
    required["notification"]["class"] = "code".into();
    let path = create_broadcast(&app, "required", &required).await;
    assert_eq!(upload(&app, &path, "application/json", selection).await.json()["broadcast"]["rows"], 3);
}

#[tokio::test]
async fn a_broadcast_to_a_workspaces_topic_honours_its_opt_outs() {
    let mut app = TestApp::new().await;
    app.api_key = app.create_api_key("acme", "live", "main", &KeyPermission::ALL).await;
    for (path, body) in [
        ("/v1/brands/shop", json!({"name": "Shop", "workspace": true})),
        ("/v1/brands/rival", json!({"name": "Rival"})),
        ("/v1/topics/doc-7", json!({"brand": "shop"})),
        ("/v1/recipients/ann", json!({"email": "ann@example.com"})),
        ("/v1/recipients/bob", json!({"email": "bob@example.com"})),
        ("/v1/preferences/bob?brand=shop", json!({"every": {"email": false}})),
    ] {
        request_expecting_success(&app, Method::PUT, path, &body).await;
    }
    subscribe(&app, &["ann", "bob"]).await;
    let selection = r#"{"recipients": {"topic": "doc-7"}}"#;

    let mut as_rival = broadcast_request();
    as_rival["notification"]["brand"] = "rival".into();
    let path = create_broadcast(&app, "rival", &as_rival).await;
    assert_eq!(upload(&app, &path, "application/json", selection).await.error_pointers(), ["/recipients/topic"]);

    let path = create_broadcast(&app, "k", &broadcast_request()).await;
    let preview_path = format!("{path}/preview");
    for (audience, suppressed_count) in [(selection, 1), (r#"{"recipients": {}}"#, 0), (selection, 1)] {
        assert_eq!(upload(&app, &path, "application/json", audience).await.status, 200);
        let preview = request_expecting_success(&app, Method::POST, &preview_path, &json!({})).await;
        assert_eq!(preview["suppressed"], suppressed_count, "{audience}");
    }
    let tasks = Arc::default();
    let _fan_out = start_fan_out(&app, &tasks);
    broadcast_action(&app, &path, "start").await;
    assert_eq!(wait_for_state(&app, &path, "done").await["progress"]["suppressed"], 1);
    assert_eq!(app.get("/v1/notifications?brand=shop").await.json()["data"].as_array().unwrap().len(), 2);
}

#[tokio::test]
async fn each_slot_of_a_schedule_is_one_trigger_for_its_topic_or_workflow() {
    let mut app = app_at_full_minute().await;
    app.api_key = app.create_api_key("acme", "live", "main", &KeyPermission::ALL).await;
    assert_eq!(put_schedule(&app, "flow", &workflow_schedule()).await.error_pointers(), ["/workflow"]);
    define_workflow(&app).await;
    save_schedule(&app, "flow", &workflow_schedule()).await;
    let notification = json!({"class": "receipt", "content": {"subject": "S", "text": "T"}});
    let topic_schedule =
        json!({"cron": "* * * * *", "time_zone": "UTC", "topic": "doc-7", "notification": notification});
    assert_eq!(save_schedule(&app, "topic", &topic_schedule).await["notification"]["topic"], "doc-7");
    let slot = UnixMs(app.clock.now().0 + 60_000);
    app.clock.advance(Duration::from_secs(60));
    run_due_schedules(&scheduler_deps(&app)).await.unwrap();
    for name in ["flow", "topic"] {
        let id = TriggerId::from_schedule_slot("acme", "live", name, slot).to_string();
        assert_eq!(get_schedule(&app, name).await["last_run"]["trigger"], id);
        assert_eq!(app.get(&format!("/v1/triggers/{id}")).await.status, 200);
    }

    let export = request_expecting_success(&app, Method::POST, "/v1/exports", &json!({"recipient": "ann"})).await;
    assert_eq!(export["triggers"][0]["data"], json!({"title": "Plan"}));
    while request_expecting_success(&app, Method::POST, "/v1/erasures", &json!({"recipient": "ann"})).await["done"]
        != true
    {}
    assert_eq!(app.get("/v1/schedules/flow").await.status, 404);
    assert_eq!(app.get("/v1/schedules/topic").await.status, 200);
}

#[tokio::test]
async fn a_recipient_mutes_and_unmutes_a_topic_on_their_page() {
    let app = TestApp::new().await;
    subscribe(&app, &["ann"]).await;
    let link = request_expecting_success(&app, Method::POST, "/v1/preferences/ann/link", &json!({})).await;
    let token = link["url"].as_str().unwrap().split_once("/u/").unwrap().1.split('/').next().unwrap().to_owned();
    let path = format!("/u/{token}/preferences");
    assert!(app.get(&path).await.text.contains(r#"name="mute" value="doc-7""#));
    for (form, status, is_muted) in
        [("mute=other", 400, false), ("mute=doc-7", 200, true), ("unmute=doc-7", 200, false)]
    {
        let page = visit(&app, Method::POST, &path, Some(form)).await;
        assert_eq!((page.status.as_u16(), page.text.contains(r#"name="unmute""#)), (status, is_muted), "{form}");
        let topics = app.get("/v1/recipients/ann/topics").await.json();
        assert_eq!(topics["data"], json!([{"topic": "doc-7", "subscribed": true, "muted": is_muted}]));
    }
}
