//! A node is suspended for longer than its leases (SIGSTOP, a sleeping machine), and then resumes.

use std::time::Duration;

use belfry_test_support::wait::{wait_elapsed, wait_for_count, wait_until};
use rustix::process::Signal;

use super::audit::Audit;
use super::backend::{Backend, Topology};
use super::fleet::{Fleet, TIMEOUT};
use super::report::ReportRow;
use crate::kill::load::{self, AcceptLedger, intent_name, is_at_most_once};
use crate::kill::reconcile::Tally;
use crate::kill::sink::{Phase, SmtpSink};

const THREE_LEASES: Duration = Duration::from_secs(3);

/// Suspends a node while its calls are at `phase`. On Redis, it is resumed after another node has taken over, and then
/// shut down, so that it cannot send anything after the audit. On SQLite, it finishes the work itself.
fn suspend_at(phase: Phase, topology: Topology) -> (SmtpSink, Tally, ReportRow) {
    let has_peer = topology != Topology::Sqlite;
    let intent_count = if has_peer { 40 } else { 2 };
    let backend = Backend::start(topology);
    let sink = SmtpSink::start();
    let ledger = AcceptLedger::default();
    let mut fleet = Fleet::start(topology.node_count(2), &backend.config_section(), sink.address);
    sink.withhold_replies(phase);
    load::send_round_robin(&fleet.endpoints, &ledger, 0..intent_count);
    wait_until("every node has calls in flight", TIMEOUT, || {
        (sink.waiting_count() >= intent_count.min(10)).then_some(())
    });
    fleet.signal(0, Signal::STOP);
    sink.release_replies();
    fleet.record_action("`SIGSTOP` of a node for three leases");
    wait_elapsed(THREE_LEASES);
    let count_expired_leases = || fleet.log().matches("fact=\"lapsed\"").count();
    if has_peer {
        wait_for_count("the other node takes over a claim", TIMEOUT, 1, count_expired_leases);
    }
    let expired_lease_count = count_expired_leases();
    fleet.signal(0, Signal::CONT);
    if has_peer {
        fleet.stop(0);
    }
    let audit = Audit { fleet: &fleet, ledger: &ledger, sink: &sink };
    let tally = audit.reconcile(0..intent_count);
    let row = audit.report(&format!("suspended at {phase:?}, {expired_lease_count} claims taken over"), &tally);
    (sink, tally, row)
}

pub fn a_node_suspended_before_its_calls_causes_no_duplicate(topology: Topology) -> ReportRow {
    let (sink, tally, row) = suspend_at(Phase::Greeting, topology);
    assert_eq!(tally.duplicate_count, 0, "{tally:?}");
    assert!(topology != Topology::Sqlite || tally.accepted_count == tally.checked_count, "{tally:?}");
    for intent_index in (0..tally.checked_count).filter(|intent_index| !is_at_most_once(*intent_index)) {
        assert_eq!(sink.received_emails(&intent_name(intent_index)).len(), 1, "{intent_index}");
    }
    row
}

pub fn a_node_suspended_during_its_calls_causes_no_unrecorded_duplicate(topology: Topology) -> ReportRow {
    let (sink, tally, row) = suspend_at(Phase::FinalDot, topology);
    for intent_index in 0..tally.checked_count {
        // An at-most-once delivery may have been marked attempted and then suspended before its call.
        let allowed_copies = if is_at_most_once(intent_index) && topology != Topology::Sqlite { 0..=1 } else { 1..=2 };
        assert!(allowed_copies.contains(&sink.received_emails(&intent_name(intent_index)).len()), "{intent_index}");
    }
    row
}
