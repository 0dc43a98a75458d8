//! Nodes that repeatedly die with calls in flight must not leak any concurrency slots.

use belfry_test_support::size::sized;
use belfry_test_support::wait::wait_until;
use serde_json::json;

use super::audit::Audit;
use super::backend::{Backend, Topology};
use super::fleet::{Fleet, GRACE_CONFIG, TIMEOUT};
use super::report::ReportRow;
use crate::kill::load::{self, AcceptLedger};
use crate::kill::server::ServerDir;
use crate::kill::sink::{Phase, SmtpSink};

const INTENTS_PER_KILL: usize = 45;
/// More intents than all nodes together may claim. Most claimed deliveries wait for one of their node's concurrency
/// slots.
const BACKLOG_SIZE: usize = 400;
/// A quarter of each node's 8 connections is reserved for urgent lanes, which are empty here.
const MAX_CALLS_PER_NODE: usize = 6;

struct KillScenario {
    /// One SMTP listener per node.
    listeners: Vec<SmtpSink>,
    fleet: Fleet,
    ledger: AcceptLedger,
    submitted_count: usize,
    urgent_sent_count: usize,
}

impl KillScenario {
    fn submit(&mut self, intent_count: usize) {
        let first_index = self.submitted_count;
        self.submitted_count += intent_count;
        load::send_round_robin(&self.fleet.endpoints, &self.ledger, first_index..self.submitted_count);
    }

    /// Returns the first listener, through which the replies and emails of all listeners are accessed.
    fn sink(&self) -> &SmtpSink {
        &self.listeners[0]
    }

    /// Asserts that as many calls are in flight as the configuration allows, and that the gauge shows them. The calls
    /// stay open.
    fn assert_full_concurrency(&mut self) {
        self.sink().withhold_replies(Phase::FinalDot);
        self.submit(BACKLOG_SIZE);
        let max_calls = self.listeners.len() * MAX_CALLS_PER_NODE;
        wait_until("the maximum number of calls is in flight", TIMEOUT, || {
            (self.sink().waiting_count() == max_calls).then_some(())
        });
        wait_until("the gauge shows the in-flight calls", TIMEOUT, || {
            (sending_gauge(&self.fleet, 0) >= max_calls as f64).then_some(())
        });
        self.urgent_sent_count += 1;
        let name = urgent_name(self.urgent_sent_count);
        let body = json!({
            "class": "security",
            "channels": ["email"],
            "to": { "email": "customer@example.com" },
            "content": { "subject": name, "text": "Somebody signed in." },
        });
        let response = self.fleet.client(0).post("/v1/notifications", &name, &body).unwrap();
        assert_eq!(response.status, 202, "{response:?}");
        wait_until("an urgent message is not blocked by them", TIMEOUT, || {
            (self.sink().received_emails(&name).len() == 1).then_some(())
        });
    }

    /// Lets all open calls finish, then withholds the replies to the next ones.
    fn finish_calls_and_hold_next(&self) {
        self.sink().release_replies();
        wait_until("all calls have received their replies", TIMEOUT, || {
            (self.sink().waiting_count() == 0).then_some(())
        });
        self.sink().withhold_replies(Phase::FinalDot);
    }

    /// Sends `kill -9` to a node that has calls in flight, and restarts it.
    fn kill_in_the_middle_of_a_send(&mut self, node_index: usize) {
        wait_until("the node has calls in flight", TIMEOUT, || {
            (self.listeners[node_index].waiting_count_on_this_listener() > 0).then_some(())
        });
        self.fleet.kill(node_index);
        self.fleet.restart_node(node_index);
        self.submit(INTENTS_PER_KILL);
        self.finish_calls_and_hold_next();
    }
}

fn urgent_name(index: usize) -> String {
    format!("urgent-{index}")
}

/// Returns a node's gauge of claimed deliveries, summed over all lanes.
fn sending_gauge(fleet: &Fleet, node_index: usize) -> f64 {
    let metrics = fleet.client(node_index).get("/metrics").unwrap().body;
    let lane_lines = metrics.lines().filter(|line| line.starts_with("belfry_lane_sending{"));
    lane_lines.map(|line| line.rsplit(' ').next().unwrap().parse::<f64>().unwrap()).sum()
}

pub fn nodes_killed_during_sends_free_their_concurrency_slots(topology: Topology) -> ReportRow {
    let node_count = topology.node_count(3);
    let kill_count = if topology == Topology::Sqlite { sized(3, 10) } else { sized(10, 100) };
    let backend = Backend::start(topology);
    let sink = SmtpSink::start();
    let listeners: Vec<SmtpSink> = (0..node_count).map(|_| sink.add_listener()).collect();
    let store_config = backend.config_section();
    let fleet = Fleet::from_server_dirs(
        listeners.iter().map(|listener| ServerDir::with_store(&store_config, listener.address, GRACE_CONFIG)).collect(),
    );
    let mut scenario =
        KillScenario { listeners, fleet, ledger: AcceptLedger::default(), submitted_count: 0, urgent_sent_count: 0 };
    scenario.assert_full_concurrency();
    for kill_index in 0..kill_count {
        scenario.kill_in_the_middle_of_a_send(kill_index % node_count);
    }
    scenario.sink().release_replies();
    let audit = Audit { fleet: &scenario.fleet, ledger: &scenario.ledger, sink: &sink };
    audit.reconcile(0..scenario.submitted_count);
    scenario.assert_full_concurrency();
    scenario.sink().release_replies();
    let audit = Audit { fleet: &scenario.fleet, ledger: &scenario.ledger, sink: &sink };
    let tally = audit.reconcile(0..scenario.submitted_count);
    for node_index in 0..node_count {
        wait_until("no claim is held", TIMEOUT, || (sending_gauge(&scenario.fleet, node_index) == 0.0).then_some(()));
    }
    scenario.fleet.record_action("each time with calls in flight");
    let audit = Audit { fleet: &scenario.fleet, ledger: &scenario.ledger, sink: &sink };
    audit.report("killed in the middle of sends", &tally)
}
