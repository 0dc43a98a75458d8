//! Nodes, Redis and Postgres are killed under load while records move to the history store. No record may be lost or
//! listed twice, sending must continue without Postgres, and an erased person's records must not reappear.
//!
//! Every request is retried until a node can answer it, so nothing depends on how long anything takes.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::ops::Range;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;
use std::time::Duration;

use belfry_test_support::postgres::PostgresServer;
use belfry_test_support::wait::{wait_for_count, wait_until};
use serde_json::{Value, json};

use super::backend::{Backend, Topology};
use super::fleet::Fleet;
use crate::kill::http::{Client, RawResponse};
use crate::kill::load::{self, AcceptLedger, NodeEndpoint, intent_name};
use crate::kill::reconcile::Tally;
use crate::kill::sink::SmtpSink;

/// An even number, so that the first intent of each round has an at-least-once class.
const INTENTS_PER_ROUND: usize = 60;
/// Well above the time for which records stay leased to a node that was killed while moving them to Postgres.
const TIMEOUT: Duration = Duration::from_secs(120);

#[derive(Clone, Copy, Debug)]
enum KillTarget {
    Node(usize),
    Redis,
    Postgres,
    Everything,
}

const KILL_TARGETS: [KillTarget; 5] =
    [KillTarget::Node(0), KillTarget::Postgres, KillTarget::Redis, KillTarget::Node(1), KillTarget::Everything];

/// The fields are dropped in this order, so that the nodes stop first.
struct Servers {
    fleet: Fleet,
    redis: Backend,
    postgres: PostgresServer,
}

impl Servers {
    fn start(sink: &SmtpSink) -> Self {
        let (redis, postgres) = (Backend::start(Topology::Fsync), PostgresServer::start());
        let config = format!("{}[history]\nurl = '{}'\nmove_after = '0s'\n", redis.config_section(), postgres.url());
        Self { fleet: Fleet::start(2, &config, sink.address), redis, postgres }
    }

    fn kill_and_restart(&mut self, target: KillTarget) {
        match target {
            KillTarget::Node(index) => {
                self.fleet.kill(index);
                self.fleet.restart_node(index);
            }
            KillTarget::Redis => self.redis.restart(),
            KillTarget::Postgres => self.postgres.restart(),
            KillTarget::Everything => {
                (0..2).for_each(|index| self.fleet.kill(index));
                self.postgres.stop();
                self.redis.restart();
                (0..2).for_each(|index| self.fleet.restart_node(index));
                self.postgres.restart();
            }
        }
    }

    fn history_row_count(&self) -> usize {
        self.postgres.sql("SELECT count(*) FROM belfry_records").parse().unwrap()
    }
}

/// The API behind a load balancer, and the acknowledgements that its callers have received.
struct LoadBalancedApi {
    endpoints: Vec<NodeEndpoint>,
    request_count: AtomicUsize,
    ledger: AcceptLedger,
}

impl LoadBalancedApi {
    fn submit(&self, intent_indexes: Range<usize>) {
        load::send_round_robin(&self.endpoints, &self.ledger, intent_indexes);
    }

    /// Retries a request round-robin across the nodes until the response is not 503.
    fn request(&self, send: impl Fn(&mut Client) -> io::Result<RawResponse>) -> RawResponse {
        wait_until("a node answers the request", TIMEOUT, || {
            let node = self.request_count.fetch_add(1, Ordering::Relaxed) % self.endpoints.len();
            let address = (*self.endpoints[node].lock().unwrap())?;
            send(&mut Client::new(address)).ok().filter(|response| response.status != 503)
        })
    }

    fn expect_success(&self, send: impl Fn(&mut Client) -> io::Result<RawResponse>) -> Value {
        let response = self.request(send);
        assert!(response.status < 300, "{response:?}");
        response.json()
    }

    fn notification_id(&self, intent_index: usize) -> String {
        self.ledger.notification_ids().remove(&intent_name(intent_index)).expect("acknowledged")
    }

    fn wait_for_terminal_delivery(&self, intent_index: usize) -> Value {
        let path = format!("/v1/notifications/{}", self.notification_id(intent_index));
        wait_until(&format!("{path} ends"), TIMEOUT, || {
            let delivery = self.expect_success(|client| client.get(&path))["deliveries"][0].take();
            let is_pending = ["queued", "deferred", "sending"].contains(&delivery["state"].as_str().unwrap());
            (!is_pending).then_some(delivery)
        })
    }

    /// Pages through all notifications, and asserts that each acknowledged one is listed once, unless it was erased.
    fn check_list(&self, erased_ids: &BTreeSet<String>) {
        let acknowledged_ids = self.ledger.notification_ids();
        let (mut listed_ids, mut cursor) = (BTreeSet::new(), String::new());
        loop {
            let page = self.expect_success(|client| client.get(&format!("/v1/notifications?limit=25{cursor}")));
            for notification in page["data"].as_array().unwrap() {
                assert!(listed_ids.insert(notification["id"].as_str().unwrap().to_owned()), "twice: {notification}");
            }
            let Some(next_cursor) = page["next_cursor"].as_str() else { break };
            cursor = format!("&cursor={next_cursor}");
        }
        for (intent, id) in acknowledged_ids {
            assert_eq!(listed_ids.contains(&id), !erased_ids.contains(&id), "whether {intent} is listed");
        }
    }

    /// Erases the intent's recipient, and returns the id of their notification.
    fn erase(&self, intent_index: usize) -> String {
        let subject = json!({"addresses": [load::request_body(intent_index)["to"]["email"]]});
        wait_until("the erasure is done", TIMEOUT, || {
            let report = self.expect_success(|client| client.post("/v1/erasures", "erase", &subject));
            (report["done"] == true).then(|| self.notification_id(intent_index))
        })
    }

    /// Sends the intent again, which restores its record if it has moved. Returns `false` if repeated kills have parked
    /// the delivery, so that it cannot be resent.
    fn send_again(&self, intent_index: usize) -> bool {
        let delivery = self.wait_for_terminal_delivery(intent_index);
        if delivery["state"] != "accepted" {
            return false;
        }
        let path = format!("/v1/deliveries/{}/send-again", delivery["id"].as_str().unwrap());
        self.expect_success(|client| client.post(&path, "again", &json!({"after_send": 1})));
        true
    }
}

/// The notifications of earlier rounds that users have changed, by intent index.
#[derive(Default)]
struct UserChanges {
    erased_ids: BTreeMap<usize, String>,
    resent_indexes: BTreeSet<usize>,
}

impl UserChanges {
    /// Resends the intent at `first_index`, erases the recipient of the next one, and checks the notification list.
    fn apply_to_round(&mut self, api: &LoadBalancedApi, first_index: usize) {
        self.resent_indexes.extend(api.send_again(first_index).then_some(first_index));
        self.erased_ids.insert(first_index + 1, api.erase(first_index + 1));
        api.check_list(&self.erased_ids.values().cloned().collect());
    }
}

/// Checks every intent against its record and the emails that arrived.
fn audit(api: &LoadBalancedApi, sink: &SmtpSink, changes: &UserChanges, intent_count: usize) {
    let mut tally = Tally::default();
    for index in 0..intent_count {
        if let Some(id) = changes.erased_ids.get(&index) {
            assert_eq!(api.request(|client| client.get(&format!("/v1/notifications/{id}"))).status, 404);
            tally.check_lost_intent(index, sink);
            continue;
        }
        let delivery = api.wait_for_terminal_delivery(index);
        if changes.resent_indexes.contains(&index) {
            assert_eq!(delivery["send"], 2, "an acknowledged change is lost: {delivery}");
            assert!(sink.received_count(&intent_name(index)) >= 2 || delivery["state"] == "parked", "{delivery}");
        } else {
            tally.check_intent(index, &delivery, sink);
        }
    }
    assert!(tally.accepted_count > intent_count / 4, "too few were sent to prove anything: {tally:?}");
    api.check_list(&changes.erased_ids.values().cloned().collect());
}

#[test]
fn killing_nodes_redis_and_postgres_loses_no_record_and_brings_back_no_erased_one() {
    let sink = SmtpSink::start();
    let mut servers = Servers::start(&sink);
    let (endpoints, ledger) = (servers.fleet.endpoints.clone(), AcceptLedger::default());
    let (api, mut changes) =
        (LoadBalancedApi { endpoints, request_count: AtomicUsize::new(0), ledger }, UserChanges::default());
    let round_intents = |index: usize| index * INTENTS_PER_ROUND..(index + 1) * INTENTS_PER_ROUND;
    api.submit(round_intents(0));
    for (index, target) in KILL_TARGETS.into_iter().enumerate() {
        let kill_at_received_count = sink.total_received() + INTENTS_PER_ROUND / 6;
        thread::scope(|scope| {
            let load_thread = scope.spawn(|| api.submit(round_intents(index + 1)));
            scope.spawn(|| changes.apply_to_round(&api, round_intents(index).start));
            wait_until("sending is under way", TIMEOUT, || {
                (sink.total_received() >= kill_at_received_count || load_thread.is_finished()).then_some(())
            });
            servers.kill_and_restart(target);
        });
    }

    // During a Postgres outage, new notifications are sent, and duplicates of all earlier requests are recognised.
    let last_round = round_intents(KILL_TARGETS.len() + 1);
    servers.postgres.stop();
    api.submit(0..last_round.end);
    last_round.clone().for_each(|index| drop(api.wait_for_terminal_delivery(index)));
    servers.postgres.restart();

    let unerased_count = last_round.end - changes.erased_ids.len();
    wait_for_count("every record is in Postgres", TIMEOUT, unerased_count, || servers.history_row_count());
    audit(&api, &sink, &changes, last_round.end);
    assert_eq!(
        servers.history_row_count(),
        unerased_count,
        "Postgres has a row for an erased record, or two for one record"
    );

    // These nodes claim a delivery while accepting it whenever they have no backlog.
    let mut next_index = last_round.end;
    wait_until("a delivery is claimed at accept", TIMEOUT, || {
        api.submit(next_index..next_index + 1);
        api.wait_for_terminal_delivery(next_index);
        next_index += 1;
        let metrics = api.request(|client| client.get("/metrics")).body;
        let count = metrics.lines().find_map(|line| line.strip_prefix("belfry_deliveries_claimed_at_accept_total "));
        count.filter(|count| *count != "0").map(drop)
    });
}
