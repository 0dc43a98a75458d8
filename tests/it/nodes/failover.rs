//! The Redis primary dies under load and a replica takes over.

use std::thread;

use belfry_test_support::redis::sentinel::SentinelGroup;
use belfry_test_support::wait::wait_for_count;
use rustix::process::Signal;

use super::audit::{Audit, reported_lost_ids};
use super::fleet::{Fleet, TIMEOUT, redis_config};
use super::report::ReportRow;
use crate::kill::load::{self, AcceptLedger};
use crate::kill::sink::SmtpSink;

const NODE_COUNT: usize = 3;
const INTENT_COUNT: usize = 900;

struct FailoverScenario {
    sentinels: SentinelGroup,
    sink: SmtpSink,
    fleet: Fleet,
    ledger: AcceptLedger,
}

impl FailoverScenario {
    fn start(durability: &str) -> Self {
        let (sentinels, sink) = (SentinelGroup::start(2, 3), SmtpSink::start());
        let fleet = Fleet::start(NODE_COUNT, &redis_config(&sentinels.url(), durability), sink.address);
        Self { sentinels, sink, fleet, ledger: AcceptLedger::default() }
    }

    /// Runs continuous load. A third of the way through, calls `kill_primary`, which must kill the primary.
    fn run(&mut self, kill_primary: impl FnOnce(&mut SentinelGroup, &AcceptLedger)) {
        let (endpoints, load_ledger) = (self.fleet.endpoints.clone(), self.ledger.clone());
        let load_thread = thread::spawn(move || load::send_round_robin(&endpoints, &load_ledger, 0..INTENT_COUNT));
        wait_for_count("a third is accepted", TIMEOUT, INTENT_COUNT / 3, || self.ledger.accepted_count());
        kill_primary(&mut self.sentinels, &self.ledger);
        self.fleet.record_action("`kill -9` of the primary");
        self.sentinels.wait_for_failover();
        wait_for_count("the rest is accepted", TIMEOUT, INTENT_COUNT, || self.ledger.accepted_count());
        load_thread.join().unwrap();
    }

    fn audit(&self) -> Audit<'_> {
        Audit { fleet: &self.fleet, ledger: &self.ledger, sink: &self.sink }
    }
}

pub fn a_dead_primary_loses_nothing_when_writes_wait_for_a_replica() -> ReportRow {
    let mut failover = FailoverScenario::start("replicas:1");
    failover.run(|sentinels, _| sentinels.servers[0].kill());
    let tally = failover.audit().reconcile(0..INTENT_COUNT);
    assert_eq!(reported_lost_ids(&failover.fleet.log()).len(), 0);
    failover.audit().report("failover, replicas:1", &tally)
}

/// The replicas are suspended and disconnected while more intents are accepted, so the one that takes over lacks those
/// intents.
pub fn without_waiting_for_a_replica_a_dead_primarys_losses_are_reported() -> ReportRow {
    let mut failover = FailoverScenario::start("ack");
    failover.run(|sentinels, ledger| {
        sentinels.servers[1..].iter().for_each(|replica| replica.signal(Signal::STOP));
        let _: i64 = sentinels.servers[0].query(&["CLIENT", "KILL", "TYPE", "replica"]);
        let accepted_before = ledger.accepted_count();
        wait_for_count(
            "some notifications are accepted without being replicated",
            TIMEOUT,
            accepted_before + 50,
            || ledger.accepted_count(),
        );
        sentinels.servers[0].kill();
        sentinels.servers[1..].iter().for_each(|replica| replica.signal(Signal::CONT));
    });
    failover.fleet.record_action("`SIGSTOP` of its replicas before that");
    let tally = failover.audit().reconcile_allowing_lost(0..INTENT_COUNT);
    assert!(tally.lost_count > 0, "the replicas missed some writes: {tally:?}");
    assert!(failover.fleet.log().contains("store_went_back"));
    failover.audit().report("failover, ack", &tally)
}
