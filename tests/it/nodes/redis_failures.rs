//! A Redis server that closes idle connections, restarts with or without its data file, or runs out of memory.

use std::thread;
use std::time::Duration;

use belfry_test_support::redis::RedisServer;
use belfry_test_support::redis::server::RedisOptions;
use belfry_test_support::wait::{wait_elapsed, wait_for_count};

use super::audit::Audit;
use super::fleet::{Fleet, TIMEOUT, redis_config};
use super::report::ReportRow;
use crate::kill::load::{self, AcceptLedger};
use crate::kill::reconcile::Tally;
use crate::kill::sink::SmtpSink;

const NODE_COUNT: usize = 2;
const INTENT_COUNT: usize = 600;

struct RedisScenario {
    server: RedisServer,
    sink: SmtpSink,
    fleet: Fleet,
    ledger: AcceptLedger,
}

impl RedisScenario {
    fn start(options: RedisOptions) -> Self {
        let (server, sink) = (RedisServer::start(options), SmtpSink::start());
        let fleet = Fleet::start(NODE_COUNT, &redis_config(&server.url(), "ack"), sink.address);
        Self { server, sink, fleet, ledger: AcceptLedger::default() }
    }

    fn start_load(&self, intent_count: usize) -> thread::JoinHandle<()> {
        let (endpoints, load_ledger) = (self.fleet.endpoints.clone(), self.ledger.clone());
        thread::spawn(move || load::send_round_robin(&endpoints, &load_ledger, 0..intent_count))
    }

    fn audit(&self) -> Audit<'_> {
        Audit { fleet: &self.fleet, ledger: &self.ledger, sink: &self.sink }
    }

    /// Kills Redis under load and restarts it. Anything missing afterwards must be reported as lost.
    fn restart_under_load(&mut self, report_label: &str) -> (Tally, ReportRow) {
        let load_thread = self.start_load(INTENT_COUNT);
        wait_for_count("a third is accepted", TIMEOUT, INTENT_COUNT / 3, || self.ledger.accepted_count());
        self.server.kill();
        self.server.restart();
        self.fleet.record_action("`kill -9` of the server");
        load_thread.join().unwrap();
        let tally = self.audit().reconcile_allowing_lost(0..INTENT_COUNT);
        let row = self.audit().report(report_label, &tally);
        (tally, row)
    }
}

/// Sends one request each time Redis has closed the idle connections.
pub fn redis_closing_idle_connections_is_invisible_to_callers() -> ReportRow {
    const REQUEST_COUNT: usize = 6;
    const IDLE_PERIOD: Duration = Duration::from_millis(2_200);
    let mut scenario = RedisScenario::start(RedisOptions::default().with_config_line("timeout 1"));
    for intent_index in 0..REQUEST_COUNT {
        load::send_round_robin(&scenario.fleet.endpoints, &scenario.ledger, intent_index..intent_index + 1);
        wait_elapsed(IDLE_PERIOD);
        scenario.fleet.record_action("idle for 2 s");
    }
    assert_eq!((scenario.ledger.unavailable_count(), scenario.ledger.no_response_count()), (0, 0));
    let tally = scenario.audit().reconcile(0..REQUEST_COUNT);
    assert_eq!((tally.accepted_count, tally.duplicate_count), (REQUEST_COUNT, 0), "{tally:?}");
    scenario.audit().report("idle connections", &tally)
}

pub fn redis_restarting_with_its_file_loses_nothing_or_reports_the_losses() -> ReportRow {
    let mut scenario = RedisScenario::start(
        RedisOptions::default().with_config_line("appendonly yes").with_config_line("appendfsync everysec"),
    );
    let (tally, row) = scenario.restart_under_load("restart with persistence");
    // Whether anything is lost depends on when the file was last synced.
    let lost_summary = if tally.unaccounted_count() == 0 { "none, or each named".to_owned() } else { row.lost_summary };
    ReportRow { lost_summary, ..row }
}

pub fn losses_of_a_redis_without_a_file_are_reported() -> ReportRow {
    let mut scenario = RedisScenario::start(RedisOptions::default());
    let (tally, row) = scenario.restart_under_load("restart without persistence");
    assert!(tally.lost_count >= INTENT_COUNT / 3, "{tally:?}");
    row
}

pub fn a_full_redis_causes_refusals_but_loses_nothing_acknowledged() -> ReportRow {
    let mut scenario = RedisScenario::start(RedisOptions::default());
    let load_thread = scenario.start_load(INTENT_COUNT);
    wait_for_count("a third is accepted", TIMEOUT, INTENT_COUNT / 3, || scenario.ledger.accepted_count());
    let () = scenario.server.query(&["CONFIG", "SET", "maxmemory", "1mb"]);
    let refused_before = scenario.ledger.unavailable_count();
    wait_for_count("requests are rejected", TIMEOUT, refused_before + 100, || scenario.ledger.unavailable_count());
    let () = scenario.server.query(&["CONFIG", "SET", "maxmemory", "0"]);
    wait_for_count("the rest is accepted", TIMEOUT, INTENT_COUNT, || scenario.ledger.accepted_count());
    load_thread.join().unwrap();
    scenario.fleet.record_action("`maxmemory` until 100 requests were rejected");
    let tally = scenario.audit().reconcile(0..INTENT_COUNT);
    assert_eq!(scenario.ledger.no_response_count(), 0, "every request gets a response");
    scenario.audit().report("a full server", &tally)
}
