//! Seen reports, which a recipient's device sends after it has displayed a message.

use belfry_core::message::RenderedContent;
use belfry_core::ports::clock::Clock as _;
use belfry_core::ports::outbox::{OutboxMessage, OutboxStore as _};
use belfry_domain::{ChannelKind, DeliveryId, NotificationId};
use reqwest::Method;
use serde_json::{Value, json};

use crate::test_app::*;

/// Sends a notification and returns its id, its delivery's id and the seen token from its payload.
async fn send_and_get_seen_token(app: &TestApp, key: &str) -> (String, String, String) {
    let body =
        json!({"class": "receipt", "to": {"email": "ann@example.com"}, "content": {"subject": "S", "text": "T"}});
    let response = app.send(key, &body).await.json();
    let (id, delivery_id) = (response["id"].as_str().unwrap(), response["deliveries"][0]["id"].as_str().unwrap());
    let message = OutboxMessage {
        seq: 0,
        at: app.clock.now(),
        tenant: "acme".into(),
        environment: "live".into(),
        channel: ChannelKind::Email,
        notification: id.parse::<NotificationId>().unwrap(),
        delivery: delivery_id.parse::<DeliveryId>().unwrap(),
        send_key: "00".into(),
        to: format!("{key}@example.com"),
        message: RenderedContent::Push {
            payload: "{}".into(),
            settings: belfry_core::message::PushSettings::default(),
        },
        collapse: None,
    };
    app.store.add(message, 1000).await.unwrap();
    let outbox = app.get(&format!("/v1/outbox?to={key}%40example.com")).await.json();
    (id.into(), delivery_id.into(), outbox["messages"][0]["seen_token"].as_str().unwrap().into())
}

/// Reports a delivery as seen, as a device does: without an API key.
async fn report_seen(app: &TestApp, delivery_id: &str, body: &Value) -> TestResponse {
    let mut request = app.request(Method::POST, &format!("/v1/deliveries/{delivery_id}/seen"));
    let built_request = request.builder.try_clone().unwrap().build().unwrap();
    request.builder = reqwest::Client::new().post(built_request.url().clone());
    request.json(body).send().await
}

#[tokio::test]
async fn seen_is_recorded_once_and_needs_the_right_token() {
    let app = TestApp::new().await;
    let (id, delivery_id, token) = send_and_get_seen_token(&app, "k").await;
    let (_, other_delivery_id, other_token) = send_and_get_seen_token(&app, "l").await;
    assert_ne!(token, other_token);
    let valid_body = json!({ "token": token });
    // Refused while the provider call is not yet recorded, because the message may not have been sent.
    assert_eq!(report_seen(&app, &delivery_id, &valid_body).await.problem(), (409, "not_in_this_state".into()));
    app.claim_and_settle(provider_call_event(accepted_outcome)).await;
    app.claim_and_settle(provider_call_event(accepted_outcome)).await;
    for (target_id, token) in [
        (&delivery_id, other_token.as_str()),
        (&other_delivery_id, &token),
        (&delivery_id, ""),
        (&delivery_id, &token[1..]),
    ] {
        let response = report_seen(&app, target_id, &json!({ "token": token })).await;
        assert!(matches!(response.status.as_u16(), 404 | 422), "{response:?}");
    }
    assert_eq!(
        report_seen(&app, "dlv_000000000000000000000000", &valid_body).await.problem(),
        (404, "not_found".into())
    );
    for _ in 0..3 {
        let response = report_seen(&app, &delivery_id, &valid_body).await;
        assert_eq!((response.status.as_u16(), response.text.as_str()), (204, ""));
    }
    let seen_delivery = app.get(&format!("/v1/notifications/{id}")).await.json()["deliveries"][0].clone();
    assert_eq!(seen_delivery["state"], "accepted");
    let timeline = seen_delivery["timeline"].as_array().unwrap();
    assert_eq!(timeline.iter().filter(|entry| entry["receipt"] == "seen").count(), 1, "{seen_delivery}");
}

#[tokio::test]
async fn seen_needs_a_token_and_a_delivery_that_did_not_fail() {
    let app = TestApp::new().await;
    let (_, delivery_id, token) = send_and_get_seen_token(&app, "k").await;
    for body in [json!({}), json!({"token": 7}), json!({"token": "x", "more": 1})] {
        assert_eq!(report_seen(&app, &delivery_id, &body).await.problem(), (422, "invalid".into()));
    }
    app.claim_and_settle(provider_call_event(refused_outcome)).await;
    assert_eq!(
        report_seen(&app, &delivery_id, &json!({ "token": token })).await.problem(),
        (409, "not_in_this_state".into())
    );
}
