//! Broadcast audiences: previews, and selection from stored recipients.

use std::sync::Arc;

use belfry_core::ports::api_keys::KeyPermission;
use belfry_core::ports::suppressions::SuppressionStore as _;
use reqwest::Method;
use serde_json::{Value, json};

use crate::broadcasts::*;
use crate::test_app::*;

#[tokio::test]
async fn a_preview_counts_row_outcomes_and_changes_nothing() {
    let app = TestApp::new().await;
    let path = create_broadcast(&app, "k", &broadcast_request()).await;
    let suppression = json!({"channel": "email", "address": "gone@example.com"});
    let response = app.request(Method::POST, "/v1/suppressions").json(&suppression).send().await;
    assert!(response.status.is_success(), "{}", response.text);
    let file = "id,email,phone\n1,ann@example.com,\n2,gone@example.com,\n1,ann@example.com,\n3,,+46701234567\n";
    upload(&app, &path, CSV, file).await;
    let response = broadcast_action(&app, &path, "preview").await;
    assert_eq!(response.status, 200, "{}", response.text);
    let preview = response.json();
    let expected_preview = json!({"rows": 4, "sendable": 1, "repeats": 1, "no_address": 1, "refused": 0, "suppressed": 1,
        "conflicting": 0, "quiet": 0, "capped": 0, "scheduled": 0, "gaps": 0, "has_more": false, "problems": preview["problems"],
        "columns": (["id", "email", "phone"].map(|name| json!({"name": name, "field": name})))});
    assert_eq!(preview, expected_preview);
    assert_eq!((&preview["problems"][0]["line"], &preview["problems"][0]["field"]), (&json!(5), &json!("/channels/0")));
    assert_eq!(app.get("/v1/notifications").await.json()["data"], json!([]), "nothing was accepted");
    // Larger audiences are previewed page by page.
    let path = create_broadcast(&app, "large", &broadcast_request()).await;
    upload(&app, &path, CSV, &audience_csv(2_100)).await;
    let (mut sendable_count, mut request_body) = (0, json!({}));
    loop {
        let page = app.request(Method::POST, &format!("{path}/preview")).json(&request_body).send().await.json();
        sendable_count += page["sendable"].as_u64().unwrap();
        match page.get("next_cursor") {
            Some(next_cursor) => request_body = json!({"cursor": next_cursor}),
            None => break,
        }
    }
    assert_eq!(sendable_count, 2_100);
    let response = app.request(Method::POST, &format!("{path}/preview")).json(&json!({"cursor": "x"})).send().await;
    assert_eq!(response.error_pointers(), ["/cursor"]);
    assert!(
        app.store
            .list_suppressions(
                &belfry_core::ports::deliveries::Owner { tenant: "acme".into(), environment: "live".into() },
                None,
                10
            )
            .await
            .unwrap()
            .entries
            .len()
            == 1
    );
}

#[tokio::test]
async fn stored_recipients_are_selected_as_an_audience_by_attributes() {
    let app = TestApp::new().await;
    for (name, plan) in [("ann", "pro"), ("bob", "free"), ("carl", "pro")] {
        let body = json!({"email": format!("{name}@example.com"), "attributes": {"plan": plan, "lang": "sv"}});
        let response = app.request(Method::PUT, &format!("/v1/recipients/{name}")).json(&body).send().await;
        assert_eq!((response.status.as_u16(), &response.json()["attributes"]["plan"]), (201, &json!(plan)));
    }
    let path = create_broadcast(&app, "k", &broadcast_request()).await;
    let set_audience =
        async |body: Value| app.request(Method::PUT, &format!("{path}/audience")).json(&body).send().await;
    for (body, pointer) in [
        (json!({}), "/recipients"),
        (json!({"recipients": {"plan": "pro"}}), "/recipients/plan"),
        (json!({"recipients": {"attributes": {"plan": [1]}}}), "/recipients/attributes/plan"),
        (json!({"recipients": {"attributes": {"plan": null}}}), "/recipients/attributes/plan"),
    ] {
        let response = set_audience(body).await;
        assert_eq!((response.problem().0, response.error_pointers()), (422, vec![pointer.to_owned()]));
    }
    let row_count = async |body| set_audience(body).await.json()["broadcast"]["rows"].clone();
    assert_eq!(row_count(json!({"recipients": {}})).await, 3);
    assert_eq!(
        set_audience(json!({"recipients": {"attributes": {"plan": "none"}}})).await.json()["broadcast"]["state"],
        "draft"
    );
    assert_eq!(row_count(json!({"recipients": {"attributes": {"plan": "pro", "lang": "sv"}}})).await, 2);
    // A recipient deleted in the meantime is refused, and one added later is not in the audience.
    assert_eq!(app.request(Method::DELETE, "/v1/recipients/carl").send().await.status, 204);
    let tasks = Arc::default();
    let fan_out = start_fan_out(&app, &tasks);
    broadcast_action(&app, &path, "start").await;
    let finished_broadcast = wait_for_state(&app, &path, "done").await;
    fan_out.stop();
    tasks.shutdown().await;
    assert_eq!(
        (&finished_broadcast["progress"]["accepted"], &finished_broadcast["progress"]["refused"]),
        (&json!(1), &json!(1))
    );
    let search_response =
        app.request(Method::POST, "/v1/notifications/search").json(&json!({"recipient": "ann"})).send().await;
    assert_eq!(search_response.json()["data"].as_array().unwrap().len(), 1);
    let too_many_attributes: serde_json::Map<String, Value> =
        (0..101).map(|index| (format!("a{index}"), json!("x"))).collect();
    let response =
        app.request(Method::PUT, "/v1/recipients/dora").json(&json!({"attributes": too_many_attributes})).send().await;
    assert_eq!(response.error_pointers(), ["/attributes"]);
}

async fn select(app: &TestApp, path: &str, recipients: Value) -> TestResponse {
    app.request(Method::PUT, &format!("{path}/audience")).json(&json!({"recipients": recipients})).send().await
}

#[tokio::test]
async fn a_condition_selects_recipients_by_numbers_and_booleans_that_are_stored_as_text() {
    let app = TestApp::new().await;
    let person = |number: usize| {
        json!({"id": format!("p{number:03}"), "email": format!("p{number}@example.com"),
            "attributes": {"orders": number, "vip": number.is_multiple_of(2)}})
    };
    let mut people: Vec<Value> = (0..300).map(person).collect();
    people.extend([json!({"id": "new", "locale": "sv"}), json!({"id": "odd", "attributes": {"orders": "many"}})]);
    let response = app.request(Method::POST, "/v1/recipients").json(&json!({"recipients": people})).send().await;
    assert_eq!(response.status, 200, "{}", response.text);
    let patch = json!({"attributes": {"rating": 4.5}});
    let response = app.request(Method::PATCH, "/v1/recipients/p010").json(&patch).send().await;
    assert_eq!(response.json()["attributes"], json!({"orders": "10", "rating": "4.5", "vip": "true"}));

    let path = create_broadcast(&app, "k", &broadcast_request()).await;
    for (filter, count) in [
        (json!({"if": "recipient.attributes.orders >= 90 and recipient.attributes.vip"}), 105),
        (json!({"if": "recipient.locale == 'sv' or recipient.id == 'odd'"}), 2),
        (json!({"if": "recipient.attributes.orders < 10", "attributes": {"vip": false}}), 5),
    ] {
        let response = select(&app, &path, filter.clone()).await;
        assert_eq!(response.json()["broadcast"]["rows"], count, "{filter}: {}", response.text);
    }
    let upload = select(&app, &path, json!({"if": "(recipient.attributes.orders or 0) | int == 7"})).await.json();
    assert_eq!(json!([upload["broadcast"]["rows"], upload["warnings"][0]["rows"]]), json!([1, 1]), "{upload}");
    assert!(!upload.to_string().contains("many"));
    assert_eq!(get_broadcast(&app, &path).await["audience"]["warnings"], upload["warnings"]);

    for (filter, cause) in [
        (json!({"if": "recipient.attributes.orders >"}), "syntax error"),
        (json!({"if": "data.total > 1"}), "unknown variable `data.total`"),
        (json!({"if": "recipient.email"}), "recipient field"),
        (json!({"if": null}), "must be a string"),
        (json!({"if": ""}), "must"),
        (json!({"if": "recipient.locale", "topic": "news"}), "cannot be combined"),
    ] {
        let response = select(&app, &path, filter).await;
        assert_eq!((response.problem().0, response.error_pointers()), (422, vec!["/recipients/if".to_owned()]));
        assert!(response.text.contains(cause), "{}", response.text);
    }
    assert_eq!(get_broadcast(&app, &path).await["rows"], 1, "a refused condition keeps the audience");
}

#[tokio::test]
async fn someone_who_was_only_invited_needs_no_id_and_is_in_no_selection() {
    let mut app = TestApp::new().await;
    let permissions = [KeyPermission::Send, KeyPermission::Read, KeyPermission::Admin, KeyPermission::Templates];
    app.api_key = app.create_api_key("acme", "live", "main", &permissions).await;
    let data: Value = serde_json::from_str(include_str!("../../../../templates/welcome/sample.json")).unwrap();
    let step = json!({"name": "mail", "send": {"channels": ["email"], "template": "welcome"}});
    let workflow =
        json!({"class": "transactional", "exit_on": ["joined"], "steps": [{"name": "wait", "delay": "1h"}, step]});
    let response = app.request(Method::PUT, "/v1/workflows/invite").json(&workflow).send().await;
    assert!(response.status.is_success(), "{}", response.text);
    let trigger = async |key: &str, recipients: Value| {
        let body = json!({"to": {"recipients": recipients}, "data": data});
        app.request(Method::POST, "/v1/workflows/invite/trigger").idempotency_key(key).json(&body).send().await
    };
    let people = json!([{"email": "gus@example.com"}, {"id": "ann", "email": "ann@example.com"}]);
    let response = trigger("first", people.clone()).await;
    assert_eq!(response.status, 202, "{}", response.text);
    assert!(trigger("first", people).await.is_replayed());
    assert_eq!(trigger("second", json!([{"email": "Gus <gus@EXAMPLE.com>"}])).await.status, 202);
    for (person, pointer) in
        [(json!({"email": "gus"}), "email"), (json!({"id": null, "email": "gus@example.com"}), "id")]
    {
        assert_eq!(trigger("bad", json!([person])).await.error_pointers(), [format!("/to/recipients/0/{pointer}")]);
    }
    let event = json!({"event": "joined", "recipient": "belfry:guest:gus@Example.com"});
    let request = app.request(Method::POST, "/v1/workflows/invite/events").idempotency_key("joined");
    assert_eq!(request.json(&event).send().await.json()["triggers"], 2);
    // Ann has taken the place of the guest with her address.
    assert_eq!(trigger("merged", json!(["ann", {"email": "ann@example.com"}])).await.status, 202);
    let event = json!({"event": "joined", "recipient": "belfry:guest:ann@example.com"});
    let request = app.request(Method::POST, "/v1/workflows/invite/events").idempotency_key("ann-joined");
    assert_eq!(request.json(&event).send().await.json()["triggers"], 2);
    let stored = app.get("/v1/recipients").await;
    assert_eq!(stored.json()["data"].as_array().unwrap().len(), 2, "one address is one guest: {}", stored.text);
    assert!(stored.text.contains("belfry:guest:"));

    let path = create_broadcast(&app, "k", &broadcast_request()).await;
    for filter in [json!({}), json!({"if": "recipient.id"})] {
        assert_eq!(select(&app, &path, filter).await.json()["broadcast"]["rows"], 1);
    }
}

#[tokio::test]
async fn a_draft_keeps_the_warnings_of_its_current_audience_and_a_preview_can_list_its_rows() {
    let app = TestApp::new().await;
    let path = create_broadcast(&app, "k", &broadcast_request()).await;
    let file = "id,email,locale\n1,ann@example.com,?\n2,\"bob\"@example.com x,sv\n";
    let report = upload(&app, &path, CSV, file).await.json();
    assert!(report["damage"].is_object() && report["warnings"].is_array(), "{report}");
    let notes = &get_broadcast(&app, &path).await["audience"];
    assert_eq!((&notes["damage"], &notes["warnings"]), (&report["damage"], &report["warnings"]));

    upload(&app, &path, CSV, "id,email\n1,ann@example.com\n1,ann@example.com\n").await;
    assert_eq!(get_broadcast(&app, &path).await.get("audience"), None);
    let preview = app.request(Method::POST, &format!("{path}/preview")).json(&json!({"ids": true})).send().await.json();
    assert_eq!(preview["sendable_ids"].as_array().unwrap().len(), 1);
}
