//! API key management: who may create which keys, and what is shown of them.

use belfry_api::key_format;
use belfry_core::ports::api_keys::{ApiKey, ApiKeyStore as _, KeyPermission};
use reqwest::Method;
use serde_json::{Value, json};

use crate::test_app::*;

async fn request_with_key(app: &TestApp, key: &str, method: Method, path: &str, body: Option<&Value>) -> TestResponse {
    let mut request = app.request(method.clone(), path);
    request.builder = app.client.request(method, format!("http://{}{path}", app.addr)).bearer_auth(key);
    if let Some(body) = body {
        request = request.json(body);
    }
    request.send().await
}

async fn create_key(app: &TestApp, key: &str, body: Value) -> TestResponse {
    request_with_key(app, key, Method::POST, "/v1/keys", Some(&body)).await
}

async fn list_key_names(app: &TestApp, key: &str) -> Vec<String> {
    let response = request_with_key(app, key, Method::GET, "/v1/keys", None).await;
    assert_eq!(response.status, 200, "{}", response.text);
    let body = response.json();
    body["data"].as_array().unwrap().iter().map(|entry| entry["name"].as_str().unwrap_or("-").to_owned()).collect()
}

#[tokio::test]
async fn a_new_key_works_immediately_and_its_secret_is_not_listed() {
    let app = TestApp::new().await;
    let response = create_key(&app, &app.api_key, json!({ "name": "night shift", "can": ["read"] })).await;
    assert_eq!(response.status, 201, "{}", response.text);
    let created_key = response.json();
    let secret = created_key["key"].as_str().unwrap();
    assert!(key_format::is_well_formed(secret) && secret.starts_with("blf_live_"));
    assert_eq!(
        (
            &created_key["name"],
            &created_key["tenant"],
            &created_key["environment"],
            &created_key["namespace"],
            &created_key["can"]
        ),
        (&json!("night shift"), &json!("acme"), &json!("live"), &json!("main"), &json!(["read"]))
    );
    assert_eq!(request_with_key(&app, secret, Method::GET, "/v1/notifications", None).await.status, 200);
    assert_eq!(
        request_with_key(&app, secret, Method::GET, "/v1/keys", None).await.problem(),
        (403, "forbidden".into())
    );

    let list_response = request_with_key(&app, &app.api_key, Method::GET, "/v1/keys", None).await;
    assert_eq!(list_response.json()["data"].as_array().unwrap().len(), 2);
    assert!(
        !list_response.text.contains(secret) && !list_response.text.contains(&key_format::hash(secret)),
        "{}",
        list_response.text
    );
    assert!(list_response.text.contains("night shift"));
}

#[tokio::test]
async fn a_revoked_key_is_rejected_at_once_and_revoking_is_idempotent() {
    let app = TestApp::new().await;
    let created_key = create_key(&app, &app.api_key, json!({})).await.json();
    let (secret, id) = (created_key["key"].as_str().unwrap(), created_key["id"].as_str().unwrap());
    // Use the key, so that it is cached as valid.
    assert_eq!(request_with_key(&app, secret, Method::GET, "/v1/notifications", None).await.status, 200);
    let path = format!("/v1/keys/{id}");
    let first_response = request_with_key(&app, &app.api_key, Method::DELETE, &path, None).await;
    assert_eq!((first_response.status.as_u16(), first_response.header("idempotency-replayed")), (200, None));
    assert_eq!(request_with_key(&app, secret, Method::GET, "/v1/notifications", None).await.status, 401);
    let duplicate_response = request_with_key(&app, &app.api_key, Method::DELETE, &path, None).await;
    assert_eq!(
        (duplicate_response.status.as_u16(), duplicate_response.header("idempotency-replayed")),
        (200, Some("true"))
    );
    assert_eq!(duplicate_response.json(), first_response.json());
    for unknown_id in ["key_000000000000", "key_x", "%ff"] {
        let response =
            request_with_key(&app, &app.api_key, Method::DELETE, &format!("/v1/keys/{unknown_id}"), None).await;
        assert_eq!(response.problem(), (404, "not_found".into()), "{unknown_id}");
    }
}

#[tokio::test]
async fn a_key_manages_only_its_tenant_and_a_test_key_only_its_environment() {
    let bootstrap_key = "a-bootstrap-key-of-40-visible-characters";
    let app = TestApp::with_options(TestAppOptions {
        bootstrap_key: Some(bootstrap_key.into()),
        ..TestAppOptions::default()
    })
    .await;
    let test_key = app.create_api_key("acme", "test", "t", ALL_PERMISSIONS).await;
    let other_tenant_key = app.create_api_key("other", "live", "o", ALL_PERMISSIONS).await;

    for (key, body, error_pointer) in [
        (&app.api_key, json!({ "tenant": "other" }), Some("/tenant")),
        (&app.api_key, json!({ "environment": "staging" }), None),
        (&app.api_key, json!({ "environment": "stagging" }), Some("/environment")),
        (&test_key, json!({}), None),
        (&test_key, json!({ "environment": "live" }), Some("/environment")),
        (&bootstrap_key.to_owned(), json!({ "tenant": "third", "environment": "test", "name": "third" }), None),
    ] {
        let response = create_key(&app, key, body.clone()).await;
        match error_pointer {
            None => assert_eq!(response.status, 201, "{body}: {}", response.text),
            Some(pointer) => {
                assert_eq!((response.status.as_u16(), response.error_pointers()), (422, vec![pointer.into()]))
            }
        }
    }
    let third_tenant_key = app.store.list().await.unwrap().into_iter().find(|key| key.tenant == "third").unwrap();
    assert!(!third_tenant_key.is_operator, "operator status is not inherited");

    // Tenant acme has four keys: live, test and the two created above. There are seven keys in all; the operator sees
    // the six stored ones, but not its own bootstrap key.
    assert_eq!(list_key_names(&app, &app.api_key).await.len(), 4);
    assert_eq!(list_key_names(&app, &test_key).await.len(), 2);
    assert_eq!(list_key_names(&app, &other_tenant_key).await.len(), 1);
    assert_eq!(list_key_names(&app, bootstrap_key).await.len(), 6);

    // A key outside the caller's scope gets the same response as one that does not exist.
    let key_path = |key: &str| format!("/v1/keys/{}", key_format::public_id(&key_format::hash(key)));
    for (key, target_key, status) in [
        (&other_tenant_key, &app.api_key, 404),
        (&test_key, &app.api_key, 404),
        (&app.api_key, &other_tenant_key, 404),
        (&app.api_key, &test_key, 200),
    ] {
        assert_eq!(request_with_key(&app, key, Method::DELETE, &key_path(target_key), None).await.status, status);
    }
}

#[tokio::test]
async fn all_invalid_key_fields_are_reported_together() {
    let app = TestApp::new().await;
    let response = create_key(
        &app,
        &app.api_key,
        json!({ "name": "", "environment": "A B", "namespace": "", "can": ["send", "fly"], "scope": "x" }),
    )
    .await;
    assert_eq!(response.status, 422);
    let pointers = response.error_pointers();
    for expected in ["/can/1", "/environment", "/name", "/namespace", "/scope"] {
        assert!(pointers.iter().any(|pointer| pointer == expected), "{expected} in {pointers:?}");
    }
    let no_permissions = create_key(&app, &app.api_key, json!({ "can": [] })).await;
    assert_eq!(no_permissions.error_pointers(), ["/can"]);
}

#[tokio::test]
async fn a_key_stored_by_an_older_version_is_still_readable() {
    let legacy_json = r#"{"id":"key_0","tenant":"t","environment":"live","namespace":"main","can":["admin"],"hash":"h","created_at":5}"#;
    let key: ApiKey = serde_json::from_str(legacy_json).unwrap();
    assert_eq!(
        (key.name.as_deref(), key.is_operator, key.permissions.as_slice()),
        (None, false, &[KeyPermission::Admin][..])
    );
}

#[tokio::test]
async fn key_list_is_complete_and_pageable_with_over_a_thousand_tenants() {
    let operator_key = &key_format::build_key("live", [0xee; key_format::RANDOM_BYTES]);
    let app = TestApp::new().await;
    app.store
        .create(ApiKey { is_operator: true, ..api_key_record(operator_key, "acme", "live", "main", ALL_PERMISSIONS) })
        .await
        .unwrap();
    for index in 0..1_005 {
        app.store
            .create(api_key_record(&format!("k{index}"), &format!("t{index}"), "live", "main", ALL_PERMISSIONS))
            .await
            .unwrap();
    }
    let last_tenant_key = app.create_api_key("last", "live", "main", ALL_PERMISSIONS).await;
    assert_eq!(list_key_names(&app, &last_tenant_key).await.len(), 1);
    assert_eq!(list_key_names(&app, operator_key).await.len(), 1_008);

    let first_page = request_with_key(&app, operator_key, Method::GET, "/v1/keys?limit=1000", None).await.json();
    assert_eq!((first_page["data"].as_array().unwrap().len(), &first_page["has_more"]), (1_000, &json!(true)));
    let path = format!("/v1/keys?cursor={}", first_page["next_cursor"].as_str().unwrap());
    let second_page = request_with_key(&app, operator_key, Method::GET, &path, None).await.json();
    assert_eq!((second_page["data"].as_array().unwrap().len(), &second_page["has_more"]), (8, &json!(false)));
    for invalid_query in ["limit=0", "limit=1001", "cursor=x"] {
        assert_eq!(
            app.get(&format!("/v1/keys?{invalid_query}")).await.problem(),
            (400, "bad_parameter".into()),
            "{invalid_query}"
        );
    }
}
