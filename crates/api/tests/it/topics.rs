//! Topics, their subscribers and mutes.

use belfry_core::ports::api_keys::KeyPermission;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::topics::{MAX_TOPIC_PAGE_SIZE, TopicStore as _};
use reqwest::Method;
use serde_json::{Value, json};

use crate::test_app::*;

const MUTE_PATH: &str = "/v1/recipients/ann/topics/doc-7/mute";

async fn post(app: &TestApp, path: &str, body: &Value) -> TestResponse {
    app.request(Method::POST, path).json(body).send().await
}

async fn update_subscribers(app: &TestApp, topic: &str, body: Value) -> TestResponse {
    post(app, &format!("/v1/topics/{topic}/subscribers"), &body).await
}

async fn status_of(app: &TestApp, method: Method, path: &str) -> u16 {
    app.request(method, path).send().await.status.as_u16()
}

/// Reads a whole list, two items per page.
async fn list_all(app: &TestApp, path: &str) -> Value {
    let (mut items, mut cursor_query) = (Vec::new(), String::new());
    loop {
        let page = app.get(&format!("{path}?limit=2{cursor_query}")).await.json();
        let data = page["data"].as_array().unwrap();
        assert!(data.len() <= 2 && page["has_more"] == page["next_cursor"].is_string(), "{page}");
        items.extend(data.iter().cloned());
        let Some(next_cursor) = page["next_cursor"].as_str() else { return Value::Array(items) };
        cursor_query = format!("&cursor={next_cursor}");
    }
}

fn max_length_ids(count: usize) -> Vec<String> {
    (0..count).map(|number| format!("{number:0255}")).collect()
}

#[tokio::test]
async fn subscribing_is_idempotent_and_a_topic_exists_only_while_it_has_subscribers() {
    let app = TestApp::new().await;
    assert_eq!(app.get("/v1/topics/doc-7").await.problem(), (404, "not_found".into()));
    let body = json!({"add": ["cat", "ann", "bob@example.com", "ann"], "remove": ["dan"]});
    assert_eq!(update_subscribers(&app, "doc-7", body.clone()).await.json(), json!({"added": 3, "removed": 0}));
    assert_eq!(update_subscribers(&app, "doc-7", body).await.json(), json!({"added": 0, "removed": 0}));
    for topic in ["team:1", "doc-8"] {
        update_subscribers(&app, topic, json!({"add": ["ann"]})).await;
    }
    let topic = |name: &str, subscribers: u32| json!({"name": name, "subscribers": subscribers});
    assert_eq!(app.get("/v1/topics/doc-7").await.json(), topic("doc-7", 3));
    assert_eq!(list_all(&app, "/v1/topics").await, json!([topic("doc-7", 3), topic("doc-8", 1), topic("team:1", 1)]));
    let subscribers = ["ann", "bob@example.com", "cat"].map(|id| json!({"recipient": id, "muted": false}));
    assert_eq!(list_all(&app, "/v1/topics/doc-7/subscribers").await, json!(subscribers));
    let topics = ["doc-7", "doc-8", "team:1"].map(|name| json!({"topic": name, "subscribed": true, "muted": false}));
    assert_eq!(list_all(&app, "/v1/recipients/ann/topics").await, json!(topics));

    assert_eq!(
        update_subscribers(&app, "doc-8", json!({"remove": ["ann"]})).await.json(),
        json!({"added": 0, "removed": 1})
    );
    for _ in 0..2 {
        assert_eq!(status_of(&app, Method::DELETE, "/v1/topics/doc-7").await, 204);
    }
    assert_eq!(list_all(&app, "/v1/topics").await, json!([topic("team:1", 1)]));
    assert_eq!(list_all(&app, "/v1/topics/doc-7/subscribers").await, json!([]));
}

#[tokio::test]
async fn a_mute_survives_deleting_the_topic_or_recipient() {
    let app = TestApp::new().await;
    update_subscribers(&app, "doc-7", json!({"add": ["ann"]})).await;
    assert_eq!(status_of(&app, Method::PUT, MUTE_PATH).await, 204);
    for path in ["/v1/topics/doc-7", "/v1/recipients/ann"] {
        assert_eq!(status_of(&app, Method::DELETE, path).await, 204);
        let expected = json!([{"topic": "doc-7", "subscribed": false, "muted": true}]);
        assert_eq!(list_all(&app, "/v1/recipients/ann/topics").await, expected, "{path}");
        update_subscribers(&app, "doc-7", json!({"add": ["ann"]})).await;
        assert_eq!(list_all(&app, "/v1/topics/doc-7/subscribers").await, json!([{"recipient": "ann", "muted": true}]));
    }
    assert_eq!(status_of(&app, Method::DELETE, MUTE_PATH).await, 204);
    assert_eq!(list_all(&app, "/v1/topics/doc-7/subscribers").await, json!([{"recipient": "ann", "muted": false}]));
}

#[tokio::test]
async fn invalid_requests_name_the_field_and_change_nothing() {
    let app = TestApp::new().await;
    for (body, pointers) in [
        (json!({}), &["/add"][..]),
        (json!([]), &[""][..]),
        (json!({"add": "ann"}), &["/add"][..]),
        (json!({"add": ["ann"], "subscribers": []}), &["/subscribers"][..]),
        (json!({"add": ["ann", 7, "a b", ""]}), &["/add/1", "/add/2", "/add/3"][..]),
        (json!({"add": ["ann"], "remove": ["bob", "ann"]}), &["/remove/1"][..]),
        (json!({"add": max_length_ids(1_001)}), &["/add"][..]),
        (json!({"add": max_length_ids(1_000), "remove": ["ann"]}), &["/remove"][..]),
    ] {
        let response = update_subscribers(&app, "doc-7", body).await;
        assert_eq!(response.status, 422, "{pointers:?}");
        assert_eq!(response.error_pointers(), pointers);
    }
    assert_eq!(list_all(&app, "/v1/topics").await, json!([]));
    assert_eq!(update_subscribers(&app, "a%20b", json!({"add": ["ann"]})).await.error_pointers(), ["/path/topic"]);
    let response = app.request(Method::PUT, "/v1/recipients/a%00/topics/doc-7/mute").send().await;
    assert_eq!(response.error_pointers(), ["/path/id"]);
    let response = app.get("/v1/topics?limit=1001&cursor=AA").await;
    assert_eq!(response.status, 400);
    assert_eq!(response.error_pointers(), ["/query/cursor", "/query/limit"]);
    assert_eq!(
        update_subscribers(&app, "doc-7", json!({"add": max_length_ids(1_000)})).await.json()["added"],
        1_000,
        "the largest request"
    );
}

#[tokio::test]
async fn a_key_sees_only_its_own_topics_and_needs_send_to_change_them() {
    let mut app = TestApp::new().await;
    update_subscribers(&app, "doc-7", json!({"add": ["ann"]})).await;
    for (tenant, environment) in [("other", "live"), ("acme", "test")] {
        app.api_key = app.create_api_key(tenant, environment, "main", ALL_PERMISSIONS).await;
        assert_eq!(list_all(&app, "/v1/topics").await, json!([]));
        assert_eq!(status_of(&app, Method::DELETE, "/v1/topics/doc-7").await, 204);
    }
    app.api_key = app.create_api_key("acme", "live", "main", &[KeyPermission::Read]).await;
    assert_eq!(update_subscribers(&app, "doc-7", json!({"add": ["bob"]})).await.status, 403);
    for (method, path) in [(Method::DELETE, "/v1/topics/doc-7"), (Method::PUT, MUTE_PATH), (Method::DELETE, MUTE_PATH)]
    {
        assert_eq!(status_of(&app, method, path).await, 403, "{path}");
    }
    assert_eq!(list_all(&app, "/v1/topics/doc-7/subscribers").await, json!([{"recipient": "ann", "muted": false}]));
}

#[tokio::test]
async fn an_export_lists_every_subscription_and_mute_and_an_erasure_removes_them() {
    let app = TestApp::new().await;
    let owner = Owner { tenant: "acme".into(), environment: "live".into() };
    update_subscribers(&app, "doc-7", json!({"add": ["ann", "bob"]})).await;
    for number in 0..MAX_TOPIC_PAGE_SIZE {
        app.store.set_topic_muted(&owner, "ann", &format!("muted.{number:04}"), true).await.unwrap();
    }
    let (mut request, mut topics) = (json!({"recipient": "ann"}), Vec::new());
    loop {
        let page = post(&app, "/v1/exports", &request).await.json();
        topics.extend(page["topics"].as_array().cloned().unwrap_or_default());
        if !page["has_more"].as_bool().unwrap() {
            break;
        }
        request["cursor"] = page["next_cursor"].clone();
    }
    assert_eq!(topics.len(), 1_001);
    assert_eq!(topics[0], json!({"topic": "doc-7", "subscribed": true, "muted": false}));
    assert_eq!(topics[1_000], json!({"topic": "muted.0999", "subscribed": false, "muted": true}));

    while !post(&app, "/v1/erasures", &json!({"recipient": "ann"})).await.json()["done"].as_bool().unwrap() {}
    assert_eq!(list_all(&app, "/v1/recipients/ann/topics").await, json!([]));
    assert_eq!(list_all(&app, "/v1/topics/doc-7/subscribers").await, json!([{"recipient": "bob", "muted": false}]));
}
