//! Profile writes that arrive out of order.

use reqwest::Method;
use serde_json::{Value, json};

use crate::test_app::*;

const ANN: &str = "/v1/recipients/ann";

async fn write(app: &TestApp, method: Method, body: Value) -> Value {
    let response = app.request(method, ANN).json(&body).send().await;
    assert!(response.status.is_success(), "{body}: {}", response.text);
    response.json()
}

async fn import(app: &TestApp, recipients: Value) -> Value {
    app.request(Method::POST, "/v1/recipients").json(&json!({"recipients": recipients})).send().await.json()
}

#[tokio::test]
async fn every_order_of_arrival_gives_the_same_profile() {
    let writes = [
        (Method::PATCH, json!({"sequence": 1, "phone": "+46701234567", "attributes": {"old": "1", "plan": "free"}})),
        (
            Method::PUT,
            json!({"sequence": 2, "name": "Ann", "locale": "de", "attributes": {"plan": "pro", "trial": "1"}}),
        ),
        (Method::PATCH, json!({"sequence": 3, "time_zone": "UTC", "name": "Ann Lee", "attributes": {"seats": "5"}})),
        (Method::PATCH, json!({"sequence": 4, "locale": "sv", "time_zone": null, "attributes": {"trial": null}})),
    ];
    let app = TestApp::new().await;
    for number in 0..24 {
        let path = format!("/v1/recipients/{number}");
        let mut pending = writes.to_vec();
        let order = [number / 6, number / 2 % 3, number % 2, 0].map(|index| pending.remove(index));
        // The second round repeats every write.
        for (method, body) in order.iter().chain(&order) {
            let status = app.request(method.clone(), &path).json(body).send().await.status;
            assert!(status.is_success(), "{body}");
        }
        let expected = json!({"id": number.to_string(), "name": "Ann Lee", "locale": "sv",
            "attributes": {"plan": "pro", "seats": "5"}, "devices": []});
        assert_eq!(app.get(&path).await.json(), expected, "{order:?}");
    }
}

#[tokio::test]
async fn a_write_without_a_sequence_applies_and_keeps_the_stored_ones() {
    let app = TestApp::new().await;
    write(&app, Method::PATCH, json!({"sequence": 5, "locale": "sv", "name": "Ann"})).await;
    assert_eq!(write(&app, Method::PATCH, json!({"sequence": 5, "locale": "fi"})).await["locale"], "fi");
    assert_eq!(write(&app, Method::PATCH, json!({"locale": "de"})).await["locale"], "de");
    let replaced = json!({"id": "ann", "locale": "fr", "devices": []});
    assert_eq!(write(&app, Method::PUT, json!({"locale": "fr"})).await, replaced);
    assert_eq!(write(&app, Method::PATCH, json!({"sequence": 4, "locale": "en", "name": "A"})).await, replaced);
    let invalid = app.request(Method::PATCH, ANN).json(&json!({"sequence": "6"})).send().await;
    assert_eq!(invalid.error_pointers(), ["/sequence"]);
}

#[tokio::test]
async fn each_item_of_an_import_has_its_own_sequence() {
    let app = TestApp::new().await;
    let newer = json!({"id": "ann", "sequence": 7, "locale": "sv"});
    let older = json!({"id": "ann", "sequence": 6, "locale": "de", "name": "Ann"});
    assert_eq!(import(&app, json!([newer, older])).await["created"], 1);
    assert_eq!(app.get(ANN).await.json(), json!({"id": "ann", "name": "Ann", "locale": "sv", "devices": []}));
    assert_eq!(import(&app, json!([{"id": "ann", "sequence": 9, "locale": "sv"}])).await["unchanged"], 1);
    assert_eq!(write(&app, Method::PATCH, json!({"sequence": 8, "locale": "de"})).await["locale"], "sv");
}

#[tokio::test]
async fn removed_attributes_stay_removed_beyond_those_that_are_remembered_by_name() {
    let app = TestApp::new().await;
    for number in 1..=105 {
        write(&app, Method::PATCH, json!({"sequence": number * 10, "attributes": {number.to_string(): null}})).await;
    }
    for number in [1, 105] {
        let late = json!({"sequence": number * 10 - 1, "attributes": {number.to_string(): "x", "other": "x"}});
        let expected = if number == 1 { Value::Null } else { json!({"other": "x"}) };
        assert_eq!(write(&app, Method::PATCH, late).await["attributes"], expected);
    }
}

#[tokio::test]
async fn a_late_write_does_not_bring_a_deleted_recipient_back() {
    let app = TestApp::new().await;
    let last = json!({"sequence": 5, "email": "old@example.com"});
    write(&app, Method::PUT, last.clone()).await;
    for _ in 0..2 {
        assert_eq!(app.request(Method::DELETE, ANN).send().await.status, 204);
    }
    for method in [Method::PUT, Method::PATCH] {
        assert_eq!(write(&app, method, last.clone()).await, json!({"id": "ann", "devices": []}));
    }
    let devices = json!([{"id": "phone", "kind": "fcm", "token": "old-token"}]);
    let counts = import(&app, json!([{"id": "ann", "sequence": 4, "name": "Ann", "devices": devices}])).await;
    assert_eq!([&counts["unchanged"], &counts["devices"]["added"]], [1, 0]);
    assert_eq!(app.get(ANN).await.status, 404);

    // Nor does it reach whoever has the id next.
    write(&app, Method::PUT, json!({"name": "Bo"})).await;
    assert_eq!(write(&app, Method::PUT, last.clone()).await, json!({"id": "ann", "name": "Bo", "devices": []}));
    write(&app, Method::PATCH, json!({"sequence": 6, "locale": "sv"})).await;
    assert_eq!(
        write(&app, Method::PATCH, last).await,
        json!({"id": "ann", "name": "Bo", "locale": "sv", "devices": []})
    );
}
