//! What an admin can allow the support role.

use belfry_admin::users::Role;
use belfry_domain::Class;
use belfry_domain::admission::AdmissionRules;
use reqwest::Method;
use serde_json::{Value, json};

use crate::test_app::{TestApp, TestAppOptions};
use crate::test_dashboard::dashboard_app;

const PATH: &str = "/admin/api/support-access";

async fn message_path(app: &TestApp, class: &str) -> String {
    let request = json!({"class": class, "to": {"recipient": "ann"}, "channels": ["email"],
        "content": {"subject": "Hello", "text": "123456"}});
    format!("/admin/api/messages/{}", app.send(class, &request).await.json()["deliveries"][0]["id"].as_str().unwrap())
}

async fn store_ann(app: &TestApp) {
    let profile = json!({"email": "ann@example.com"});
    assert_eq!(app.request(Method::PUT, "/v1/recipients/ann").json(&profile).send().await.status, 201);
}

fn switches(reveal: bool, edit_profiles: bool) -> Value {
    json!({"reveal": reveal, "edit_profiles": edit_profiles})
}

#[tokio::test]
async fn support_reveals_a_message_only_once_allowed_with_a_reason_and_never_a_code() {
    let mut options = TestAppOptions { dashboard: true, ..TestAppOptions::default() };
    let security = Class { name: "security".into(), ..options.policy.classes["receipt"].clone() };
    options.policy.classes.insert(security.name.clone(), security);
    options.policy.rules.insert("security".into(), AdmissionRules { is_sensitive: true, ..<_>::default() });
    let app = TestApp::with_options(options).await;
    store_ann(&app).await;
    let admin = app.sign_in(Role::Admin).await;
    let support = app.sign_in(Role::Support).await;
    let receipt = message_path(&app, "receipt").await;
    let ann = json!({"recipient": "ann"});
    assert_eq!(admin.get(PATH).await, switches(false, false));
    assert_eq!(support.post_status(&receipt, json!({})).await, 403);
    assert_eq!(support.post_status("/admin/api/addresses", ann.clone()).await, 403);
    assert_eq!(app.sign_in(Role::Operator).await.post_status(PATH, switches(true, true)).await, 403);

    assert_eq!(admin.post_status(PATH, switches(true, false)).await, 200);
    assert_eq!(support.post(&receipt, json!({})).await["subject"], "Hello");
    assert_eq!(support.post("/admin/api/addresses", ann.clone()).await["email"], "ann@example.com");
    let mut without_reason = support.request(Method::POST, &receipt);
    let no_reason = [("belfry-why".parse().unwrap(), "".parse().unwrap())];
    without_reason.builder = without_reason.builder.headers(no_reason.into_iter().collect());
    assert!(without_reason.send().await.status.is_client_error());
    for class in ["code", "security"] {
        assert_eq!(support.post_status(&message_path(&app, class).await, json!({})).await, 403, "{class}");
    }
    let reset = json!({"class": "receipt", "to": {"recipient": "ann"}, "template": "password_reset",
        "data": {"reset_url": "https://example.com/reset", "valid_until": "noon"}});
    let reset = app.send("reset", &reset).await;
    let reset = reset.json()["deliveries"][0]["id"].as_str().map(str::to_owned).expect(&reset.text);
    assert_eq!(support.post_status(&format!("/admin/api/messages/{reset}"), json!({})).await, 403);
    assert_eq!(app.sign_in(Role::Viewer).await.post_status(&receipt, json!({})).await, 403);
    let audit_log = app.audit_entries().await.join("\n");
    for entry in [format!("support|POST {receipt} in acme/live|a test"), format!("admin|POST {PATH} in acme/live")] {
        assert!(audit_log.contains(&entry), "{entry}: {audit_log}");
    }

    assert_eq!(admin.post_status(PATH, switches(false, false)).await, 200);
    assert_eq!(support.post_status(&receipt, json!({})).await, 403);
}

#[tokio::test]
async fn editing_profiles_has_a_switch_of_its_own() {
    let app = dashboard_app().await;
    store_ann(&app).await;
    let admin = app.sign_in(Role::Admin).await;
    let support = app.sign_in(Role::Support).await;
    let edit = json!({"recipient": "ann", "profile": {"name": "Ann"}});
    for (access, expected_status) in [(switches(true, false), 403), (switches(false, true), 200)] {
        assert_eq!(admin.post_status(PATH, access).await, 200);
        assert_eq!(support.post_status("/admin/api/recipient/profile", edit.clone()).await, expected_status);
    }
    let saved = support.post("/admin/api/recipient/profile", edit).await;
    assert_eq!(saved["email"], "a…@example.com");
    let pinning = json!({"recipient": "ann", "profile": {"email": "other@example.com", "sequence": 9_000_000_000_i64}});
    assert_eq!(support.post_status("/admin/api/recipient/profile", pinning).await, 422);
    assert_eq!(support.post_status("/admin/api/import", json!({})).await, 403);
}

#[tokio::test]
async fn a_revealed_message_has_its_data_as_it_was_sent_and_the_unused_fields() {
    let app = dashboard_app().await;
    let data =
        r#"{"order": 12345678901234567890, "sender": "Shop", "name": "Ann", "trackingUrl": "https://example.com/"}"#;
    let request = format!(
        r#"{{"class": "receipt", "to": {{"email": "ann@example.com"}}, "template": "order_shipped", "data": {data}}}"#
    );
    let sent = app.request(Method::POST, "/v1/notifications").idempotency_key("a").body(request).send().await.json();
    let path = format!("/admin/api/messages/{}", sent["deliveries"][0]["id"].as_str().unwrap());
    let operator = app.sign_in(Role::Operator).await;
    assert_eq!(
        operator.post(&path, json!({})).await["template_data"],
        json!({"json": data, "unused": ["trackingUrl"]})
    );
    store_ann(&app).await;
    assert_eq!(operator.post(&message_path(&app, "receipt").await, json!({})).await["template_data"], Value::Null);
}
