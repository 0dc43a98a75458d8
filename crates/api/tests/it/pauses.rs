//! Pauses over HTTP: permissions, validation and the counts of held deliveries.

use std::time::Duration;

use belfry_core::observe::{PauseEvent, TelemetryEvent};
use belfry_core::ports::clock::Clock as _;
use belfry_core::ports::pauses::{MAX_PAUSES, PauseStore as _};
use belfry_domain::UnixMs;
use belfry_domain::pause::PauseTarget;
use belfry_request::instant::rfc3339;
use belfry_store_contract::samples::global_pause;
use reqwest::Method;
use serde_json::{Value, json};

use crate::test_app::*;

const PAUSES_PATH: &str = "/v1/pauses";
const OPERATOR_KEY: &str = "operator-0123456789abcdef0123456789abcdef";

/// Returns an app that uses the operator's key, along with a tenant's key.
async fn operator_app() -> (TestApp, String) {
    let app =
        TestApp::with_options(TestAppOptions { bootstrap_key: Some(OPERATOR_KEY.into()), ..TestAppOptions::default() })
            .await;
    let tenant_key = app.api_key.clone();
    (TestApp { api_key: OPERATOR_KEY.into(), ..app }, tenant_key)
}

async fn post_pause(app: &TestApp, body: &Value) -> TestResponse {
    app.request(Method::POST, PAUSES_PATH).json(body).send().await
}

async fn set_pause(app: &TestApp, body: &Value) -> Value {
    let response = post_pause(app, body).await;
    assert!(response.status.is_success(), "{}", response.text);
    response.json()
}

async fn list_pauses(app: &TestApp) -> Vec<Value> {
    let response = app.get(PAUSES_PATH).await;
    assert_eq!(response.status, 200, "{}", response.text);
    response.json()["data"].as_array().unwrap().clone()
}

async fn request_with_key(app: &TestApp, key: &str, method: Method, body: Option<Value>) -> TestResponse {
    let mut request = app.request(method.clone(), PAUSES_PATH);
    request.builder = app.client.request(method, format!("http://{}{PAUSES_PATH}", app.addr)).bearer_auth(key);
    match body {
        Some(body) => request.json(&body).send().await,
        None => request.send().await,
    }
}

async fn lift_pause(app: &TestApp, id: &Value) {
    let response = app.request(Method::DELETE, &format!("{PAUSES_PATH}/{}", id.as_str().unwrap())).send().await;
    assert_eq!((response.status.as_u16(), response.text.as_str()), (204, ""));
}

fn email_request(class: &str) -> Value {
    json!({"class": class, "to": {"email": "ann@example.com"}, "content": {"subject": "S", "text": "T"}})
}

fn seconds_from_now(app: &TestApp, seconds: i64) -> String {
    rfc3339(UnixMs(app.clock.now().0 + seconds * 1_000))
}

#[tokio::test]
async fn a_pause_is_set_changed_listed_and_lifted() {
    let (app, _) = operator_app().await;
    let until = seconds_from_now(&app, 60);
    let body = json!({"what": "channel", "name": "email", "tenant": "acme", "until": until, "why": "relay moves"});
    let response = post_pause(&app, &body).await;
    let created_pause = response.json();
    assert_eq!(response.status, 201, "{created_pause}");
    let (id, since) = (created_pause["id"].as_str().unwrap(), &created_pause["since"]);
    assert!(id.len() == 28 && id.starts_with("pau_"), "{id}");
    let mut expected_pause = json!({"id": id, "what": "channel", "name": "email", "tenant": "acme", "since": since,
        "until": until, "forced": false, "lets_through": ["code"], "by": created_pause["by"], "why": "relay moves"});
    assert_eq!(created_pause, expected_pause);
    assert!(created_pause["by"].as_str().unwrap().starts_with("key_"));
    let duplicate_response = post_pause(&app, &body).await;
    assert_eq!((duplicate_response.status.as_u16(), duplicate_response.json()), (200, expected_pause.clone()));
    // The latest request determines the pause's end time and whether it is forced.
    app.clock.advance(Duration::from_secs(1));
    let forced_pause =
        set_pause(&app, &json!({"what": "channel", "name": "email", "tenant": "acme", "forced": true})).await;
    let expected = json!({"id": id, "what": "channel", "name": "email", "tenant": "acme", "since": since,
        "forced": true, "by": created_pause["by"]});
    assert_eq!(forced_pause, expected);
    expected_pause = expected;
    expected_pause["held"] = 0.into();
    expected_pause["held_at_least"] = false.into();
    assert_eq!(list_pauses(&app).await, [expected_pause]);
    for _ in 0..2 {
        lift_pause(&app, &created_pause["id"]).await;
        assert_eq!(list_pauses(&app).await, Vec::<Value>::new());
    }
    let changes: Vec<PauseEvent> = app
        .telemetry_events()
        .into_iter()
        .filter_map(|event| if let TelemetryEvent::Pause { event: change, .. } = event { Some(change) } else { None })
        .collect();
    let key_id = created_pause["by"].as_str().unwrap().to_owned();
    let set_event = PauseEvent::Set { actor: key_id.clone() };
    assert_eq!(changes, [set_event.clone(), set_event.clone(), set_event, PauseEvent::Lifted { actor: key_id }]);
}

#[tokio::test]
async fn validation_errors_name_the_field_and_the_valid_values() {
    let (app, _) = operator_app().await;
    for (body, pointer, expected_detail) in [
        (json!({}), "/what", "is required; must be one of all, channel, provider, class, template, group"),
        (json!({"what": "lane"}), "/what", "must be one of all, channel"),
        (json!({"what": "all", "name": "email"}), "/name", "must be omitted"),
        (json!({"what": "class"}), "/name", "is required: the name of the class to pause"),
        (json!({"what": "class", "name": "recept"}), "/name", "must be one of code, marketing, receipt, transactional"),
        (json!({"what": "channel", "name": "push"}), "/name", "is not a channel; must be one of email, apns"),
        (json!({"what": "provider", "name": "main"}), "/name", "is not a configured provider"),
        (json!({"what": "template", "name": "ann@example.com"}), "/name", "is not a valid template name"),
        (json!({"what": "class", "name": "code"}), "/name", "only a forced pause holds it"),
        (json!({"what": "all", "forced": "yes"}), "/forced", "must be true or false"),
        (json!({"what": "all", "tenant": "Acme Inc"}), "/tenant", "must be a tenant name"),
        (json!({"what": "all", "until": seconds_from_now(&app, 0)}), "/until", "must be in the future"),
        (json!({"what": "all", "until": seconds_from_now(&app, 366 * 86_400)}), "/until", "at most one year from now"),
        (json!({"what": "all", "until": "tomorrow"}), "/until", "RFC 3339"),
        (json!({"what": "all", "why": ""}), "/why", "must not be empty"),
        (json!({"what": "all", "for": "1h"}), "/for", "unknown field"),
    ] {
        let response = post_pause(&app, &body).await;
        assert_eq!(response.problem(), (422, "invalid".into()), "{body}");
        assert_eq!(response.error_pointers(), [pointer], "{body}");
        let detail = response.json()["errors"][0]["detail"].as_str().unwrap().to_owned();
        assert!(detail.contains(expected_detail), "{body}: {detail}");
    }
    assert_eq!(list_pauses(&app).await, Vec::<Value>::new());
    let forced_pause = set_pause(&app, &json!({"what": "class", "name": "code", "forced": true})).await;
    assert_eq!((&forced_pause["forced"], forced_pause.get("lets_through")), (&json!(true), None));
    // The outbox provider exists without being configured.
    set_pause(&app, &json!({"what": "provider", "name": "outbox"})).await;
    let bad_id_response = app.request(Method::DELETE, "/v1/pauses/pau_12").send().await;
    assert_eq!(
        (bad_id_response.problem(), bad_id_response.error_pointers()),
        ((422, "invalid".into()), vec!["/path/id".to_owned()])
    );
}

#[tokio::test]
async fn a_tenant_key_pauses_only_its_own_tenant() {
    let (app, tenant_key) = operator_app().await;
    let global_pause = set_pause(&app, &json!({"what": "class", "name": "receipt"})).await;
    assert_eq!(global_pause.get("tenant"), None);
    let test_key = app.create_api_key("acme", "test", "main", ALL_PERMISSIONS).await;
    let non_admin_key = app.create_api_key("acme", "live", "main", &ALL_PERMISSIONS[..2]).await;
    let acme_app = TestApp { api_key: tenant_key, ..app };
    let tenant_pause = set_pause(&acme_app, &json!({"what": "class", "name": "receipt"})).await;
    assert_eq!(tenant_pause["tenant"], "acme");
    assert_ne!(tenant_pause["id"], global_pause["id"]);
    let foreign_response = post_pause(&acme_app, &json!({"what": "all", "tenant": "other"})).await;
    assert_eq!(
        (foreign_response.problem(), foreign_response.error_pointers()),
        ((422, "invalid".into()), vec!["/tenant".to_owned()])
    );
    assert_eq!(
        list_pauses(&acme_app).await.iter().map(|pause| pause["id"].clone()).collect::<Vec<_>>(),
        [tenant_pause["id"].clone()]
    );
    // A tenant's attempt to lift the global pause is answered as if the pause did not exist.
    lift_pause(&acme_app, &global_pause["id"]).await;
    // Tenant keys have a lower limit, which leaves capacity for the operator's pauses.
    for index in 0..15 {
        set_pause(&acme_app, &json!({"what": "group", "name": format!("group {index}")})).await;
    }
    let over_limit_response = post_pause(&acme_app, &json!({"what": "group", "name": "one more"})).await;
    assert_eq!(over_limit_response.problem(), (409, "too_many_pauses".into()));
    assert_eq!(post_pause(&acme_app, &json!({"what": "class", "name": "receipt", "forced": true})).await.status, 200);
    for key in [&test_key, &non_admin_key] {
        for (method, body) in [(Method::POST, Some(json!({"what": "all"}))), (Method::GET, None)] {
            assert_eq!(request_with_key(&acme_app, key, method, body).await.problem(), (403, "forbidden".into()));
        }
    }
    let all_pauses = request_with_key(&acme_app, OPERATOR_KEY, Method::GET, None).await.json();
    assert_eq!(all_pauses["data"].as_array().unwrap().len(), 17, "the operator sees all of them");
}

#[tokio::test]
async fn the_number_of_pauses_is_limited() {
    let (app, _) = operator_app().await;
    for index in 0..MAX_PAUSES {
        app.store.save_pause(&global_pause(PauseTarget::Group(format!("group {index}")))).await.unwrap();
    }
    let response = post_pause(&app, &json!({"what": "all"})).await;
    assert_eq!(response.problem(), (409, "too_many_pauses".into()));
    lift_pause(&app, &json!(global_pause(PauseTarget::Group("group 7".into())).id().to_string())).await;
    assert_eq!(post_pause(&app, &json!({"what": "all"})).await.status, 201);
    let readiness = app.get("/readyz?verbose").await.json();
    let pause_checks: Vec<&Value> =
        readiness["checks"].as_array().unwrap().iter().filter(|check| check["name"] == "pause").collect();
    assert_eq!(
        (pause_checks.len(), &pause_checks[8]["detail"]),
        (9, &json!("248 more pauses are active: see belfry pauses list"))
    );
    assert!(
        !readiness.to_string().contains("group 1"),
        "readiness is unauthenticated, so it must not reveal group names"
    );
}

#[tokio::test]
async fn only_due_deliveries_are_counted_and_shown_as_held() {
    let (app, tenant_key) = operator_app().await;
    let acme_app = TestApp { api_key: tenant_key, ..app };
    let mut grouped_request = email_request("receipt");
    grouped_request["group"] = "launch".into();
    let notification = acme_app.send("one", &grouped_request).await.json();
    acme_app.send("two", &email_request("marketing")).await;
    acme_app.send("three", &email_request("code")).await;
    let mut scheduled_request = email_request("receipt");
    scheduled_request["send_at"] = seconds_from_now(&acme_app, 3_600).into();
    acme_app.send("four", &scheduled_request).await;
    for body in [
        json!({"what": "all"}),
        json!({"what": "all", "forced": true, "tenant": "acme", "until": seconds_from_now(&acme_app, 9_000)}),
        json!({"what": "class", "name": "marketing"}),
        json!({"what": "channel", "name": "sms"}),
        json!({"what": "group", "name": "launch"}),
        json!({"what": "provider", "name": "outbox"}),
    ] {
        set_pause(&acme_app, &body).await;
        acme_app.clock.advance(Duration::from_millis(2));
    }
    let held_counts =
        async || list_pauses(&acme_app).await.iter().map(|pause| pause["held"].as_u64().unwrap()).collect::<Vec<_>>();
    // The second request updated the first pause instead of adding one.
    assert_eq!(held_counts().await, [3, 1, 0, 1, 2]);
    acme_app.clock.advance(Duration::from_secs(3_600));
    assert_eq!(held_counts().await, [4, 1, 0, 1, 3]);
    let held_notification =
        acme_app.get(&format!("/v1/notifications/{}", notification["id"].as_str().unwrap())).await.json();
    let reason = held_notification["deliveries"][0]["reason"].as_str().unwrap();
    assert!(
        reason.starts_with("Held: everything has been paused since 20") && reason.contains(" until 20"),
        "{reason}"
    );
    let pauses = list_pauses(&acme_app).await;
    for pause in &pauses[..1] {
        lift_pause(&acme_app, &pause["id"]).await;
    }
    let held_notification =
        acme_app.get(&format!("/v1/notifications/{}", notification["id"].as_str().unwrap())).await.json();
    let reason = held_notification["deliveries"][0]["reason"].as_str().unwrap();
    assert!(reason.starts_with("Held: the group launch has been paused since 20"), "{reason}");
}
