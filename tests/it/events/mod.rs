//! Inbound and outbound events, tested against real brokers.

#[cfg(feature = "kafka")]
mod apache_kafka;
mod broker_quirks;
mod brokers;
mod dead_events;
mod dead_letters;
mod formats;
#[cfg(feature = "kafka")]
mod kafka;
mod outages;
mod pooler;
mod rabbitmq;
mod redis_streams;
mod routes;
pub(crate) mod schema;
mod sqs;
mod webhook_sink;

use std::time::Duration;

use belfry_test_support::redis::RedisServer;
use belfry_test_support::wait::{wait_until, wait_with_progress};
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use crate::server::LiveServer;

const TIMEOUT: Duration = Duration::from_secs(90);

/// Configuration of the route `r`, which turns each `shop.*` event into an email.
const ROUTE: &str =
    "[routes.r]\ntype = 'shop.*'\nclass = 'receipt'\ntemplate = 'login_code'\nto.email = '/data/email'\n";

/// Returns the configuration of the transport `t` and its source `s`, which reads from `e`. `extra_keys` holds
/// additional keys for the source.
pub(crate) fn source_config(url: &str, extra_keys: &str) -> String {
    format!("[transports.t]\nurl = '{url}'\n[sources.s]\ntransport = 't'\nfrom = 'e'\nack_wait = '3s'\n{extra_keys}\n")
}

fn redis_store_config(store: &RedisServer) -> String {
    store.store_config()
}

fn start_node(config: &str) -> LiveServer {
    LiveServer::start(Runtime::new().unwrap(), config, &[])
}

/// Reads a metric of the test source, given the suffix of its name and an optional `fate` label (the event's outcome,
/// such as `accepted`, `repeat` or `dead_letter`).
fn source_metric(metrics_text: &str, name_suffix: &str, fate: Option<&str>) -> i64 {
    let prefix = format!(
        "belfry_source_{name_suffix}{{source=\"s\"{}}} ",
        fate.map_or(String::new(), |fate| format!(",fate=\"{fate}\""))
    );
    metrics_text.lines().find_map(|line| line.strip_prefix(&prefix)?.parse().ok()).unwrap_or(0)
}

fn event_count(server: &LiveServer, fate: &str) -> i64 {
    source_metric(&server.metrics(), "events_total", Some(fate))
}

#[track_caller]
fn wait_for_readiness_detail(server: &LiveServer, expected: &str) {
    let mut latest_details = String::new();
    wait_for(expected, || {
        let details = server.call("GET", "/readyz?verbose", None, None).1["checks"]
            .as_array()
            .unwrap()
            .iter()
            .map(|check| check["detail"].to_string())
            .collect();
        if std::mem::replace(&mut latest_details, details) != latest_details {
            println!("{latest_details}");
        }
        latest_details.contains(expected)
    });
}

fn login_event(event_id: usize) -> Value {
    let data =
        json!({"email": format!("ann{event_id}@example.com"), "code": event_id.to_string(), "valid_until": "noon"});
    json!({"specversion": "1.0", "source": "/shop", "id": event_id.to_string(), "type": "shop.login", "data": data})
}

pub(crate) fn publish(url: &str, events: impl IntoIterator<Item = Value>) {
    publish_with_headers(url, events, Vec::new());
}

fn publish_with_headers(url: &str, events: impl IntoIterator<Item = Value>, headers: Vec<(String, String)>) {
    let bodies = events.into_iter().map(|event| event.to_string()).collect();
    Runtime::new().unwrap().block_on(belfry_test_support::broker::publish(url, bodies, headers)).unwrap();
}

/// Returns one field of the `XINFO` reply for the stream's only consumer group.
fn consumer_group_field<T: redis::FromRedisValue>(broker: &RedisServer, name: &str) -> Option<T> {
    let mut groups: Vec<std::collections::HashMap<String, redis::Value>> =
        broker.try_query(&["XINFO", "GROUPS", "e"]).ok()?;
    redis::from_redis_value(groups.pop()?.remove(name)?).ok()
}

#[track_caller]
fn wait_for(description: &str, mut condition: impl FnMut() -> bool) {
    wait_until(description, TIMEOUT, || condition().then_some(()));
}

#[track_caller]
fn wait_until_drained(broker: &RedisServer) {
    wait_with_progress("all events are acknowledged", TIMEOUT, || {
        let backlog = ["lag", "pending"].map(|name| consumer_group_field::<i64>(broker, name));
        (backlog == [Some(0); 2]).then_some(()).ok_or(backlog)
    });
}

fn notification_count(server: &LiveServer) -> usize {
    server.get("/v1/notifications?limit=100")["data"].as_array().unwrap().len()
}
