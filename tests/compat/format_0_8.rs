//! A sixth scenario, for what needs store format 0.8: an address's former holders, blocks, restricted keys and triggers
//! with `start_at`.

use belfry_core::ports::markers::Marker;
use serde_json::{Value, json};

use crate::api::{Api, expect_str};
use crate::fixture::Fixture;
use crate::format_0_4::{email, send};
use crate::format_scenario::{FormatScenario, OpenedStore};
use crate::installation::{Installation, Store};
use crate::procedures::wait_for_history;
use crate::replay::{READ, SEND};

pub const SCENARIO: FormatScenario<()> = FormatScenario {
    directory: "format-0.8",
    marker: Marker::Format8,
    replay_times: READ.start_times,
    resource_paths: "recipients/blocked/block preferences/deleted suppressions keys topics/flight workflows/boarding",
    configure: |_| (),
    fill,
};
const START_AT: &str = "2026-01-16T00:30:00Z";
const TRIGGER: &str = "POST /v1/workflows/boarding/trigger";

fn fill(installation: &mut Installation, (): &()) -> Value {
    let api = installation.start("2026-01-15T12:00:00Z");
    leave_former_holders(&api);
    let mut manifest = schedule_triggers(&api);
    let restricted = json!({"can": ["send"], "only": {"classes": ["receipt"]}});
    let rolled = api.call("POST /v1/keys", restricted);
    let successor = api.call(&format!("POST /v1/keys/{}/roll", expect_str(&rolled["id"])), json!({"overlap": "1h"}));
    let expiring = api.call("POST /v1/keys", json!({"can": ["send"], "expires_at": "2026-01-15T18:00:00Z"}));
    for (name, key) in [("rolled key", rolled), ("restricted key", successor), ("expiring key", expiring)] {
        manifest[name] = key["key"].clone();
    }
    wait_for_history(installation);
    installation.stop();
    manifest
}

pub fn replay(release: &Fixture, store: Store) {
    let OpenedStore { mut installation, api, manifest, .. } = SCENARIO.open(release, store);
    assert_former_holders_count(&api);
    assert_eq!(key_statuses(&api, &manifest, "today"), [[202, 403], [202, 403], [202, 202]]);
    assert_eq!(api.with_idempotency_key("topic").exchange(TRIGGER, &topic_trigger())["replayed"], true);
    api.call("POST /v1/workflows/boarding/cancel", json!({"cancel_key": "seat-2"}));
    api.call("PUT /v1/recipients/late", json!({"email": "late@example.com"}));
    api.call("POST /v1/topics/flight/subscribers", json!({"add": ["late"]}));
    api.wait_for_message_contents("subscriber@example.com", 0);
    installation.stop();

    let api = installation.start(SEND.start_times[0]);
    for name in ["topic trigger", "personal trigger"] {
        api.wait_for_value(expect_str(&manifest[name]), "/state", "done");
    }
    for (name, count) in [("subscriber", 1), ("late", 1), ("passenger", 1), ("rebooked", 0)] {
        let messages = api.wait_for_message_contents(&format!("{name}@example.com"), count);
        assert_eq!(messages.to_string().contains("Gate 7"), count == 1, "{name}: {messages}");
    }
    assert_eq!(key_statuses(&api, &manifest, "tomorrow"), [[401, 401], [202, 403], [401, 401]]);
}

fn address(name: &str) -> Value {
    json!({"email": format!("{name}@example.com")})
}

fn opt_out(api: &Api, recipient: &str) {
    api.call(&format!("PATCH /v1/preferences/{recipient}"), json!({"categories": {"marketing": {"email": false}}}));
}

fn leave_former_holders(api: &Api) {
    for id in ["deleted", "erased", "undecided", "blocked", "blocked-deleted", "moved"] {
        api.call(&format!("PUT /v1/recipients/{id}"), address(id));
    }
    ["deleted", "erased"].iter().for_each(|id| opt_out(api, id));
    for id in ["blocked", "blocked-deleted"] {
        api.call(&format!("PUT /v1/recipients/{id}/block"), json!({"reason": "The account is closed."}));
    }
    for id in ["deleted", "undecided", "blocked-deleted"] {
        api.call(&format!("DELETE /v1/recipients/{id}"), Value::Null);
    }
    while api.call("POST /v1/erasures", json!({"recipient": "erased"}))["done"] == false {}
    api.call(
        "POST /v1/suppressions",
        json!({"channel": "email", "address": "moved@example.com", "kind": "unsubscribe"}),
    );
    api.call("PUT /v1/recipients/moved", address("arrived"));
    send(api, "welcome", email("receipt", address("welcome")), "accepted");
}

fn assert_former_holders_count(api: &Api) {
    for (name, state) in [
        ("deleted", "suppressed"),
        ("erased", "suppressed"),
        ("blocked", "suppressed"),
        ("blocked-deleted", "suppressed"),
        ("undecided", "accepted"),
    ] {
        send(api, name, email("marketing", address(name)), state);
    }
    send(api, "blocked-id", email("receipt", json!({"recipient": "blocked"})), "suppressed");
    send(api, "moved", email("marketing", json!({"recipient": "moved"})), "suppressed");
    send(api, "deleted-receipt", email("receipt", address("deleted")), "accepted");
    // An opt-out after the deletion still reaches the address that the person had.
    opt_out(api, "undecided");
    send(api, "decided", email("marketing", address("undecided")), "suppressed");
}

/// Returns the status of a receipt and of a marketing email, sent with each key.
fn key_statuses(api: &Api, manifest: &Value, step: &str) -> [[u64; 2]; 3] {
    ["rolled key", "restricted key", "expiring key"].map(|name| {
        ["receipt", "marketing"].map(|class| {
            let key = format!("{step}-{}-{class}", name.replace(' ', "-"));
            let api = api.with_key(expect_str(&manifest[name])).with_idempotency_key(&key);
            api.exchange("POST /v1/notifications", &email(class, address("customer")))["status"].as_u64().unwrap()
        })
    })
}

fn topic_trigger() -> Value {
    json!({"to": {"topics": ["flight"]}, "start_at": START_AT, "data": {"gate": 7}})
}

/// Returns the paths of the triggers, by name.
fn schedule_triggers(api: &Api) -> Value {
    api.publish_template("gate", "Gate {{ gate }}");
    let steps = json!([{"name": "mail", "send": {"template": "gate"}}]);
    api.call("PUT /v1/workflows/boarding", json!({"class": "receipt", "steps": steps}));
    api.call("PUT /v1/recipients/subscriber", address("subscriber"));
    api.call("POST /v1/topics/flight/subscribers", json!({"add": ["subscriber"]}));
    let personal = |id: &str, cancel_key: &str| {
        json!({"to": {"recipients": [{"id": id, "email": format!("{id}@example.com")}]}, "start_at": START_AT,
            "cancel_key": cancel_key, "data": {"gate": 7}})
    };
    let triggers = [
        ("topic", topic_trigger()),
        ("personal", personal("passenger", "seat-1")),
        ("cancelled", personal("rebooked", "seat-2")),
    ];
    let store = |(key, body)| {
        let receipt = api.with_idempotency_key(key).call(TRIGGER, body);
        (format!("{key} trigger"), format!("/v1/triggers/{}", expect_str(&receipt["id"])))
    };
    triggers.into_iter().map(store).collect()
}
