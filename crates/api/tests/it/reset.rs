//! What a reset leaves in the store, where the API can no longer see it.

use belfry_core::generation::Generations;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::preferences::RecipientRef;
use belfry_domain::ChannelKind;
use belfry_test_support::policy::{policy, set_comment_frequency};
use belfry_workflows::worker::run_until_idle;
use reqwest::Method;
use serde_json::json;

use crate::broadcasts::{CSV, audience_csv, broadcast_action, broadcast_request, create_broadcast, upload};
use crate::test_app::{ALL_PERMISSIONS, TestApp, TestAppOptions};

async fn app_with_test_key() -> TestApp {
    let mut app = TestApp::with_options(TestAppOptions { dashboard: true, ..TestAppOptions::default() }).await;
    app.api_key = app.create_api_key("acme", "test", "main", ALL_PERMISSIONS).await;
    app
}

fn owner() -> Owner {
    Owner { tenant: "acme".into(), environment: "test".into() }
}

async fn reset(app: &TestApp) {
    assert_eq!(app.request(Method::POST, "/v1/test/reset").send().await.status, 204);
}

async fn return_to_first_generation(app: &TestApp) {
    app.services.platform.vault.remove(Generations::key(&owner())).await.unwrap();
}

#[tokio::test]
async fn a_reset_is_audited_and_deletes_the_earlier_generation() {
    let app = app_with_test_key().await;
    let message = json!({"class": "receipt", "content": {"subject": "s", "text": "t"}});
    let mut scheduled = message.clone();
    scheduled["to"] = json!({"recipient": "ann"});
    let writes = [
        (Method::PUT, "/v1/recipients/ann", json!({"email": "ann@example.com"})),
        (Method::PUT, "/v1/recipients/cat", json!({"email": "cat@example.com"})),
        (Method::PUT, "/v1/preferences/bob", json!({"every": {"sms": false}})),
        (Method::PUT, "/v1/topics/doc", json!({"title": "Plan"})),
        (
            Method::PUT,
            "/v1/schedules/daily",
            json!({"cron": "0 8 * * *", "time_zone": "UTC", "notification": scheduled}),
        ),
        (Method::POST, "/v1/topics/doc/subscribers", json!({"add": ["ann", "bob"]})),
        (Method::POST, "/v1/suppressions", json!({"channel": "email", "address": "dan@example.com"})),
        (Method::POST, "/v1/topics/doc/notifications", message),
    ];
    let read_all = async || {
        let mut responses = Vec::new();
        let lists = ["/v1/notifications", "/v1/workflows/@topic/triggers", "/v1/recipients/ann/runs"];
        for path in writes[..7].iter().map(|(_, path, _)| *path).chain(lists) {
            responses.push(app.get(path).await.text);
        }
        responses
    };
    let empty = read_all().await;
    for (method, path, body) in &writes {
        app.request(method.clone(), path).idempotency_key("k").json(body).send().await;
    }
    run_until_idle(&app.workflows.worker).await.unwrap();
    read_all().await.iter().zip(&empty).for_each(|(filled, empty)| assert_ne!(filled, empty));

    reset(&app).await;
    assert!(app.audit_entries().await.concat().contains("POST /v1/test/reset in acme/test"));
    let environment = owner().current(&app.services.platform.vault).await.unwrap().environment;
    assert!(environment != "test" && !policy().may_send(ChannelKind::Email, &environment, "ann@example.com"));
    return_to_first_generation(&app).await;
    assert_eq!(read_all().await, empty);
}

#[tokio::test]
async fn a_reset_or_a_later_erasure_deletes_the_settings_of_ids_without_a_profile() {
    let app = app_with_test_key().await;
    let opt_out = async |id: &str| {
        let request = app.request(Method::PUT, &format!("/v1/preferences/{id}"));
        assert_eq!(request.json(&json!({"every": {"sms": false}})).send().await.status, 201);
    };
    let erase = async |id: &str| {
        let subject = json!({"recipient": id});
        while app.request(Method::POST, "/v1/erasures").json(&subject).send().await.json()["done"] == false {}
    };
    let list = owner().document_key("reset index", &[]);
    let index_size =
        async || app.services.platform.vault.documents.list_document_keys(list, None, 9).await.unwrap().len();
    // As version 0.2 stores them: without an index entry.
    set_comment_frequency(&*app.store, RecipientRef { owner: owner(), recipient: "early".into() }, "daily").await;
    opt_out("ann").await;
    opt_out("erased").await;
    erase("erased").await;
    assert_eq!(app.request(Method::PUT, "/v1/recipients/bob/topics/doc/mute").send().await.status, 204);
    assert_eq!(index_size().await, 3, "the erased id is replaced by the hash of its opt-outs");

    reset(&app).await;
    erase("early").await;
    return_to_first_generation(&app).await;
    for id in ["early", "ann", "erased"] {
        assert_eq!(app.get(&format!("/v1/preferences/{id}")).await.json().get("changed_at"), None, "{id}");
    }
    assert_eq!(app.get("/v1/recipients/bob/topics").await.json()["data"], json!([]));
    assert_eq!(index_size().await, 0);
}

#[tokio::test]
async fn a_reset_aborts_broadcasts() {
    let app = app_with_test_key().await;
    let path = create_broadcast(&app, "sale", &broadcast_request()).await;
    upload(&app, &path, CSV, &audience_csv(1)).await;
    assert_eq!(broadcast_action(&app, &path, "start").await.json()["state"], "running");
    reset(&app).await;
    assert_eq!(app.get(&path).await.status, 404);
    return_to_first_generation(&app).await;
    assert_eq!(app.get(&path).await.json()["state"], "aborted");
}
