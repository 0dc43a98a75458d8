//! Records that a release moved to Postgres can still be read, found, recognised as duplicates and sent again.

use serde_json::{Value, json};

use crate::api::expect_str;
use crate::fixture::Fixture;
use crate::installation::{Installation, Store};
use crate::json::{differences, stable_part};
use crate::scenario::{email_request, full_email_request};
use crate::wait::wait_for;

const REPLAY_TIMES: [&str; 2] = ["2026-01-15T12:05:00Z", "2026-01-15T12:10:30Z"];

pub fn record(fixture: &Fixture) {
    let mut installation = Installation::new(Store::History, &fixture.inputs());
    let api = installation.start("2026-01-15T12:00:00Z");
    let templated = json!({"class": "receipt", "to": {"email": "templated@example.com"}, "template": "greeting",
        "data": {"name": "Ann"}});
    let requests = json!({"plain": email_request("receipt", "plain", json!({})), "full": full_email_request("full"),
        "templated": templated});
    for (key, request) in requests.as_object().unwrap() {
        api.with_idempotency_key(key).call("POST /v1/notifications", request.clone());
    }
    wait_for("the records to move", || {
        api.metrics().contains("belfry_history_moved_records_total 3\n").then_some(()).ok_or_else(String::new)
    });
    installation.stop();
    fixture.write_store(&installation);
    fixture.write_json(Store::History, "manifest", &requests);
    let [first, second] = REPLAY_TIMES.map(|time| replay(fixture, time));
    fixture.write_json(Store::History, "read", &stable_part(&first, &second));
}

fn replay(fixture: &Fixture, time: &str) -> Value {
    let mut installation = fixture.open(Store::History);
    let api = installation.start(time);
    let mut results = json!({});
    for (key, request) in fixture.read_json(Store::History, "manifest").as_object().unwrap() {
        let address = format!("{key}@example.com");
        let page = api.call("POST /v1/notifications/search", json!({"address": address}));
        let notification = api.get(&format!("/v1/notifications/{}", expect_str(&page["data"][0]["id"])));
        let duplicate = api.with_idempotency_key(key).exchange("POST /v1/notifications", request);
        assert_eq!(duplicate["replayed"], true, "{key} was not recognised: {duplicate}");
        let route = format!("POST /v1/deliveries/{}/send-again", expect_str(&notification["deliveries"][0]["id"]));
        api.with_idempotency_key("again").call(&route, json!({"after_send": 1}));
        results[format!("messages to {key}")] = api.wait_for_message_contents(&address, 2);
        results[key] = notification;
    }
    results
}

pub fn assert_matches_recording(fixture: &Fixture) {
    let changes = differences("", &fixture.read_json(Store::History, "read"), &replay(fixture, REPLAY_TIMES[0]));
    assert!(changes.is_empty(), "{}", changes.join("\n"));
}
