//! Whoever takes over an account gets neither the warning nor the code.

use belfry_test_support::wait::wait_until;
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use super::{TIMEOUT, define, delete, expect_notes, go, patch, trigger};
use crate::admission::while_paused;
use crate::server::{LiveServer, on_both_stores};

const OWN_CLASS: &str = "[classes.payments]\nguarantee = 'at_least_once'\nrequired = true\nsensitive = true\n";
const PHONES: [&str; 4] = ["+46701740601", "+46701740602", "+46701740603", "+46701740666"];

fn register(server: &LiveServer, device: &str, token: &str) {
    server.put(&format!("/v1/recipients/ann/devices/{device}"), &json!({"kind": "fcm", "token": token}));
}

/// An address that is added in the trigger's millisecond counts as earlier.
fn trigger_earlier(server: &LiveServer, people: &[Value]) -> String {
    let path = trigger(server, "alert", people);
    let created_at: jiff::Timestamp = server.get(&path)["created_at"].as_str().unwrap().parse().unwrap();
    let later = created_at + jiff::SignedDuration::from_millis(2);
    wait_until("the clock has moved", TIMEOUT, || (jiff::Timestamp::now() > later).then_some(path.clone()))
}

#[test]
fn a_step_of_any_sensitive_class_skips_a_later_number_and_reports_that() {
    on_both_stores(OWN_CLASS, |server| {
        define(server, "payments", &["sms"]);
        for id in ["ann", "bob"] {
            patch(server, id, &json!({"phone": PHONES[0]}));
        }
        // Bob's number changes with the trigger, and Cy has no profile until after it.
        let path = trigger_earlier(server, &[json!("ann"), json!({"id": "bob", "phone": PHONES[1]}), json!("cy")]);
        patch(server, "ann", &json!({"phone": PHONES[3]}));
        patch(server, "bob", &json!({"name": "Bob", "phone": PHONES[1]}));
        patch(server, "cy", &json!({"phone": PHONES[2]}));
        ["ann", "bob", "cy"].into_iter().for_each(|id| go(server, id));
        expect_notes(server, &[path], &["+46701740602 alert Bob", "+46701740603 alert -"]);
        let miss = "belfry_required_missed_total{class=\"payments\",cause=\"no_address\"} 1";
        wait_until("Ann is missed", TIMEOUT, || server.metrics().contains(miss).then_some(()));
    });
}

#[test]
fn a_step_reaches_a_refreshed_device_and_no_later_device_or_destination() {
    on_both_stores("", |server| {
        define(server, "security", &["fcm", "chat"]);
        let add_chat = |id: &str| {
            server.put(&format!("/v1/recipients/ann/destinations/{id}"), &json!({"chat": format!("slack:{id}")}));
        };
        register(server, "own", "first-token");
        add_chat("C0000000001");
        let path = trigger_earlier(server, &[json!("ann")]);
        register(server, "own", "refreshed-token");
        register(server, "other", "other-token");
        ["C0000000001", "C0000000002"].into_iter().for_each(add_chat);
        go(server, "ann");
        expect_notes(server, &[path], &["refreshed-token push", "slack:C0000000001 alert -"]);
    });
}

#[test]
fn a_void_code_is_not_sent_on_its_next_channel() {
    let server = LiveServer::start(Runtime::new().unwrap(), "", &[]);
    for (purpose, expected) in [("login", "accepted"), ("payment", "suppressed")] {
        patch(&server, "ann", &json!({"email": "ann+sim-permanent@example.com", "phone": PHONES[0]}));
        let request = json!({"recipient": "ann", "purpose": purpose, "channels": ["email", "sms"]});
        let code = while_paused(&server, || {
            let code = server.post("/v1/codes", purpose, &request);
            if expected == "suppressed" {
                patch(&server, "ann", &json!({"email": "other@example.com"}));
            }
            code
        });
        let notification = server.wait_until_terminal(code["notification"]["id"].as_str().unwrap());
        assert_eq!(notification["deliveries"][1]["state"], expected, "{notification}");
    }
}

#[test]
fn a_waiting_message_takes_a_refreshed_token_but_no_other_device() {
    let server = LiveServer::start(Runtime::new().unwrap(), OWN_CLASS, &[]);
    for (class, is_replaced, expected) in
        [("payments", false, "accepted"), ("payments", true, "suppressed"), ("receipt", true, "accepted")]
    {
        let key = format!("{class}-{is_replaced}");
        register(&server, "own", &format!("own-{key}"));
        let request = json!({"class": class, "to": {"recipient": "ann"}, "channels": ["fcm"],
            "content": {"push": {"title": "Hello"}}});
        let id = while_paused(&server, || {
            let id = server.send(&key, &request);
            register(&server, if is_replaced { "other" } else { "own" }, &format!("later-{key}"));
            is_replaced.then(|| delete(&server, "/v1/recipients/ann/devices/own"));
            id
        });
        assert_eq!(server.wait_until_terminal(&id)["state"], expected, "{key}");
        delete(&server, "/v1/recipients/ann/devices/other");
    }
}

#[test]
fn a_sensitive_class_can_neither_follow_nor_be_tracked() {
    let server = LiveServer::start(Runtime::new().unwrap(), "", &[]);
    for (key, value) in [("on_address_change", "'follow'"), ("track", "['clicks']")] {
        let error = server.try_reload(&format!("{OWN_CLASS}{key} = {value}\n")).unwrap_err();
        assert!(format!("{error:#}").contains(&format!("classes.payments.{key}: must be")), "{error:#}");
    }
}
