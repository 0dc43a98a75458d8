//! API keys expire, are rolled, and show when they were last used.

use std::time::Duration;

use belfry_admin::key_expiry::KeyExpiries;
use belfry_core::ports::api_keys::{ApiKey, ApiKeyStore as _};
use belfry_core::ports::clock::Clock as _;
use belfry_domain::UnixMs;
use belfry_request::instant::rfc3339;
use serde_json::{Value, json};

use crate::test_app::*;
use crate::test_dashboard::dashboard_app;

const MINUTE: Duration = Duration::from_secs(60);

async fn use_key(app: &TestApp, key: &str) -> u16 {
    app.call_as(key, "GET /v1/notifications", "", &Value::Null).await.status.as_u16()
}

async fn listed(app: &TestApp, id: &str) -> Value {
    app.get("/v1/keys").await.json()["data"].as_array().unwrap().iter().find(|key| key["id"] == id).unwrap().clone()
}

async fn roll(app: &TestApp, id: &str, idempotency_key: &str, body: Value) -> TestResponse {
    app.call_as(&app.api_key, &format!("POST /v1/keys/{id}/roll"), idempotency_key, &body).await
}

#[tokio::test]
async fn a_key_stops_at_its_expiry_even_if_it_is_cached() {
    let app = dashboard_app().await;
    let expires_at = rfc3339(app.clock.now().plus(Duration::from_secs(1)));
    let (key, _) = app.new_key(json!({"expires_at": expires_at})).await;
    assert_eq!(use_key(&app, &key).await, 200);
    app.clock.advance(Duration::from_secs(1));
    let response = app.call_as(&key, "GET /v1/notifications", "", &Value::Null).await;
    assert_eq!(response.problem(), (401, "unauthenticated".into()));
    assert_eq!(response.json()["detail"], format!("The API key expired at {expires_at}."));
}

#[tokio::test]
async fn readiness_and_the_alert_warn_two_weeks_ahead() {
    let app = dashboard_app().await;
    let expires_at = rfc3339(app.clock.now().plus(15 * DAY));
    let (_, id) = app.new_key(json!({"expires_at": expires_at})).await;
    let (_, revoked) = app.new_key(json!({"expires_at": expires_at})).await;
    app.call_as(&app.api_key, &format!("DELETE /v1/keys/{revoked}"), "", &Value::Null).await;
    let expiries = KeyExpiries::new(app.store.clone(), app.clock.clone());
    for (wait, days_left) in [(Duration::ZERO, None), (DAY, Some("14 days")), (13 * DAY, Some("1 day")), (DAY, None)] {
        app.clock.advance(wait);
        let readiness = app.get("/readyz?verbose").await.json();
        let check = readiness["checks"].as_array().unwrap().iter().find(|check| check["name"] == "api_keys");
        let expected = days_left.map(|days| json!(format!("1 API key expires within {days}: see belfry keys list")));
        assert_eq!((check.map(|check| check["detail"].clone()), &readiness["ready"]), (expected, &json!(true)));
        let summaries = Vec::from_iter(expiries.incidents().await.into_iter().map(|incident| incident.summary));
        let expected = days_left.map(|days| format!("The API key {id} of acme/live expires within {days}."));
        assert_eq!(summaries, Vec::from_iter(expected));
    }
}

#[tokio::test]
async fn a_retry_across_a_roll_is_a_duplicate_and_the_old_key_ends_after_the_overlap() {
    let app = dashboard_app().await;
    let (old_key, old_id) = app.new_key(json!({"name": "shop", "only": {"classes": ["receipt"]}})).await;
    let email =
        json!({"class": "receipt", "to": {"email": "ann@example.com"}, "content": {"subject": "Hi", "text": "Hi"}});
    assert_eq!(app.call_as(&old_key, "POST /v1/notifications", "a", &email).await.status, 202);
    let ends_at = rfc3339(app.clock.now().plus(10 * MINUTE));
    let rolled = roll(&app, &old_id, "roll", json!({"overlap": "10m"})).await.json();
    let (old, new_key) = (listed(&app, &old_id).await, rolled["key"].as_str().unwrap());
    for field in ["name", "tenant", "environment", "namespace", "can", "only"] {
        assert_eq!(rolled[field], old[field], "{field}");
    }
    assert_eq!((&old["expires_at"], &rolled["expires_at"]), (&json!(ends_at), &Value::Null));
    assert!(app.call_as(new_key, "POST /v1/notifications", "a", &email).await.is_replayed());

    app.clock.advance(9 * MINUTE);
    let repeat = roll(&app, &old_id, "roll", json!({"overlap": "10m"})).await;
    assert!(repeat.is_replayed() && repeat.json()["key"] == new_key, "{}", repeat.text);
    assert_eq!(use_key(&app, &old_key).await, 200);
    app.clock.advance(MINUTE);
    assert_eq!([use_key(&app, &old_key).await, use_key(&app, new_key).await], [401, 200]);
}

#[tokio::test]
async fn each_successor_has_the_lifetime_of_the_original() {
    let app = dashboard_app().await;
    let (_, id) = app.new_key(json!({"expires_at": rfc3339(app.clock.now().plus(90 * DAY))})).await;
    for _ in 0..2 {
        app.clock.advance(DAY);
        let rolled = roll(&app, &id, "", json!({"overlap": "0s"})).await.json();
        assert_eq!(rolled["expires_at"], rfc3339(app.clock.now().plus(90 * DAY)));
    }
}

#[tokio::test]
async fn a_roll_gives_no_more_than_its_caller_has() {
    let app = dashboard_app().await;
    let operator = ApiKey { is_operator: true, ..api_key_record("operator", "acme", "live", "main", ALL_PERMISSIONS) };
    let foreign = api_key_record("foreign", "other", "live", "main", ALL_PERMISSIONS);
    let revoked =
        ApiKey { revoked_at: Some(UnixMs(1)), ..api_key_record("revoked", "acme", "live", "main", ALL_PERMISSIONS) };
    for (key, status) in [(operator, 403), (foreign, 404), (revoked, 409)] {
        app.store.create(key.clone()).await.unwrap();
        assert_eq!(roll(&app, &key.id, "", Value::Null).await.status, status);
        assert_eq!(app.store.find_key_by_id(&key.id).await.unwrap(), Some(key));
    }
}

#[tokio::test]
async fn the_last_use_is_listed_to_the_minute() {
    let app = dashboard_app().await;
    let (key, id) = app.new_key(json!({})).await;
    app.admin().save_activity().await;
    assert_eq!(listed(&app, &id).await["last_used_at"], Value::Null);
    for wait in [Duration::ZERO, 5 * MINUTE + Duration::from_secs(7)] {
        app.clock.advance(wait);
        use_key(&app, &key).await;
        let minute = rfc3339(UnixMs(app.clock.now().0 / 60_000 * 60_000));
        app.clock.advance(2 * MINUTE);
        app.admin().save_activity().await;
        assert_eq!(listed(&app, &id).await["last_used_at"], minute);
    }
}
