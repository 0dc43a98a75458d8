//! Topics, workflows, sleeping runs, open batches and recipient tokens, and the replays that use them.

use serde_json::{Value, json};

use super::{SEND_AT, Scenario};
use crate::api::{Api, expect_str};

impl Scenario {
    pub(super) fn create_topics_and_runs(&mut self) {
        for name in ["dee", "eve", "flo", "gus", "hal"] {
            self.api.call(&format!("PUT /v1/recipients/{name}"), json!({"email": format!("{name}@example.com")}));
        }
        self.api.call("POST /v1/topics/orders/subscribers", json!({"add": ["dee", "eve"]}));
        self.api.call("PUT /v1/recipients/eve/topics/orders/mute", Value::Null);
        let token_request = json!({"can": ["inbox", "preferences", "topics"], "lasts": "1h"});
        self.manifest["recipient_token"] =
            self.api.call("POST /v1/recipients/eve/token", token_request)["token"].take();
        self.api.publish_template("summary", "{% for item in items %}{{ item.data.text }};{% endfor %}");
        let reminder = json!({"description": "Reminds", "class": "receipt", "zone": "Europe/Stockholm", "steps": [
            {"name": "limit", "throttle": {"limit": 1, "window": "1d", "key": "{{ data.text }}"}},
            {"name": "first", "send": {"template": "note", "channels": ["email"], "class": "once"}},
            {"name": "wait", "delay": {"until": "{{ data.at }}", "before": "10m"}},
            {"name": "stop", "stop_if": "data.text == 'stop'"},
            {"name": "second", "if": "not steps.first.failed", "send": {"template": "note", "channels": ["email"]}},
        ]});
        self.api.call("PUT /v1/workflows/reminder", reminder);
        let comments = json!({"class": "receipt", "steps": [
            {"name": "collect", "batch": {"window": "2h", "key": "{{ actor }}", "max_items": 9,
                "drop_if": "data.text == 'b'"}},
            {"name": "mail", "send": {"template": "summary", "channels": ["email"]}},
        ]});
        self.api.call("PUT /v1/workflows/comments", comments);
        for (key, to, state) in [
            ("sleeping", json!({"topics": ["orders"]}), "waiting"),
            ("throttled", json!({"recipients": ["dee"]}), "throttled"),
            ("to-cancel", json!({"recipients": ["gus"]}), "waiting"),
        ] {
            let request = json!({"to": to, "actor": "hal", "brand": "acme", "cancel_key": key,
                "data": {"text": "due", "at": SEND_AT}});
            self.trigger(key, "reminder", request, state);
        }
        for text in ["a", "b", "c"] {
            let request = json!({"to": {"recipients": ["flo"]}, "actor": "hal", "data": {"text": text}});
            self.trigger(text, "comments", request, "batched");
        }
        for name in ["dee", "gus"] {
            self.api.wait_for_messages(&format!("{name}@example.com"), 1);
        }
    }

    /// Triggers a workflow, and waits until its one run is in `state`.
    fn trigger(&mut self, key: &str, workflow: &str, request: Value, state: &str) {
        let route = format!("POST /v1/workflows/{workflow}/trigger");
        let response = self.api.with_idempotency_key(key).call(&route, request.clone());
        let path = format!("/v1/triggers/{}", expect_str(&response["id"]));
        self.api.wait_for_value(&format!("{path}/runs"), "/data/0/state", state);
        self.manifest["triggers"][key] = json!({"route": route, "request": request, "path": path});
    }
}

const RESOURCE_PATHS: &str = "templates/note templates/note/versions brands brands/acme topics \
    topics/orders/subscribers recipients/eve/topics workflows/reminder workflows/comments workflows/comments/steps";

pub fn read(api: &Api, manifest: &Value) -> Value {
    let mut results = json!({});
    for resource in RESOURCE_PATHS.split(' ') {
        results[resource] = api.get(&format!("/v1/{resource}"));
    }
    for (key, trigger) in manifest["triggers"].as_object().unwrap() {
        for part in ["", "/data", "/runs"] {
            results[format!("trigger {key}{part}")] = api.get(&format!("{}{part}", expect_str(&trigger["path"])));
        }
    }
    results
}

pub fn repeat_triggers(api: &Api, manifest: &Value) -> Value {
    let mut results = json!({});
    for (key, trigger) in manifest["triggers"].as_object().unwrap() {
        results[key] = api.with_idempotency_key(key).exchange(expect_str(&trigger["route"]), &trigger["request"]);
        assert_eq!(results[key]["replayed"], true, "the trigger {key} was not recognised");
    }
    results
}

pub fn use_token_and_cancel(api: &Api, manifest: &Value) -> Value {
    api.with_idempotency_key("cancel").call("POST /v1/workflows/reminder/cancel", json!({"cancel_key": "to-cancel"}));
    api.wait_for_value("/v1/recipients/gus/runs", "/data/0/state", "cancelled");
    let recipient = api.with_key(expect_str(&manifest["recipient_token"]));
    json!(["/v1/inbox/eve", "/v1/preferences/eve", "/v1/recipients/eve/topics"].map(|path| recipient.get(path)))
}

/// The sleeping runs wake and send their second message, and the batch closes and sends one.
pub fn finish_runs(api: &Api, manifest: &Value) -> Value {
    for (key, state) in [("sleeping", "completed"), ("a", "merged"), ("b", "dropped")] {
        api.wait_for_value(&format!("{}/runs", expect_str(&manifest["triggers"][key]["path"])), "/data/0/state", state);
    }
    let mut results = json!({});
    for (name, count) in [("dee", 2), ("gus", 2), ("flo", 1), ("eve", 0)] {
        results[name] = api.wait_for_message_contents(&format!("{name}@example.com"), count);
    }
    assert_eq!(expect_str(&results["flo"][0]["message"]["text"]).trim(), "a;c;");
    results
}
