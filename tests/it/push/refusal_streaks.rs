//! Unrecognised refusals from each push platform. The simulators accept a call once their script has run out.

use belfry_test_support::apns_sim::ApnsAction;
use belfry_test_support::fcm_sim::FcmAction;
use belfry_test_support::web_push_sim::WebPushAction;
use serde_json::{Value, json};

use super::fixture::{PushFixture, hex_token};
use crate::refusal_streak::StreakCheck;

#[test]
fn slow_an_unknown_apns_reason_becomes_an_account_error() {
    let fixture = PushFixture::new();
    let send_refused = |index: u8, refused_call_count: usize| {
        let recipient = format!("user{index}");
        fixture.register_apns_device(&recipient, "phone", &hex_token(index + 1));
        fixture.apns.script_next(refused_call_count, &ApnsAction::rejection(403, "MembershipLapsed"));
        fixture.push(&recipient, &recipient)
    };
    StreakCheck { server: &fixture.server, provider: "ios", normal_outcome: ("parked", 2), expects_alert: true }
        .run(send_refused, || ());
}

#[test]
fn slow_an_unknown_or_unexplained_fcm_error_becomes_an_account_error() {
    for (status, normal_outcome) in [("FAILED_PRECONDITION", ("parked", 2)), ("INVALID_ARGUMENT", ("failed", 1))] {
        let fixture = PushFixture::new();
        let send_refused = |index: u8, refused_call_count: usize| {
            let token = format!("token{index}");
            fixture.fcm.register_device(&token);
            fixture.fcm.script_sends(&token, vec![FcmAction::error(400, status, None, Vec::new()); refused_call_count]);
            fixture.push_to(&token, &json!([{"kind": "fcm", "token": token}]))
        };
        StreakCheck { server: &fixture.server, provider: "android", normal_outcome, expects_alert: true }
            .run(send_refused, || ());
    }
}

#[test]
fn slow_unexplained_refusals_by_an_unknown_push_service_hold_messages_and_alert_nobody() {
    let fixture = PushFixture::new();
    let vapid_key = fixture.vapid_public_key();
    let send_refused = |index: u8, _refused_call_count: usize| {
        let subscription: Value = serde_json::from_str(&fixture.web_push.subscribe(&vapid_key)).unwrap();
        fixture.web_push.script_next(WebPushAction::status(400));
        fixture.push_to(&index.to_string(), &json!([{"kind": "web_push", "subscription": subscription}]))
    };
    StreakCheck { server: &fixture.server, provider: "web", normal_outcome: ("failed", 1), expects_alert: false }
        .run(send_refused, || ());
}
