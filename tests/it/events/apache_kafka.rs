//! Groups, transactions and logins on a real Apache Kafka. Every source here has an `ack_wait` below the broker's
//! minimum session timeout.

mod retention;

use std::fs;

use belfry_test_support::broker::Broker;
use belfry_test_support::redis::RedisServer;
use rdkafka::ClientConfig;
use rdkafka::admin::{AdminClient, AdminOptions, NewPartitions};
use rdkafka::client::DefaultClientContext;
use rdkafka::producer::{BaseProducer, BaseRecord, Producer as _};
use tokio::runtime::Runtime;

use super::brokers::write_small_template;
use super::{
    ROUTE, TIMEOUT, event_count, login_event, notification_count, publish, source_config, source_metric, start_node,
    wait_for, wait_for_readiness_detail,
};
use crate::kill::server::{Server, ServerDir};
use crate::kill::sink::SmtpSink;
use crate::server::LiveServer;

fn config(url: &str, transport_keys: &str) -> String {
    source_config(url, "readers = 1").replace("[sources.s]", &format!("{transport_keys}\n[sources.s]")) + ROUTE
}

fn client_config(broker: &Broker) -> ClientConfig {
    let mut client = ClientConfig::new();
    client.set("bootstrap.servers", format!("127.0.0.1:{}", broker.ports[1]));
    client
}

fn admin(broker: &Broker) -> AdminClient<DefaultClientContext> {
    client_config(broker).create().unwrap()
}

/// Publishes events with one key to one partition.
fn produce(producer: &BaseProducer, partition: i32, ids: std::ops::Range<usize>) {
    for id in ids {
        producer
            .send(BaseRecord::to("e").partition(partition).key("ann").payload(&login_event(id).to_string()))
            .unwrap();
    }
    producer.flush(TIMEOUT).unwrap();
}

#[test]
fn partitions_move_to_a_new_node_and_from_a_killed_one_with_both_group_protocols() {
    for protocol in ["classic", "consumer"] {
        let broker = Broker::start("kafka4", |port| port);
        let store = RedisServer::start_default();
        let sink = SmtpSink::start();
        let store_config = format!("[store]\nkind = 'redis'\nredis.url = '{}'\n", store.url());
        let config = config(&broker.url(), &format!("properties = ['group.protocol={protocol}']"));
        let server_dir = ServerDir::with_store(&store_config, sink.address, &config);
        write_small_template(&server_dir);
        let metric =
            |node: &Server, name, fate| source_metric(&node.client().get("/metrics").unwrap().body, name, fate);
        let accepted = |node: &Server| metric(node, "events_total", Some("accepted"));
        let mut count = 0;
        // Eight keys reach all four partitions.
        let mut send_round = || {
            publish(&broker.url(), (count..count + 8).map(login_event));
            count += 8;
            wait_for(protocol, || (0..count).all(|id| sink.received_count(&id.to_string()) > 0));
        };
        let first = server_dir.start();
        send_round();
        let second = server_dir.start();
        wait_for("both nodes have partitions", || {
            let before = [&first, &second].map(accepted);
            send_round();
            accepted(&first) > before[0] && accepted(&second) > before[1]
        });
        first.kill();
        send_round();
        wait_for("the offsets are committed", || metric(&second, "lag", None) == 0);
        for id in 0..count {
            // An email that was in flight during the kill is sent again with the same Message-ID.
            let emails = sink.received_emails(&id.to_string());
            assert!(emails.iter().all(|email| email.message_id == emails[0].message_id), "{protocol}: {id}");
        }
    }
}

#[test]
fn an_aborted_transaction_sends_nothing_and_leaves_no_lag() {
    let broker = Broker::start("kafka4", |port| port);
    let producer: BaseProducer = client_config(&broker).set("transactional.id", "shop").create().unwrap();
    producer.init_transactions(TIMEOUT).unwrap();
    for (id, commits) in [false, true, false].into_iter().enumerate() {
        producer.begin_transaction().unwrap();
        producer.send(BaseRecord::to("e").key("ann").payload(&login_event(id).to_string())).unwrap();
        producer.flush(TIMEOUT).unwrap();
        if commits { producer.commit_transaction(TIMEOUT) } else { producer.abort_transaction(TIMEOUT) }.unwrap();
    }
    let server = start_node(&(config(&broker.url(), "") + "reference = '/id'"));
    wait_for("the committed event is accepted", || event_count(&server, "accepted") > 0);
    wait_for_readiness_detail(&server, "\"s: lag 0\"");
    assert_eq!(notification_count(&server), 1);
    assert_eq!(server.get("/v1/notifications")["data"][0]["reference"], "1");
}

#[test]
fn a_source_and_a_sink_use_scram_over_tls_and_a_large_message_limit() {
    let broker = Broker::start("kafka4", |port| port);
    publish(&broker.url(), [login_event(1)]);
    let ca = fs::read_to_string(broker.folder().join("ca.pem")).unwrap();
    let start = |password: &str, ca_key: &str| {
        let keys = format!(
            "{ca_key}\npassword_file = '{{dir}}/password'\n\
             properties = ['sasl.mechanism=SCRAM-SHA-512', 'message.max.bytes=5000000']"
        );
        let url = format!("kafka+tls://belfry@127.0.0.1:{}", broker.ports[2]);
        let config = config(&url, &keys) + "[sinks.o]\ntransport = 't'\nto = 'o'";
        LiveServer::start(Runtime::new().unwrap(), &config, &[("password", password), ("ca.pem", &ca)])
    };
    let ca_key = "ca_file = '{dir}/ca.pem'";
    wait_for_readiness_detail(&start("secret", ""), "certificate verify failed");
    wait_for_readiness_detail(&start("wrong", ca_key), "invalid credentials");
    let server = start("secret", ca_key);
    wait_for("both changes are published", || {
        server.metrics().contains("belfry_sink_events_total{sink=\"o\",fate=\"published\"} 2")
    });
    assert_eq!(notification_count(&server), 1);
}

#[test]
fn a_new_partition_is_read_long_before_librdkafkas_five_minutes() {
    let broker = Broker::start("kafka4", |port| port);
    let server = start_node(&config(&broker.url(), ""));
    publish(&broker.url(), [login_event(0)]);
    wait_for("the reader has its partitions", || event_count(&server, "accepted") == 1);
    let admin = admin(&broker);
    let results = server.runtime.block_on(admin.create_partitions(&[NewPartitions::new("e", 5)], &AdminOptions::new()));
    results.unwrap().remove(0).unwrap();
    wait_for("the partition exists", || broker.folder().join("db/e-4").exists());
    produce(&client_config(&broker).create().unwrap(), 4, 1..2);
    wait_for("its event is accepted", || event_count(&server, "accepted") == 2);
}

#[test]
fn a_login_error_stays_until_a_login_succeeds() {
    let broker = Broker::start("kafka4", |port| port);
    let ca = fs::read_to_string(broker.folder().join("ca.pem")).unwrap();
    let url = format!("kafka+tls://belfry@127.0.0.1:{}", broker.ports[2]);
    let keys = "ca_file = '{dir}/ca.pem'\npassword_file = '{dir}/password'\n";
    let scram = config(&url, &format!("{keys}properties = ['sasl.mechanism=SCRAM-SHA-512']"));
    let start_refused = |config: &str, cause: &str| {
        let server = LiveServer::start(Runtime::new().unwrap(), config, &[("password", "wrong"), ("ca.pem", &ca)]);
        // The lag monitor is connection 0. It fails later than the reader, and its error is the one that is shown.
        wait_for("the lag monitor fails", || {
            server.app().recorder.flow_statuses().values().any(|flow| flow.errors.contains_key(&0))
        });
        let status = server.call("GET", "/readyz?verbose", None, None).1.to_string();
        assert!(status.contains("the login failed") && status.contains(cause), "{status}");
        server
    };
    start_refused(&config(&url, keys), "supported mechanisms: SCRAM-SHA-512");
    let server = start_refused(&scram, "invalid credentials");
    fs::write(server.dir.path().join("password"), "secret").unwrap();
    server.reload(&scram);
    wait_for_readiness_detail(&server, "\"s: lag 0\"");
}
