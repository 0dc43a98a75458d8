//! Broker-specific pitfalls of NATS, RabbitMQ and Postgres.

use std::io::Write;
use std::time::Duration;

use belfry::config::{Config, ConfigSources};
use belfry_core::ports::events::{Connector, ReceivedMessage};
use belfry_domain::UnixMs;
use belfry_service::events::route_event;
use belfry_test_support::broker::Broker;
use belfry_test_support::programs::{python, stdout_of};
use belfry_test_support::redis::RedisServer;
use belfry_test_support::wait::wait_elapsed;
use serde_json::json;
use tokio::runtime::Runtime;

use super::brokers::source_connector;
use super::{
    ROUTE, event_count, login_event, notification_count, publish, redis_store_config, source_config, source_metric,
    start_node, wait_for, wait_for_readiness_detail,
};
use crate::concurrently::for_each_concurrently;
use crate::server::{LiveServer, on_two_nodes};

/// Starts a node with one reader that has received event 1 but cannot store it.
fn start_stuck_node(url: &str, store: &RedisServer) -> LiveServer {
    let server = LiveServer::start_with_store(
        Runtime::new().unwrap(),
        &redis_store_config(store),
        &(source_config(url, "readers = 1") + ROUTE),
    );
    publish(url, [login_event(0)]);
    wait_for("the first event is accepted", || event_count(&server, "accepted") == 1);
    store.query::<()>(&["CONFIG", "SET", "maxmemory", "1"]);
    publish(url, [login_event(1)]);
    wait_for("the node fails to store the second event", || server.metrics().contains("verb=\"accept\""));
    server
}

#[test]
fn slow_an_event_still_being_processed_is_not_redelivered_to_another_reader() {
    let broker_kinds = ["nats", "redis", "postgres"];
    for_each_concurrently(broker_kinds, |broker_kind| {
        let (broker, store) = (Broker::start(broker_kind, |port| port), RedisServer::start_default());
        let server = start_stuck_node(&broker.url(), &store);
        wait_elapsed(Duration::from_secs(4));
        let receive_result =
            server.runtime.block_on(async { source_connector(&broker.url(), "e").connect().await?.receive().await });
        assert_eq!(receive_result.unwrap().len(), 0, "{broker_kind}");
        store.query::<()>(&["CONFIG", "SET", "maxmemory", "0"]);
        wait_for_readiness_detail(&server, "\"s: lag 0\"");
        assert_eq!(notification_count(&server), 2, "{broker_kind}");
    });
}

#[test]
fn slow_an_amqp_channel_closed_by_the_broker_is_reopened() {
    let (broker, store) = (Broker::start("amqp", |port| port), RedisServer::start_default());
    broker.run_script(
        "control",
        &["eval", "[application:set_env(rabbit, K, 500) || K <- [consumer_timeout, channel_tick_interval]]."],
    );
    let server = start_stuck_node(&broker.url(), &store);
    // The broker's `consumer_timeout` has requeued the event.
    wait_for("the last event is two seconds old", || {
        source_metric(&server.metrics(), "last_event_age_seconds", None) >= 2
    });
    wait_for_readiness_detail(&server, "s: lag 1");
    store.query::<()>(&["CONFIG", "SET", "maxmemory", "0"]);
    wait_for("consumption resumes", || notification_count(&server) == 2);
    broker.run_script("control", &["close_all_connections", "by hand"]);
    publish(&broker.url(), [login_event(2)]);
    wait_for("consumption resumes after the connection is closed", || notification_count(&server) == 3);

    let unbound_sink_node =
        start_node(&format!("[transports.t]\nurl = '{}'\n[sinks.o]\ntransport = 't'\nto = 'amq.direct'", broker.url()));
    unbound_sink_node.send("k", &super::dead_letters::email_request("ann"));
    wait_for_readiness_detail(&unbound_sink_node, "o: lag 2: no queue accepted");
}

#[test]
fn slow_an_event_that_crashed_five_readers_is_a_dead_letter_and_blocks_nothing() {
    let broker = Broker::start("nats", |port| port);
    let (runtime, mut crashing_connector) = (Runtime::new().unwrap(), source_connector(&broker.url(), "e"));
    crashing_connector.subscription.ack_wait = Duration::from_secs(1);
    publish(&broker.url(), [login_event(1)]);
    let mut reader = runtime.block_on(crashing_connector.connect()).unwrap();
    // Uses the broker's delivery count, which may exceed the number of times this reader has received the event.
    wait_for("the event is delivered five times", || {
        runtime.block_on(reader.receive()).unwrap().iter().any(|message| message.prior_deliveries >= 4)
    });
    publish(&broker.url(), [login_event(2)]);
    let server = start_node(&(source_config(&broker.url(), "") + ROUTE));
    wait_for_readiness_detail(&server, "\"s: lag 0\"");
    let reason = server.get("/v1/dead-letters")["data"][0]["reason"].to_string();
    println!("{reason}");
    assert!(reason.contains("times and never acknowledged (max_deliver)"));
    assert!(server.metrics().contains("belfry_required_missed_total{class=\"receipt\",cause=\"event_rejected\"} 1"));
    let rules =
        Config::load(&ConfigSources { file: Some(server.dir.path().join("belfry.toml")), env: Default::default() })
            .unwrap()
            .source_rules();
    let message_with_prior_deliveries = |prior_deliveries| ReceivedMessage {
        prior_deliveries,
        body: login_event(1).to_string().into(),
        ..ReceivedMessage::default()
    };
    assert_eq!(
        [4, 5].map(|prior_deliveries| route_event(
            &message_with_prior_deliveries(prior_deliveries),
            "s",
            &rules["s"],
            UnixMs(0)
        )
        .is_ok()),
        [true, false]
    );
    assert_eq!((notification_count(&server), event_count(&server, "dead_letter") > 0), (1, true));
    // A recreated consumer starts from the oldest message.
    broker.run_script("control", &["CONSUMER.DELETE.e.belfry", ""]);
    wait_for("the stream is replayed", || notification_count(&server) == 2);
}

#[test]
fn slow_the_limits_of_a_preexisting_consumer_are_reported() {
    let broker = Broker::start("nats", |port| port);
    let config = json!({"durable_name": "belfry", "ack_policy": "explicit", "max_deliver": 5, "max_ack_pending": 1});
    broker.run_script(
        "control",
        &["CONSUMER.DURABLE.CREATE.e.belfry", &json!({"stream_name": "e", "config": config}).to_string()],
    );
    wait_for_readiness_detail(&start_stuck_node(&broker.url(), &RedisServer::start_default()), "s: lag 1");
    wait_for_readiness_detail(
        &start_node(&(source_config(&broker.url(), "") + ROUTE)),
        "max_ack_pending (1) has been reached: no new events are delivered; max_deliver is 5",
    );
}

#[test]
fn slow_the_table_schema_is_checked_and_a_row_that_commits_late_is_not_skipped() {
    let broker = Broker::start("postgres", |port| port);
    let run_sql = |statement: &str| broker.run_script("control", &[statement]);
    run_sql("ALTER TABLE e RENAME headers TO other");
    on_two_nodes(&(source_config(&broker.url(), "batch = 3") + ROUTE), |node_a, node_b| {
        wait_for_readiness_detail(&node_a, "must have a column headers of type jsonb");
        run_sql("ALTER TABLE e RENAME other TO headers");
        run_sql(&format!("BEGIN; INSERT INTO e (event) VALUES ('{}'); ROLLBACK", login_event(99)));
        publish(&broker.url(), (1..60).map(login_event));
        wait_for("all events are accepted", || notification_count(&node_b) == 59);
        run_sql(&format!("INSERT INTO e (id, event) OVERRIDING SYSTEM VALUE VALUES (1, '{}')", login_event(0)));
        wait_for("all rows are marked as acknowledged", || run_sql("SELECT count(acknowledged_at) FROM e") == "60");
        assert_eq!(notification_count(&node_a), 60);
    });
}

#[test]
fn slow_headers_that_the_nats_client_cannot_parse_block_nothing() {
    let broker = Broker::start("nats", |port| port);
    let mut socket = std::net::TcpStream::connect(("127.0.0.1", broker.ports[0])).unwrap();
    socket.write_all(b"CONNECT {\"headers\":true}\r\n").unwrap();
    let server = start_node(&(source_config(&broker.url(), "readers = 1") + ROUTE));
    for (round, headers) in
        [&b"NATS/1.0\r\nX-Name: J\xf6rg\r\n\r\n"[..], b"NATS/1.0 503 secret\r\n\r\n"].into_iter().enumerate()
    {
        let body = login_event(round * 10).to_string();
        socket
            .write_all(
                &[
                    format!("HPUB e {} {}\r\n", headers.len(), headers.len() + body.len()).as_bytes(),
                    headers,
                    body.as_bytes(),
                    b"\r\n",
                ]
                .concat(),
            )
            .unwrap();
        publish(&broker.url(), (round * 10 + 1..round * 10 + 10).map(login_event));
        wait_for("all are accepted", || notification_count(&server) == round * 10 + 10);
        wait_for("all events are acknowledged", || {
            broker
                .run_script("control", &["CONSUMER.INFO.e.belfry", ""])
                .replace(' ', "")
                .contains("\"num_ack_pending\":0")
        });
    }
}

#[test]
fn slow_properties_that_the_amqp_client_cannot_parse_block_nothing() {
    const PUBLISH_SCRIPT: &str = r"
import functools, pika, sys, time
pika.data._MAX_FIELD_NESTING_DEPTH = 1000  # Other clients send any depth.
channel = pika.BlockingConnection(pika.URLParameters(sys.argv[1])).channel()
channel.confirm_delivery()
headers = {b'\xff': 1, 'deep': functools.reduce(lambda inner, _: {'a': inner}, range(200), {}), 'none': None,
    'ce-specversion': '1.0', 'ce-id': '1', 'ce-source': '/', 'ce-type': 'shop.login', 'cloudEvents_time': int(time.time() * 1000)}
channel.basic_publish('e', b'\xff', sys.argv[2], pika.BasicProperties(headers=headers, correlation_id=b'\xff\xfe', priority=1))";
    let broker = Broker::start("amqp", |port| port);
    stdout_of(python(PUBLISH_SCRIPT).args([broker.url(), login_event(1)["data"].to_string()]));
    let server = start_node(&(source_config(&broker.url(), "") + ROUTE));
    wait_for("the event is accepted", || notification_count(&server) == 1);
}

#[test]
fn metadata_that_is_invalid_as_jsonb_does_not_block_a_sink() {
    let broker = Broker::start("postgres", |port| port);
    let server = start_node(&format!("[transports.t]\nurl = '{}'\n[sinks.o]\ntransport = 't'\nto = 'o'", broker.url()));
    for number_literal in ["1e999999", "1"] {
        let body = format!(
            r#"{{"metadata":{{"a":{number_literal}}},{}"#,
            &super::dead_letters::email_request("ann").to_string()[1..]
        );
        let request = server
            .request("POST", "/v1/notifications")
            .header("idempotency-key", number_literal)
            .header("content-type", "application/json");
        assert_eq!(server.runtime.block_on(async { request.body(body).send().await }).unwrap().status(), 202);
    }
    wait_for("all events are published", || {
        broker.run_script("control", &["SELECT count(*), count(event #>> '{data,metadata}') FROM o"]) == "4|2"
    });
}
