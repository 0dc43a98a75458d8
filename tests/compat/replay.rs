//! Opens a copy of each recorded store, uses it, and compares the results with those of the release that wrote it.

use serde_json::{Value, json};

use crate::api::{Api, PASSWORD, expect_str};
use crate::fixture::Fixture;
use crate::installation::Store;
use crate::json::differences;
use crate::scenario::{email_request, notification_path, requests, workflows};
use crate::wait::wait_for;

/// A sequence of API calls against a recorded store, whose results are compared with the recorded results.
pub struct Replay {
    pub name: &'static str,
    /// Fake clock times at which the server starts. Tests use the first; the recorder runs at both, and drops the
    /// results that differ.
    pub start_times: [&'static str; 2],
    /// Makes the calls, given the fixture's manifest, and returns their results.
    pub run: fn(&Api, &Value) -> Value,
    /// The same for topics, templates, brands and workflows, if the fixture has them.
    run_workflows: fn(&Api, &Value) -> Value,
}

const SHORTLY_AFTER_RECORDING: [&str; 2] = ["2026-01-15T12:01:00Z", "2026-01-15T12:03:30Z"];
const NEXT_DAY: [&str; 2] = ["2026-01-16T01:00:00Z", "2026-01-16T02:10:30Z"];

pub const READ: Replay =
    Replay { name: "read", start_times: SHORTLY_AFTER_RECORDING, run: read_everything, run_workflows: workflows::read };
pub const REPEAT: Replay = Replay {
    name: "repeat",
    start_times: SHORTLY_AFTER_RECORDING,
    run: send_duplicate_requests,
    run_workflows: workflows::repeat_triggers,
};
pub const RESUME: Replay = Replay {
    name: "resume",
    start_times: SHORTLY_AFTER_RECORDING,
    run: resume_work,
    run_workflows: workflows::use_token_and_cancel,
};
pub const SEND: Replay =
    Replay { name: "send", start_times: NEXT_DAY, run: send_due_deliveries, run_workflows: workflows::finish_runs };

impl Replay {
    pub fn run_and_collect(&self, fixture: &Fixture, store: Store, time: &str) -> Value {
        let mut installation = fixture.open(store);
        let api = installation.start(time);
        self.collect(&api, &fixture.read_json(store, "manifest"))
    }

    pub fn collect(&self, api: &Api, manifest: &Value) -> Value {
        let mut results = (self.run)(api, manifest);
        if manifest.get("triggers").is_some() {
            results["workflows"] = (self.run_workflows)(api, manifest);
        }
        results
    }

    pub fn assert_matches_recording(&self, fixture: &Fixture, store: Store) {
        let actual = self.run_and_collect(fixture, store, self.start_times[0]);
        let changes = differences("", &fixture.read_json(store, self.name), &actual);
        assert!(changes.is_empty(), "{}", changes.join("\n"));
    }
}

/// Keys of notifications that workers re-examine while they wait, so their records change. [`SEND`] covers them.
const VOLATILE_NOTIFICATION_KEYS: [&str; 4] = ["escalating", "paused", "delayed", "cap-deferred"];

const RESOURCE_PATHS: &str = "recipients/ann recipients/cy devices/dead preferences/ann suppressions pauses schedules \
    schedules/daily schedules/refused broadcasts endpoints endpoints/failing endpoints/gone endpoints/working/secret \
    endpoints/gone/secret inbox/ann inbox/ann?state=archived keys dead-letters redrives \
    outbox?to=full@example.com outbox?to=folded@example.com";

fn read_everything(api: &Api, manifest: &Value) -> Value {
    let mut results = json!({});
    for (key, _) in
        requests(manifest).filter(|(key, _)| !VOLATILE_NOTIFICATION_KEYS.contains(key) && *key != "tombstone")
    {
        results[format!("notification {key}")] = api.get(&notification_path(manifest, key));
    }
    for resource in RESOURCE_PATHS.split(' ') {
        results[resource] = api.get(&format!("/v1/{resource}"));
    }
    for (name, path) in manifest["broadcasts"].as_object().unwrap() {
        results[format!("broadcast {name}")] = api.get(expect_str(path));
    }
    for purpose in ["valid", "used", "locked"] {
        let status = api.call("POST /v1/codes/status", json!({"recipient": "bob", "purpose": purpose}));
        results[format!("code {purpose}")] = status;
    }
    for filter in [
        json!({"address": "full@example.com"}),
        json!({"recipient": "ann"}),
        json!({"reference": "full"}),
        json!({"group": "orders"}),
        json!({"provider_ref": "mock-message-1"}),
        json!({"state": "parked"}),
        json!({"class": "receipt", "unique": ["full"]}),
    ] {
        let page = api.call("POST /v1/notifications/search", filter.clone());
        results[format!("search {filter}")] =
            page["data"].as_array().unwrap().iter().map(|item| item["id"].clone()).collect();
    }
    let digest = api.call("POST /v1/notifications/search", json!({"address": "folded@example.com"}));
    results["digest"] = api.get(&format!("/v1/notifications/{}", expect_str(&digest["data"][0]["id"])));
    let admin = api.with_session(expect_str(&manifest["session"]));
    results["users"] = admin.get("/admin/api/users");
    results["audit"] = admin.get("/admin/api/audit");
    // Ignore the counts of held deliveries. They vary, because counting has a time limit and runs while workers
    // re-examine the deliveries.
    for pause in results["pauses"]["data"].as_array_mut().unwrap() {
        pause.as_object_mut().unwrap().retain(|member, _| !member.starts_with("held"));
    }
    // An earlier replay's exports are audited too.
    let first_replay_at = SHORTLY_AFTER_RECORDING[0].parse::<jiff::Timestamp>().unwrap().as_millisecond();
    let is_recorded = |line: &Value| line["why"] != "API key" || line["at"].as_i64() < Some(first_replay_at);
    results["audit"]["data"].as_array_mut().unwrap().retain(is_recorded);
    // The `what` member is a human-readable sentence, whose wording may change, so it is not compared.
    results["audit"]["data"].as_array_mut().unwrap().iter_mut().for_each(|line| line["what"] = Value::Null);
    results
}

fn send_duplicate_requests(api: &Api, manifest: &Value) -> Value {
    let mut results = json!({});
    for (key, request) in requests(manifest) {
        let response = api.with_idempotency_key(key).exchange("POST /v1/notifications", request);
        assert_eq!(response["replayed"], true, "{key} was not recognised: {response}");
        results[key] = response;
    }
    for key in ["tombstone", "marketing"] {
        let response = api
            .with_idempotency_key(key)
            .exchange("POST /v1/notifications", &email_request("brief", "changed", json!({})));
        assert_eq!(response["body"]["code"], "key_reused");
        results[format!("changed {key}")] = response;
    }
    let full_request = &manifest["notification full"]["request"];
    results["same unique key"] =
        api.with_idempotency_key("another-key").exchange("POST /v1/notifications", full_request);
    for (key, action) in manifest["actions"].as_object().unwrap() {
        let response = api.with_idempotency_key(key).exchange(expect_str(&action["route"]), &action["body"]);
        assert_eq!(response["replayed"], true, "the action {key} was not recognised: {response}");
    }
    let check_request = json!({"recipient": "bob", "purpose": "used", "code": manifest["codes"]["used"]});
    results["code check"] = api.with_idempotency_key("used-0").exchange("POST /v1/codes/check", &check_request);
    results["rotation"] =
        api.with_idempotency_key("rotate").exchange("POST /v1/endpoints/working/rotate", &json!({"overlap": "24h"}));
    results
}

fn resume_work(api: &Api, manifest: &Value) -> Value {
    let mut results = check_credentials(api, manifest);
    for (key, request) in [
        ("cap", email_request("capped", "capped", json!({"scope": "order:7"}))),
        ("suppression", email_request("receipt", "blocked", json!({}))),
        ("preference", email_request("digest", "ann", json!({"to": {"recipient": "ann"}}))),
    ] {
        let response = api.with_idempotency_key(&format!("new-{key}")).call("POST /v1/notifications", request);
        api.wait_for_value(&format!("/v1/notifications/{}", expect_str(&response["id"])), "/state", "suppressed");
    }
    wait_for("the rate that an operator set", || {
        let is_applied = api.metrics().contains(r#"belfry_pace_calls_per_second{provider="gateway"} 500"#);
        is_applied.then_some(()).ok_or_else(String::new)
    });
    let broadcast_path = expect_str(&manifest["broadcasts"]["paused"]);
    api.call(&format!("POST {broadcast_path}/resume"), Value::Null);
    results["broadcast"] = api.wait_for_value(broadcast_path, "/state", "done")["progress"].take();
    api.call(&format!("DELETE /v1/pauses/{}", expect_str(&manifest["pause"])), Value::Null);
    for name in ["row1", "row2", "row3", "ann"] {
        results[format!("messages to {name}")] = api.wait_for_message_contents(&format!("{name}@example.com"), 1);
    }
    results
}

/// Uses the codes, passwords, keys and tokens that were issued before the upgrade.
fn check_credentials(api: &Api, manifest: &Value) -> Value {
    let mut results = json!({});
    for (purpose, code) in manifest["codes"].as_object().unwrap() {
        let check_request = json!({"recipient": "bob", "purpose": purpose, "code": code});
        let result = api.with_idempotency_key(&format!("new-{purpose}")).call("POST /v1/codes/check", check_request);
        assert_eq!(result["valid"], purpose == "valid", "{result}");
        results[format!("code {purpose}")] = result;
    }
    let cookie = api.sign_in(&json!({"name": "helpdesk", "password": PASSWORD}));
    results["user"] = api.with_session(&cookie).get("/admin/api/session")["user"]["role"].take();
    results["api key"] = api.with_key(expect_str(&manifest["api_key"])).get("/v1/keys");
    api.with_key(expect_str(&manifest["revoked_key"])).wait_for_status("/v1/notifications", 401);
    results["inbox token"] = api.with_key(expect_str(&manifest["inbox_token"])).get("/v1/inbox/ann")["unread"].take();
    api.get(expect_str(&manifest["link"]).strip_prefix("https://notify.example.com").unwrap());
    results
}

fn send_due_deliveries(api: &Api, manifest: &Value) -> Value {
    let mut results = json!({});
    let scheduled_keys = requests(manifest).map(|(key, _)| key).filter(|key| key.starts_with("scheduled-"));
    for key in scheduled_keys.chain(["collapse", "retry", "delayed", "cap-deferred", "escalating"]) {
        let notification = api.wait_for_value(&notification_path(manifest, key), "/state", "accepted");
        // Compare each delivery's channel, state and attempt count, but not its timestamps.
        let deliveries = notification["deliveries"].as_array().unwrap().iter();
        let summarize_delivery = |delivery: &Value| {
            json!([delivery["id"], delivery["channel"], delivery["state"], delivery["send"], delivery["attempts"]])
        };
        results[format!("notification {key}")] = deliveries.map(summarize_delivery).collect();
    }
    api.wait_for_value(&notification_path(manifest, "outdated"), "/state", "superseded");
    for key in ["digest-1", "digest-2"] {
        api.wait_for_value(&notification_path(manifest, key), "/state", "cancelled");
    }
    let single_message_names =
        ["scheduled", "scheduled-cc", "scheduled-bcc", "ann", "collapse", "retry", "escalating", "digest", "full"];
    let expected_counts = single_message_names.map(|name| (name, 1)).into_iter();
    for (name, count) in
        expected_counts.chain([("throttled", 2), ("daily", 2), ("cancelled", 0), ("paused", 0), ("never", 0)])
    {
        results[format!("messages to {name}")] = api.wait_for_message_contents(&format!("{name}@example.com"), count);
    }
    if manifest.get("notification scheduled-branded").is_some() {
        results["messages to branded"] = api.wait_for_message_contents("branded@example.com", 1);
    }
    results["messages to the phone"] = api.wait_for_message_contents(&"bb".repeat(32), 2);
    results["messages to the tablet"] = api.wait_for_message_contents(&"fake-fcm-token".repeat(4), 2);
    results["messages to the chat"] = api.wait_for_message_contents("telegram:12345", 1);
    results
}
