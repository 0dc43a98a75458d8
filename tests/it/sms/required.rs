//! What could keep an emergency text from arriving: a brand's sender, and its length.

use serde_json::json;

use super::twilio_app::{BRAND_SENDER, CODE_SENDER, TwilioApp};
use super::{ANN_PHONE, expect_final_state, sms_request};

#[test]
fn a_stop_to_the_brands_number_spares_a_sender_that_overrides_the_brand() {
    let app = TwilioApp::start(None);
    let server = &app.server;
    let configure =
        |options: &str| {
            let senders = app.config.lines().find(|line| line.starts_with("senders =")).unwrap();
            server.reload(&app.config.replace(
                senders,
                &format!("senders = [{{ from = '{CODE_SENDER}', classes = ['security']{options} }}]"),
            ));
            server.warning_codes("PUT", "/v1/brands/default", &json!({"name": "School", "sms_from": BRAND_SENDER}))
        };
    assert_eq!(configure(""), "brand_overrides_sender");
    assert_eq!(app.send_and_accept("SM1", "security").1["From"], BRAND_SENDER);
    app.reply_from_ann(BRAND_SENDER, "Stop 14, Maple Street");
    expect_final_state(server, &server.send("lost", &sms_request("security", ANN_PHONE, "Lockdown")), "suppressed");

    assert_eq!(configure(", overrides_brand = true"), "");
    assert_eq!(app.send_and_accept("SM2", "security").1["From"], CODE_SENDER);
    expect_final_state(server, &server.send("other", &sms_request("receipt", ANN_PHONE, "Paid")), "suppressed");
}

#[test]
fn an_sms_over_the_segment_limit_is_refused_by_every_way_of_sending() {
    let app = TwilioApp::start(None);
    let server = &app.server;
    // The outbox stands in for Twilio, whose limit still applies.
    server.reload(&(app.config.replace("max_segments = 1\n", "") + "[environments.live]\nallow = ['+46700000009']\n"));
    let step = json!({"name": "text", "send": {"template": "order_shipped", "channels": ["sms"]}});
    server.put("/v1/workflows/notice", &json!({"class": "security", "steps": [step]}));
    for (name, apostrophe, is_refused) in [("curly", '’', true), ("plain", '\'', false)] {
        let text = format!("{apostrophe}{}", "a".repeat(688));
        let direct = sms_request("security", ANN_PHONE, &text);
        let mut item = direct.clone();
        item["key"] = json!(name);
        let shared = json!({"class": "security", "channels": ["sms"], "content": {"sms": text}});
        let schedule = |topic: Option<&str>| {
            let notification = if topic.is_some() { &shared } else { &direct };
            json!({"cron": "@yearly", "time_zone": "UTC", "missed": {"policy": "skip"}, "topic": topic,
                "notification": notification})
        };
        for (method, path, body) in [
            ("POST", "/v1/notifications", direct.clone()),
            ("POST", "/v1/notifications/batch", json!({"items": [item]})),
            ("POST", "/v1/topics/parents/notifications", shared.clone()),
            ("POST", "/v1/workflows/notice/trigger", json!({"to": {"recipients": ["ann"]}, "data": {"order": text}})),
            ("POST", "/v1/broadcasts", json!({"name": "other", "notification": shared})),
            ("PUT", "/v1/schedules/direct", schedule(None)),
            ("PUT", "/v1/schedules/topic", schedule(Some("parents"))),
        ] {
            let (_, response) = server.call_with_retries(method, path, Some(&format!("{name}{path}")), Some(&body));
            assert_eq!(response.to_string().contains("SMS segments"), is_refused, "{name} {path}: {response}");
        }
    }
    let send = |length: usize| {
        let request = sms_request("security", ANN_PHONE, &"’".repeat(length));
        server.call_with_retries("POST", "/v1/notifications", Some(&length.to_string()), Some(&request))
    };
    assert_eq!(send(670).0, 202);
    let (status, problem) = send(671);
    assert!(
        status == 422 && problem.to_string().contains("needs 11 SMS segments, and the provider allows 10"),
        "{problem}"
    );
}

#[test]
fn an_sms_that_cannot_be_sent_gives_way_to_another_channel() {
    let app = TwilioApp::start(None);
    let server = &app.server;
    let classes = "[classes.either]\nguarantee = 'at_least_once'\nchannels = ['sms', 'email']\n\
        [channels.email]\nproviders = ['outbox']\n";
    server.reload(&(app.config.clone() + classes));
    let jamaica = json!({"phone": "+18762101234", "email": "ann@example.com"});
    let sweden = json!({"phone": ANN_PHONE, "email": "ann@example.com"});
    let content = |sms: &str| json!({"subject": "Hi", "text": "Hi", "sms": sms});
    let both = json!(["sms", "email"]);
    for (key, path, request) in [
        (
            "named",
            "notifications",
            json!({"class": "security", "channels": both, "to": jamaica, "content": content("Hi")}),
        ),
        ("class", "notifications", json!({"class": "either", "to": jamaica, "content": content("Hi")})),
        ("long", "notifications", json!({"class": "either", "to": sweden, "content": content(&"a".repeat(161))})),
        ("code", "codes", json!({"recipient": "ann", "purpose": "login", "to": jamaica})),
    ] {
        let receipt = server.post(&format!("/v1/{path}"), key, &request);
        let receipt = receipt.get("notification").unwrap_or(&receipt);
        let notification = server.wait_until_terminal(receipt["id"].as_str().unwrap());
        assert_eq!(notification["skipped_channels"], json!({"sms": "unsupported"}), "{key}: {notification}");
        let delivery = &notification["deliveries"][0];
        assert_eq!([&delivery["channel"], &delivery["state"]], ["email", "accepted"], "{key}");
    }
    app.twilio.assert_no_requests();
}
