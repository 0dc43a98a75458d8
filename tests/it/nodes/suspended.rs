//! A node is suspended for longer than its leases (SIGSTOP, a sleeping machine), another takes over, and the first
//! resumes.

use std::time::Duration;

use belfry_test_support::redis::RedisServer;
use belfry_test_support::wait::{wait_elapsed, wait_for_count, wait_until};
use rustix::process::Signal;

use super::audit::Audit;
use super::fleet::{Fleet, TIMEOUT, redis_config};
use super::report::ReportRow;
use crate::kill::load::{self, AcceptLedger, intent_name, is_at_most_once};
use crate::kill::reconcile::Tally;
use crate::kill::sink::{Phase, SmtpSink};

const INTENT_COUNT: usize = 40;
const THREE_LEASES: Duration = Duration::from_secs(3);

/// Suspends one of two nodes while its calls are at `phase`, and resumes it after the other has taken over. The resumed
/// node is then shut down, so that it cannot send anything after the audit.
fn suspend_at(phase: Phase) -> (SmtpSink, Tally, ReportRow) {
    let (server, sink, ledger) = (RedisServer::start_default(), SmtpSink::start(), AcceptLedger::default());
    let mut fleet = Fleet::start(2, &redis_config(&server.url(), "ack"), sink.address);
    sink.withhold_replies(phase);
    load::send_round_robin(&fleet.endpoints, &ledger, 0..INTENT_COUNT);
    wait_until("both nodes have calls in flight", TIMEOUT, || (sink.waiting_count() >= 10).then_some(()));
    fleet.signal(0, Signal::STOP);
    sink.release_replies();
    fleet.record_action("`SIGSTOP` of a node for three leases");
    wait_elapsed(THREE_LEASES);
    let count_expired_leases = || fleet.log().matches("fact=\"lapsed\"").count();
    wait_for_count("the other node takes over a claim", TIMEOUT, 1, count_expired_leases);
    let expired_lease_count = count_expired_leases();
    fleet.signal(0, Signal::CONT);
    fleet.stop(0);
    let audit = Audit { fleet: &fleet, ledger: &ledger, sink: &sink };
    let tally = audit.reconcile(0..INTENT_COUNT);
    let row = audit.report(&format!("suspended at {phase:?}, {expired_lease_count} claims taken over"), &tally);
    (sink, tally, row)
}

pub fn a_node_suspended_before_its_calls_makes_none_when_it_resumes() -> ReportRow {
    let (sink, tally, row) = suspend_at(Phase::Greeting);
    assert_eq!(tally.duplicate_count, 0, "{tally:?}");
    for intent_index in (0..INTENT_COUNT).filter(|intent_index| !is_at_most_once(*intent_index)) {
        assert_eq!(sink.received_emails(&intent_name(intent_index)).len(), 1, "{intent_index}");
    }
    row
}

pub fn a_node_suspended_during_its_calls_causes_no_unrecorded_duplicate() -> ReportRow {
    let (sink, _, row) = suspend_at(Phase::FinalDot);
    for intent_index in 0..INTENT_COUNT {
        // An at-most-once delivery may have been marked attempted and then suspended before its call.
        let allowed_copies = if is_at_most_once(intent_index) { 0..=1 } else { 1..=2 };
        assert!(allowed_copies.contains(&sink.received_emails(&intent_name(intent_index)).len()), "{intent_index}");
    }
    row
}
