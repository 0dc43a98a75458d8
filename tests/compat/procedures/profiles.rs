//! A profile's `sequence` and the rendering of its attributes, across the procedures and on a store of format 0.5.

use belfry_test_support::redis::RedisServer;
use jiff::Timestamp;
use serde_json::{Value, json};

use super::format_0_4::{reshard_and_restore, rotate_and_copy_to_redis};
use super::{TODAY, open, open_release};
use crate::api::Api;
use crate::fixture::Fixture;
use crate::format_0_5::requests::{create, define_workflows};
use crate::installation::{Installation, Store};
use crate::wait::wait_for;

const STORES: [Store; 2] = [Store::Sqlite, Store::Redis];
const TRIGGER: &str = "POST /v1/workflows/note/trigger";

fn late(id: &str) -> Value {
    json!({"id": id, "sequence": 1, "email": "old@example.com"})
}

/// Stores `moved`, who has a new address, and deletes `gone`.
fn store_people(api: &Api) {
    define_workflows(api);
    for id in ["moved", "gone"] {
        api.call(&format!("PUT /v1/recipients/{id}"), json!({"sequence": 2, "name": id, "email": "new@example.com"}));
    }
    api.call("DELETE /v1/recipients/gone", Value::Null);
}

fn assert_late_trigger_is_harmless(api: &Api, key: &str) {
    let request = json!({"to": {"recipients": [late("moved")]}, "actor": late("gone")});
    let id = api.with_idempotency_key(key).call(TRIGGER, request)["id"].take();
    api.wait_for_value(&format!("/v1/triggers/{}", id.as_str().unwrap()), "/runs/completed", 1);
    assert_only_the_new_address_is_used(api);
}

fn assert_only_the_new_address_is_used(api: &Api) {
    api.wait_for_messages("new@example.com", 1);
    assert_eq!(api.call("POST /v1/notifications/search", json!({"address": "old@example.com"}))["data"], json!([]));
    assert_eq!(api.exchange("GET /v1/recipients/gone", &Value::Null)["status"], 404);
}

fn is_late_write_stored(api: &Api, id: &str) -> bool {
    api.call(&format!("PATCH /v1/recipients/{id}"), json!({"sequence": 1, "locale": "sv"}))["locale"] == "sv"
}

fn open_format_0_5(store: Store) -> Installation {
    open_release(&Fixture::for_version("0.5.0"), store)
}

#[test]
fn sequences_survive_a_rotation_two_copies_and_a_restore() {
    let mut installation = open(Store::Sqlite);
    let api = installation.start(TODAY);
    store_people(&api);
    assert_late_trigger_is_harmless(&api, "first");
    assert_late_trigger_is_harmless(&rotate_and_copy_to_redis(&mut installation, TODAY), "copied");
    assert_late_trigger_is_harmless(&reshard_and_restore(&mut installation, TODAY), "restored");
}

#[test]
fn a_sequence_outlives_an_erasure_and_that_of_a_deletion_expires() {
    for store in STORES {
        let mut installation = open(store);
        let api = installation.start(TODAY);
        store_people(&api);
        api.call("PUT /v1/recipients/erased", json!({"sequence": 2}));
        api.call("DELETE /v1/recipients/erased", Value::Null);
        assert!(!is_late_write_stored(&api, "erased"));
        wait_for("the erasure", || {
            let report = api.call("POST /v1/erasures", json!({"recipient": "erased"}));
            if report["done"] == true { Ok(()) } else { Err(report.to_string()) }
        });
        assert!(!is_late_write_stored(&api, "erased"));

        installation.stop();
        let api = installation.start("2026-07-20T12:00:00Z");
        wait_for("the purge", || is_late_write_stored(&api, "gone").then_some(()).ok_or_else(String::new));
        assert!(!is_late_write_stored(&api, "moved"));
    }
}

#[test]
fn a_late_event_and_a_late_actor_bring_no_old_address_back() {
    let broker = RedisServer::start_default();
    let mut installation = open(Store::Sqlite);
    installation.append_config(&format!("[transports.main]\nurl = '{}'", broker.url()));
    installation.append_config("[sources.shop]\ntransport = 'main'\nfrom = 'events'");
    installation.append_config(
        "[routes.note]\ntype = 'note'\nworkflow = 'note'\nactor = '/data/by'\nto.recipients = '/data/users'",
    );
    let api = installation.start(TODAY);
    store_people(&api);
    let event = json!({"specversion": "1.0", "source": "/shop", "id": "7", "type": "note", "time": TODAY,
        "data": {"users": [late("moved")], "by": late("gone")}});
    // The stream id has the server's date, because the broker's clock is real.
    let id = format!("{}-0", TODAY.parse::<Timestamp>().unwrap().as_millisecond());
    broker.query::<()>(&["XADD", "events", &id, "data", &event.to_string()]);
    assert_only_the_new_address_is_used(&api);
}

#[test]
fn an_attribute_is_false_in_templates_from_the_first_start_on_an_older_store() {
    let card = |id: &str| json!({"class": "receipt", "to": {"recipient": id}, "template": "card"});
    let assert_is_sent = |api: &Api, id: &str, text: &str| {
        create(api, "/v1/notifications", id, card(id));
        let message = api.wait_for_messages(&format!("{id}@example.com"), 1).remove(0);
        assert!(message.to_string().contains(text), "{message}");
    };
    for store in STORES {
        let mut installation = open_format_0_5(store);
        let api = installation.start(TODAY);
        api.publish_template("card", "Card: {{ '4711.42' if belfry.recipient.attributes.show else 'new payment' }}");
        for (id, show) in [("shown", true), ("hidden", false)] {
            let profile = json!({"email": format!("{id}@example.com"), "attributes": {"show": show, "other": false}});
            api.call(&format!("PUT /v1/recipients/{id}"), profile);
        }
        assert_is_sent(&api, "shown", "Card: 4711.42");
        assert_is_sent(&api, "hidden", "Card: new payment");
    }
}
