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
fn an_sms_over_the_segment_limit_warns_by_every_way_of_sending() {
    let app = TwilioApp::start(None);
    let server = &app.server;
    // The outbox stands in for Twilio, whose limit still applies to the warning.
    server.reload(&(app.config.replace("max_segments = 1\n", "") + "[environments.live]\nallow = ['+46700000009']\n"));
    let step = json!({"name": "text", "send": {"template": "order_shipped", "channels": ["sms"]}});
    server.put("/v1/workflows/notice", &json!({"class": "security", "steps": [step]}));
    for (name, apostrophe, expected) in [("curly", '’', "sms_too_long"), ("plain", '\'', "")] {
        let text = format!("{apostrophe}{}", "a".repeat(688));
        let direct = sms_request("security", ANN_PHONE, &text);
        let mut item = direct.clone();
        item["key"] = json!(name);
        let shared = json!({"class": "security", "channels": ["sms"], "content": {"sms": text}});
        let broadcast = server.post("/v1/broadcasts", name, &json!({"name": name, "notification": shared}));
        let broadcast_path = format!("/v1/broadcasts/{}", broadcast["id"].as_str().unwrap());
        server.put(&format!("{broadcast_path}/audience"), &json!([{"phone": ANN_PHONE}]));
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
            ("POST", &format!("{broadcast_path}/preview"), json!({})),
            ("PUT", "/v1/schedules/direct", schedule(None)),
            ("PUT", "/v1/schedules/topic", schedule(Some("parents"))),
        ] {
            // A preview also names the character.
            let codes = server.warning_codes(method, path, &body).replace(" sms_character", "");
            assert_eq!(codes, expected, "{name} {path}");
        }
    }
    let warnings = |length| {
        server.warnings("POST", "/v1/notifications", &sms_request("security", ANN_PHONE, &"’".repeat(length))).concat()
    };
    assert_eq!(warnings(670), "");
    assert!(warnings(671).contains("needs 11 segments and the provider allows 10"));
}
