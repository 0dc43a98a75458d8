//! Bad addresses raise the alert only at a high rate.

use std::time::Duration;

use belfry_core::observe::TelemetrySink as _;
use belfry_core::observe::counters::Counter;
use belfry_core::observe::misses::Miss;
use belfry_core::ports::clock::Clock as _;
use belfry_core::ports::deliveries::Owner;
use belfry_domain::ending::MissCause;
use belfry_test_support::redis::RedisServer;
use belfry_test_support::wait::wait_for_count;
use serde_json::json;
use tokio::runtime::Runtime;

use super::{ANN, Installation, TIMEOUT, receipt};
use crate::server::LiveServer;

/// Sends `count` receipts, to addresses with this outbox marker, and waits until they have ended in `state`.
fn send_many(server: &LiveServer, count: u32, marker: &str, state: &str) {
    let ended_count = || {
        let metrics = server.metrics();
        let line = metrics.lines().find(|line| line.starts_with("belfry_deliveries_ended") && line.contains(state));
        line.map_or(0, |line| line.rsplit(' ').next().unwrap().parse().unwrap())
    };
    let first = ended_count();
    for index in first..first + count {
        let email = format!("user{index}{marker}@example.com");
        server.send(&email, &super::super::email_request("receipt", &email));
    }
    wait_for_count("the receipts end", TIMEOUT, first + count, ended_count);
    server.runtime.block_on(server.app().admin.flush_all_outcomes());
}

/// Checks the rates now, and returns the summaries of the node's incidents.
fn incidents_after_check(server: &LiveServer) -> Vec<String> {
    server.runtime.block_on(server.app().admin.flush_all_outcomes());
    server.runtime.block_on(server.app().admin.check_miss_rates()).unwrap();
    server.app().recorder.local_incidents().into_iter().map(|incident| incident.summary).collect()
}

#[test]
fn two_percent_of_bad_addresses_raise_no_alert_even_if_one_node_sees_only_those() {
    let redis = RedisServer::start_default();
    let store = redis.store_config();
    let start = || LiveServer::start_with_store(Runtime::new().unwrap(), &store, "");
    let mut first_node = start();
    send_many(&first_node, 245, "", "accepted");
    first_node.stop();
    let node = start();
    send_many(&node, 5, "+sim-gone", "bounced");
    assert_eq!(node.get("/v1/missed")["data"][0]["count"], 5);
    assert_eq!(incidents_after_check(&node), [""; 0]);

    send_many(&node, 60, "+sim-gone", "bounced");
    assert!(incidents_after_check(&node).concat().contains("65 of 310 required messages"));
}

#[test]
fn the_fifth_bad_address_of_a_quiet_hour_raises_the_alert() {
    let site = Installation::new("");
    send_many(&site.server, 4, "+sim-gone", "bounced");
    assert_eq!(incidents_after_check(&site.server), [""; 0]);
    send_many(&site.server, 1, "+sim-gone", "bounced");
    site.expect_reported("5 bad_address", "required_missed bad_address");
}

#[test]
fn suppressions_among_messages_that_still_wait_raise_no_alert() {
    let site = Installation::new("");
    site.block(ANN);
    site.post("/v1/pauses", &json!({"what": "class", "name": "receipt"}));
    for email in [["bob@example.com"; 30].as_slice(), &[ANN; 5]].concat() {
        site.send(json!({"to": {"email": email}}));
    }
    wait_for_count("the accepts are stored", TIMEOUT, 35, || {
        let history = site.server.runtime.block_on(site.server.app().admin.history(60)).unwrap();
        history.buckets.iter().map(|bucket| bucket.get(Counter::Accepted { class: "receipt" })).sum::<u64>()
    });
    assert_eq!(incidents_after_check(&site.server), [""; 0]);
    site.expect_reported("5 suppressed", "");
}

#[test]
fn late_bounces_are_counted_without_an_alert_and_expire_with_their_range() {
    let site = Installation::with_clock("");
    let owner = Owner { tenant: "default".into(), environment: "live".into() };
    let two_hours = Duration::from_secs(7_200);
    let sent_at = Some(site.clock.now().minus(two_hours));
    let bounces = Miss { count: 20, sent_at, ..Miss::new(owner, "receipt", MissCause::BadAddress) };
    site.server.app().recorder.record(&bounces.into());
    assert_eq!(incidents_after_check(&site.server), [""; 0]);
    assert_eq!(site.server.get("/v1/missed?range=1h")["data"][0]["count"], 20);
    site.clock.advance(two_hours);
    assert_eq!(site.server.get("/v1/missed?range=1h")["data"], json!([]));
    assert_eq!(site.server.get("/v1/missed")["data"][0]["count"], 20);
}

#[test]
fn a_key_sees_only_its_own_misses_and_tests_raise_no_alert() {
    let site = Installation::new("");
    let keys = ["acme", "other"].map(|tenant| {
        let request = json!({"name": tenant, "tenant": tenant, "environment": "test", "can": ["send", "read"]});
        site.post("/v1/keys", &request)["key"].as_str().unwrap().to_owned()
    });
    let group_count = |key: &str| {
        assert_eq!(site.missed(), "");
        site.server.call_with_api_key(key, "GET", "/v1/missed", (None, None)).1["data"].as_array().unwrap().len()
    };
    let request = receipt(json!({"to": {"email": "ann+sim-permanent@example.com"}}));
    assert_eq!(
        site.server.call_with_api_key(&keys[0], "POST", "/v1/notifications", (Some("k"), Some(&request))).0,
        202
    );
    wait_for_count("the miss is counted", TIMEOUT, 1, || group_count(&keys[0]));
    assert_eq!(group_count(&keys[1]), 0);
    site.expect_reported("", "");
    site.server.call_with_api_key(&keys[0], "POST", "/v1/test/reset", (None, None));
    assert_eq!(group_count(&keys[0]), 0);
}
