//! `POST /v1/notifications`: a request is stored once, and every duplicate gets the same response.

use std::time::Duration;

use belfry_api::key_format;
use belfry_core::observe::TelemetryEvent;
use belfry_core::ports::clock::Clock as _;
use belfry_core::ports::deliveries::{DeliveryStore as _, PurgeRequest};
use belfry_core::ports::search::SearchQuery;
use belfry_domain::timeline::EntryPoint;
use belfry_domain::{NotificationId, UnixMs};
use belfry_request::instant::rfc3339;
use reqwest::Method;
use serde_json::{Value, json};

use crate::test_app::*;

fn email_request() -> Value {
    json!({
        "class": "receipt",
        "to": {"email": "Ann Lee <ann@example.com>"},
        "content": {"subject": "Your order", "text": "It is on its way."}
    })
}

fn notification_id(response: &TestResponse) -> NotificationId {
    response.json()["id"].as_str().unwrap().parse().unwrap()
}

#[tokio::test]
async fn accepts_a_notification_and_returns_its_location() {
    let app = TestApp::new().await;
    let response = app.send("order-42/shipped", &email_request()).await;
    assert_eq!(response.status, 202, "{}", response.text);
    let body = response.json();
    let id = NotificationId::from_idempotency_key("acme", "live", "main", "order-42/shipped");
    assert_eq!(body["id"], id.to_string());
    assert_eq!((&body["class"], &body["state"]), (&json!("receipt"), &json!("queued")));
    assert_eq!(body["deliveries"][0]["channel"], "email");
    assert_eq!(body["deliveries"][0]["reason"], "Waiting for a worker.");
    assert_eq!(response.header("location"), Some(format!("/v1/notifications/{id}").as_str()));
    assert!(!response.is_replayed());
    let notification = app.get(&format!("/v1/notifications/{id}")).await.json();
    assert_eq!(notification["deliveries"][0]["address"], "a…@example.com");
    assert_eq!(notification["deliveries"][0]["timeline"][0]["what"], "received");
}

#[tokio::test]
async fn a_duplicate_gets_the_first_response_byte_for_byte() {
    let app = TestApp::new().await;
    let first_response = app.send("k", &email_request()).await;
    // The response must be the same even after the delivery has progressed, and even if the JSON is formatted
    // differently.
    app.clock.advance(Duration::from_secs(3600));
    app.claim_and_settle(provider_call_event(accepted_outcome)).await;
    let reformatted_body = r#"{ "content": {"text":"It is on its way.", "subject":"Your \u006frder"},
        "to": {"email":"Ann Lee <ann@example.com>"}, "class":"receipt" }"#;
    let duplicate_response =
        app.request(Method::POST, "/v1/notifications").idempotency_key("\"k\"").body(reformatted_body).send().await;
    assert_eq!((duplicate_response.status, &duplicate_response.text), (first_response.status, &first_response.text));
    assert_eq!(duplicate_response.header("location"), first_response.header("location"));
    assert!(duplicate_response.is_replayed());
    let notification = app.get(duplicate_response.header("location").unwrap()).await.json();
    assert_eq!((&notification["state"], &notification["repeats"]), (&json!("accepted"), &json!(1)));
    let duplicate_event = app.telemetry_events().into_iter().find_map(|event| match event {
        TelemetryEvent::DuplicateDetected { hop, age, window, .. } => Some((hop, age, window)),
        _ => None,
    });
    let (hop, age, window) = duplicate_event.unwrap();
    assert_eq!((hop, window), (EntryPoint::Http, 15 * DAY));
    assert!(age >= Duration::from_secs(3600) && age < Duration::from_secs(3700), "{age:?}");
}

#[tokio::test]
async fn a_duplicate_of_a_scheduled_notification_always_reports_scheduled() {
    let app = TestApp::new().await;
    let mut body = email_request();
    body["send_at"] = json!(rfc3339(app.clock.now().plus(Duration::from_secs(600))));
    let first_response = app.send("k", &body).await;
    assert_eq!(first_response.json()["state"], "scheduled");
    assert_eq!(first_response.json()["deliveries"][0]["reason"], "Waiting for its scheduled time.");
    app.clock.advance(Duration::from_secs(700));
    let duplicate_response = app.send("k", &body).await;
    assert_eq!((duplicate_response.status, &duplicate_response.text), (first_response.status, &first_response.text));
}

#[tokio::test]
async fn key_reuse_with_a_different_body_is_rejected_with_the_differing_fields() {
    let app = TestApp::new().await;
    let mut body = email_request();
    body["metadata"] = json!({"a": 1, "b": 2});
    let first_response = app.send("k", &body).await;
    body["to"]["email"] = json!("bob@example.com");
    body["metadata"] = json!({"a": 1, "b": 3});
    body["reference"] = json!("new");
    let response = app.send("k", &body).await;
    assert_eq!(response.problem(), (422, "key_reused".into()));
    assert_eq!(response.error_pointers(), ["/metadata/b", "/reference", "/to/email"]);
    assert!(!response.text.contains("bob@") && !response.text.contains("ann@"));
    let expected_event =
        TelemetryEvent::FingerprintMismatch { notification: notification_id(&first_response), hop: EntryPoint::Http };
    assert!(app.telemetry_events().contains(&expected_event));
}

#[tokio::test]
async fn unique_deduplicates_across_different_idempotency_keys() {
    let app = TestApp::new().await;
    let mut body = email_request();
    body["unique"] = json!("order-42/receipt");
    let first_response = app.send("tap-1", &body).await;
    let second_response = app.send("tap-2", &body).await;
    assert_eq!((second_response.status, &second_response.text), (first_response.status, &first_response.text));
    assert!(second_response.is_replayed());
    assert_eq!(
        notification_id(&first_response),
        NotificationId::from_unique_key("acme", "live", "receipt", "order-42/receipt")
    );
    assert!(
        app.telemetry_events()
            .iter()
            .any(|event| matches!(event, TelemetryEvent::DuplicateDetected { hop: EntryPoint::Unique, .. }))
    );
    // `unique` identifies the intent, so the error must not blame the new `Idempotency-Key`.
    let mut different_body = body.clone();
    different_body["content"]["text"] = json!("U");
    let response = app.send("tap-4", &different_body).await;
    assert_eq!(
        (response.problem(), response.error_pointers()),
        ((422, "key_reused".into()), vec!["/content/text".into()])
    );
    assert!(response.json()["detail"].as_str().unwrap().starts_with("This `unique` value"), "{}", response.text);
    body["class"] = json!("code");
    assert!(!app.send("tap-3", &body).await.is_replayed());
}

#[tokio::test]
async fn the_idempotency_key_is_required_and_validated() {
    let app = TestApp::new().await;
    let response = app.request(Method::POST, "/v1/notifications").json(&email_request()).send().await;
    assert_eq!(response.problem(), (400, "missing_idempotency_key".into()));
    for invalid_key in ["\"open", "a b", "\"\"", &"k".repeat(256)] {
        let response = app.send(invalid_key, &email_request()).await;
        assert_eq!(response.problem(), (400, "bad_idempotency_key".into()), "{invalid_key}");
    }
    assert_eq!(app.send(&"k".repeat(255), &email_request()).await.status, 202);
}

#[tokio::test]
async fn concurrent_first_requests_create_one_notification() {
    let app = TestApp::new().await;
    let body = email_request();
    let responses = futures::future::join_all((0..16).map(|_| app.send("k", &body))).await;
    assert!(responses.iter().all(|response| response.status == 202 && response.text == responses[0].text));
    assert_eq!(responses.iter().filter(|response| !response.is_replayed()).count(), 1);
    let list = app.get("/v1/notifications").await.json();
    assert_eq!(list["data"].as_array().unwrap().len(), 1);
    assert_eq!(list["data"][0]["repeats"], 15);
}

#[tokio::test]
async fn idempotency_keys_are_scoped_to_the_caller() {
    let app = TestApp::new().await;
    let first_response = app.send("k", &email_request()).await;
    let mut ids = vec![notification_id(&first_response)];
    let callers = [("other", "live", "main"), ("acme", "staging", "main"), ("acme", "live", "second")];
    for (tenant, environment, namespace) in callers {
        let key = app.create_api_key(tenant, environment, namespace, ALL_PERMISSIONS).await;
        let request = app.client.post(format!("http://{}/v1/notifications", app.addr)).bearer_auth(&key);
        let request = request.header("idempotency-key", "k").header("content-type", "application/json");
        let response = request.body(email_request().to_string()).send().await.unwrap();
        assert_eq!((response.status().as_u16(), response.headers().get("idempotency-replayed")), (202, None));
        let text = response.text().await.unwrap();
        for earlier_id in &ids {
            assert!(!text.contains(&earlier_id.to_string()));
        }
        ids.push(serde_json::from_str::<Value>(&text).unwrap()["id"].as_str().unwrap().parse().unwrap());
        // Another owner's notification gets the same response as one that does not exist.
        let foreign_response =
            app.client.get(format!("http://{}/v1/notifications/{}", app.addr, ids[0])).bearer_auth(&key);
        let absent_response = app.client.get(format!("http://{}/v1/notifications/ntf_{}", app.addr, "0".repeat(24)));
        let foreign_response = foreign_response.send().await.unwrap();
        let absent_response = absent_response.bearer_auth(&key).send().await.unwrap();
        let same_owner = (tenant, environment) == ("acme", "live");
        assert_eq!(foreign_response.status().as_u16(), if same_owner { 200 } else { 404 });
        if !same_owner {
            let foreign_response: Value = foreign_response.json().await.unwrap();
            let absent_response: Value = absent_response.json().await.unwrap();
            assert_eq!(
                (&foreign_response["code"], &foreign_response["detail"]),
                (&absent_response["code"], &absent_response["detail"])
            );
        }
    }
    assert!(key_format::is_well_formed(&app.api_key));
}

#[tokio::test]
async fn numbers_are_stored_verbatim() {
    let app = TestApp::new().await;
    let numbers = r#"{"a":9007199254740993,"b":18446744073709551615,"c":-0.0,"d":1e400,"e":1.0,"f":1e21}"#;
    let body = format!(
        r#"{{"class":"receipt","to":{{"email":"a@b.example","webhook":"https://hooks.example.com/x"}},"metadata":{numbers},
            "channels":["webhook"],"content":{{"webhook":{{"é":"\u00e9","z":1, "a":{numbers}}}}}}}"#
    );
    let response = app.request(Method::POST, "/v1/notifications").idempotency_key("k").body(body.clone()).send().await;
    assert_eq!(response.status, 202, "{}", response.text);
    let inputs = app.store.get_inputs(notification_id(&response)).await.unwrap().unwrap();
    // Stored byte for byte, including spaces and escapes, so that what is signed later is what the caller wrote.
    assert!(inputs.contains(&format!(r#"{{"é":"\u00e9","z":1, "a":{numbers}}}"#)), "{inputs}");
    let read_response = app.get(response.header("location").unwrap()).await;
    assert!(read_response.text.contains(numbers), "{}", read_response.text);
    // A difference in the last digit makes a different request: no float conversion has rounded the two to the same
    // value.
    let changed_body = body.replace("9007199254740993", "9007199254740992");
    let response = app.request(Method::POST, "/v1/notifications").idempotency_key("k").body(changed_body).send().await;
    assert_eq!(response.problem(), (422, "key_reused".into()));
    assert_eq!(response.error_pointers(), ["/content/webhook", "/metadata/a"]);
}

#[tokio::test]
async fn invalid_json_is_refused_with_a_pointer() {
    let app = TestApp::new().await;
    let deeply_nested_body = format!(r#"{{"class":"receipt","data":{}1{}}}"#, "[".repeat(40), "]".repeat(40));
    for (body, pointers) in [
        (r#"{"class":"receipt","class":"code"}"#, vec!["/class".to_owned()]),
        (r#"{"data":{"x":{"a":1,"\u0061":2}}}"#, vec!["/data/x/a".into()]),
        (r#"{"data":NaN}"#, vec![]),
        (r#"{"data":-Infinity}"#, vec![]),
        ("", vec![]),
        ("[1,2", vec![]),
        (&deeply_nested_body, vec![format!("/data{}", "/0".repeat(31))]),
    ] {
        let response =
            app.request(Method::POST, "/v1/notifications").idempotency_key("k").body(body.to_owned()).send().await;
        assert_eq!(response.problem(), (400, "invalid_json".into()), "{body}");
        assert_eq!(response.error_pointers(), pointers, "{body}");
    }
}

#[tokio::test]
async fn an_intent_older_than_the_deduplication_window_is_not_accepted_as_new() {
    let app = TestApp::new().await;
    let mut body = email_request();
    body["intent_at"] = json!(rfc3339(app.clock.now().minus(14 * DAY)));
    let first_response = app.send("k", &body).await;
    assert_eq!(first_response.status, 202);
    app.clock.advance(2 * DAY);
    // The intent is now too old to be accepted as new, but it is already stored, so this is an ordinary duplicate.
    let duplicate_response = app.send("k", &body).await;
    assert_eq!(
        (duplicate_response.status, duplicate_response.is_replayed(), &duplicate_response.text),
        (first_response.status, true, &first_response.text)
    );
    let response = app.send("another", &body).await;
    assert_eq!(response.problem(), (422, "too_old_to_know".into()));
    assert_eq!(response.error_pointers(), ["/intent_at"]);
    // With another error besides its age, the request is reported as invalid.
    body["class"] = json!("nobody");
    assert_eq!(app.send("another", &body).await.problem(), (422, "invalid".into()));
}

#[tokio::test]
async fn a_duplicate_is_recognised_after_its_expiry_time() {
    let app = TestApp::new().await;
    let mut body = email_request();
    body["expires_at"] = json!(rfc3339(app.clock.now().plus(Duration::from_secs(60))));
    let first_response = app.send("k", &body).await;
    app.clock.advance(Duration::from_secs(120));
    let duplicate_response = app.send("k", &body).await;
    assert_eq!((duplicate_response.status, &duplicate_response.text), (first_response.status, &first_response.text));
    let new_key_response = app.send("other", &body).await;
    assert_eq!(
        (new_key_response.problem(), new_key_response.error_pointers()),
        ((422, "invalid".into()), vec!["/expires_at".into()])
    );
}

#[tokio::test]
async fn a_duplicate_is_answered_from_the_tombstone_after_the_record_is_purged() {
    let app = TestApp::new().await;
    let mut request = email_request();
    request["reference"] = json!("x");
    let first_response = app.send("k2", &request).await;
    app.claim_and_settle(provider_call_event(accepted_outcome)).await;
    app.clock.advance(4 * DAY);
    let purge_request = PurgeRequest { now: app.clock.now(), record_retention: Duration::ZERO, limit: 100 };
    let purge_result = app.store.purge(purge_request).await.unwrap();
    assert_eq!(purge_result.records, 1);
    let duplicate_response = app.send("k2", &request).await;
    assert_eq!((duplicate_response.status.as_u16(), duplicate_response.is_replayed()), (202, true));
    let body = duplicate_response.json();
    assert_eq!(body.as_object().unwrap().len(), 3, "{body}");
    assert_eq!(
        (&body["id"], &body["remembered_until"]),
        (&first_response.json()["id"], &first_response.json()["remembered_until"])
    );
    let response = app.send("k2", &email_request()).await;
    assert_eq!((response.problem(), response.error_pointers().len()), ((422, "key_reused".into()), 0));
}

#[tokio::test]
async fn a_duplicate_with_a_past_expiry_is_recognised_after_its_record_is_purged() {
    let app = TestApp::new().await;
    let mut body = email_request();
    body["expires_at"] = json!(rfc3339(app.clock.now().plus(Duration::from_secs(60))));
    let first_response = app.send("k", &body).await;
    app.claim_and_settle(provider_call_event(accepted_outcome)).await;
    app.clock.advance(4 * DAY);
    let purge_request = PurgeRequest { now: app.clock.now(), record_retention: Duration::ZERO, limit: 100 };
    assert_eq!(app.store.purge(purge_request).await.unwrap().records, 1);
    let duplicate_response = app.send("k", &body).await;
    assert_eq!((duplicate_response.status.as_u16(), duplicate_response.is_replayed()), (202, true));
    assert_eq!(duplicate_response.json()["id"], first_response.json()["id"]);
    body["reference"] = json!("another");
    assert_eq!(app.send("k", &body).await.problem(), (422, "invalid".into()));
}

#[tokio::test]
async fn traceparent_is_stored_only_when_valid() {
    let app = TestApp::new().await;
    let traceparent = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";
    for (key, header_value, expected_traceparent) in
        [("a", traceparent, json!(traceparent)), ("b", "00-nonsense", Value::Null)]
    {
        let request =
            app.request(Method::POST, "/v1/notifications").idempotency_key(key).header("traceparent", header_value);
        let response = request.json(&email_request()).send().await;
        assert_eq!(response.status, 202);
        assert_eq!(app.get(response.header("location").unwrap()).await.json()["traceparent"], expected_traceparent);
    }
}

#[tokio::test]
async fn expiry_is_the_earlier_of_the_request_and_class_expiries() {
    let app = TestApp::new().await;
    let in_days = |days: u32| rfc3339(app.clock.now().plus(days * DAY));
    let mut body = email_request();
    body["send_at"] = json!(in_days(2));
    body["expires_at"] = json!(in_days(9));
    let notification = app.get(app.send("k", &body).await.header("location").unwrap()).await.json();
    let expires_at: UnixMs = belfry_request::instant::parse(notification["expires_at"].as_str().unwrap()).unwrap();
    let send_at: UnixMs = belfry_request::instant::parse(notification["send_at"].as_str().unwrap()).unwrap();
    assert_eq!(expires_at.since(send_at), DAY);
    body["class"] = json!("marketing");
    let id = app.send("optional", &body).await.json()["id"].as_str().unwrap().parse().unwrap();
    let query = SearchQuery { ids: Some(vec![id]), ..SearchQuery::for_owner(belfry_store_contract::fixture::acme()) };
    let stored = app.store.search(query).await.unwrap().records.remove(0).notification;
    assert_eq!(json!(stored.requested_expires_at.map(rfc3339)), body["expires_at"]);
}

/// Content that a template renders cannot also be given inline.
#[tokio::test]
async fn only_envelope_fields_may_accompany_a_template() {
    let app = TestApp::new().await;
    let body = json!({"class": "receipt", "to": {"email": "ann@example.com"}, "template": "order_shipped", "data": {},
        "content": {"cc": ["eve@example.com"], "subject": "Mine", "sms": "Mine too", "colour": "red"}});
    let response = app.send("a", &body).await;
    assert_eq!(response.status, 422);
    let error_detail_at = |pointer: &str| {
        let errors = response.json()["errors"].clone();
        let matching_error = errors.as_array().unwrap().iter().find(|error| error["pointer"] == pointer).cloned();
        matching_error.unwrap_or_else(|| panic!("{pointer}: {errors}"))["detail"].as_str().unwrap().to_owned()
    };
    let expected = "is provided by the template; with a template, the allowed fields are from, reply_to, cc, bcc, \
        headers, attachments, alternatives, raw_headers";
    assert_eq!(
        (error_detail_at("/content/subject"), error_detail_at("/content/sms")),
        (expected.to_owned(), expected.to_owned())
    );
    assert!(error_detail_at("/content/colour").contains("unknown field"), "{}", error_detail_at("/content/colour"));
}

#[tokio::test]
async fn partial_sends_on_the_channels_with_an_address_and_reports_the_others() {
    let app = TestApp::new().await;
    let mut body = json!({"class": "receipt", "to": {"recipient": "ann"}, "channels": ["push", "inbox"], "content": {"push": {"title": "Hi"}}});
    let refusal = app.send("k", &body).await;
    assert_eq!(refusal.error_pointers(), ["/channels/0"]);
    assert!(refusal.text.contains("`partial`"), "{}", refusal.text);

    body["partial"] = true.into();
    let receipt = app.send("k", &body).await.json();
    assert_eq!(receipt["deliveries"][0]["channel"], "inbox");
    assert_eq!(receipt["skipped_channels"], json!({"push": "no_address"}));

    let device = json!({"kind": "fcm", "token": "registered-since"});
    assert!(
        app.request(Method::PUT, "/v1/recipients/ann/devices/phone").json(&device).send().await.status.is_success()
    );
    assert_eq!(app.send("k", &body).await.json(), receipt);

    body["to"] = json!({"email": "ann@example.com"});
    assert_eq!(app.send("nothing-left", &body).await.error_pointers(), ["/channels/0", "/channels/1"]);
}

#[tokio::test]
async fn a_missing_address_says_whether_the_recipient_is_stored() {
    let app = TestApp::new().await;
    let stored = app.request(Method::PUT, "/v1/recipients/ann").json(&json!({"name": "Ann"})).send().await;
    assert!(stored.status.is_success(), "{}", stored.text);
    for (id, cause) in [("ann", "the stored recipient has no usable address"), ("bob", "no recipient is stored")] {
        let request =
            json!({"class": "receipt", "to": {"recipient": id}, "channels": ["email"], "template": "welcome"});
        let response = app.send(id, &request).await;
        assert_eq!(response.error_pointers(), ["/channels/0"]);
        assert!(response.text.contains(cause), "{}", response.text);
    }
}
