//! Twilio errors that are about the account or the sender, in responses and in callbacks.

use std::time::Duration;

use belfry_test_support::wait::wait_until;
use serde_json::json;

use super::twilio_app::{BRAND_SENDER, CODE_SENDER, MAIN_SENDER, TwilioApp};
use super::{ANN_PHONE, expect_final_state, sms_request};
use crate::refusal_streak::StreakCheck;

fn wait_for_open_circuit(app: &TwilioApp, cause: &str) {
    wait_until("the circuit is open", Duration::from_secs(60), || {
        app.server.get("/readyz?verbose").to_string().contains(cause).then_some(())
    });
}

#[test]
fn slow_a_wrong_sender_or_a_trial_account_keeps_the_message_waiting_and_a_landline_fails_it() {
    let app = TwilioApp::start(None);
    for (error_code, cause) in [(21660, "(sender_refused)"), (21608, "(account_refused)")] {
        let id = app.server.send(&error_code.to_string(), &sms_request("receipt", ANN_PHONE, "Hello"));
        app.twilio.next_request().respond(400, &json!({"code": error_code}));
        wait_for_open_circuit(&app, cause);
        app.accept_next(&format!("SM{error_code}"));
        assert_eq!(expect_final_state(&app.server, &id, "accepted")["attempts"], 1);
    }
    let id = app.server.send("landline", &sms_request("receipt", ANN_PHONE, "Hello"));
    app.twilio.next_request().respond(400, &json!({"code": 21635}));
    expect_final_state(&app.server, &id, "failed");
    assert!(app.server.metrics().contains("belfry_circuit_open{provider=\"texts\"} 0"));
}

#[test]
fn slow_an_unregistered_sender_callback_causes_no_resend_and_defers_only_that_senders_messages() {
    let app = TwilioApp::start(None);
    let (id, request_form) = app.send_and_accept("SM1", "receipt");
    app.report_status(&request_form, "SM1", "undelivered", "30034");
    expect_final_state(&app.server, &id, "failed");
    assert_eq!(app.server.get("/v1/dead-letters")["data"].as_array().map(Vec::len), Some(1));
    wait_for_open_circuit(&app, "(sender_refused)");

    let held_id = app.server.send("held", &sms_request("receipt", ANN_PHONE, "Hello"));
    app.server.wait_for_deliveries(&held_id, "the message waits", |delivery| delivery["state"] == "deferred");
    assert_eq!(app.send_and_accept("SM2", "code").1["From"], CODE_SENDER);
    assert_eq!(app.send_and_accept("SM4", "security").1["From"], MAIN_SENDER, "high priority is not held");
    app.server.send("abroad", &sms_request("receipt", "+14155552671", "Hello"));
    assert_eq!(app.accept_next("SM3")["To"], "+14155552671");
    app.twilio.assert_no_requests();
}

#[test]
fn slow_an_unknown_error_code_for_many_numbers_becomes_an_account_error() {
    let app = TwilioApp::start(None);
    let send_refused = |index: u8, refused_call_count: usize| {
        let request = sms_request("receipt", &format!("+4670123456{index}"), "Hello");
        let id = app.server.send(&index.to_string(), &request);
        (0..refused_call_count).for_each(|_| app.twilio.next_request().respond(400, &json!({"code": 21999})));
        id
    };
    StreakCheck { server: &app.server, provider: "texts", normal_outcome: ("parked", 2), expects_alert: true }
        .run(send_refused, || drop(app.accept_next("SM1")));
}

#[test]
fn slow_a_refused_brand_sender_defers_only_its_own_messages() {
    let app = TwilioApp::start(None);
    app.server.put("/v1/brands/acme", &json!({"name": "Acme", "sms_from": BRAND_SENDER}));
    let mut request = sms_request("receipt", ANN_PHONE, "Hello");
    request["brand"] = "acme".into();
    let id = app.server.send("branded", &request);
    let request_form = app.accept_next("SM1");
    assert_eq!(request_form["From"], BRAND_SENDER);
    expect_final_state(&app.server, &id, "accepted");
    app.report_status(&request_form, "SM1", "undelivered", "30034");
    wait_for_open_circuit(&app, "(sender_refused)");

    assert_eq!(app.send_and_accept("SM2", "receipt").1["From"], MAIN_SENDER);
    let held_id = app.server.send("held", &request);
    app.server.wait_for_deliveries(&held_id, "the message waits", |delivery| delivery["state"] == "deferred");
}
