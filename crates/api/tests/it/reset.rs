//! What a reset leaves in the store, where the API can no longer see it.

use belfry_core::generation::Generations;
use belfry_core::ports::deliveries::Owner;
use belfry_domain::ChannelKind;
use belfry_test_support::policy::policy;
use belfry_workflows::worker::run_until_idle;
use reqwest::Method;
use serde_json::json;

use crate::test_app::{ALL_PERMISSIONS, TestApp, TestAppOptions};

#[tokio::test]
async fn a_reset_is_audited_and_deletes_the_earlier_generation() {
    let mut app = TestApp::with_options(TestAppOptions { dashboard: true, ..TestAppOptions::default() }).await;
    app.api_key = app.create_api_key("acme", "test", "main", ALL_PERMISSIONS).await;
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
    run_until_idle(&app.workflows).await.unwrap();
    read_all().await.iter().zip(&empty).for_each(|(filled, empty)| assert_ne!(filled, empty));

    assert_eq!(app.request(Method::POST, "/v1/test/reset").send().await.status, 204);
    assert!(app.audit_entries().await.concat().contains("POST /v1/test/reset in acme/test"));
    let owner = Owner { tenant: "acme".into(), environment: "test".into() };
    let vault = &app.intake.deps().vault;
    let environment = owner.current(vault).await.unwrap().environment;
    assert!(environment != "test" && !policy().may_send(ChannelKind::Email, &environment, "ann@example.com"));
    // Go back to the first generation.
    vault.remove(Generations::key(&owner)).await.unwrap();
    assert_eq!(read_all().await, empty);
}
