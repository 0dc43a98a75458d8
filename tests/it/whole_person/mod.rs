//! The cases of the rules about people that random [lives](crate::lives) do not reach.

mod erasure;
mod guests;
mod sensitive;
pub mod stored;

use std::time::Duration;

use belfry_test_support::wait::{wait_until, wait_with_progress};
use serde_json::{Value, json};

use crate::server::LiveServer;

const TIMEOUT: Duration = Duration::from_secs(60);

fn patch(server: &LiveServer, id: &str, profile: &Value) {
    let (status, body) = server.call_with_retries("PATCH", &format!("/v1/recipients/{id}"), None, Some(profile));
    assert!(status < 300, "{body}");
}

fn delete(server: &LiveServer, path: &str) {
    assert!(server.call_with_retries("DELETE", path, None, None).0 < 300, "{path}");
}

fn erase(server: &LiveServer, subject: &Value) -> Value {
    wait_until("the erasure ends", TIMEOUT, || {
        Some(server.post("/v1/erasures", "-", subject)).filter(|report| report["done"] == true)
    })
}

fn email(class: &str, to: &Value) -> Value {
    json!({"class": class, "to": to, "channels": ["email"], "content": {"subject": "Hello", "text": "Hello"}})
}

/// Sends a request, and returns its notification once that has ended.
fn send(server: &LiveServer, key: &str, request: &Value) -> Value {
    server.wait_until_terminal(&server.send(key, request))
}

fn found_at(server: &LiveServer, address: &str) -> usize {
    server.post("/v1/notifications/search", "-", &json!({"address": address}))["data"].as_array().unwrap().len()
}

/// Sends a receipt to a new recipient at the first address, and sends it again after they have moved to the second.
pub fn send_to_both_addresses(server: &LiveServer, id: &str, [old, new]: [&str; 2]) {
    patch(server, id, &json!({"email": old}));
    let sent = send(server, id, &email("receipt", &json!({"recipient": id})));
    patch(server, id, &json!({"email": new}));
    let path = format!("/v1/deliveries/{}/send-again", sent["deliveries"][0]["id"].as_str().unwrap());
    server.post(&path, id, &json!({"after_send": 1}));
    assert_eq!(server.wait_until_terminal(sent["id"].as_str().unwrap())["state"], "accepted");
}

/// Saves the workflow `w`, which waits for [`go`], and then sends the trigger's `tag` and the person's name.
fn define(server: &LiveServer, class: &str, channels: &[&str]) {
    let text = "{{ tag }} {{ belfry.recipient.name | default('-') }}";
    let files = json!({"meta.toml": "description = 'A note'\nchannels = ['email', 'sms', 'fcm', 'chat']\nlocale = 'en'\n",
        "subject.txt": text, "text.txt": text, "sms.txt": text,
        "push.json": json!({"title": text}).to_string(), "sample.json": r#"{"tag": "a"}"#});
    let (_, draft) = server.call_with_retries("PUT", "/v1/templates/note", None, Some(&json!({"files": files})));
    assert!(draft["version"].is_string(), "{draft}");
    server.post("/v1/templates/note/publish", "-", &json!({"version": draft["version"]}));
    let steps = json!([{"name": "wait", "wait_for": {"event": "go", "timeout": "1h"}},
        {"name": "tell", "send": {"template": "note", "channels": channels}}]);
    server.put("/v1/workflows/w", &json!({"class": class, "steps": steps}));
}

/// Returns the trigger's path.
fn trigger(server: &LiveServer, tag: &str, people: &[Value]) -> String {
    let request = json!({"to": {"recipients": people}, "data": {"tag": tag}});
    format!("/v1/triggers/{}", server.post("/v1/workflows/w/trigger", tag, &request)["id"].as_str().unwrap())
}

/// Ends the person's waits.
fn go(server: &LiveServer, recipient: &str) {
    server.post("/v1/workflows/w/events", recipient, &json!({"event": "go", "recipient": recipient}));
}

/// Waits until the triggers are done, and the outbox has exactly these texts, each after its address.
#[track_caller]
fn expect_notes(server: &LiveServer, triggers: &[String], expected: &[&str]) {
    for trigger in triggers {
        wait_until("the trigger is done", TIMEOUT, || (server.get(trigger)["state"] == "done").then_some(()));
    }
    for notification in server.get("/v1/notifications?template=note")["data"].as_array().unwrap() {
        server.wait_until_terminal(notification["id"].as_str().unwrap());
    }
    wait_with_progress(&format!("the outbox has {expected:?}"), TIMEOUT, || {
        let outbox = server.get("/v1/outbox");
        let describe = |sent: &Value| {
            let text = sent["message"]["text"].as_str().unwrap_or("push");
            format!("{} {}", sent["to"].as_str().unwrap(), text.trim())
        };
        let mut notes = Vec::from_iter(outbox["messages"].as_array().unwrap().iter().map(describe));
        notes.retain(|note| !note.contains("Hello"));
        notes.sort();
        if notes == expected { Ok(()) } else { Err(notes) }
    });
}
