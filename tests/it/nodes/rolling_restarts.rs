//! Planned node changes: rolling restarts, and scaling down to zero and back up.

use std::thread;

use belfry_test_support::redis::RedisServer;
use belfry_test_support::size::sized;
use belfry_test_support::wait::{wait_for_count, wait_until};

use super::audit::Audit;
use super::backend::{Backend, Topology};
use super::fleet::{Fleet, TIMEOUT, redis_config};
use super::report::ReportRow;
use crate::kill::load::{self, AcceptLedger};
use crate::kill::sink::{Phase, SmtpSink};

const NODE_COUNT: usize = 3;

pub fn rolling_restarts_lose_and_duplicate_nothing(topology: Topology) -> ReportRow {
    const INTENTS_PER_RESTART: usize = 60;
    let node_count = topology.node_count(NODE_COUNT);
    let restart_count = sized(6, 21);
    let intent_count = restart_count * INTENTS_PER_RESTART;
    let backend = Backend::start(topology);
    let sink = SmtpSink::start();
    let ledger = AcceptLedger::default();
    let mut fleet = Fleet::start(node_count, &backend.config_section(), sink.address);
    for restart_index in 0..restart_count {
        let (endpoints, load_ledger) = (fleet.endpoints.clone(), ledger.clone());
        let submitted_before = restart_index * INTENTS_PER_RESTART;
        let load_thread = thread::spawn(move || {
            load::send_round_robin(&endpoints, &load_ledger, submitted_before..submitted_before + INTENTS_PER_RESTART)
        });
        wait_for_count("some are accepted", TIMEOUT, submitted_before + INTENTS_PER_RESTART / 3, || {
            ledger.accepted_count()
        });
        fleet.stop(restart_index % node_count);
        fleet.restart_node(restart_index % node_count);
        load_thread.join().unwrap();
    }
    let audit = Audit { fleet: &fleet, ledger: &ledger, sink: &sink };
    let tally = audit.reconcile(0..intent_count);
    assert_eq!(
        (tally.duplicate_count, tally.accepted_count),
        (0, intent_count),
        "a graceful shutdown causes no duplicates: {tally:?}"
    );
    audit.report("rolling restarts", &tally)
}

/// Every node has provider calls in flight when it goes down.
pub fn nodes_scaled_down_to_none_and_up_again_leave_nothing_behind() -> ReportRow {
    const INTENTS_PER_ROUND: usize = 120;
    let (server, sink, ledger) = (RedisServer::start_default(), SmtpSink::start(), AcceptLedger::default());
    let mut fleet = Fleet::start(NODE_COUNT, &redis_config(&server.url(), "ack"), sink.address);
    for round in 0..2 {
        sink.withhold_replies(Phase::FinalDot);
        load::send_round_robin(&fleet.endpoints, &ledger, round * INTENTS_PER_ROUND..(round + 1) * INTENTS_PER_ROUND);
        let received_before = sink.total_received();
        wait_until("calls are in flight", TIMEOUT, || (sink.waiting_count() >= NODE_COUNT).then_some(()));
        // The last node finishes its own calls; the results of the other nodes' calls are never received.
        (1..NODE_COUNT).for_each(|index| fleet.kill(index));
        sink.release_replies();
        wait_until("the last node keeps sending", TIMEOUT, || (sink.total_received() > received_before).then_some(()));
        fleet.stop(0);
        (0..NODE_COUNT).for_each(|index| fleet.restart_node(index));
    }
    let audit = Audit { fleet: &fleet, ledger: &ledger, sink: &sink };
    let tally = audit.reconcile(0..2 * INTENTS_PER_ROUND);
    audit.report("scaled to zero and back", &tally)
}
