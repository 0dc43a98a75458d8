//! A trigger with `start_at`, an address's former holders, and the rules by which accepted work is rendered, across the procedures.

use serde_json::{Value, json};

use super::format_0_4::{erase, read_store, reshard_and_restore, rotate_and_copy_to_redis};
use super::{NEXT_DAY, TODAY, open};
use crate::api::{Api, expect_str};
use crate::installation::Store;
use crate::raw_store::edit_records;
use crate::replay::READ;

const START_AT: &str = "2026-01-16T00:30:00Z";
const TRIGGER: &str = "POST /v1/workflows/boarding/trigger";

/// Defines a workflow that waits for `delay`, and then prints the number `gate`.
fn define_workflow(api: &Api, delay: &str) {
    api.publish_template("gate", "Gate {{ gate }}");
    let steps = json!([{"name": "wait", "delay": delay}, {"name": "mail", "send": {"template": "gate"}}]);
    api.call("PUT /v1/workflows/boarding", json!({"class": "receipt", "steps": steps}));
}

fn passenger(name: &str) -> Value {
    json!({"id": name, "email": format!("{name}@air.example.com")})
}

fn text_for(api: &Api, name: &str) -> Value {
    api.wait_for_message_contents(&format!("{name}@air.example.com"), 1)[0]["message"]["text"].take()
}

#[test]
fn a_waiting_trigger_survives_a_rotation_two_copies_and_a_restore() {
    let mut installation = open(Store::Sqlite);
    let api = installation.start(TODAY);
    define_workflow(&api, "1s");
    let to = json!({"recipients": [passenger("first"), passenger("erased")], "topics": ["flight"]});
    let body = json!({"to": to, "start_at": START_AT, "data": {"gate": 7}});
    let receipt = api.with_idempotency_key("boarding").call(TRIGGER, body);
    let path = format!("/v1/triggers/{}", expect_str(&receipt["id"]));

    assert_eq!(rotate_and_copy_to_redis(&mut installation, TODAY).get(&path)["state"], "scheduled");
    let api = reshard_and_restore(&mut installation, TODAY);
    assert_eq!(api.get(&path)["state"], "scheduled");
    erase(&api, &json!({"recipient": "erased"}));
    api.call("PUT /v1/recipients/late", json!({"email": "late@air.example.com"}));
    api.call("POST /v1/topics/flight/subscribers", json!({"add": ["late"]}));
    installation.stop();
    let api = installation.start(NEXT_DAY);
    assert_eq!(["first", "late"].map(|name| text_for(&api, name)), ["Gate 7\n"; 2]);
    assert_eq!(api.wait_for_value(&path, "/state", "done")["runs"], json!({"completed": 2}));
}

#[test]
fn what_was_accepted_before_format_0_8_keeps_the_previous_rules() {
    let mut installation = open(Store::Sqlite);
    let api = installation.start(TODAY);
    define_workflow(&api, "6h");
    let trigger = |api: &Api, name: &str| {
        let body = format!(r#"{{"to": {{"recipients": [{}]}}, "data": {{"gate": 1E+1}}}}"#, passenger(name));
        let request = api.with_idempotency_key(name).request(TRIGGER).header("content-type", "application/json");
        assert_eq!(request.body(body).send().unwrap().status(), 202);
        // The delay counts from the start of the run.
        api.wait_for_value(&format!("/v1/recipients/{name}/runs"), "/data/0/state", "waiting");
    };
    trigger(&api, "before");
    installation.stop();
    edit_records(&mut installation, TODAY, |record| {
        let flag = br#","has_rules_v6":true"#;
        let at = record.windows(flag.len()).position(|window| window == flag)?;
        Some([&record[..at], &record[at + flag.len()..]].concat())
    });

    let api = installation.start(READ.start_times[1]);
    trigger(&api, "after");
    installation.stop();
    let api = installation.start(NEXT_DAY);
    assert_eq!(["before", "after"].map(|name| text_for(&api, name)), ["Gate 1E+1\n", "Gate 10\n"]);
}

#[test]
fn an_erased_persons_opt_out_stays_at_their_address_under_hashes_alone() {
    let mut installation = open(Store::Sqlite);
    let api = installation.start(TODAY);
    api.call("PUT /v1/recipients/zelda", json!({"email": "zelda@air.example.com"}));
    api.call("PUT /v1/preferences/zelda", json!({"categories": {"marketing": {"email": false}}}));
    erase(&api, &json!({"recipient": "zelda"}));
    assert!(!read_store(&mut installation, TODAY).contains("zelda"));

    rotate_and_copy_to_redis(&mut installation, TODAY);
    let api = reshard_and_restore(&mut installation, TODAY);
    let offer = json!({"class": "marketing", "to": {"email": "zelda@air.example.com"}, "channels": ["email"],
        "content": {"subject": "Offer", "text": "Offer"}});
    assert_eq!(api.with_idempotency_key("offer").call("POST /v1/notifications", offer)["state"], "suppressed");
}
