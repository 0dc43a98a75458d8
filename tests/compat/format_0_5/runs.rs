//! Data of format 0.5 that only a late worker or a broker creates. The workflows need the template `plain`.

use belfry_test_support::redis::RedisServer;
use jiff::Timestamp;
use serde_json::json;

use crate::api::{Api, expect_str};
use crate::installation::Installation;
use crate::replay::READ;
use crate::wait::wait_for;

pub const BEFORE_OUTAGE: &str = READ.start_times[0];
pub const AFTER_OUTAGE: &str = "2026-01-15T12:07:00Z";
/// When the batch would have closed without the outage.
const PLANNED_CLOSE: &str = "2026-01-16T12:05:00.000Z";

/// Returns the path of a new trigger, once its run waits.
fn trigger(api: &Api, workflow: &str, key: &str) -> String {
    let request = json!({"to": {"recipients": ["zelda"]}, "cancel_key": "invoice-7"});
    let receipt = api.with_idempotency_key(key).call(&format!("POST /v1/workflows/{workflow}/trigger"), request);
    let path = format!("/v1/triggers/{}", expect_str(&receipt["id"]));
    api.wait_for_value(&path, "/runs/waiting", 1);
    path
}

fn unix_ms(time: &str) -> i64 {
    time.parse::<Timestamp>().unwrap().as_millisecond()
}

/// Starts a run that is due to open a batch during the outage, and returns the path of its trigger.
pub fn start_run_before_batch(api: &Api) -> String {
    let steps = json!([{"name": "morning", "delay": {"local_time": "12:05"}},
        {"name": "day", "batch": {"window": "1d"}}, {"name": "mail", "send": {"template": "plain"}}]);
    api.call("PUT /v1/workflows/daily", json!({"class": "receipt", "steps": steps}));
    trigger(api, "daily", "first")
}

/// The text in the record of that batch which holds its planned close.
pub fn stored_planned_close() -> String {
    format!(r#""planned_close":{}"#, unix_ms(PLANNED_CLOSE))
}

/// Waits for the run that continues the batch. It counts its delays from the planned close.
pub fn assert_batch_continues_as_planned(api: &Api) {
    let started_at = wait_for("the batch to close", || {
        let runs = api.get("/v1/recipients/zelda/runs")["data"].take();
        let continuation = runs.as_array().unwrap().iter().find(|run| run["items"][0].is_string());
        continuation.map(|run| run["started_at"].clone()).ok_or_else(String::new)
    });
    assert_eq!(started_at, PLANNED_CLOSE);
}

/// Makes the broker's `paid` events cancel the workflow `dunning`.
pub fn configure_payments(installation: &Installation, broker: &RedisServer) {
    installation.append_config(&format!("[transports.main]\nurl = '{}'", broker.url()));
    installation.append_config("[sources.shop]\ntransport = 'main'\nfrom = 'events'");
    installation.append_config(
        "[routes.paid]\ntype = 'paid'\nworkflow = 'dunning'\ncancel = true\ncancel_key = 'invoice-{{ data.invoice }}'",
    );
}

/// Publishes the same event in every round. Its stream id has the server's date, because the broker's clock is real.
fn publish_payment(broker: &RedisServer, round: usize) {
    let event = json!({"specversion": "1.0", "source": "/shop", "id": "7", "type": "paid", "time": BEFORE_OUTAGE,
        "data": {"invoice": 7}});
    let id = format!("{}-{round}", unix_ms(BEFORE_OUTAGE));
    broker.query::<()>(&["XADD", "events", &id, "data", &event.to_string()]);
}

/// Waits until the server has counted an event with this `fate` since its start.
fn wait_for_event(api: &Api, fate: &str) {
    let label = format!(r#"fate="{fate}""#);
    let is_counted = |line: &str| line.contains("events_total{") && line.contains(&label) && !line.ends_with(" 0");
    wait_for(&label, || api.metrics().lines().any(is_counted).then_some(()).ok_or_else(String::new));
}

/// Cancels a trigger with an event, and returns the path of a later trigger that has the same `cancel_key`.
pub fn cancel_by_event(api: &Api, broker: &RedisServer) -> String {
    let steps = json!([{"name": "later", "delay": "1d"}, {"name": "mail", "send": {"template": "plain"}}]);
    api.call("PUT /v1/workflows/dunning", json!({"class": "receipt", "steps": steps}));
    let earlier = trigger(api, "dunning", "earlier");
    publish_payment(broker, 0);
    wait_for_event(api, "accepted");
    assert_eq!(api.get(&earlier)["state"], "cancelled");
    trigger(api, "dunning", "later")
}

/// Publishes the event of [`cancel_by_event`] again, which must not cancel the later trigger.
pub fn assert_event_is_duplicate(api: &Api, broker: &RedisServer, later_trigger: &str, round: usize) {
    publish_payment(broker, round);
    wait_for_event(api, "repeat");
    assert_eq!(api.get(later_trigger)["state"], "running", "round {round}");
}
