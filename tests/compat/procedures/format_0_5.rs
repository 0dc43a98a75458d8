//! Records that only a late worker or a broker creates, across a key rotation, two store copies and a restore. Those
//! that a request creates are in [`super::format_0_4`].

use belfry_core::crypto::vault::Vault;
use belfry_test_support::redis::RedisServer;
use jiff::Timestamp;
use serde_json::{Value, json};

use super::format_0_4::{LATER, reshard_and_restore, rotate_and_copy_to_redis};
use super::{NEW_KEY, TODAY, open};
use crate::api::{Api, expect_str};
use crate::installation::{Installation, Store};
use crate::raw_store::edit_records;
use crate::wait::wait_for;

/// Starts the server with format 0.5 and the workflow `dunning`.
fn start_with_steps(installation: &mut Installation, steps: &Value) -> Api {
    let api = installation.start(TODAY);
    api.call("POST /v1/store/upgrade", Value::Null);
    api.publish_template("plain", "Hello");
    api.call("PUT /v1/workflows/dunning", json!({"class": "receipt", "steps": steps}));
    api
}

/// Returns the path of a new trigger, once its run waits.
fn trigger(api: &Api, key: &str) -> String {
    let request = json!({"to": {"recipients": ["zelda"]}, "cancel_key": "invoice-7"});
    let receipt = api.with_idempotency_key(key).call("POST /v1/workflows/dunning/trigger", request);
    let path = format!("/v1/triggers/{}", expect_str(&receipt["id"]));
    api.wait_for_value(&path, "/runs/waiting", 1);
    path
}

fn unix_ms(time: &str) -> i64 {
    time.parse::<Timestamp>().unwrap().as_millisecond()
}

/// Stops the server, and counts the records that contain `text` and are encrypted with the new key.
fn count_records(installation: &mut Installation, text: &str) -> usize {
    installation.stop();
    let new_key = Vault::derive_key(NEW_KEY.as_bytes());
    let mut count = 0;
    edit_records(installation, LATER, |sealed| {
        let record = new_key.open_bytes(sealed)?;
        count += usize::from(String::from_utf8_lossy(&record).contains(text));
        None
    });
    count
}

/// No response shows a planned close, and a restore fails the items of an open batch, so this reads the store.
#[test]
fn a_batchs_planned_close_survives_a_rotation_two_copies_and_a_restore() {
    const AFTER_OUTAGE: &str = "2026-01-15T12:07:00Z";
    let mut installation = open(Store::Sqlite);
    let steps = json!([{"name": "morning", "delay": {"local_time": "12:05"}},
        {"name": "day", "batch": {"window": "1d"}}, {"name": "mail", "send": {"template": "plain"}}]);
    let path = trigger(&start_with_steps(&mut installation, &steps), "first");
    installation.stop();
    installation.start(AFTER_OUTAGE).wait_for_value(&path, "/runs/batched", 1);

    rotate_and_copy_to_redis(&mut installation, AFTER_OUTAGE).wait_for_value(&path, "/runs/batched", 1);
    reshard_and_restore(&mut installation, AFTER_OUTAGE).wait_for_value(&path, "/runs/failed", 1);
    let planned_close = format!(r#""planned_close":{}"#, unix_ms("2026-01-16T12:05:00Z"));
    // Redis has both the source and the target of the second copy.
    assert_eq!(count_records(&mut installation, &planned_close), 2);
}

/// Publishes the same event in every round. Its stream id has the server's date, because the broker's clock is real.
fn publish_payment(broker: &RedisServer, round: usize) {
    let event = json!({"specversion": "1.0", "source": "/shop", "id": "7", "type": "paid", "time": TODAY,
        "data": {"invoice": 7}});
    broker.query::<()>(&["XADD", "events", &format!("{}-{round}", unix_ms(TODAY)), "data", &event.to_string()]);
}

/// Waits until the server has counted an event with this `fate` since its start.
fn wait_for_event(api: &Api, fate: &str) {
    let label = format!(r#"fate="{fate}""#);
    let is_counted = |line: &str| line.contains("events_total{") && line.contains(&label) && !line.ends_with(" 0");
    wait_for(&label, || api.metrics().lines().any(is_counted).then_some(()).ok_or_else(String::new));
}

#[test]
fn an_event_cancellations_receipt_survives_a_rotation_two_copies_and_a_restore() {
    let broker = RedisServer::start_default();
    let mut installation = open(Store::Sqlite);
    installation.append_config(&format!("[transports.main]\nurl = '{}'", broker.url()));
    installation.append_config("[sources.shop]\ntransport = 'main'\nfrom = 'events'");
    installation.append_config(
        "[routes.paid]\ntype = 'paid'\nworkflow = 'dunning'\ncancel = true\ncancel_key = 'invoice-{{ data.invoice }}'",
    );
    let steps = json!([{"name": "later", "delay": "1d"}, {"name": "mail", "send": {"template": "plain"}}]);
    let api = start_with_steps(&mut installation, &steps);
    let earlier = trigger(&api, "earlier");
    publish_payment(&broker, 0);
    wait_for_event(&api, "accepted");
    assert_eq!(api.get(&earlier)["state"], "cancelled");

    let later = trigger(&api, "later");
    let assert_is_duplicate = |api: &Api, round: usize| {
        publish_payment(&broker, round);
        wait_for_event(api, "repeat");
        assert_eq!(api.get(&later)["state"], "running", "round {round}");
    };
    assert_is_duplicate(&rotate_and_copy_to_redis(&mut installation, TODAY), 1);
    assert_is_duplicate(&reshard_and_restore(&mut installation, TODAY), 2);
}
