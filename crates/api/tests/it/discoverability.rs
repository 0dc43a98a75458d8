//! API discoverability: lookup by delivery id, the root URL, and errors for mistyped parameters.

use std::collections::BTreeSet;

use belfry_api::document;
use belfry_api::routes::{ROUTES, Route};
use belfry_core::observe::TelemetryEvent;
use reqwest::Method;
use serde_json::{Value, json};

use crate::test_app::*;

fn email_request() -> Value {
    json!({"class": "receipt", "to": {"email": "ann@example.com"}, "content": {"subject": "S", "text": "T"}})
}

#[tokio::test]
async fn a_notification_can_be_fetched_by_delivery_id() {
    let app = TestApp::new().await;
    let response = app.send("k", &email_request()).await.json();
    let (id, delivery_id) = (response["id"].as_str().unwrap(), response["deliveries"][0]["id"].as_str().unwrap());
    let by_delivery = app.get(&format!("/v1/deliveries/{delivery_id}")).await;
    let by_notification = app.get(&format!("/v1/notifications/{id}")).await;
    assert_eq!((by_delivery.status.as_u16(), &by_delivery.text), (200, &by_notification.text));
    assert_eq!(by_notification.json()["deliveries"][0]["provider"], "outbox");
    // Another tenant's id, an unknown id and a malformed id all get the same response.
    let other_tenant_app =
        TestApp { api_key: app.create_api_key("other", "live", "main", ALL_PERMISSIONS).await, ..app };
    let path = format!("/v1/deliveries/{delivery_id}");
    let absent_response = other_tenant_app.get("/v1/deliveries/dlv_000000000000000000000000").await;
    for not_found_response in [other_tenant_app.get(&path).await, other_tenant_app.get("/v1/deliveries/x").await] {
        assert_eq!(not_found_response.problem(), (404, "not_found".into()));
        assert_eq!(not_found_response.json()["detail"], absent_response.json()["detail"]);
    }
    let send_only_key = other_tenant_app
        .create_api_key("acme", "live", "main", &[belfry_core::ports::api_keys::KeyPermission::Send])
        .await;
    let response = TestApp { api_key: send_only_key, ..other_tenant_app }.get(&path).await;
    assert_eq!(response.problem(), (403, "forbidden".into()));
}

#[tokio::test]
async fn a_delivery_telemetry_event_names_its_notification() {
    let app = TestApp::new().await;
    let response = app.send("k", &email_request()).await.json();
    let path = format!("/v1/notifications/{}/cancel", response["id"].as_str().unwrap());
    assert_eq!(app.request(Method::POST, &path).send().await.status, 200);
    let notification_id = app.telemetry_events().into_iter().find_map(|event| match event {
        TelemetryEvent::Transitioned { notification, .. } => Some(notification.to_string()),
        _ => None,
    });
    assert_eq!(notification_id.as_deref(), response["id"].as_str());
}

#[tokio::test]
async fn an_unknown_query_parameter_is_refused_on_every_route() {
    let app = TestApp::new().await;
    let response = app.send("k", &email_request()).await.json();
    let id = response["id"].as_str().unwrap();
    let document = serde_json::to_value(document()).unwrap();
    let mut checked_count = 0;
    // Exceptions: mail clients may add parameters to a recipient's link, and a callback's query belongs to its
    // provider.
    let paths = document["paths"]
        .as_object()
        .unwrap()
        .iter()
        .filter(|(path, _)| !path.starts_with("/u/") && !path.starts_with("/v1/receipts/"));
    for (path, path_item) in paths {
        for method in path_item.as_object().unwrap().keys() {
            let method: Method = method.to_uppercase().parse().unwrap();
            let path = path.replace("{id}", id);
            let response = app.request(method.clone(), &format!("{path}?colour=red")).send().await;
            assert_eq!(response.problem(), (400, "bad_parameter".into()), "{method} {path}");
            assert_eq!(response.error_pointers(), ["/query/colour"]);
            checked_count += 1;
        }
    }
    assert!(checked_count >= 18);
    assert_eq!(app.get("/readyz?verbos").await.error_pointers(), ["/query/verbos"]);
    assert_eq!(app.get("/readyz?verbose").await.status, 200);
    assert_eq!(app.get("/docs?from=mail").await.status, 200);
    assert_eq!(app.get(&format!("/v1/notifications/{id}?")).await.status, 200);
}

#[test]
fn the_accepted_query_parameters_match_the_openapi_document() {
    let document = serde_json::to_value(document()).unwrap();
    let mut documented_parameters = BTreeSet::new();
    for (path, path_item) in document["paths"].as_object().unwrap() {
        for (method, operation) in path_item.as_object().unwrap() {
            for parameter in
                operation["parameters"].as_array().into_iter().flatten().filter(|parameter| parameter["in"] == "query")
            {
                documented_parameters.insert(format!(
                    "{} {path} {}",
                    method.to_uppercase(),
                    parameter["name"].as_str().unwrap()
                ));
            }
        }
    }
    let accepted_parameters = ROUTES.iter().flat_map(|Route { method, path, query_parameters, .. }| {
        query_parameters.unwrap_or_default().iter().map(move |name| format!("{method} {path} {name}"))
    });
    assert_eq!(accepted_parameters.collect::<BTreeSet<_>>(), documented_parameters);
}

#[tokio::test]
async fn invalid_value_error_lists_the_valid_choices() {
    let app = TestApp::new().await;
    let first_error_detail =
        |response: TestResponse| response.json()["errors"][0]["detail"].as_str().unwrap().to_owned();
    for path in ["/v1/notifications?state=fail", "/v1/notifications?channel=owl"] {
        let message = first_error_detail(app.get(path).await);
        assert!(message.starts_with("must be one of ") && message.contains(", "), "{message}");
    }
    let search_response =
        app.request(Method::POST, "/v1/notifications/search").json(&json!({"state": "fail"})).send().await;
    assert!(first_error_detail(search_response).contains("failed, expired"));
    let body = json!({"class": "receipt", "to": {"email": "ann@example.com"}, "template": "reciept"});
    let message = first_error_detail(app.send("k", &body).await);
    assert!(message.contains("available templates: comment, digest, invitation, login_code"), "{message}");
}
