//! Queue types, prefetching and events without a time, on RabbitMQ 3 and 4.

use std::io::Read as _;
use std::process::Stdio;

use belfry_core::ports::events::Connector as _;
use belfry_test_support::broker::Broker;
use belfry_test_support::programs::{python, stdout_of};
use serde_json::Value;
use tokio::runtime::Runtime;

use super::brokers::source_connector;
use super::{
    ROUTE, event_count, login_event, notification_count, publish, source_config, start_node, wait_for,
    wait_for_readiness_detail,
};

#[test]
fn a_stream_is_refused_with_the_reason() {
    const REPLACE_QUEUE: &str = "
import pika, sys
channel = pika.BlockingConnection(pika.URLParameters(sys.argv[1])).channel()
channel.queue_delete('e')
channel.queue_declare('e', durable=True, arguments={'x-queue-type': 'stream'})";
    for kind in ["amqp", "amqp4"] {
        let broker = Broker::start(kind, |port| port);
        stdout_of(python(REPLACE_QUEUE).arg(broker.url()));
        let server = start_node(&(source_config(&broker.url(), "") + ROUTE));
        wait_for_readiness_detail(&server, "queue e is a stream, which would skip");
    }
}

#[test]
fn an_event_without_a_time_is_skipped_until_start_at_has_come() {
    let broker = Broker::start("amqp4", |port| port);
    for (year, fate, sent_count) in [(2200, "early", 0), (2020, "accepted", 1)] {
        let server =
            start_node(&(source_config(&broker.url(), &format!("start_at = '{year}-01-01T00:00:00Z'")) + ROUTE));
        publish(&broker.url(), [login_event(1)]);
        wait_for(fate, || event_count(&server, fate) == 1);
        assert_eq!(notification_count(&server), sent_count);
    }
}

#[test]
fn a_stopped_reader_takes_nothing_more_and_keeps_what_it_has_prefetched() {
    let runtime = Runtime::new().unwrap();
    for kind in ["amqp", "amqp4"] {
        let broker = Broker::start(kind, |port| port);
        let mut reader = runtime.block_on(source_connector(&broker.url(), "e").connect()).unwrap();
        assert!(runtime.block_on(reader.receive()).unwrap().is_empty());
        publish(&broker.url(), (0..2).map(login_event));
        wait_for("both are prefetched", || runtime.block_on(reader.stats()).unwrap().lag == Some(0));
        runtime.block_on(reader.stop_receiving()).unwrap();
        publish(&broker.url(), [login_event(2)]);
        wait_for("the third stays in the queue", || runtime.block_on(reader.stats()).unwrap().lag == Some(1));
        let mut events: Vec<Value> = Vec::new();
        wait_for("all three are received", || {
            let batch = runtime.block_on(reader.receive()).unwrap();
            if !batch.is_empty() {
                runtime.block_on(reader.acknowledge()).unwrap();
            }
            events.extend(batch.iter().map(|message| serde_json::from_slice::<Value>(&message.body).unwrap()));
            events.len() >= 3
        });
        assert_eq!(events, [0, 1, 2].map(login_event), "{kind}");
        runtime.block_on(async { drop(reader) });
    }
}

#[test]
fn stopping_during_a_burst_uses_no_delivery() {
    const PUBLISH_BURST: &str = "
import pika, sys
with pika.BlockingConnection(pika.URLParameters(sys.argv[1])) as connection:
    channel = connection.channel()
    for index in range(30):
        channel.basic_publish('e', 'login', '{}')
        if index == 10:
            print(flush=True)";
    let runtime = Runtime::new().unwrap();
    let broker = Broker::start("amqp4", |port| port);
    for round in 0..5 {
        let mut reader = runtime.block_on(source_connector(&broker.url(), "e").connect()).unwrap();
        assert!(runtime.block_on(reader.receive()).unwrap().is_empty());
        let mut publisher = python(PUBLISH_BURST).arg(broker.url()).stdout(Stdio::piped()).spawn().unwrap();
        publisher.stdout.as_mut().unwrap().read_exact(&mut [0]).unwrap();
        runtime.block_on(reader.stop_receiving()).unwrap();
        assert!(publisher.wait().unwrap().success());
        let mut messages = Vec::new();
        wait_for("the burst is received", || {
            messages.extend(runtime.block_on(reader.receive()).unwrap());
            messages.len() >= 30
        });
        let counts = messages.iter().filter_map(|message| message.headers.get("x-delivery-count"));
        assert_eq!(counts.filter(|count| *count != "0").count(), 0, "redeliveries in round {round}");
        runtime.block_on(reader.acknowledge()).unwrap();
        // The reply shows that the broker has read the acknowledgement.
        runtime.block_on(reader.stats()).unwrap();
        runtime.block_on(async { drop(reader) });
    }
}
