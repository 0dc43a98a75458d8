//! The outcomes of Web Push calls.

use belfry_domain::device::TokenRejection;
use belfry_domain::outcome::{OutcomeKind, ThrottleScope};
use belfry_test_support::web_push_sim::WebPushAction;

use super::*;

#[tokio::test]
async fn responses_map_to_outcomes() {
    for protocol in [AlpnProtocol::Http2, AlpnProtocol::Http1] {
        let fixture = WebPushFixture::with_protocol(protocol, |_| {}).await;
        let address = fixture.subscribe();
        for (action, kind, expected_code) in [
            (WebPushAction::status(201), OutcomeKind::Accepted, ReasonCode::Ok),
            (WebPushAction::status(404), OutcomeKind::RecipientGone, ReasonCode::NoSuchRecipient),
            (
                WebPushAction::with_body(410, "push subscription has unsubscribed or expired.\n"),
                OutcomeKind::RecipientGone,
                ReasonCode::NoSuchRecipient,
            ),
            (WebPushAction::status(413), OutcomeKind::Refused, ReasonCode::TooLarge),
            (WebPushAction::status(400), OutcomeKind::Refused, ReasonCode::ContentRefused),
            (WebPushAction::status(429), OutcomeKind::Throttled, ReasonCode::RateLimited),
            (WebPushAction::status(500), OutcomeKind::Unknown, ReasonCode::ProviderFailed),
            (WebPushAction::status(503), OutcomeKind::NotAccepted, ReasonCode::TryLater),
            (WebPushAction::status(418), OutcomeKind::NotAccepted, ReasonCode::Unrecognised),
            (
                WebPushAction::with_body(403, r#"{"reason":"VapidPkHashMismatch"}"#),
                OutcomeKind::Refused,
                ReasonCode::WrongApp,
            ),
        ] {
            fixture.service.script_next(action.clone());
            let outcome = fixture.send(&push_with_payload("a", &address, "{}")).await;
            assert_eq!((outcome.kind(), reason_code(&outcome)), (kind, expected_code), "{action:?}");
        }
        assert_eq!((fixture.service.request_count(), fixture.service.connection_count()), (10, 1));
    }
}

#[tokio::test]
async fn a_rate_limit_carries_its_delay_and_throttles_only_that_recipient() {
    let fixture = WebPushFixture::new().await;
    let address = fixture.subscribe();
    for retry_after_header in ["120", "Tue, 14 Nov 2023 22:15:20 GMT"] {
        fixture.service.script_next(WebPushAction::with_header(429, "retry-after", retry_after_header));
        let Outcome::Throttled { retry_after: throttle_delay, scope, .. } =
            fixture.send(&push_with_payload("a", &address, "{}")).await
        else {
            panic!("not throttled")
        };
        assert_eq!((throttle_delay, scope), (Duration::from_secs(120), ThrottleScope::Recipient));
    }
    fixture.service.script_next(WebPushAction::with_header(503, "retry-after", "120"));
    let Outcome::NotAccepted { retry_after, .. } = fixture.send(&push_with_payload("a", &address, "{}")).await else {
        panic!("expected NotAccepted")
    };
    assert_eq!(retry_after, Some(Duration::from_secs(120)));
}

#[tokio::test]
async fn a_redirect_is_not_followed() {
    let fixture = WebPushFixture::new().await;
    let [address, redirect_target] = [fixture.subscribe(), fixture.subscribe()];
    let redirect_target: serde_json::Value = serde_json::from_str(&redirect_target).unwrap();
    for status in [301, 302, 307, 308] {
        fixture.service.script_next(WebPushAction::with_header(
            status,
            "location",
            redirect_target["endpoint"].as_str().unwrap(),
        ));
        let outcome = fixture.send(&push_with_payload("a", &address, "{}")).await;
        assert_eq!((outcome.kind(), reason_code(&outcome)), (OutcomeKind::NotAccepted, ReasonCode::Unrecognised));
    }
    assert_eq!((fixture.service.request_count(), fixture.service.accepted_pushes().len()), (4, 0));
}

#[tokio::test]
async fn a_subscription_for_another_key_is_quarantined_and_affects_no_other() {
    let fixture = WebPushFixture::new().await;
    let foreign_key_address = fixture.service.subscribe(&vapid::generate().public_key);
    let outcome = fixture.send(&push_with_payload("a", &foreign_key_address, "{}")).await;
    assert_eq!((outcome.kind(), reason_code(&outcome)), (OutcomeKind::Refused, ReasonCode::WrongApp));
    assert_eq!(TokenRejection::from_outcome(&outcome).map(TokenRejection::may_be_misconfiguration), Some(true));
    assert_eq!(fixture.service.rejections(), ["key"]);
    assert_eq!(fixture.send(&push_with_payload("a", &fixture.subscribe(), "{}")).await.kind(), OutcomeKind::Accepted);
}

#[tokio::test]
async fn a_response_timeout_is_unknown() {
    for protocol in [AlpnProtocol::Http2, AlpnProtocol::Http1] {
        let fixture =
            WebPushFixture::with_protocol(protocol, |config| config.timeouts.response = "1s".parse().unwrap()).await;
        fixture.service.script_next(WebPushAction::Stall);
        let outcome = fixture.send(&push_with_payload("a", &fixture.subscribe(), "{}")).await;
        assert_eq!((outcome.kind(), reason_code(&outcome)), (OutcomeKind::Unknown, ReasonCode::TimedOutAfter));
        assert_eq!((fixture.service.request_count(), fixture.service.accepted_pushes().len()), (1, 1));
    }
}

#[tokio::test]
async fn an_endless_body_is_classified_by_its_status() {
    for protocol in [AlpnProtocol::Http2, AlpnProtocol::Http1] {
        let fixture = WebPushFixture::with_protocol(protocol, |_| {}).await;
        let address = fixture.subscribe();
        for (status, kind) in
            [(201, OutcomeKind::Accepted), (410, OutcomeKind::RecipientGone), (503, OutcomeKind::NotAccepted)]
        {
            fixture.service.script_next(WebPushAction::EndlessBody(status));
            assert_eq!(fixture.send(&push_with_payload("a", &address, "{}")).await.kind(), kind);
        }
        assert_eq!(fixture.service.request_count(), 3);
    }
}

#[tokio::test]
async fn an_unreachable_service_yields_not_accepted() {
    let fixture = WebPushFixture::new().await;
    let address = fixture.subscribe();
    let WebPushFixture { service, provider, .. } = fixture;
    // Bound but not listening: no other process can take the port, and every connection is refused.
    let closed_socket = tokio::net::TcpSocket::new_v4().unwrap();
    closed_socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let origin = format!("https://{}", closed_socket.local_addr().unwrap());
    let message = push_with_payload("a", &address.replace(service.origin(), &origin), "{}");
    let outcome = send(&provider, &message, &call_context()).await;
    assert_eq!((outcome.kind(), reason_code(&outcome)), (OutcomeKind::NotAccepted, ReasonCode::Unreachable));
}
