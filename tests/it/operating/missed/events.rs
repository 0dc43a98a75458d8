//! An event for a required route is sent, or someone is told.

use std::time::Duration;

use belfry_core::observe::counters::Counter;
use belfry_core::observe::incidents::IncidentKind;
use belfry_core::observe::outcome_counter::OutcomeCounter;
use belfry_core::ports::deliveries::Owner;
use belfry_domain::UnixMs;
use belfry_domain::ending::MissCause;
use belfry_test_support::http_stub::HttpStub;
use belfry_test_support::redis::RedisServer;
use belfry_test_support::wait::{wait_for_count, wait_until};
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use super::super::alerts::{expect_alert, start_nodes, webhook_target_config};
use super::{ANN, Installation, TIMEOUT, send_step, with};
use crate::events::{publish, source_config};
use crate::server::LiveServer;

const PLAIN: &str = "plain = { id = '/eventId', type = '/eventType' }";

/// Returns a route that emails the address in the event.
fn route(name: &str, event_type: &str, keys: &str) -> String {
    format!("[routes.{name}]\ntype = '{event_type}'\ntemplate = 'welcome'\nto.email = '/data/email'\n{keys}\n")
}

/// Starts a server whose route for `paid` is required, and whose route for `viewed` is not.
fn start(broker: &RedisServer, source_keys: &str, more_config: &str) -> Installation {
    let routes = route("paid", "paid", "class = 'receipt'") + &route("viewed", "viewed", "class = 'marketing'");
    Installation::with_clock(&(source_config(&broker.url(), source_keys) + &routes + more_config))
}

fn event(event_type: &str, fields: Value) -> Value {
    let event = json!({"specversion": "1.0", "source": "/shop", "id": "1", "type": event_type, "data": {"email": ANN}});
    with(event, fields)
}

fn wait_for_metric(server: &LiveServer, series: &str, expected: usize) {
    wait_for_count(series, TIMEOUT, expected, || {
        server.metrics().lines().find_map(|line| line.strip_prefix(series)?.trim().parse().ok()).unwrap_or(0)
    });
}

fn wait_for_events(site: &Installation, fate: &str, count: usize) {
    wait_for_metric(&site.server, &format!("belfry_source_events_total{{source=\"s\",fate=\"{fate}\"}}"), count);
}

fn incidents(site: &Installation, kind: IncidentKind) -> Vec<String> {
    let incidents = site.server.app().recorder.local_incidents().into_iter();
    incidents.filter(|incident| incident.kind == kind).map(|incident| incident.summary).collect()
}

/// Adds one entry for each way in which an event can die before a route sees it, and returns their number.
fn publish_broken_events(broker: &RedisServer, event_type: &str) -> usize {
    let text = |fields| event(event_type, fields).to_string();
    let valid = text(json!({}));
    let deep = (0..40).fold(json!(1), |inner, _| json!([inner]));
    let mut latin1 = text(json!({"data": "Zo?"})).into_bytes();
    latin1.iter_mut().filter(|byte| **byte == b'?').for_each(|byte| *byte = 0xeb);
    let bodies = [
        text(json!({"time": "2027-01-03T10:00:00"})).into_bytes(),
        text(json!({"specversion": "0.3"})).into(),
        text(json!({"source": null})).into(),
        text(json!({"id": null})).into(),
        text(json!({"data": deep})).into(),
        text(json!({"data": "x".repeat(1024 * 1024)})).into(),
        valid.replacen('{', r#"{"id":"2","#, 1).into(),
        valid.trim_end_matches('}').into(),
        latin1,
        json!({"event_id": "3", "eventType": event_type, "email": ANN}).to_string().into(),
        format!(r#"{{"eventId": "4", "eventType": "{event_type}", "total": NaN}}"#).into(),
    ];
    let mut connection = redis::Client::open(broker.url()).unwrap().get_connection().unwrap();
    for body in &bodies {
        redis::cmd("XADD").arg(&["e", "*", "data"]).arg(body).exec(&mut connection).unwrap();
    }
    let oversized = "x".repeat(1024 * 1024 + 1);
    broker.query::<()>(&["XADD", "e", "*", "ce-specversion", "1.0", "ce-type", event_type, "data", &oversized]);
    bodies.len() + 1
}

#[test]
fn a_dead_event_is_a_miss_only_if_its_type_has_a_required_route() {
    let broker = RedisServer::start_default();
    let site = start(&broker, PLAIN, "");
    let count = publish_broken_events(&broker, "viewed");
    broker.query::<()>(&["XADD", "e", "*", "data", "not an event"]);
    wait_for_events(&site, "dead_letter", count + 1);
    site.expect_reported("", "");

    publish_broken_events(&broker, "paid");
    wait_for_events(&site, "dead_letter", 2 * count + 1);
    site.expect_reported(&format!("{count} event_rejected"), "required_missed event_rejected");
}

#[test]
fn a_type_in_the_brokers_metadata_makes_an_unreadable_body_a_miss() {
    let broker = RedisServer::start_default();
    let site = start(&broker, "plain = { id = '{{ position }}', type = '{{ headers.kind }}' }", "");
    for kind in ["viewed", "paid"] {
        broker.query::<()>(&["XADD", "e", "*", "kind", kind, "data", "<order/>"]);
    }
    wait_for_events(&site, "dead_letter", 2);
    site.expect_reported("1 event_rejected", "required_missed event_rejected");
}

#[test]
fn a_dead_event_is_no_miss_for_a_route_that_skips_it_cancels_or_has_accepted_it() {
    let broker = RedisServer::start_default();
    let routes = route("large", "refunded", "class = 'receipt'\nif = 'data.total > 100'")
        + &route("survey", "paid", "class = 'marketing'\nreference = '/data/missing'")
        + "[routes.stop]\ntype = 'settled'\nworkflow = 'w'\ncancel = true\ncancel_key = 'k'\n";
    let site = start(&broker, "", &routes);
    site.define("receipt", &[send_step(&["email"])]);
    let small_refund = json!({"id": null, "data": {"email": ANN, "total": 5}});
    publish(
        &broker.url(),
        [event("refunded", small_refund), event("settled", json!({"id": null})), event("paid", json!({}))],
    );
    wait_for_events(&site, "dead_letter", 2);
    wait_for_events(&site, "unrouted", 1);
    site.expect_reported("", "");
}

#[test]
fn a_dead_event_is_a_miss_for_a_required_workflow() {
    let broker = RedisServer::start_default();
    let site = start(&broker, "", "[routes.flow]\ntype = 'due'\nworkflow = 'w'\nto.recipients = '/data/user'\n");
    site.define("receipt", &[send_step(&["email"])]);
    publish(&broker.url(), [event("due", json!({"id": null})), event("due", json!({}))]);
    wait_for_events(&site, "dead_letter", 2);
    site.expect_reported("2 event_rejected", "required_missed event_rejected");
}

#[test]
fn an_event_that_fails_on_every_attempt_is_one_miss() {
    let broker = RedisServer::start_default();
    let store = RedisServer::start_default();
    let [with_key] = start_nodes(&store, "[encryption]\nkeys_file = '{dir}/key'");
    with_key.put("/v1/brands/default", &json!({"name": "Shop"}));
    drop(with_key);
    let routes = route("paid", "paid", "class = 'receipt'") + &route("viewed", "viewed", "class = 'marketing'");
    let [without_key] = start_nodes(&store, &(source_config(&broker.url(), "") + &routes));
    publish(&broker.url(), [event("viewed", json!({})), event("paid", json!({}))]);
    wait_for_metric(&without_key, "belfry_source_events_total{source=\"s\",fate=\"dead_letter\"}", 2);
    assert!(without_key.get("/v1/dead-letters")["data"][0]["reason"].to_string().contains("5 attempts failed"));
    let metrics = without_key.metrics();
    let misses = Vec::from_iter(metrics.lines().filter(|line| line.starts_with("belfry_required_missed_total")));
    assert_eq!(misses, ["belfry_required_missed_total{class=\"receipt\",cause=\"event_rejected\"} 1"]);
}

#[test]
fn slow_a_route_that_loses_its_addresses_alerts_among_many_other_messages() {
    let broker = RedisServer::start_default();
    let both = route("both", "sent", "class = 'receipt'\nto.phone = '/data/phone'");
    let site = start(&broker, "", &(route("shipped", "shipped", "class = 'receipt'") + &both));
    let events = |event_type: &str, count: usize, data: Value| {
        let event = |id| event(event_type, json!({"id": format!("{event_type} {data} {id}"), "data": data}));
        publish(&broker.url(), (0..count).map(event));
    };
    let summaries = || {
        site.missed();
        site.server.runtime.block_on(site.server.app().admin.check_miss_rates()).unwrap();
        incidents(&site, IncidentKind::RequiredMissed)
    };
    events("shipped", 80, json!({"email": ANN}));
    wait_for_events(&site, "accepted", 80);
    wait_for_count("the accepts are stored", TIMEOUT, 80, || {
        let history = site.server.runtime.block_on(site.server.app().admin.history(60)).unwrap();
        history.buckets.iter().map(|bucket| bucket.get(Counter::Accepted { class: "receipt" })).sum::<u64>()
    });
    // A few in a busy route, too few in a quiet one, and any number in an optional one are normal.
    events("shipped", 5, json!({}));
    events("sent", 1, json!({}));
    events("paid", 4, json!({"emailAddress": ANN}));
    events("viewed", 10, json!({}));
    wait_for_events(&site, "dead_letter", 20);
    assert_eq!(summaries(), [""; 0]);

    events("paid", 1, json!({"email": null}));
    wait_for_events(&site, "dead_letter", 21);
    assert!(summaries().concat().contains("5 of 5 messages of the event route paid"), "{:?}", summaries());
    site.expect_reported("11 no_address", "required_missed no_address");
}

#[test]
fn slow_a_workflow_route_that_loses_its_addresses_is_named_in_the_alert() {
    let broker = RedisServer::start_default();
    let route = "[routes.placed]\ntype = 'placed'\nworkflow = 'w'\nto.recipients = '/data/user'\n";
    let site = start(&broker, "", route);
    site.define("receipt", &[send_step(&["email"])]);
    site.server.put("/v1/recipients/bob", &json!({"name": "Bob"}));
    let data = json!({"user": "bob"});
    publish(&broker.url(), (0..5).map(|id| event("placed", json!({"id": id.to_string(), "data": data}))));
    wait_for_events(&site, "accepted", 5);
    site.expect_reported("5 no_address", "required_missed no_address");
    wait_until("the alert names the route", TIMEOUT, || {
        incidents(&site, IncidentKind::RequiredMissed)
            .concat()
            .contains("5 of 5 messages of the event route placed")
            .then_some(())
    });
}

#[test]
fn the_counters_of_routes_are_bounded_and_no_miss_is_kept_without_its_total() {
    let counter = OutcomeCounter::default();
    let owner = Owner { tenant: "default".into(), environment: "live".into() };
    for number in 0..1_000 {
        counter.add_route_event(&owner, &format!("r{number}"), Some(MissCause::NoAddress), UnixMs(0));
    }
    let mut counters = counter.take(0).counts["default"]["live"][&UnixMs(0)].outcomes.misses.tried.clone();
    counters.add(Counter::Plain("receipt"), 1);
    let totals = Vec::from_iter(counters.iter().filter_map(|(counter, _)| match counter {
        Counter::RouteMisses { route, .. } => Some(counters.get(Counter::RouteEvents { route })),
        _ => None,
    }));
    assert_eq!(totals, [1; 150]);
    assert_eq!(counters.get(Counter::Plain("receipt")), 1);
}

#[test]
fn slow_a_paused_source_alerts_without_delay_before_its_events_expire() {
    let runtime = Runtime::new().unwrap();
    let stub = HttpStub::start(&runtime);
    let broker = RedisServer::start_default();
    let store = RedisServer::start_default();
    let config = "[alerts]\ninterval = '100ms'\nafter = '1h'\n".to_owned()
        + &webhook_target_config(&stub).replace("[providers", "only_critical = true\n[providers")
        + &source_config(&broker.url(), "readers = 1")
        + &route("paid", "paid", "class = 'receipt'")
        + "[classes.receipt]\nexpiry = '20s'\nlease = '1s'\nretry = { base = '10ms', cap = '100ms' }\n";
    let [server] = start_nodes(&store, &config);
    server.post("/v1/sources/s/pause", "k", &json!({}));
    wait_for_metric(&server, "belfry_source_paused{source=\"s\"}", 1);
    publish(&broker.url(), [event("paid", json!({}))]);
    assert_eq!(expect_alert(&stub, "firing", "lane_stuck")["about"], "source s");
    server.post("/v1/sources/s/resume", "k", &json!({}));
    wait_for_metric(&server, "belfry_source_events_total{source=\"s\",fate=\"accepted\"}", 1);
    wait_until("the incident ends", TIMEOUT, || server.app().recorder.local_incidents().is_empty().then_some(()));
}

#[test]
fn slow_a_pause_alerts_only_once_events_of_a_source_with_a_required_route_have_waited() {
    const WEEK: Duration = Duration::from_secs(7 * 24 * 3_600);
    for (class, expected_count) in [("marketing", 0), ("receipt", 1)] {
        let broker = RedisServer::start_default();
        let route = route("paid", "paid", &format!("class = '{class}'"));
        let site = Installation::with_clock(&(source_config(&broker.url(), "readers = 1") + &route));
        site.post("/v1/sources/s/pause", &json!({}));
        wait_for_metric(&site.server, "belfry_source_paused{source=\"s\"}", 1);
        let mut lag = 0;
        // The pause is checked after each measurement, so the second measurement proves that a check has finished.
        let mut count_after_check = || {
            for _ in 0..2 {
                publish(&broker.url(), [event("paid", json!({}))]);
                lag += 1;
                wait_for_metric(&site.server, "belfry_source_lag{source=\"s\"}", lag);
            }
            incidents(&site, IncidentKind::LaneStuck).len()
        };
        assert_eq!(count_after_check(), 0);
        site.clock.advance(WEEK);
        assert_eq!(count_after_check(), expected_count, "{class}");
    }
}
