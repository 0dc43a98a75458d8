//! Every broker against every outage. Each broker that counts deliveries allows an event only one redelivery.

use std::fs;
use std::time::Duration;

use belfry_test_support::broker::Broker;
use belfry_test_support::moto::Moto;
use belfry_test_support::postgres::PostgresServer;
use belfry_test_support::redis::server::{RedisOptions, RedisServer};
use belfry_test_support::wait::{wait_elapsed, wait_with_progress};
use serde_json::{Value, json};

use super::brokers::write_small_template;
use super::{TIMEOUT, login_event, publish, source_metric, wait_for};
use crate::concurrently::for_each_concurrently;
use crate::kill::server::{Server, ServerDir};
use crate::kill::sink::SmtpSink;

/// Long enough for a reader to return a batch twice, as it holds one for 30 seconds.
const STORE_OUTAGE: Duration = Duration::from_secs(70);
const EVENTS_PER_ROUND: usize = 8;
const SOURCE_AND_ROUTES: &str = "
[sources.s]
transport = 't'
from = 'e'
readers = 1
ack_wait = '5s'
max_deliver = 2

[routes.direct]
type = 'shop.login'
class = 'transactional'
template = 'login_code'
channels = ['email']
to.email = '/data/email'

[routes.packed]
type = 'shop.packed'
workflow = 'packed'
to.recipients = '/data/customer'
";

#[derive(Clone, Copy, Debug)]
enum Outage {
    Postgres,
    Redis,
    Broker,
    KilledNode,
}

enum Queue {
    Broker(Broker),
    Sqs(Moto),
}

/// Nodes on Redis, with workflow runs in Postgres.
struct Installation {
    kind: &'static str,
    nodes: Vec<Server>,
    server_dir: ServerDir,
    queue: Queue,
    redis: RedisServer,
    postgres: PostgresServer,
    sink: SmtpSink,
    published_count: usize,
}

/// Every other event triggers the workflow.
fn event(id: usize) -> Value {
    let mut event = login_event(id);
    if id.is_multiple_of(2) {
        event["type"] = "shop.packed".into();
        event["data"]["customer"] = json!({"id": format!("ann{id}"), "email": event["data"]["email"]});
    }
    event
}

fn metric(node: &Server, name: &str, fate: Option<&str>) -> i64 {
    source_metric(&node.client().get("/metrics").unwrap().body, name, fate)
}

impl Installation {
    fn start(kind: &'static str, node_count: usize) -> Self {
        let queue = match kind {
            "sqs" => Queue::Sqs(Moto::start("sqs")),
            _ => Queue::Broker(Broker::start(kind, |port| port)),
        };
        let transport = match &queue {
            Queue::Sqs(moto) => format!("url = '{}'\npassword_file = 'aws-key'", moto.sqs_url()),
            Queue::Broker(broker) => format!("url = '{}'", broker.url()),
        };
        let redis = RedisServer::start(RedisOptions::default().with_config_line("appendonly yes\nappendfsync no"));
        let postgres = PostgresServer::start_with("max_prepared_transactions = 1", &[]);
        let stores = format!(
            "[store]\nkind = 'redis'\nredis.url = '{}'\n[history]\nurl = '{}'\nrecords = true\nmove_after = '1h'\n",
            redis.url(),
            postgres.url()
        );
        let sink = SmtpSink::start();
        let config = format!("[transports.t]\n{transport}{SOURCE_AND_ROUTES}");
        let server_dir = ServerDir::with_store(&stores, sink.address, &config);
        write_small_template(&server_dir);
        match &queue {
            Queue::Sqs(moto) => fs::write(server_dir.folder().join("aws-key"), &moto.secret_access_key).unwrap(),
            Queue::Broker(broker) if kind == "amqp4" => {
                broker.run_script("control", &["await_startup"]);
                broker.run_script("control", &["set_policy", "limit", "^e$", r#"{"delivery-limit":1}"#]);
            }
            Queue::Broker(_) => {}
        }
        let nodes: Vec<_> = (0..node_count).map(|_| server_dir.start()).collect();
        let step = json!({"name": "email", "send": {"channels": ["email"], "template": "login_code"}});
        let workflow = json!({"class": "transactional", "steps": [step]});
        wait_for("the workflow is stored", || {
            nodes[0].client().put_json("/v1/workflows/packed", &workflow).is_ok_and(|response| response.status < 300)
        });
        let mut installation = Self { kind, nodes, server_dir, queue, redis, postgres, sink, published_count: 0 };
        installation.publish_round();
        installation.assert_each_sent_once("no outage");
        installation
    }

    fn publish_round(&mut self) {
        let events = (self.published_count..).take(EVENTS_PER_ROUND).map(event);
        self.published_count += EVENTS_PER_ROUND;
        match &mut self.queue {
            Queue::Broker(broker) => publish(&broker.url(), events),
            Queue::Sqs(moto) => moto.enqueue(events),
        }
    }

    /// Waits until the source is unhealthy on a node, and returns that node's index.
    fn wait_for_unhealthy_node(&self) -> usize {
        let mut index = None;
        wait_for(&format!("{}: the outage is reported", self.kind), || {
            index = self.nodes.iter().position(|node| metric(node, "healthy", None) == 0);
            index.is_some()
        });
        index.unwrap()
    }

    fn set_broker_available(&mut self, is_available: bool) {
        match &mut self.queue {
            Queue::Sqs(moto) => moto.set_available(is_available),
            Queue::Broker(broker) if is_available => broker.restart(),
            Queue::Broker(broker) => broker.kill(),
        }
    }

    fn publish_during(&mut self, outage: Outage) {
        match outage {
            Outage::Postgres => {
                self.postgres.stop();
                self.publish_round();
                wait_elapsed(STORE_OUTAGE);
                self.wait_for_unhealthy_node();
                self.postgres.restart();
            }
            Outage::Redis => {
                self.redis.kill();
                self.publish_round();
                wait_elapsed(STORE_OUTAGE);
                self.wait_for_unhealthy_node();
                self.redis.restart();
            }
            Outage::Broker => {
                self.publish_round();
                self.set_broker_available(false);
                self.wait_for_unhealthy_node();
                self.set_broker_available(true);
            }
            Outage::KilledNode => {
                // A full store keeps the node's events unacknowledged until the kill.
                self.redis.query::<()>(&["CONFIG", "SET", "maxmemory", "1"]);
                self.publish_round();
                self.nodes.remove(self.wait_for_unhealthy_node()).kill();
                self.redis.query::<()>(&["CONFIG", "SET", "maxmemory", "0"]);
            }
        }
        self.publish_round();
    }

    fn assert_each_sent_once(&mut self, outage: &str) {
        let case = format!("{}, {outage}", self.kind);
        let list = |path: &str| self.nodes[0].client().get(path).ok()?.json()["data"].as_array().cloned();
        let has_recovered = |node| {
            assert_eq!(metric(node, "events_total", Some("dead_letter")), 0, "{case}: {:?}", list("/v1/dead-letters"));
            metric(node, "healthy", None) == 1 && metric(node, "lag", None) == 0
        };
        wait_with_progress(&format!("{case}: every event is acknowledged and sent"), TIMEOUT, || {
            // The lag of SQS is up to ten seconds old.
            let is_empty = if let Queue::Sqs(moto) = &mut self.queue { moto.queue_length() == 0 } else { true };
            let is_done = is_empty
                && self.nodes.iter().all(has_recovered)
                && self.sink.total_received() >= self.published_count
                && list("/v1/notifications?limit=100")
                    .is_some_and(|all| all.iter().all(|one| one["state"] == "accepted"));
            is_done
                .then_some(())
                .ok_or_else(|| format!("{} of {} sent", self.sink.total_received(), self.published_count))
        });
        let counts: Vec<_> = (0..self.published_count).map(|id| self.sink.received_count(&id.to_string())).collect();
        assert_eq!(counts, vec![1; self.published_count], "{case}");
        println!("{case}: passed");
    }
}

#[test]
fn every_event_is_sent_once_through_each_outage_on_each_broker() {
    let kafka = cfg!(feature = "kafka").then_some("kafka4");
    for_each_concurrently(["redis", "nats", "amqp4", "postgres", "sqs"].into_iter().chain(kafka), |kind| {
        let mut installation = Installation::start(kind, 2);
        for outage in [Outage::Postgres, Outage::Redis, Outage::Broker, Outage::KilledNode] {
            installation.publish_during(outage);
            installation.assert_each_sent_once(&format!("{outage:?}"));
        }
    });
}

#[test]
fn a_fault_that_no_probe_shows_uses_one_delivery() {
    let mut installation = Installation::start("nats", 1);
    installation.postgres.sql("BEGIN; LOCK belfry_items IN EXCLUSIVE MODE; PREPARE TRANSACTION 'lock'");
    installation.publish_round();
    // Here each attempt lasts until its timeout, so a batch is held for longer.
    wait_elapsed(STORE_OUTAGE * 3 / 2);
    installation.wait_for_unhealthy_node();
    installation.postgres.sql("ROLLBACK PREPARED 'lock'");
    installation.assert_each_sent_once("a locked table");
}

#[test]
fn a_source_without_workflows_goes_on_without_postgres() {
    let mut installation = Installation::start("redis", 1);
    installation.nodes.clear();
    let path = installation.server_dir.folder().join("belfry.toml");
    fs::write(&path, fs::read_to_string(&path).unwrap().split_once("[routes.packed]").unwrap().0).unwrap();
    installation.nodes.push(installation.server_dir.start());
    wait_for("the node is ready", || installation.nodes[0].client().get("/readyz").unwrap().status == 200);
    installation.postgres.stop();
    // Makes the reader reconnect, which probes the stores.
    installation.set_broker_available(false);
    installation.set_broker_available(true);
    installation.publish_round();
    wait_for("the direct events are sent", || installation.sink.total_received() == EVENTS_PER_ROUND * 3 / 2);
}
