//! Failures of Redis streams, their servers and their consumers.

use belfry_test_support::redis::RedisServer;
use serde_json::json;
use tokio::runtime::Runtime;

use super::{
    ROUTE, consumer_group_field, login_event, notification_count, publish, redis_store_config, source_config,
    source_metric, wait_for, wait_for_readiness_detail, wait_until_drained,
};
use crate::server::LiveServer;

#[test]
fn slow_pending_entries_of_a_dead_consumer_are_taken_over_before_it_is_removed() {
    let broker = RedisServer::start_default();
    publish(&broker.url(), (0..10).map(login_event));
    broker.query::<()>(&["XGROUP", "CREATE", "e", "belfry", "0"]);
    broker.query::<()>(&["XREADGROUP", "GROUP", "belfry", "dead", "COUNT", "6", "STREAMS", "e", ">"]);
    broker.query::<()>(&["XTRIM", "e", "MAXLEN", "8"]);
    let server = LiveServer::start(Runtime::new().unwrap(), &(source_config(&broker.url(), "") + ROUTE), &[]);
    wait_until_drained(&broker);
    assert_eq!(notification_count(&server), 8);
    assert!(server.metrics().contains("belfry_source_lost_total{source=\"s\"} 2\n"));
    wait_for("the dead consumer is removed", || {
        !format!("{:?}", broker.query::<redis::Value>(&["XINFO", "CONSUMERS", "e", "belfry"])).contains("dead")
    });
}

#[test]
fn slow_a_pause_survives_a_restart_and_entries_trimmed_unread_are_counted_once() {
    let broker = RedisServer::start_default();
    let config = source_config(&broker.url(), "") + ROUTE;
    let mut server = LiveServer::start_persistent(Runtime::new().unwrap(), &config, &[]);
    publish(&broker.url(), [login_event(0)]);
    wait_until_drained(&broker);
    server.post("/v1/sources/s/pause", "k", &json!({}));
    server.restart(&config);
    publish(&broker.url(), (1..10).map(login_event));
    broker.query::<()>(&["XTRIM", "e", "MAXLEN", "4"]);
    wait_for_readiness_detail(&server, "s: lag 4, paused");
    assert_eq!((notification_count(&server), server.get("/v1/sources")["data"][0]["lag"].take()), (1, json!(4)));
    server.post("/v1/sources/s/resume", "k", &json!({}));
    wait_until_drained(&broker);
    assert_eq!((notification_count(&server), source_metric(&server.metrics(), "lost_total", None)), (5, 5));
}

#[test]
fn slow_nothing_is_acknowledged_while_the_store_is_full_and_no_more_than_a_batch_is_held() {
    let (broker, store) = (RedisServer::start_default(), RedisServer::start_default());
    let server = LiveServer::start_with_store(
        Runtime::new().unwrap(),
        &redis_store_config(&store),
        &(source_config(&broker.url(), "batch = 5\nreaders = 1") + ROUTE),
    );
    publish(&broker.url(), [login_event(0)]);
    wait_until_drained(&broker);
    store.query::<()>(&["CONFIG", "SET", "maxmemory", "1"]);
    publish(&broker.url(), (1..50).map(login_event));
    wait_for_readiness_detail(&server, "s: lag 49: the store is unavailable");
    assert!(consumer_group_field(&broker, "pending") <= Some(5));
    store.query::<()>(&["CONFIG", "SET", "maxmemory", "0"]);
    wait_until_drained(&broker);
    assert_eq!(notification_count(&server), 50);
}

#[test]
fn flushing_the_script_cache_loses_no_event() {
    let broker_and_store = RedisServer::start_default();
    let server = LiveServer::start_with_store(
        Runtime::new().unwrap(),
        &redis_store_config(&broker_and_store),
        &(source_config(&broker_and_store.url(), "") + ROUTE),
    );
    for event_id in 0..20 {
        publish(&broker_and_store.url(), [login_event(event_id)]);
        broker_and_store.query::<()>(&["SCRIPT", "FLUSH"]);
    }
    wait_until_drained(&broker_and_store);
    assert_eq!(notification_count(&server), 20);
}

#[test]
fn a_reload_picks_up_a_new_password() {
    let broker = RedisServer::start_default();
    publish(&broker.url(), [login_event(1)]);
    broker.query::<()>(&["CONFIG", "SET", "requirepass", "new"]);
    let config_with_password_file =
        |file: &str| source_config(&format!("{}'\npassword_file = '{{dir}}/{file}", broker.url()), "") + ROUTE;
    let server = LiveServer::start(
        Runtime::new().unwrap(),
        &config_with_password_file("old"),
        &[("old", "old"), ("new", "new")],
    );
    wait_for_readiness_detail(&server, "s: lag unknown: ");
    server.reload(&config_with_password_file("new"));
    wait_for("the event is accepted", || notification_count(&server) == 1);
}

#[test]
fn an_event_of_another_region_is_a_dead_letter_or_skipped_and_never_accepted() {
    for (foreign_events_setting, fate, expected_dead_letters) in
        [("", "dead_letter", 1), ("foreign_events = 'skip'", "elsewhere", 0)]
    {
        let broker = RedisServer::start_default();
        let region = crate::regions::region_config(
            "eu",
            "https://us.example.com",
            &format!("default = 'us'\n{foreign_events_setting}"),
        );
        let server = super::start_node(&(source_config(&broker.url(), "") + ROUTE + &region));
        publish(&broker.url(), [login_event(0)]);
        wait_for(fate, || super::event_count(&server, fate) == 1);
        wait_until_drained(&broker);
        let dead_letters = server.get("/v1/dead-letters?kind=event").to_string();
        assert_eq!(
            (notification_count(&server), dead_letters.matches("belongs to region us").count()),
            (0, expected_dead_letters),
            "{dead_letters}"
        );
    }
}

#[test]
fn a_source_and_a_sink_of_the_test_environment_follow_its_resets() {
    let broker = RedisServer::start_default();
    let sink = "[sinks.o]\ntransport = 't'\nto = 'o'\nenvironment = 'test'\nstates = ['accepted']\n";
    let server = super::start_node(&(source_config(&broker.url(), "environment = 'test'") + ROUTE + sink));
    let app = crate::reset::App::new(&server, "default", "test");
    for count in 1..=2 {
        publish(&broker.url(), [login_event(0)]);
        app.wait_for("/v1/outbox", "messages", 1);
        wait_for("the sink has the event", || broker.query::<usize>(&["XLEN", "o"]) >= count);
        app.call("POST", "/v1/test/reset", "", None);
    }
    assert!(!format!("{:?}", broker.query::<redis::Value>(&["XRANGE", "o", "-", "+"])).contains("test#"));
}
