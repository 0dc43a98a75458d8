//! Sign-in throttling, and the audit log's record of denials.

use std::time::Duration;

use belfry_admin::users::{Role, UserChange};
use belfry_core::ports::api_keys::KeyPermission;
use reqwest::Method;
use serde_json::json;

use crate::test_app::TestApp;
use crate::test_dashboard::dashboard_app;

const PASSWORD: &str = "a long enough password";

/// Signs in as `ada` from a new browser at `192.0.2.{last_octet}`, and returns the status.
async fn sign_in_from(app: &TestApp, last_octet: u8, password: &str) -> u16 {
    loop {
        let request = app.anonymous_request(Method::POST, "/admin/login");
        let request = request.header("x-forwarded-for", &format!("198.51.100.1, 192.0.2.{last_octet}"));
        let status = request.json(&json!({"name": "ada", "password": password})).send().await.status.as_u16();
        // On an overloaded machine, password hashing can time out.
        if status != 503 {
            return status;
        }
    }
}

#[tokio::test]
async fn slow_password_guessing_from_many_ips_is_throttled_without_locking_others_out() {
    let app = dashboard_app().await;
    let (role, password) = (Some(Role::Admin), Some(PASSWORD.to_owned()));
    let new_user = UserChange { name: "ada".into(), role, password, only_if_no_admin: false };
    assert_eq!(app.admin().change_user(new_user).await.unwrap(), None);
    for last_octet in 1..=6 {
        for _ in 0..5 {
            assert_eq!(sign_in_from(&app, last_octet, "a guess").await, 403);
        }
        assert_eq!(sign_in_from(&app, last_octet, PASSWORD).await, 429, "a throttled client learns nothing");
    }
    assert_eq!(sign_in_from(&app, 100, PASSWORD).await, 204);
    // After 30 wrong passwords for a user name, each IP address gets one attempt per 15 minutes.
    app.clock.advance(Duration::from_secs(60));
    assert_eq!(sign_in_from(&app, 1, "a guess").await, 403);
    app.clock.advance(Duration::from_secs(14 * 60));
    assert_eq!(sign_in_from(&app, 1, PASSWORD).await, 429);
    assert_eq!(sign_in_from(&app, 101, PASSWORD).await, 204);
    app.clock.advance(Duration::from_secs(60));
    assert_eq!(sign_in_from(&app, 1, PASSWORD).await, 204);
    let expected = "a stranger|sign in as ada|Denied: wrong password: throttled (from 192.0.2.6)";
    assert!(app.audit_entries().await.iter().any(|entry| entry == expected));
}

#[tokio::test]
async fn an_api_keys_denials_are_audited_up_to_a_limit() {
    let app = dashboard_app().await;
    let read_key = app.create_api_key("acme", "live", "main", &[KeyPermission::Read]).await;
    let app = TestApp { api_key: read_key, ..app };
    for _ in 0..40 {
        assert_eq!(app.request(Method::DELETE, "/v1/recipients/ann@example.com").send().await.status, 403);
    }
    let entries = app.audit_entries().await;
    assert_eq!(entries.len(), 30);
    let is_denial = |entry: &String| entry.starts_with("key_") && entry.contains("|DELETE /v1/recipients/{id}|Denied");
    assert!(entries.iter().all(is_denial), "{entries:?}");
}
