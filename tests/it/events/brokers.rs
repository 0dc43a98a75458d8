//! Behaviour required of every transport.

use std::collections::BTreeSet;
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use std::{fs, io, thread};

use belfry::config::SourceConfig;
use belfry_brokers::{SourceConnector, TransportConfig};
use belfry_core::ports::events::Connector;
use belfry_core::system::SystemClock;
use belfry_test_support::broker::Broker;
use belfry_test_support::size::sized;
use belfry_test_support::wait::{wait_for_count, wait_with_progress};
use serde_json::{Value, json};

use super::{
    ROUTE, TIMEOUT, event_count, login_event, notification_count, publish, publish_with_headers, source_config,
    source_metric, start_node, wait_for, wait_for_readiness_detail,
};
use crate::kill::server::{self, ServerDir};
use crate::kill::sink::SmtpSink;

const TRACEPARENT: &str = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";

/// A quarter of these events are published twice.
pub(super) fn distinct_event_count() -> usize {
    sized(800, 8_000)
}

/// Generates a test module for each broker. The literal is the broker's prefix for CloudEvents attribute headers.
macro_rules! on_every_broker {
    ($($kind:ident $prefix:literal),+) => {$(mod $kind {
        #[test]
        fn structured_and_binary_events_are_deduplicated_and_outcomes_are_published() {
            super::run_round_trip_test(stringify!($kind), $prefix);
        }

        #[test]
        fn slow_events_are_each_sent_once_despite_duplicates_crashes_and_replay() {
            super::run_chaos_test(stringify!($kind));
        }
    })+};
}

on_every_broker!(redis "ce-", nats "ce-", amqp "cloudEvents:", amqp4 "cloudEvents:", postgres "ce_");
#[cfg(feature = "kafka")]
on_every_broker!(kafka "ce_", kafka4 "ce_");

/// Returns the connector that a node would use to read the stream, queue or table named `from`.
pub(super) fn source_connector(url: &str, from: &str) -> SourceConnector {
    let mut subscription = SourceConfig { from: from.into(), ..SourceConfig::default() }.subscription();
    subscription.ack_wait = Duration::from_secs(3);
    SourceConnector {
        transport: TransportConfig { url: url.into(), ..TransportConfig::default() },
        subscription,
        node: "test".into(),
        clock: Arc::new(SystemClock),
    }
}

fn run_round_trip_test(broker_kind: &'static str, header_prefix: &str) {
    let broker = Broker::start(broker_kind, |port| port);
    let url = broker.url();
    let server = start_node(
        &(source_config(&url, "readers = 1") + ROUTE + "reference = '/id'\n[sinks.o]\ntransport = 't'\nto = 'o'"),
    );
    let attributes = [
        ("specversion", "1.0"),
        ("source", if broker_kind == "nats" { "%2Fshop" } else { "/shop" }),
        ("id", "1"),
        ("type", "shop.login"),
    ];
    let headers_with = |name: &str, value: &str| {
        attributes
            .map(|(name, value)| (format!("{header_prefix}{name}"), value.into()))
            .into_iter()
            .chain([(name.into(), value.into())])
            .collect()
    };
    publish_with_headers(&url, [login_event(1)["data"].take()], headers_with("traceparent", TRACEPARENT));
    wait_for("the event is accepted", || event_count(&server, "accepted") == 1);
    publish_with_headers(
        &url,
        [login_event(1), json!("no event")],
        headers_with("content-type", "application/cloudevents+json; charset=utf-8"),
    );
    wait_for("the duplicate and the invalid event are counted", || {
        event_count(&server, "repeat") > 0 && event_count(&server, "dead_letter") > 0
    });
    wait_for_readiness_detail(&server, "\"s: lag 0\"");
    assert_eq!(notification_count(&server), 1);

    let (mut event_types, mut reader) =
        (BTreeSet::new(), server.runtime.block_on(source_connector(&url, "o").connect()).unwrap());
    wait_for("both changes are published", || {
        let batch = server.runtime.block_on(reader.receive()).unwrap();
        for message in &batch {
            let published_event: Value = serde_json::from_slice(&message.body).unwrap();
            super::formats::assert_metadata(broker_kind, message, &published_event);
            assert_eq!(
                json!([
                    published_event["traceparent"],
                    published_event["data"]["reference"],
                    message.attributes["content-type"]
                ]),
                json!([TRACEPARENT, "1", "application/cloudevents+json"])
            );
            event_types.insert(published_event["type"].as_str().unwrap().to_owned());
        }
        if !batch.is_empty() {
            server.runtime.block_on(reader.acknowledge()).unwrap();
        }
        event_types.iter().eq(["belfry.delivery.accepted", "belfry.delivery.queued"])
    });
    wait_for_readiness_detail(&server, "\"o: lag 0\"");
    server.runtime.block_on(async { drop(reader) });
}

/// Starts a TCP proxy in front of a port and returns the proxy's port. Connections are stored in `connections` so that
/// the test can cut them.
fn start_proxy(target_port: u16, connections: Arc<Mutex<Vec<TcpStream>>>) -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    let pipe = |from: &TcpStream, to: &TcpStream| {
        let (mut from, mut to) = (from.try_clone().unwrap(), to.try_clone().unwrap());
        thread::spawn(move || (to.set_nodelay(true), io::copy(&mut from, &mut to), to.shutdown(Shutdown::Both)));
    };
    thread::spawn(move || {
        for client in listener.incoming().map_while(Result::ok) {
            let Ok(upstream) = TcpStream::connect(("127.0.0.1", target_port)) else { continue };
            pipe(&client, &upstream);
            pipe(&upstream, &client);
            connections.lock().unwrap().push(client);
        }
    });
    port
}

pub(super) fn wait_until_all_received(sink: &SmtpSink) {
    wait_with_progress("every event's email has arrived", TIMEOUT, || {
        let received_count = sink.total_received();
        let is_complete = received_count >= distinct_event_count()
            && (0..distinct_event_count()).all(|event_id| sink.received_count(&event_id.to_string()) > 0);
        is_complete.then_some(()).ok_or(received_count)
    });
}

/// Overrides the `login_code` template with a minimal one whose subject, the code, identifies the event.
pub(super) fn write_small_template(server_dir: &ServerDir) {
    let template_dir = server_dir.folder().join("templates/login_code");
    fs::create_dir_all(&template_dir).unwrap();
    for (name, text) in [
        ("meta.toml", "description = 'Small.'\nlocale = 'en'\nchannels = ['email']"),
        ("subject.txt", "{{ code }}"),
        ("text.txt", "Hello."),
    ] {
        fs::write(template_dir.join(name), text).unwrap();
    }
}

/// Publishes events while killing the node, cutting its connections and restarting the broker, then replays them all.
fn run_chaos_test(broker_kind: &'static str) {
    let (smtp_sink, connections) = (SmtpSink::start(), Arc::default());
    let mut broker = Broker::start(broker_kind, |port| start_proxy(port, Arc::clone(&connections)));
    let url = broker.url();
    // Each round has many batches, so that a fault finds the node at work.
    let batch_setting = sized("batch = 10", "batch = 50");
    let server_dir = ServerDir::new(
        smtp_sink.address,
        &(source_config(&url, &format!("max_deliver = 100\n{batch_setting}")) + ROUTE),
    );
    write_small_template(&server_dir);
    let read_metric =
        |node: &server::Server, name, fate| source_metric(&node.client().get("/metrics").unwrap().body, name, fate);
    let events_for_round = |round| {
        (round * distinct_event_count() / 5..(round + 1) * distinct_event_count() / 5)
            .flat_map(|event_id| vec![login_event(event_id); 1 + usize::from(event_id % 4 == 0)])
    };
    let mut node = server_dir.start();
    for round in 0..5 {
        let accepted_before = read_metric(&node, "events_total", Some("accepted"));
        publish(&url, events_for_round(round));
        wait_for_count("the node is processing events", TIMEOUT, accepted_before + sized(1, 101), || {
            read_metric(&node, "events_total", Some("accepted"))
        });
        match round {
            0 | 4 => {
                node.kill();
                node = server_dir.start();
            }
            1 | 3 => connections.lock().unwrap().drain(..).for_each(|stream| drop(stream.shutdown(Shutdown::Both))),
            _ => {
                broker.kill();
                wait_for("the source is reported as unhealthy", || read_metric(&node, "healthy", None) == 0);
                broker.restart();
                // The mock Kafka has no disk and loses its log on restart, so the same events are published again.
                (0..=round).filter(|_| broker_kind == "kafka").for_each(|round| publish(&url, events_for_round(round)));
            }
        }
    }
    wait_until_all_received(&smtp_sink);
    drop(node);
    match broker_kind {
        "postgres" => drop(broker.run_script("control", &["UPDATE e SET acknowledged_at = NULL"])),
        // A queue does not retain acknowledged messages.
        "amqp" | "amqp4" => publish(&url, (0..5).flat_map(events_for_round)),
        _ => {
            let config_path = server_dir.folder().join("belfry.toml");
            fs::write(
                &config_path,
                fs::read_to_string(&config_path).unwrap().replace(batch_setting, "group = 'replay'"),
            )
            .unwrap();
        }
    }
    let node = server_dir.start();
    wait_for_count("all events are replayed as duplicates", TIMEOUT, distinct_event_count() as i64 * 5 / 4, || {
        read_metric(&node, "events_total", Some("repeat"))
    });
    assert_eq!(["accepted", "dead_letter"].map(|fate| read_metric(&node, "events_total", Some(fate))), [0, 0]);
    for event_id in 0..distinct_event_count() {
        // An email that was in flight during a kill is sent again with the same Message-ID.
        let emails = smtp_sink.received_emails(&event_id.to_string());
        assert_eq!(BTreeSet::from_iter(emails.into_iter().map(|email| email.message_id)).len(), 1, "{event_id}");
    }
}
