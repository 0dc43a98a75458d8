//! Twilio's callbacks, signed by its own library.

use super::{ANN, App, PUBLIC_URL, SECRET, TWILIO_SENDER, count_seen};
use crate::sms::expect_final_state;
use crate::sms::twilio_app::{callback_url, compute_signature};

fn post(app: &App, url: &str, form: &[(&str, &str)]) {
    let body = form_urlencoded::Serializer::new(String::new()).extend_pairs(form).finish();
    let signature = compute_signature(SECRET, url, form);
    assert_eq!(app.server.post_callback(&url[PUBLIC_URL.len()..], ("x-twilio-signature", &signature), body), 204);
}

#[test]
fn a_read_settles_a_lost_reply_and_a_stop_spares_sms_from_the_same_number() {
    let app = App::start("twilio", None, "");
    let ann = format!("whatsapp:{ANN}");
    let sender = format!("whatsapp:{TWILIO_SENDER}");
    let id = app.send_hello("lost");
    let call = app.api.next_request().form();
    post(
        &app,
        callback_url(&call),
        &[("MessageSid", "SM1"), ("MessageStatus", "read"), ("From", &sender), ("To", &ann)],
    );
    assert_eq!(count_seen(&expect_final_state(&app.server, &id, "delivered")), 1);

    // The reply may arrive at the SMS provider's URL.
    post(&app, &format!("{PUBLIC_URL}/v1/receipts/texts"), &[("From", &ann), ("To", &sender), ("Body", "STOP")]);
    expect_final_state(&app.server, &app.send_hello("stopped"), "suppressed");
    app.assert_sms_is_sent();
}

#[test]
fn an_outage_in_a_receipt_holds_the_sender() {
    let app = App::start("twilio", None, "");
    let id = app.send_as("marketing", "outage");
    let call = app.api.next_request().form();
    let failure = [("MessageSid", "SM1"), ("MessageStatus", "failed"), ("ErrorCode", "63012")];
    let parties = [("From", call["From"].as_str()), ("To", call["To"].as_str()), ("ExternalUserId", "whatsapp:SE.1")];
    post(&app, callback_url(&call), &[failure, parties].concat());
    expect_final_state(&app.server, &id, "failed");
    app.wait_until_throttled();
}

#[test]
fn slow_a_rate_limit_in_a_receipt_holds_the_sender_and_its_user_id_matches_a_stop() {
    let app = App::start("twilio", None, "");
    let ann = format!("whatsapp:{ANN}");
    let sender = format!("whatsapp:{TWILIO_SENDER}");
    let id = app.send_as("marketing", "limited");
    let call = app.api.next_request().form();
    let failure = [("MessageSid", "SM1"), ("MessageStatus", "failed"), ("ErrorCode", "63018")];
    let parties = [("From", sender.as_str()), ("To", &ann), ("ExternalUserId", "whatsapp:SE.1")];
    post(&app, callback_url(&call), &[failure, parties].concat());
    expect_final_state(&app.server, &id, "failed");
    app.wait_until_throttled();
    post(
        &app,
        &format!("{PUBLIC_URL}/v1/receipts/twilio"),
        &[("From", "whatsapp:SE.1"), ("To", &sender), ("Body", "STOP")],
    );
    expect_final_state(&app.server, &app.send_hello("stopped"), "suppressed");
}
