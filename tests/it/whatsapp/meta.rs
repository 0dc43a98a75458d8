//! Receipts, opt-outs and login codes with Meta's Cloud API.

use belfry_test_support::redis::RedisServer;
use ring::hmac;
use serde_json::{Value, json};

use super::{ANN, App, SECRET, config, count_seen, publish_code_template, request};
use crate::sms::expect_final_state;

fn accepted() -> Value {
    json!({"messages": [{"id": "wamid.1"}]})
}

fn statuses(call: &Value, names: &[&str], error: u64) -> Value {
    let status = |name: &&str| {
        json!({"id": "wamid.1", "status": name, "recipient_id": &ANN[1..], "errors": [{"code": error}],
            "biz_opaque_callback_data": call["biz_opaque_callback_data"]})
    };
    json!({"statuses": names.iter().map(status).collect::<Value>()})
}

impl App {
    fn accept_next(&self) -> Value {
        let call = self.api.next_request();
        let body = call.json();
        call.respond(200, &accepted());
        body
    }

    fn post_signed(&self, secret: &str, number_id: &str, mut value: Value) -> u16 {
        value["metadata"] = json!({"phone_number_id": number_id});
        let body = json!({"entry": [{"changes": [{"field": "messages", "value": value}]}]}).to_string();
        let tag = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, secret.as_bytes()), body.as_bytes());
        let signature = format!("sha256={}", belfry_domain::hex(tag.as_ref()));
        self.server.post_callback("/v1/receipts/meta", ("x-hub-signature-256", &signature), body)
    }

    fn notify(&self, value: Value) {
        assert_eq!(self.post_signed(SECRET, "1001", value), 200);
    }

    fn reply(&self, text: &str, second: u8) {
        self.notify(
            json!({"messages": [{"from": &ANN[1..], "timestamp": second.to_string(), "text": {"body": text}}]}),
        );
    }
}

fn with_each_store(test: impl Fn(&App)) {
    test(&App::start("meta", None, ""));
    let redis = RedisServer::start_default();
    test(&App::start("meta", Some(&redis.store_config()), ""));
}

#[test]
fn receipts_in_any_order_end_as_delivered_and_seen_once() {
    with_each_store(|app| {
        for order in [
            "response sent delivered read read",
            "response read delivered sent",
            "read response",
            "delivered read sent response",
            "read lost",
            "response read,sent,delivered,read",
        ] {
            let id = app.send_hello(&order.replace([' ', ','], "-"));
            let mut call = Some(app.api.next_request());
            let body = call.as_ref().unwrap().json();
            for event in order.split(' ') {
                match event {
                    "response" => call.take().unwrap().respond(200, &accepted()),
                    "lost" => drop(call.take()),
                    batch => app.notify(statuses(&body, &Vec::from_iter(batch.split(',')), 0)),
                }
            }
            let delivery = expect_final_state(&app.server, &id, "delivered");
            assert_eq!(count_seen(&delivery), 1, "{order}: {delivery}");
            assert!(!delivery.to_string().contains("wamid"));
        }
        app.api.assert_no_requests();
    });
}

#[test]
fn only_an_authentic_receipt_settles_a_lost_reply() {
    let app = App::start("meta", None, "");
    let id = app.send_hello("lost");
    let call = app.api.next_request().json();
    app.server.wait_for_deliveries(&id, "it waits for a receipt", |delivery| delivery["state"] == "deferred");
    assert_eq!(app.post_signed("wrong", "1001", statuses(&call, &["delivered"], 0)), 403);
    assert_eq!(app.post_signed(SECRET, "1002", statuses(&call, &["delivered"], 0)), 200);
    app.notify(statuses(&call, &["sent"], 0));
    expect_final_state(&app.server, &id, "accepted");
    app.api.assert_no_requests();

    let verify = |token: &str| {
        let path = format!("/v1/receipts/meta?hub.mode=subscribe&hub.challenge=abc&hub.verify_token={token}");
        app.server.call("GET", &path, None, None)
    };
    assert_eq!(verify(SECRET), (200, json!("abc")));
    assert_eq!(verify("wrong").0, 403);
}

#[test]
fn only_stop_suppresses_and_only_on_whatsapp() {
    with_each_store(|app| {
        let id = app.send_hello("marketing");
        app.notify(statuses(&app.accept_next(), &["failed"], 131_050));
        expect_final_state(&app.server, &id, "bounced");
        let id = app.send_hello("late");
        app.notify(statuses(&app.accept_next(), &["failed"], 131_047));
        assert!(expect_final_state(&app.server, &id, "bounced")["reason"].as_str().unwrap().contains("24-hour window"));
        app.reply("Cancel", 1);
        app.send_hello("still-sent");
        app.accept_next();
        app.reply(" Stop!", 3);
        app.reply("START", 2);
        app.reply("START", 3);
        app.reply("Yes", 4);
        expect_final_state(&app.server, &app.send_hello("stopped"), "suppressed");
        app.assert_sms_is_sent();
        app.reply("start", 5);
        app.reply("STOP", 3);
        app.send_hello("resumed");
        app.accept_next();
    });
}

#[test]
fn a_login_code_goes_by_sms_if_the_number_is_not_on_whatsapp() {
    let app = App::start("meta", None, "");
    assert_eq!(publish_code_template(&app.server), 200);
    let body = json!({"recipient": "ann", "purpose": "login", "to": {"phone": ANN}, "template": "code",
        "channels": ["whatsapp", "sms"]});
    app.server.post("/v1/codes", "code", &body);
    let call = app.accept_next();
    app.notify(statuses(&call, &["failed"], 131_026));
    let code = &call["template"]["components"][1]["parameters"][0]["text"];
    assert_eq!(*code, app.api.next_request().form()["Body"]);
    let check = json!({"recipient": "ann", "purpose": "login", "code": code});
    assert_eq!(app.server.post("/v1/codes/check", "check", &check)["valid"], true);
}

#[test]
fn a_cap_against_sms_pumping_applies() {
    let cap = "[classes.transactional]\ncaps = ['range']\n[caps.range]\nper = 'prefix'\ndigits = 5\nlimit = 1\n\
               window = '1h'\non_limit = 'suppress'\nchannels = ['sms']\n";
    let app = App::start("meta", None, cap);
    app.assert_sms_is_sent();
    let mut body = request(&json!({"text": "Hello"}));
    body["class"] = "transactional".into();
    expect_final_state(&app.server, &app.server.send("capped", &body), "suppressed");
}

#[test]
fn a_stop_holds_without_a_stored_message_and_for_the_whole_route() {
    let app = App::start("meta', 'meta2", None, "");
    let button = json!({"from": "5491123456789", "button": {"text": "No más", "payload": "STOP"}});
    assert_eq!(app.post_signed(SECRET, "2002", json!({"messages": [button]})), 200);
    let mut body = request(&json!({"text": "Hola"}));
    body["to"]["phone"] = "+541123456789".into();
    let delivery = expect_final_state(&app.server, &app.server.send("stopped", &body), "suppressed");
    assert_eq!(delivery["provider"], "meta");
    assert_eq!(app.server.get("/v1/suppressions")["data"], json!([]));
}

#[test]
fn a_code_sent_to_one_number_does_not_verify_another() {
    let app = App::start("meta", None, "");
    assert_eq!(publish_code_template(&app.server), 200);
    let request_code = |channel: &str, phone: &str| {
        let body = json!({"recipient": "ann", "purpose": "phone", "to": {"phone": phone}, "template": "code",
            "channels": [channel]});
        app.server.post("/v1/codes", channel, &body);
    };
    request_code("sms", ANN);
    let check = json!({"recipient": "ann", "purpose": "phone", "code": app.api.next_request().form()["Body"]});
    request_code("whatsapp", "+46707654321");
    assert_eq!(app.server.post("/v1/codes/check", "check", &check)["valid"], false);
}

#[test]
fn a_stop_follows_its_number_to_twilio() {
    let app = App::start("meta", None, "");
    app.reply("STOP", 1);
    app.server.reload(&config(&app.api, "twilio", ""));
    assert_eq!(expect_final_state(&app.server, &app.send_hello("moved"), "suppressed")["provider"], "twilio");
}

#[test]
fn a_mixed_route_uses_only_the_providers_that_can_send_the_template() {
    let app = App::start("twilio', 'meta", None, "");
    let id = app.server.send("1", &request(&json!({"template": "shipped", "language": "en"})));
    app.api.next_request().respond(408, &json!({}));
    let retry = app.api.next_request();
    assert_eq!(retry.request_line, "POST /1001/messages");

    // Its provider leaves the route, whose first choice cannot send it.
    let route = "[[channels.whatsapp.routes]]\nclasses = ['receipt']\nproviders = ['twilio', 'meta2']";
    app.server.reload(&config(&app.api, "meta", route));
    retry.respond(408, &json!({}));
    app.accept_next();
    let delivery = expect_final_state(&app.server, &id, "accepted");
    assert!(delivery["provider"] == "meta2" && !delivery.to_string().contains("twilio"), "{delivery}");
}

#[test]
fn maintenance_in_a_5xx_makes_an_at_most_once_message_wait() {
    let app = App::start("meta", None, "[classes.marketing.retry]\nbase = '1ms'");
    let id = app.send_as("marketing", "1");
    app.api.next_request().respond_with(500, &[("retry-after", "1")], r#"{"error": {"code": 131057}}"#);
    app.accept_next();
    expect_final_state(&app.server, &id, "accepted");
}

#[test]
fn slow_a_rate_limit_in_a_receipt_holds_the_sender_and_allows_a_redrive() {
    let app = App::start("meta", None, "");
    let id = app.send_as("marketing", "limited");
    app.notify(statuses(&app.accept_next(), &["failed"], 130_429));
    let delivery = expect_final_state(&app.server, &id, "failed");
    app.wait_until_throttled();
    let redrive = format!("/v1/deliveries/{}/redrive", delivery["id"].as_str().unwrap());
    app.server.post(&redrive, "redrive", &json!({"after_send": 1}));
    app.server.wait_for_deliveries(&id, "it is held", |delivery| delivery["state"] == "deferred");
    let urgent = app.send_as("security", "urgent");
    app.accept_next();
    expect_final_state(&app.server, &urgent, "accepted");

    app.server.reload(&config(&app.api, "meta", ""));
    app.api.next_request().respond(200, &json!({"messages": [{"id": "wamid.2"}]}));
    expect_final_state(&app.server, &id, "accepted");
}

#[test]
fn a_reply_is_matched_by_the_ids_that_sends_and_receipts_returned() {
    with_each_store(|app| {
        let id = app.send_hello("first");
        let call = app.api.next_request();
        let mut receipt = statuses(&call.json(), &["delivered"], 0);
        call.respond(200, &json!({"messages": [{"id": "wamid.1"}], "contacts": [{"wa_id": "46709990001"}]}));
        expect_final_state(&app.server, &id, "accepted");
        receipt["statuses"][0]["recipient_id"] = "46709990002".into();
        receipt["statuses"][0]["recipient_user_id"] = "SE.1".into();
        app.notify(receipt);
        for (field, from, text, second, state) in [
            ("from_user_id", "SE.2", "STOP", "1", "accepted"),
            ("from_user_id", "SE.1", "STOP", "3", "suppressed"),
            ("from", &ANN[1..], "START", "2", "suppressed"),
            ("from", "46709990002", "START", "4", "accepted"),
            ("from", "46709990001", "STOP", "5", "suppressed"),
        ] {
            app.notify(json!({"messages": [{field: from, "timestamp": second, "text": {"body": text}}]}));
            let id = app.send_hello(second);
            if state == "accepted" {
                app.accept_next();
            }
            expect_final_state(&app.server, &id, state);
        }
    });
}
