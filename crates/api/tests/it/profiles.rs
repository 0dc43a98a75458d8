//! Merging and listing profiles.

use reqwest::Method;
use serde_json::{Value, json};

use crate::test_app::*;

const ANN: &str = "/v1/recipients/auth0%7Ca%2Fb";

async fn patch(app: &TestApp, body: Value) -> TestResponse {
    app.request(Method::PATCH, ANN).json(&body).send().await
}

#[tokio::test]
async fn concurrent_patches_all_apply_and_a_refused_one_changes_nothing() {
    let app = TestApp::new().await;
    assert_eq!(
        patch(&app, json!({"name": "Ann", "avatar_url": "https://example.com/a", "locale": "sv"})).await.status,
        201
    );
    patch(&app, json!({"attributes": Value::from_iter((20..100).map(|number| (number.to_string(), "x")))})).await;
    futures::future::join_all((0..20).map(|number| patch(&app, json!({"attributes": {number.to_string(): "x"}}))))
        .await;
    for (body, pointer) in [
        (json!({"name": "B", "attributes": {"one_more": "x"}}), "/attributes"),
        (json!({"name": "B\r\nBcc: b@example.com"}), "/name"),
        (json!({"name": "B", "avatar_url": "javascript:alert(1)"}), "/avatar_url"),
    ] {
        assert_eq!(patch(&app, body).await.error_pointers(), [pointer]);
    }
    let ann = patch(&app, json!({"attributes": {"0": null}})).await.json();
    assert_eq!(ann["attributes"].as_object().unwrap().len(), 99);
    patch(&app, json!({"avatar_url": null, "attributes": null})).await;
    assert_eq!(app.get(ANN).await.json(), json!({"id": "auth0|a/b", "name": "Ann", "locale": "sv", "devices": []}));
}

#[tokio::test]
async fn attributes_can_be_long_and_have_line_breaks_up_to_a_total_size() {
    let app = TestApp::new().await;
    let notes = |numbers: std::ops::Range<u8>| json!({"attributes": Value::from_iter(numbers.map(|number| (number.to_string(), "x".repeat(2_000))))});
    assert_eq!(patch(&app, notes(0..16)).await.status, 201);
    let address = "1 Main St\r\nSpringfield";
    assert_eq!(patch(&app, json!({"attributes": {"address": address}})).await.json()["attributes"]["address"], address);
    let refusal = patch(&app, notes(16..17)).await;
    assert!(refusal.error_pointers() == ["/attributes"] && refusal.text.contains("32768 bytes"), "{}", refusal.text);
}

#[tokio::test]
async fn many_recipients_are_merged_and_listed_in_pages() {
    let app = TestApp::new().await;
    let merge =
        |recipients: Value| app.request(Method::POST, "/v1/recipients").json(&json!({"recipients": recipients})).send();
    assert_eq!(merge(json!([{"id": "0"}, {"id": "a b"}])).await.error_pointers(), ["/recipients/1/id"]);
    assert_eq!(merge(json!([{"id": "a+/=", "name": "Ann"}, {"id": "b"}])).await.json()["created"], 2);
    let first = app.get("/v1/recipients?limit=1").await.json();
    assert_eq!(first["data"][0]["name"], "Ann");
    let second = app.get(&format!("/v1/recipients?cursor={}", first["next_cursor"].as_str().unwrap())).await.json();
    assert_eq!(second, json!({"data": [{"id": "b", "devices": []}], "has_more": false}));
}

#[tokio::test]
async fn a_preview_takes_people_and_escapes_their_names() {
    let app = TestApp::new().await;
    let actors = ["<Ann>", "Bob", "Cy", "Di", "Ed"].map(|name| json!({"name": name}));
    let data = json!({"count": 1, "items": [{"actor": "Di", "data": {"title": "Plan"}}]});
    let request = app.request(Method::POST, "/v1/templates/digest/preview");
    let preview = request.json(&json!({"actors": actors, "data": data})).send().await.text;
    assert!(preview.contains("from Ed, &lt;Ann&gt; and 3 others") && preview.contains("- Plan (Di)"), "{preview}");
}
