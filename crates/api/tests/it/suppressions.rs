//! Suppressions over HTTP, and their effect on accepted notifications.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use belfry_core::observe::TelemetryEvent;
use belfry_core::ports::StoreError;
use belfry_core::ports::api_keys::KeyPermission;
use belfry_core::ports::clock::Clock as _;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::suppressions::{
    OnConflict, PutSuppressionResult, SuppressionEntry, SuppressionEntryPage, SuppressionId, SuppressionLookupResult,
    SuppressionStore,
};
use belfry_domain::delivery::StateName;
use belfry_domain::step::StepTelemetry;
use belfry_domain::{Key, UnixMs};
use belfry_request::instant::rfc3339;
use reqwest::Method;
use serde_json::{Value, json};

use crate::test_app::*;

const SUPPRESSIONS_PATH: &str = "/v1/suppressions";
const CHECK_PATH: &str = "/v1/suppressions/check";

async fn post(app: &TestApp, path: &str, body: &Value) -> TestResponse {
    app.request(Method::POST, path).json(body).send().await
}

async fn suppress(app: &TestApp, body: &Value) -> Value {
    let response = post(app, SUPPRESSIONS_PATH, body).await;
    assert!(response.status.is_success(), "{}", response.text);
    response.json()
}

async fn lift_suppression(app: &TestApp, id: &Value) {
    let response = app.request(Method::DELETE, &format!("{SUPPRESSIONS_PATH}/{}", id.as_str().unwrap())).send().await;
    assert_eq!((response.status.as_u16(), response.text.as_str()), (204, ""));
}

fn ann_address() -> Value {
    json!({"channel": "email", "address": "ann@example.com"})
}

fn email_request(class: &str, to: &str) -> Value {
    json!({"class": class, "to": {"email": to}, "content": {"subject": "Your order", "text": "It is on its way."}})
}

fn delivery_states(notification: &Value) -> Vec<&str> {
    notification["deliveries"].as_array().unwrap().iter().map(|delivery| delivery["state"].as_str().unwrap()).collect()
}

#[tokio::test]
async fn an_address_is_suppressed_checked_listed_and_lifted() {
    let app = TestApp::new().await;
    assert_eq!(post(&app, CHECK_PATH, &ann_address()).await.json(), json!({"data": []}));
    let until = rfc3339(UnixMs(app.clock.now().0 + 60_000));
    let body = json!({"channel": "email", "address": "Ann@Exämple.test", "kind": "unsubscribe",
        "category": "marketing", "until": until, "note": "by letter"});
    let response = post(&app, SUPPRESSIONS_PATH, &body).await;
    let suppression = response.json();
    assert_eq!(response.status, 201, "{suppression}");
    let (id, since) = (suppression["id"].as_str().unwrap(), &suppression["since"]);
    assert!(id.len() == 52 && id.starts_with("sup_"), "{id}");
    assert!(suppression["origin"].as_str().unwrap().starts_with("key_"));
    let expected = json!({"id": id, "channel": "email", "address": "A…@Exämple.test", "kind": "unsubscribe",
        "category": "marketing", "since": since, "until": until, "origin": suppression["origin"], "note": "by letter"});
    assert_eq!(suppression, expected);
    let response = post(&app, SUPPRESSIONS_PATH, &body).await;
    assert_eq!((response.status.as_u16(), response.json()), (200, expected.clone()));
    // Another spelling of the address is the same address.
    let other_spelling = json!({"channel": "email", "address": "ann@xn--exmple-cua.test"});
    assert_eq!(post(&app, CHECK_PATH, &other_spelling).await.json(), json!({"data": [expected]}));
    let page = app.get(SUPPRESSIONS_PATH).await.json();
    let mut expected = expected;
    expected["restore_token"] = page["data"][0]["restore_token"].clone();
    assert_eq!(page, json!({"data": [expected], "has_more": false}));
    // An expired suppression is still listed, but blocks nothing.
    app.clock.advance(Duration::from_secs(60));
    assert_eq!(post(&app, CHECK_PATH, &other_spelling).await.json(), json!({"data": []}));
    assert_eq!(app.get(SUPPRESSIONS_PATH).await.json()["data"], json!([expected]));
    for _ in 0..2 {
        lift_suppression(&app, &suppression["id"]).await;
        assert_eq!(app.get(SUPPRESSIONS_PATH).await.json(), json!({"data": [], "has_more": false}));
    }
    assert!(!format!("{:?}", app.telemetry_events()).to_lowercase().contains("ann@"));
}

#[tokio::test]
async fn a_restored_suppression_blocks_its_address_and_shortens_no_later_one() {
    let app = TestApp::new().await;
    let mut body = ann_address();
    body["until"] = rfc3339(UnixMs(app.clock.now().0 + 60_000)).into();
    let original = suppress(&app, &body).await;
    let token = app.get(SUPPRESSIONS_PATH).await.json()["data"][0]["restore_token"].take();
    let restore = json!({"channel": "email", "address": original["address"], "restore_token": token});
    lift_suppression(&app, &original["id"]).await;
    app.clock.advance(Duration::from_secs(1));
    assert_eq!(post(&app, SUPPRESSIONS_PATH, &restore).await.status, 201);
    assert_eq!(post(&app, CHECK_PATH, &ann_address()).await.json()["data"], json!([original]));

    let permanent = suppress(&app, &ann_address()).await;
    assert_eq!(post(&app, SUPPRESSIONS_PATH, &restore).await.status, 200);
    assert_eq!(post(&app, CHECK_PATH, &ann_address()).await.json()["data"], json!([permanent]));
}

#[tokio::test]
async fn suppressions_are_paginated_newest_first() {
    let app = TestApp::new().await;
    let mut ids = Vec::new();
    for name in ["ann", "bob", "eve"] {
        let body = json!({"channel": "email", "address": format!("{name}@example.com")});
        ids.insert(0, suppress(&app, &body).await["id"].clone());
        app.clock.advance(Duration::from_millis(1));
    }
    let page = app.get("/v1/suppressions?limit=2").await.json();
    let page_ids =
        |page: &Value| page["data"].as_array().unwrap().iter().map(|entry| entry["id"].clone()).collect::<Vec<_>>();
    assert_eq!((page_ids(&page), &page["has_more"]), (ids[..2].to_vec(), &json!(true)));
    let next_cursor = page["next_cursor"].as_str().unwrap();
    let second_page = app.get(&format!("/v1/suppressions?limit=2&cursor={next_cursor}")).await.json();
    assert_eq!((page_ids(&second_page), second_page.get("next_cursor")), (ids[2..].to_vec(), None));
    // A bad cursor must be refused: restarting from the top would present the first page as the next one.
    let all_zero_cursor = format!("cursor={}", "0".repeat(64));
    for invalid_query in ["limit=0", "limit=501", "cursor=", "cursor=x", &all_zero_cursor, "address=ann%40example.com"]
    {
        assert_eq!(app.get(&format!("/v1/suppressions?{invalid_query}")).await.status, 400, "{invalid_query}");
    }
}

#[tokio::test]
async fn invalid_fields_are_reported_without_echoing_addresses() {
    let app = TestApp::new().await;
    let past = rfc3339(UnixMs(app.clock.now().0 - 1));
    for (body, pointers) in [
        (json!({}), &["/address", "/channel"][..]),
        (json!({"channel": "email", "address": "secret"}), &["/address"]),
        (json!({"channel": "email", "address": "Ann <secret@example.com>"}), &["/address"]),
        (json!({"channel": "sms", "address": "070-secret"}), &["/address"]),
        (json!({"channel": "apns", "address": "secret"}), &["/channel"]),
        (json!({"channel": "inbox", "address": "secret"}), &["/channel"]),
        (json!({"channel": "post", "address": "secret"}), &["/channel"]),
        (json!({"channel": "chat", "address": ""}), &["/address"]),
        (json!({"channel": "email", "address": "a…@secret.example"}), &["/address"]),
        (json!({"channel": "email", "address": "*@secret.example"}), &["/address"]),
        (json!({"channel": "email", "address": "a@b.example", "kind": "stop"}), &["/kind"]),
        (json!({"channel": "email", "address": "a@b.example", "category": "secret"}), &["/category"]),
        (
            json!({"channel": "email", "address": "a@b.example", "kind": "hard_bounce", "category": "receipt"}),
            &["/category"],
        ),
        (
            json!({"channel": "email", "address": "a@b.example", "kind": "unsubscribe", "category": "code"}),
            &["/category"],
        ),
        (json!({"channel": "email", "address": "a@b.example", "until": past}), &["/until"]),
        (json!({"channel": "email", "address": "a@b.example", "until": "soon"}), &["/until"]),
        (json!({"channel": "email", "address": "a@b.example", "note": "x".repeat(256), "x": 1}), &["/note", "/x"]),
    ] {
        let response = post(&app, SUPPRESSIONS_PATH, &body).await;
        assert_eq!(response.problem(), (422, "invalid".into()), "{body}");
        assert_eq!(response.error_pointers(), pointers, "{body}");
        assert!(!response.text.contains("secret"), "{}", response.text);
    }
    assert_eq!(
        post(&app, CHECK_PATH, &json!({"channel": "email", "kind": "manual"})).await.error_pointers(),
        ["/address", "/kind"]
    );
    for invalid_id in ["sup_1", "ntf_000000000000000000000000", "ann@example.com"] {
        let response = app.request(Method::DELETE, &format!("{SUPPRESSIONS_PATH}/{invalid_id}")).send().await;
        assert_eq!(
            (response.problem(), response.error_pointers()),
            ((422, "invalid".into()), vec!["/path/id".to_owned()]),
            "{invalid_id}"
        );
    }
    assert_eq!(app.get(SUPPRESSIONS_PATH).await.json()["data"], json!([]));
}

#[tokio::test]
async fn send_permission_writes_and_read_permission_reads_within_one_environment() {
    let mut app = TestApp::new().await;
    let entry = suppress(&app, &ann_address()).await;
    let path = format!("{SUPPRESSIONS_PATH}/{}", entry["id"].as_str().unwrap());
    let full_access_key = app.api_key.clone();
    for (permission, can_write, can_read) in
        [(KeyPermission::Send, true, true), (KeyPermission::Read, false, true), (KeyPermission::Admin, false, false)]
    {
        app.api_key = app.create_api_key("acme", "live", "main", &[permission]).await;
        let is_allowed = |response: &TestResponse| response.status != 403;
        assert_eq!(is_allowed(&post(&app, SUPPRESSIONS_PATH, &ann_address()).await), can_write, "{permission:?}");
        assert_eq!(is_allowed(&app.get(SUPPRESSIONS_PATH).await), can_read, "{permission:?}");
        assert_eq!(is_allowed(&post(&app, CHECK_PATH, &ann_address()).await), can_read, "{permission:?}");
        if !can_write {
            assert_eq!(app.request(Method::DELETE, &path).send().await.problem(), (403, "forbidden".into()));
        }
    }
    for (tenant, environment) in [("other", "live"), ("acme", "test")] {
        app.api_key = app.create_api_key(tenant, environment, "main", ALL_PERMISSIONS).await;
        assert_eq!(app.get(SUPPRESSIONS_PATH).await.json()["data"], json!([]));
        assert_eq!(post(&app, CHECK_PATH, &ann_address()).await.json()["data"], json!([]));
        // Another owner's DELETE neither reveals whether the suppression exists nor lifts it.
        lift_suppression(&app, &entry["id"]).await;
        assert_eq!(app.send("k", &email_request("receipt", "ann@example.com")).await.json()["state"], "queued");
    }
    app.api_key = full_access_key;
    assert_eq!(post(&app, CHECK_PATH, &ann_address()).await.json()["data"][0]["id"], entry["id"]);
}

#[tokio::test]
async fn a_suppressed_notification_ends_at_once_and_duplicates_get_the_first_response() {
    let app = TestApp::new().await;
    let entry = suppress(&app, &json!({"channel": "email", "address": "ann@example.com", "kind": "hard_bounce"})).await;
    let first_response = app.send("order-42", &email_request("receipt", "Ann Lee <ANN@example.com>")).await;
    let body = first_response.json();
    assert_eq!((first_response.status.as_u16(), &body["state"]), (202, &json!("suppressed")), "{body}");
    assert_eq!(delivery_states(&body), ["suppressed"]);
    assert_eq!(body["deliveries"][0]["reason"], "Suppressed: an earlier message to this address bounced.");
    let path = format!("/v1/notifications/{}", body["id"].as_str().unwrap());
    let notification = app.get(&path).await.json();
    let timeline_kinds: Vec<_> = notification["deliveries"][0]["timeline"]
        .as_array()
        .unwrap()
        .iter()
        .map(|entry| entry["what"].clone())
        .collect();
    assert_eq!(
        (delivery_states(&notification), timeline_kinds),
        (vec!["suppressed"], vec![json!("received"), json!("ended")])
    );
    let is_ended = |event: &TelemetryEvent| {
        matches!(
            event,
            TelemetryEvent::Transitioned { telemetry: StepTelemetry::Ended { state: StateName::Suppressed, .. }, .. }
        )
    };
    lift_suppression(&app, &entry["id"]).await;
    for duplicate_response in
        [first_response.clone(), app.send("order-42", &email_request("receipt", "Ann Lee <ANN@example.com>")).await]
    {
        assert_eq!(
            (duplicate_response.status, duplicate_response.text.as_str()),
            (first_response.status, first_response.text.as_str())
        );
    }
    assert_eq!(app.telemetry_events().iter().filter(|event| is_ended(event)).count(), 1);
    // An operator resends the suppressed delivery; a duplicate still gets the first response.
    let delivery_id = body["deliveries"][0]["id"].as_str().unwrap();
    let request =
        app.request(Method::POST, &format!("/v1/deliveries/{delivery_id}/send-again")).idempotency_key("again");
    assert_eq!(request.json(&json!({"after_send": 1})).send().await.status, 200);
    app.claim_and_settle(provider_call_event(accepted_outcome)).await;
    assert_eq!(delivery_states(&app.get(&path).await.json()), ["accepted"]);
    let duplicate_response = app.send("order-42", &email_request("receipt", "Ann Lee <ANN@example.com>")).await;
    assert_eq!(
        (duplicate_response.is_replayed(), duplicate_response.text.as_str()),
        (true, first_response.text.as_str())
    );
    // The reverse case: a notification accepted before the address was suppressed.
    let queued_response = app.send("order-43", &email_request("receipt", "ann@example.com")).await;
    assert_eq!(queued_response.json()["state"], "queued");
    suppress(&app, &ann_address()).await;
    let duplicate_response = app.send("order-43", &email_request("receipt", "ann@example.com")).await;
    assert_eq!(
        (duplicate_response.is_replayed(), duplicate_response.text.as_str()),
        (true, queued_response.text.as_str())
    );
}

/// A suppression store whose lookups never succeed: they either fail at once or hang forever.
struct FailingSuppressionStore {
    hangs: bool,
}

#[async_trait]
impl SuppressionStore for FailingSuppressionStore {
    async fn write_suppression(
        &self,
        _: &Owner,
        _: &SuppressionEntry,
        _: OnConflict,
    ) -> Result<PutSuppressionResult, StoreError> {
        Err(StoreError::Unavailable("on purpose".into()))
    }

    async fn swap_suppression(
        &self,
        _: &Owner,
        _: &SuppressionEntry,
        _: &SuppressionEntry,
    ) -> Result<bool, StoreError> {
        Err(StoreError::Unavailable("on purpose".into()))
    }

    async fn remove_suppression(&self, _: &Owner, _: SuppressionId) -> Result<(), StoreError> {
        Err(StoreError::Unavailable("on purpose".into()))
    }

    async fn find_suppressions_by_key(&self, addresses: Vec<Key>) -> Vec<SuppressionLookupResult> {
        if self.hangs {
            std::future::pending::<()>().await;
        }
        vec![Err(StoreError::Unavailable("on purpose".into())); addresses.len()]
    }

    async fn list_suppressions(&self, _: &Owner, _: Option<&str>, _: u16) -> Result<SuppressionEntryPage, StoreError> {
        Err(StoreError::Unavailable("on purpose".into()))
    }
}

/// Accepting without the lookup is safe because suppressions are checked again before the provider call.
#[tokio::test]
async fn a_failed_or_hanging_lookup_does_not_block_the_accept_for_long() {
    for hangs in [false, true] {
        let app = TestApp::with_options(TestAppOptions {
            suppressions: Some(Arc::new(FailingSuppressionStore { hangs })),
            ..TestAppOptions::default()
        })
        .await;
        let response = app.send("k", &email_request("receipt", "ann@example.com")).await;
        assert_eq!((response.status.as_u16(), &response.json()["state"]), (202, &json!("queued")));
        let is_store_unavailable =
            |event: &TelemetryEvent| matches!(event, TelemetryEvent::StoreUnavailable { operation: "consent", .. });
        assert_eq!(app.telemetry_events().iter().filter(|event| is_store_unavailable(event)).count(), 1);
    }
}

/// Each cc and bcc address is checked separately.
#[tokio::test]
async fn suppressions_apply_to_cc_and_bcc() {
    let app = TestApp::new().await;
    suppress(&app, &json!({"channel": "email", "address": "bob@example.com", "kind": "complaint"})).await;
    suppress(&app, &json!({"channel": "email", "address": "eve@example.com"})).await;
    let mut body = email_request("receipt", "ann@example.com");
    body["content"]["cc"] = json!(["bob@example.com", "joe@example.com"]);
    body["content"]["bcc"] = json!(["eve@example.com"]);
    let response = app.send("k", &body).await.json();
    assert_eq!(
        (delivery_states(&response), &response["state"]),
        (vec!["queued", "suppressed", "queued", "suppressed"], &json!("queued"))
    );
    let reasons: Vec<_> = [1, 3].iter().map(|index| response["deliveries"][*index]["reason"].clone()).collect();
    assert_eq!(
        reasons,
        [
            "Suppressed: the recipient reported an earlier message as spam.",
            "Suppressed: the address was suppressed manually."
        ]
    );
}

#[tokio::test]
async fn an_unsubscribe_applies_only_to_its_category_and_a_login_code_is_still_sent() {
    let app = TestApp::new().await;
    let body =
        json!({"channel": "email", "address": "ann@example.com", "kind": "unsubscribe", "category": "marketing"});
    let entry = suppress(&app, &body).await;
    let send_and_get_state = async |key: &str, class: &str| {
        app.send(key, &email_request(class, "ann@example.com")).await.json()["state"].as_str().unwrap().to_owned()
    };
    assert_eq!(send_and_get_state("1", "marketing").await, "suppressed");
    assert_eq!(
        (send_and_get_state("2", "receipt").await, send_and_get_state("3", "code").await),
        ("queued".into(), "queued".into())
    );
    lift_suppression(&app, &entry["id"]).await;
    // Unsubscribe from every optional class.
    suppress(&app, &json!({"channel": "email", "address": "ann@example.com", "kind": "unsubscribe"})).await;
    assert_eq!(
        (send_and_get_state("4", "receipt").await, send_and_get_state("5", "code").await),
        ("suppressed".into(), "queued".into())
    );
    suppress(&app, &ann_address()).await;
    assert_eq!(send_and_get_state("6", "code").await, "suppressed");
    // The phone number is not suppressed.
    let sms = json!({"class": "receipt", "to": {"phone": "+46701234567"}, "content": {"sms": "Hello"}});
    assert_eq!(app.send("7", &sms).await.json()["state"], "queued");
}

#[tokio::test]
async fn a_batch_is_looked_up_together_and_each_item_is_suppressed_separately() {
    let app = TestApp::new().await;
    suppress(&app, &json!({"channel": "email", "address": "ann-7@example.com"})).await;
    let item = |index: usize| {
        let mut item = email_request("receipt", &format!("ann-{index}@example.com"));
        item["key"] = json!(index.to_string());
        item
    };
    let body = json!({"items": (0..20).map(item).collect::<Vec<_>>()});
    let response = post(&app, "/v1/notifications/batch", &body).await.json();
    for (index, result) in response["data"].as_array().unwrap().iter().enumerate() {
        let expected = if index == 7 { "suppressed" } else { "queued" };
        assert_eq!(result["notification"]["state"], expected, "{index}");
    }
    let duplicate_response = post(&app, "/v1/notifications/batch", &body).await.json();
    assert_eq!(duplicate_response["data"][7]["notification"], response["data"][7]["notification"]);
}

#[tokio::test]
async fn one_address_can_have_several_suppressions() {
    let app = TestApp::new().await;
    // One per kind and category, which stays below the limit.
    for category in ["receipt", "marketing", "transactional"] {
        for kind in ["manual", "complaint", "unsubscribe"] {
            let mut body = ann_address();
            (body["kind"], body["category"]) = (json!(kind), json!(category));
            suppress(&app, &body).await;
        }
    }
    let check_result = post(&app, CHECK_PATH, &ann_address()).await.json();
    assert_eq!(check_result["data"].as_array().unwrap().len(), 9);
    let start_times: Vec<_> =
        check_result["data"].as_array().unwrap().iter().map(|entry| entry["since"].as_str().unwrap()).collect();
    assert!(start_times.is_sorted());
}

/// A suppression that expires before the message is due does not block it. Suppressions are checked again before the
/// provider call.
#[tokio::test]
async fn a_scheduled_notification_is_checked_against_suppressions_at_its_send_time() {
    let app = TestApp::new().await;
    let seconds_from_now = |seconds: i64| rfc3339(UnixMs(app.clock.now().0 + seconds * 1_000));
    let mut body = ann_address();
    body["until"] = seconds_from_now(60).into();
    suppress(&app, &body).await;
    for (seconds, expected_state) in [(59, "suppressed"), (60, "scheduled"), (600, "scheduled")] {
        let mut scheduled_request = email_request("receipt", "ann@example.com");
        scheduled_request["send_at"] = seconds_from_now(seconds).into();
        let response = app.send(&format!("in-{seconds}"), &scheduled_request).await.json();
        assert_eq!(delivery_states(&response), [expected_state], "{seconds}");
    }
}

#[tokio::test]
async fn keep_longer_never_shortens_a_suppression() {
    let app = TestApp::new().await;
    let until = rfc3339(app.clock.now().plus(Duration::from_secs(3_600)));
    let expiring_suppression = |keep_longer: Value| {
        let mut body = ann_address();
        (body["until"], body["keep_longer"]) = (json!(until), keep_longer);
        body
    };
    let permanent_suppression = suppress(&app, &ann_address()).await;
    assert_eq!(suppress(&app, &expiring_suppression(json!(true))).await, permanent_suppression);
    assert_eq!(suppress(&app, &expiring_suppression(json!(false))).await["until"], until);
    assert_eq!(
        post(&app, SUPPRESSIONS_PATH, &expiring_suppression(json!("yes"))).await.error_pointers(),
        ["/keep_longer"]
    );
}

#[tokio::test]
async fn a_truncated_error_list_is_reported_in_the_problem_detail() {
    let (app, mut body) = (TestApp::new().await, ann_address());
    for n in 0..150 {
        body[format!("unknown{n}")] = json!(1);
    }
    let problem = post(&app, SUPPRESSIONS_PATH, &body).await.json();
    assert_eq!(problem["detail"], "At least 100 fields are invalid; no more are listed.");
}
