//! `POST /v1/notifications/batch`: each item is accepted or refused independently.

use belfry_core::ports::deliveries::MAX_BATCH_ITEMS;
use belfry_store_contract::failing::FailingStore;
use reqwest::Method;
use serde_json::{Value, json};

use crate::test_app::*;

fn batch_item(key: &str) -> Value {
    json!({"key": key, "class": "receipt", "to": {"email": "ann@example.com"}, "content": {"subject": key, "text": "T"}})
}

async fn send_batch(app: &TestApp, items: &[Value]) -> TestResponse {
    app.request(Method::POST, "/v1/notifications/batch").json(&json!({"items": items})).send().await
}

fn status_and_replayed_flags(response: &TestResponse) -> Vec<(u64, bool)> {
    let results = response.json()["data"].as_array().unwrap().clone();
    results.iter().map(|result| (result["status"].as_u64().unwrap(), result["replayed"].as_bool().unwrap())).collect()
}

#[tokio::test]
async fn each_item_has_its_own_status() {
    let app = TestApp::new().await;
    let mut single_request = batch_item("a");
    single_request.as_object_mut().unwrap().remove("key");
    let single_response = app.send("a", &single_request).await;
    let mut conflicting_item = batch_item("a");
    conflicting_item["reference"] = json!("x");
    let mut keyless_item = batch_item("c");
    keyless_item.as_object_mut().unwrap().remove("key");
    let items = [
        batch_item("a"),
        batch_item("b"),
        batch_item("b"),
        conflicting_item,
        json!({"key": "bad"}),
        keyless_item,
        json!(7),
        batch_item("a b"),
    ];
    let response = send_batch(&app, &items).await;
    assert_eq!(response.status, 200, "{}", response.text);
    // The first item was already sent on its own; the third duplicates the second within the batch.
    let expected =
        [(202, true), (202, false), (202, true), (422, false), (422, false), (422, false), (422, false), (422, false)];
    assert_eq!(status_and_replayed_flags(&response), expected, "{}", response.text);
    let results = response.json()["data"].clone();
    assert_eq!(results[0]["notification"], single_response.json());
    assert_eq!(results[1]["notification"], results[2]["notification"]);
    assert_eq!((&results[3]["problem"]["code"], &results[3]["key"]), (&json!("key_reused"), &json!("a")));
    assert_eq!(results[3]["problem"]["errors"][0]["pointer"], "/reference");
    assert_eq!(results[4]["problem"]["errors"][1]["pointer"], "/class");
    assert_eq!(results[5]["problem"]["errors"][0]["pointer"], "/key");
    assert_eq!(results[7]["problem"]["errors"][0]["pointer"], "/key");
    let list = app.get("/v1/notifications").await.json();
    assert_eq!(list["data"].as_array().unwrap().len(), 2);
}

#[tokio::test]
async fn slow_a_batch_holds_at_most_a_thousand_items() {
    let app = TestApp::new().await;
    let items: Vec<_> = (0..1001).map(|index| batch_item(&format!("k{index}"))).collect();
    let response = send_batch(&app, &items).await;
    assert_eq!((response.problem(), response.error_pointers()), ((422, "invalid".into()), vec!["/items".into()]));
    let response = send_batch(&app, &items[..1000]).await;
    assert_eq!(status_and_replayed_flags(&response), vec![(202, false); 1000]);
    assert_eq!(status_and_replayed_flags(&send_batch(&app, &items[..1000]).await), vec![(202, true); 1000]);
    assert_eq!(send_batch(&app, &[]).await.error_pointers(), ["/items"]);
    let response = app.request(Method::POST, "/v1/notifications/batch").body("{}").send().await;
    assert_eq!(response.error_pointers(), ["/items"]);
}

#[tokio::test]
async fn an_interrupted_batch_is_completed_by_a_retry() {
    let failing_store = FailingStore::new();
    let app =
        TestApp::with_options(TestAppOptions { deliveries: Some(failing_store.clone()), ..TestAppOptions::default() })
            .await;
    failing_store.set_inner(app.store.clone());
    // The first chunk becomes durable, then the store becomes unavailable.
    failing_store.fail_after(1);
    let items: Vec<_> = (0..300).map(|index| batch_item(&format!("k{index}"))).collect();
    let response = send_batch(&app, &items).await;
    assert_eq!(response.problem(), (503, "store_unavailable".into()));
    assert_eq!(response.header("retry-after"), Some("1"));
    failing_store.stop_failing();
    let expected: Vec<_> = (0..300).map(|index| (202, index < MAX_BATCH_ITEMS)).collect();
    assert_eq!(status_and_replayed_flags(&send_batch(&app, &items).await), expected);
    assert_eq!(failing_store.accepted_count(), 300);
}

#[tokio::test]
async fn a_retry_after_a_lost_reply_is_a_duplicate() {
    let failing_store = FailingStore::new();
    let app =
        TestApp::with_options(TestAppOptions { deliveries: Some(failing_store.clone()), ..TestAppOptions::default() })
            .await;
    failing_store.set_inner(app.store.clone());
    failing_store.lose_next_reply();
    let body =
        json!({"class": "receipt", "to": {"email": "ann@example.com"}, "content": {"subject": "S", "text": "T"}});
    assert_eq!(app.send("k", &body).await.problem(), (503, "store_unavailable".into()));
    let response = app.send("k", &body).await;
    assert_eq!((response.status.as_u16(), response.is_replayed()), (202, true));
    assert_eq!(failing_store.accepted_count(), 1);
    // The store holds exactly one notification, and the retry was answered with its id.
    let page = app.get("/v1/notifications").await.json();
    let ids: Vec<&Value> = page["data"].as_array().unwrap().iter().map(|notification| &notification["id"]).collect();
    assert_eq!(ids, [&response.json()["id"]]);
}
