//! Guests who share an email address.

use belfry_test_support::wait::wait_until;
use jiff::Timestamp;
use serde_json::{Value, json};

use super::{TIMEOUT, define, erase, expect_notes, go, patch, trigger};
use crate::server::on_both_stores;

pub(super) const AGENT: &str = "belfry:guest:agent@example.com";

pub(super) fn guest(name: Option<&str>, phone: Option<&str>) -> Value {
    let fields = [("email", Some("agent@example.com")), ("name", name), ("phone", phone)];
    Value::from_iter(fields.into_iter().filter_map(|(field, value)| Some((field, value?))))
}

#[test]
fn the_stored_guest_fills_in_only_for_the_same_name_or_none() {
    on_both_stores("", |server| {
        define(server, "receipt", &["sms"]);
        let triggers = [
            ("a", guest(Some("Gus"), Some("+46701740601"))),
            ("b", guest(Some("Gil"), None)),
            ("c", guest(Some("Gwen"), Some("+46701740602"))),
            ("d", guest(Some("Gwen"), None)),
            ("e", guest(None, None)),
        ];
        let paths = triggers.map(|(tag, guest)| trigger(server, tag, &[guest]));
        go(server, AGENT);
        let expected = ["+46701740601 a Gus", "+46701740602 c Gwen", "+46701740602 d Gwen", "+46701740602 e Gwen"];
        expect_notes(server, &paths, &expected);
    });
}

#[test]
fn a_sensitive_step_takes_no_later_number_from_the_stored_guest() {
    on_both_stores("", |server| {
        define(server, "security", &["sms"]);
        let first = trigger(server, "a", &[guest(Some("Gus"), None)]);
        let created_at: Timestamp = server.get(&first)["created_at"].as_str().unwrap().parse().unwrap();
        wait_until("the clock moves", TIMEOUT, || {
            (Timestamp::now().as_millisecond() > created_at.as_millisecond()).then_some(())
        });
        let second = trigger(server, "b", &[guest(Some("Gus"), Some("+46701740602"))]);
        go(server, AGENT);
        expect_notes(server, &[first, second], &["+46701740602 b Gus"]);
    });
}

#[test]
fn guests_with_different_numbers_share_no_batch() {
    on_both_stores("", |server| {
        let steps = json!([{"name": "gather", "batch": {"window": "1h", "max_items": 2}},
            {"name": "tell", "send": {"template": "digest", "channels": ["sms"]}}]);
        server.put("/v1/workflows/w", &json!({"class": "receipt", "steps": steps}));
        for (key, phone) in ["+46701740601", "+46701740602"].repeat(2).into_iter().enumerate() {
            let request = json!({"to": {"recipients": [guest(None, Some(phone))]}, "data": {"title": phone}});
            server.post("/v1/workflows/w/trigger", &key.to_string(), &request);
        }
        let expected = ["+46701740601 +46701740601 and 1 more.", "+46701740602 +46701740602 and 1 more."];
        expect_notes(server, &[], &expected);
    });
}

#[test]
fn an_erased_number_leaves_the_trigger_that_named_it() {
    on_both_stores("", |server| {
        define(server, "receipt", &["sms", "email"]);
        let paths = [("Gus", "+46701740601"), ("Gwen", "+46701740602")]
            .map(|(name, phone)| trigger(server, name, &[guest(Some(name), Some(phone))]));
        erase(server, &json!({"addresses": ["+46701740601"]}));
        go(server, AGENT);
        let expected = ["+46701740602 Gwen Gwen", "agent@example.com Gus Gus", "agent@example.com Gwen Gwen"];
        expect_notes(server, &paths, &expected);
    });
}

#[test]
fn a_guest_keeps_a_number_that_an_erased_recipient_had_too() {
    on_both_stores("", |server| {
        define(server, "receipt", &["sms"]);
        let paths = [("Gus", Some("+46701740601")), ("Gwen", None)]
            .map(|(name, phone)| trigger(server, name, &[guest(Some(name), phone)]));
        patch(server, "ann", &json!({"phone": "+46701740601"}));
        assert_eq!(erase(server, &json!({"recipient": "ann"}))["left"], json!([]));
        let left = erase(server, &json!({"recipient": "bob", "addresses": ["+46701740601"]}))["left"].take();
        let guest_id = server.get("/v1/recipients")["data"][0]["id"].take();
        assert_eq!(left, json!([format!("recipient {}", guest_id.as_str().unwrap())]));
        go(server, AGENT);
        expect_notes(server, &paths, &["+46701740601 Gus Gus"]);
    });
}
