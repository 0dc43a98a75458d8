//! A node dies with provider calls in flight.

use std::time::{Duration, SystemTime};

use belfry_test_support::wait::wait_until;
use jiff::Timestamp;

use super::audit::{Audit, delivery_states, timeline_entries};
use super::backend::{Backend, Topology};
use super::fleet::{Fleet, TIMEOUT};
use super::report::ReportRow;
use crate::kill::http::Client;
use crate::kill::load::{self, AcceptLedger, intent_name};
use crate::kill::reconcile::wait_for_terminal_delivery;
use crate::kill::sink::{Phase, SmtpSink};

const INTENT_COUNT: usize = 40;
const TWO_LEASES: Duration = Duration::from_secs(2);

/// On Redis, the killed node is not restarted, and the survivor reclaims its deliveries within two lease periods. On
/// SQLite, the restarted node reclaims them.
pub fn smoke_a_dead_nodes_claims_are_taken_over(topology: Topology) -> ReportRow {
    let backend = Backend::start(topology);
    let sink = SmtpSink::start();
    let ledger = AcceptLedger::default();
    let mut fleet = Fleet::start(topology.node_count(2), &backend.config_section(), sink.address);
    sink.withhold_replies(Phase::Greeting);
    load::send_round_robin(&fleet.endpoints, &ledger, 0..INTENT_COUNT);
    let mut client = fleet.client(0);
    wait_until("the nodes are at their concurrency limit", TIMEOUT, || {
        let count_sending = |ledger: &AcceptLedger, client: &mut Client| {
            delivery_states(client, ledger).iter().filter(|state| *state == "sending").count()
        };
        (sink.waiting_count() >= 2 && count_sending(&ledger, &mut client) >= 5 * fleet.endpoints.len()).then_some(())
    });
    fleet.kill(0);
    let killed_at = Timestamp::try_from(SystemTime::now()).unwrap();
    sink.release_replies();
    if topology == Topology::Sqlite {
        fleet.restart_node(0);
    }
    let mut client = fleet.client(fleet.running_nodes()[0]);
    let (mut max_delay, mut takeover_count) = (Duration::ZERO, 0);
    for intent_index in 0..INTENT_COUNT {
        let delivery =
            wait_for_terminal_delivery(&mut client, &sink, &ledger.notification_ids()[&intent_name(intent_index)]);
        for lease_expiry in timeline_entries(&delivery, "lapsed") {
            let taken_over_at: Timestamp = lease_expiry["at"].as_str().unwrap().parse().unwrap();
            max_delay = max_delay.max(Duration::try_from(taken_over_at.duration_since(killed_at)).unwrap());
            takeover_count += 1;
        }
    }
    println!("{takeover_count} claims of a dead node were taken over within {max_delay:?}");
    assert!(takeover_count > 0, "the dead node held no claims");
    assert!(
        topology == Topology::Sqlite || max_delay <= TWO_LEASES,
        "the last of {takeover_count} was taken over after {max_delay:?}"
    );
    let audit = Audit { fleet: &fleet, ledger: &ledger, sink: &sink };
    let tally = audit.reconcile(0..INTENT_COUNT);
    assert_eq!(tally.duplicate_count, 0, "no message had been sent before the kill: {tally:?}");
    audit.report("a dead node", &tally)
}
