//! What a recipient's token can and cannot access, and from which origins.

use std::time::Duration;

use belfry_core::policy::Policy;
use belfry_core::ports::api_keys::KeyPermission;
use belfry_test_support::policy::policy;
use reqwest::Method;
use serde_json::{Value, json};

use crate::test_app::*;

const BRANDLESS_SCOPES: [&str; 3] = ["inbox", "preferences", "topics"];
/// `(required scope, operation)` for every operation that accepts a recipient token.
const TOKEN_OPERATIONS: [(&str, &str); 26] = [
    ("inbox", "GET /v1/inbox/{recipient}"),
    ("inbox", "PUT /v1/inbox/{recipient}/state"),
    ("inbox", "GET /v1/inbox/{recipient}/stream"),
    ("inbox", "GET /v1/inbox/{recipient}/counts"),
    ("inbox", "POST /v1/inbox/{recipient}/mark-all"),
    ("inbox", "POST /v1/inbox/{recipient}/delete"),
    ("inbox", "POST /v1/inbox/{recipient}/snooze"),
    ("inbox", "POST /v1/inbox/{recipient}/complete"),
    ("preferences", "GET /v1/preferences/{id}"),
    ("preferences", "PUT /v1/preferences/{id}"),
    ("preferences", "PATCH /v1/preferences/{id}"),
    ("preferences", "POST /v1/preferences/{id}/resubscribe"),
    ("topics", "GET /v1/recipients/{id}/topics"),
    ("topics", "PUT /v1/recipients/{id}/topics/{topic}/mute"),
    ("topics", "DELETE /v1/recipients/{id}/topics/{topic}/mute"),
    ("topics", "DELETE /v1/recipients/{id}/topics/{topic}"),
    ("slack", "GET /v1/recipients/{id}/destinations"),
    ("slack", "GET /v1/recipients/{id}/destinations/{destination}"),
    ("slack", "PUT /v1/recipients/{id}/destinations/{destination}"),
    ("slack", "DELETE /v1/recipients/{id}/destinations/{destination}"),
    ("slack", "GET /v1/recipients/{id}/slack"),
    ("slack", "DELETE /v1/recipients/{id}/slack"),
    ("slack", "POST /v1/recipients/{id}/slack/authorize"),
    ("slack", "GET /v1/recipients/{id}/slack/channels"),
    ("devices", "PUT /v1/recipients/{id}/devices/{device}"),
    ("devices", "DELETE /v1/recipients/{id}/devices/{device}"),
];

/// Builds a request such as `GET /v1/topics`, with `path_param` in place of every path parameter.
fn build_request(app: &TestApp, bearer: &str, operation: &str, path_param: &str) -> reqwest::RequestBuilder {
    let (method, route) = operation.split_once(' ').unwrap();
    let segments: Vec<_> = route.split('/').map(|part| if part.starts_with('{') { path_param } else { part }).collect();
    let url = format!("http://{}{}", app.addr, segments.join("/"));
    app.client.request(method.parse().unwrap(), url).bearer_auth(bearer).header("content-type", "application/json")
}

async fn call_operation(app: &TestApp, bearer: &str, operation: &str, body: Value) -> TestResponse {
    let mut request = app.request(Method::GET, "/");
    request.builder = build_request(app, bearer, operation, "ann").body(body.to_string());
    request.send().await
}

/// Returns the status without reading the response's body, which never ends for a stream.
async fn status_of(app: &TestApp, bearer: &str, operation: &str, recipient: &str) -> u16 {
    build_request(app, bearer, operation, recipient).send().await.unwrap().status().as_u16()
}

async fn get_json(app: &TestApp, bearer: &str, path: &str) -> Value {
    build_request(app, bearer, &format!("GET {path}"), "ann").send().await.unwrap().json().await.unwrap()
}

async fn issue_token(app: &TestApp, key: &str, scopes: &[&str]) -> String {
    let response = call_operation(app, key, "POST /v1/recipients/ann/token", json!({"can": scopes})).await;
    response.json()["token"].as_str().unwrap().to_owned()
}

async fn subscribe(app: &TestApp, topic: &str) {
    let operation = format!("POST /v1/topics/{topic}/subscribers");
    assert_eq!(call_operation(app, &app.api_key, &operation, json!({"add": ["ann", "bob"]})).await.status, 200);
}

#[tokio::test]
async fn a_token_request_needs_the_send_permission_and_valid_fields() {
    let app = TestApp::new().await;
    let operation = "POST /v1/recipients/ann/token";
    let token_response =
        call_operation(&app, &app.api_key, operation, json!({"can": ["topics", "inbox", "inbox"]})).await.json();
    assert_eq!((&token_response["recipient"], &token_response["can"]), (&json!("ann"), &json!(["inbox", "topics"])));
    for (body, pointer) in [
        (json!({}), "/can"),
        (json!({"can": []}), "/can"),
        (json!({"can": "inbox"}), "/can"),
        (json!({"can": ["inbox", "send"]}), "/can/1"),
        (json!({"can": ["inbox"], "lasts": "61m"}), "/lasts"),
        (json!({"can": ["inbox"], "tenant": "other"}), "/tenant"),
    ] {
        assert_eq!(call_operation(&app, &app.api_key, operation, body).await.error_pointers(), [pointer]);
    }
    let key = app.create_api_key("acme", "live", "main", &[KeyPermission::Read, KeyPermission::Admin]).await;
    assert_eq!(
        call_operation(&app, &key, operation, json!({"can": ["inbox"]})).await.problem(),
        (403, "forbidden".into())
    );
}

#[tokio::test]
async fn an_id_that_cannot_be_stored_gets_a_token_only_for_its_inbox() {
    const CREATE: &str = "POST /v1/recipients/ann%20lee/token";
    let app = TestApp::new().await;
    let grant = call_operation(&app, &app.api_key, CREATE, json!({"can": ["inbox"]})).await.json();
    assert_eq!(grant["recipient"], "ann lee");
    assert_eq!(get_json(&app, grant["token"].as_str().unwrap(), "/v1/inbox/ann%20lee").await["unread"], 0);
    let refusal = call_operation(&app, &app.api_key, CREATE, json!({"can": ["inbox", "preferences"]})).await;
    assert_eq!(refusal.error_pointers(), ["/path/id"]);
}

#[tokio::test]
async fn a_token_works_for_its_scopes_and_its_recipient_until_it_expires() {
    let app = TestApp::with_options(TestAppOptions { frozen_clock: true, ..TestAppOptions::default() }).await;
    let mut tokens = Vec::new();
    for scope in BRANDLESS_SCOPES {
        tokens.push((scope, issue_token(&app, &app.api_key, &[scope]).await));
    }
    app.clock.advance(Duration::from_secs(15 * 60 - 1));
    for (token_scope, token) in &tokens {
        let token_with_wrong_prefix = token.replacen("rcp_", "inb_", 1);
        for (scope, operation) in TOKEN_OPERATIONS {
            let status = status_of(&app, token, operation, "ann").await;
            assert!(
                status != 401 && (status == 403) == (scope != *token_scope),
                "{token_scope}, {operation}: {status}"
            );
            assert_eq!(status_of(&app, token, operation, "bob").await, 401, "{operation}");
            assert_eq!(status_of(&app, &token_with_wrong_prefix, operation, "ann").await, 401, "{operation}");
        }
    }
    app.clock.advance(Duration::from_secs(1));
    for (_, token) in &tokens {
        for (_, operation) in TOKEN_OPERATIONS {
            assert_eq!(status_of(&app, token, operation, "ann").await, 401, "{operation}");
        }
    }
}

#[tokio::test]
async fn every_other_operation_refuses_a_token() {
    let app = TestApp::new().await;
    let token = issue_token(&app, &app.api_key, &BRANDLESS_SCOPES).await;
    let document = serde_json::to_value(belfry_api::document()).unwrap();
    let mut refused_operations = Vec::new();
    for (route, methods) in document["paths"].as_object().unwrap() {
        for (method, description) in methods.as_object().unwrap() {
            let operation = format!("{} {route}", method.to_uppercase());
            let needs_key = description["security"][0]["key"].is_array();
            if needs_key && TOKEN_OPERATIONS.iter().all(|(_, allowed)| *allowed != operation) {
                assert_eq!(status_of(&app, &token, &operation, "ann").await, 401, "{operation}");
                refused_operations.push(operation);
            }
        }
    }
    for operation in ["POST /v1/recipients/{id}/token", "POST /v1/topics/{topic}/subscribers"] {
        assert!(refused_operations.contains(&operation.to_owned()), "{operation}");
    }
    let problem = call_operation(&app, &token, "POST /v1/recipients/ann/token", json!({"can": ["inbox"]})).await.json();
    assert_eq!(problem["detail"], "This request needs an API key, not a recipient's token.");
}

#[tokio::test]
async fn a_token_is_scoped_to_the_tenant_and_environment_of_its_key() {
    let app = TestApp::new().await;
    subscribe(&app, "doc-7").await;
    for (tenant, environment) in [("other", "live"), ("acme", "test")] {
        let key = app.create_api_key(tenant, environment, "main", &[KeyPermission::Send]).await;
        let token = issue_token(&app, &key, &BRANDLESS_SCOPES).await;
        assert_eq!(get_json(&app, &token, "/v1/recipients/ann/topics").await["data"], json!([]));
        call_operation(&app, &token, "PATCH /v1/preferences/ann", json!({"every": {"sms": false}})).await;
        assert_eq!(get_json(&app, &key, "/v1/preferences/ann").await["every"], json!({"sms": false}));
    }
    assert_eq!(app.get("/v1/preferences/ann").await.json()["every"], json!({}));
}

#[tokio::test]
async fn a_token_changes_single_preferences_but_not_those_of_a_required_class() {
    let app = TestApp::new().await;
    let token = issue_token(&app, &app.api_key, &["preferences"]).await;
    let initial_preferences =
        json!({"every": {"sms": false}, "categories": {"receipt": {"email": false, "expo": true}}});
    assert!(
        call_operation(&app, &app.api_key, "PUT /v1/preferences/ann", initial_preferences).await.json()["changed_by"]
            .is_string()
    );
    assert_eq!(get_json(&app, &token, "/v1/preferences/ann").await.get("changed_by"), None);
    let change = json!({"categories": {"marketing": {"email": false}, "receipt": {"push": false}}});
    let saved_preferences = call_operation(&app, &token, "PATCH /v1/preferences/ann", change).await.json();
    let receipt = json!({"email": false, "apns": false, "fcm": false, "web_push": false});
    let marketing = json!({"email": false});
    assert_eq!(saved_preferences["categories"], json!({"marketing": marketing, "receipt": receipt}));
    assert_eq!(saved_preferences["every"], json!({"sms": false}));
    assert_eq!(app.get("/v1/preferences/ann").await.json()["changed_by"], "recipient");

    for operation in ["PUT /v1/preferences/ann", "PATCH /v1/preferences/ann"] {
        let error_response =
            call_operation(&app, &token, operation, json!({"categories": {"code": {"email": false}}})).await;
        assert_eq!(error_response.error_pointers(), ["/categories/code"]);
    }
    let saved_preferences =
        call_operation(&app, &token, "PATCH /v1/preferences/ann", json!({"every": {"all": false}})).await.json();
    let code_preference = &saved_preferences["effective"][0];
    assert_eq!(
        (&code_preference["category"], &code_preference["channels"]),
        (&json!("code"), &json!({"email": true, "sms": true}))
    );
}

#[tokio::test]
async fn class_titles_follow_the_accept_language_header() {
    let app = TestApp::new().await;
    for (languages, title) in [("", "Offers"), ("de-AT", "Angebote"), ("xx, es;q=0.8", "Ofertas"), ("*", "Offers")] {
        let request = app.request(Method::GET, "/v1/preferences/ann").header("accept-language", languages);
        let classes = &request.send().await.json()["effective"];
        assert_eq!([&classes[0]["title"], &classes[1]["title"]], ["code", title], "{languages}");
    }
}

#[tokio::test]
async fn a_token_mutes_and_leaves_topics_but_never_joins_one() {
    let app = TestApp::new().await;
    let token = issue_token(&app, &app.api_key, &["topics"]).await;
    for topic in ["a", "doc-1", "doc-10", "doc-7"] {
        subscribe(&app, topic).await;
    }
    for (method, path, status) in [
        ("PUT", "a/mute", 204),
        ("PUT", "doc-7/mute", 204),
        ("PUT", "doc-2/mute", 404),
        ("PUT", "doc-/mute", 404),
        ("DELETE", "doc-2/mute", 204),
        ("PUT", "doc-2", 405),
        ("DELETE", "doc-7", 204),
        ("DELETE", "doc-7", 204),
        ("DELETE", "doc-10", 204),
        ("DELETE", "a/mute", 204),
    ] {
        let operation = format!("{method} /v1/recipients/ann/topics/{path}");
        assert_eq!(status_of(&app, &token, &operation, "ann").await, status, "{operation}");
    }
    let topic = |name: &str, subscribed, muted| json!({"topic": name, "subscribed": subscribed, "muted": muted});
    assert_eq!(
        get_json(&app, &token, "/v1/recipients/ann/topics").await["data"],
        json!([topic("a", true, false), topic("doc-1", true, false), topic("doc-7", false, true)])
    );
    assert_eq!(app.get("/v1/topics/doc-7").await.json()["subscribers"], 1);
}

#[tokio::test]
async fn cors_covers_only_token_routes_and_configured_origins() {
    let (app_origin, inbox_origin) = ("https://app.example.com", "https://inbox.example.com");
    let policy = Policy { cors_origins: vec![app_origin.into()], inbox_origins: vec![inbox_origin.into()], ..policy() };
    let app = TestApp::with_options(TestAppOptions { policy, ..TestAppOptions::default() }).await;
    let key_operations = ["POST /v1/recipients/ann/token", "GET /v1/recipients/ann", "POST /v1/preferences/ann/link"];
    for (scope, operation) in TOKEN_OPERATIONS.into_iter().chain(key_operations.map(|operation| ("none", operation))) {
        let (method, route) = operation.split_once(' ').unwrap();
        let origins = [(app_origin, scope != "none"), (inbox_origin, scope == "inbox"), ("https://example.org", false)];
        for (origin, is_allowed) in origins {
            let preflight = build_request(&app, "", &format!("OPTIONS {route}"), "ann").header("origin", origin);
            let response = preflight.send().await.unwrap();
            let methods = response.headers().get("access-control-allow-methods");
            let allows_method = methods.is_some_and(|methods| methods.to_str().unwrap().contains(method));
            assert_eq!((response.status() == 204, allows_method), (is_allowed, is_allowed), "{origin}: {operation}");
            let request = build_request(&app, "rcp_expired", operation, "ann").header("origin", origin);
            let error_response = request.send().await.unwrap();
            let allowed_origin = error_response.headers().get("access-control-allow-origin");
            assert_eq!(error_response.status(), 401);
            assert_eq!(allowed_origin.map(|value| value.to_str().unwrap()), is_allowed.then_some(origin));
        }
    }
}
