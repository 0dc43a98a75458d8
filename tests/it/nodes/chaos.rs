//! Chaos tests: intents are sent while the nodes and their Redis servers are killed, suspended and
//! disconnected.

use std::thread;
use std::time::{Duration, Instant};

use belfry_test_support::rng::SplitMix64;
use belfry_test_support::size::{is_full_size, sized};
use belfry_test_support::wait::{wait_elapsed, wait_for_count, wait_with_progress};
use rustix::process::Signal;

use super::audit::Audit;
use super::backend::{Backend, Topology};
use super::fleet::{Fleet, TIMEOUT};
use super::report::ReportRow;
use crate::kill::load::{self, AcceptLedger};
use crate::kill::sink::SmtpSink;

const NODE_COUNT: usize = 3;
const THREE_LEASES: Duration = Duration::from_secs(3);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum InjectedFailure {
    /// `kill -9` of one node, which is restarted at once.
    KillNode,
    /// `kill -9` of two nodes at once.
    KillTwoNodes,
    FlushScripts,
    DisconnectClients,
    SuspendStore,
    /// One node is suspended for longer than its leases.
    SuspendNode,
    /// `kill -9` of the Redis server, which is restarted at once.
    RestartStore,
    /// The primary dies. Nodes are killed just before, while Sentinel detects the failure, and after a new primary has
    /// taken over.
    FailOver,
    /// A slot migrates to another Cluster server; a node dies halfway through.
    MoveSlot,
}

/// The parameters of one chaos run.
struct ChaosPlan {
    name: &'static str,
    seed: u64,
    topology: Topology,
    rounds: usize,
    intents_per_round: usize,
    /// Intents per round that are submitted once, without retries.
    submit_once_per_round: usize,
    /// The failures to choose from in each round.
    failures: &'static [InjectedFailure],
    failures_per_round: usize,
    /// A round number, and an additional failure to inject in that round.
    extra_failure: Option<(usize, InjectedFailure)>,
}

struct ChaosRun {
    backend: Backend,
    sink: SmtpSink,
    fleet: Fleet,
    ledger: AcceptLedger,
    rng: SplitMix64,
    /// Number of slots migrated so far.
    slots_moved: usize,
    chosen_failure_count: usize,
}

/// Returns `BELFRY_STORM_SEED` if set (a failed run prints its value), or else the default.
pub fn effective_seed(default: u64) -> u64 {
    std::env::var("BELFRY_STORM_SEED").ok().map_or(default, |text| text.parse().expect("a number"))
}

impl InjectedFailure {
    /// The failure's label in the report. `None` for node kills, which the fleet records itself.
    const fn report_label(self) -> Option<&'static str> {
        match self {
            Self::KillNode | Self::KillTwoNodes => None,
            Self::FlushScripts => Some("`SCRIPT FLUSH`"),
            Self::DisconnectClients => Some("all connections closed"),
            Self::SuspendStore => Some("`SIGSTOP` of the server for 2 s"),
            Self::SuspendNode => Some("`SIGSTOP` of a node for three leases"),
            Self::RestartStore => Some("`kill -9` of the server"),
            Self::FailOver => Some("`kill -9` of the primary"),
            Self::MoveSlot => Some("a slot moves with its keys"),
        }
    }
}

impl ChaosRun {
    fn new(topology: Topology, seed: u64) -> Self {
        let (backend, sink) = (Backend::start(topology), SmtpSink::start());
        let fleet = Fleet::start(topology.node_count(NODE_COUNT), &backend.config_section(), sink.address);
        Self {
            backend,
            sink,
            fleet,
            ledger: AcceptLedger::default(),
            rng: SplitMix64(seed),
            slots_moved: 0,
            chosen_failure_count: 0,
        }
    }

    fn random_node(&mut self) -> usize {
        usize::try_from(self.rng.below(self.fleet.endpoints.len() as u64)).unwrap()
    }

    /// A run of the default size takes the failures in turn, because a few random choices could miss one.
    fn choose_failure(&mut self, failures: &[InjectedFailure]) -> InjectedFailure {
        self.chosen_failure_count += 1;
        if !is_full_size() {
            return failures[(self.chosen_failure_count - 1) % failures.len()];
        }
        failures[usize::try_from(self.rng.below(failures.len() as u64)).unwrap()]
    }

    fn kill_and_restart_one_node(&mut self) {
        let index = self.random_node();
        self.fleet.kill(index);
        self.fleet.restart_node(index);
    }

    fn kill_and_restart_two_nodes(&mut self) {
        let first_node = self.random_node();
        let second_node = (first_node + 1) % NODE_COUNT;
        self.fleet.kill(first_node);
        self.fleet.kill(second_node);
        self.fleet.restart_node(first_node);
        self.fleet.restart_node(second_node);
    }

    fn suspend_node(&mut self) {
        let index = self.random_node();
        self.fleet.signal(index, Signal::STOP);
        wait_elapsed(THREE_LEASES);
        self.fleet.signal(index, Signal::CONT);
    }

    /// Kills nodes before, during and after a Sentinel failover. A node that starts during the failover waits for a
    /// primary.
    fn fail_over(&mut self) {
        self.kill_and_restart_one_node();
        self.backend.kill_primary();
        self.kill_and_restart_one_node();
        self.backend.wait_for_failover();
        self.kill_and_restart_two_nodes();
    }

    /// Migrates a slot and kills a node midway. The node is restarted only after the migration, because it would
    /// otherwise wait for the slot at startup.
    fn move_slot(&mut self) {
        let (migration, index) = (self.backend.begin_migration(self.slots_moved), self.random_node());
        self.slots_moved += 1;
        self.fleet.kill(index);
        self.backend.finish_migration(&migration);
        self.fleet.restart_node(index);
    }

    fn inject(&mut self, failure: InjectedFailure) {
        match failure {
            InjectedFailure::KillNode => self.kill_and_restart_one_node(),
            InjectedFailure::KillTwoNodes => self.kill_and_restart_two_nodes(),
            InjectedFailure::FlushScripts => self.backend.flush_scripts(),
            InjectedFailure::DisconnectClients => self.backend.disconnect_clients(),
            InjectedFailure::SuspendStore => self.backend.freeze_briefly(),
            InjectedFailure::SuspendNode => self.suspend_node(),
            InjectedFailure::RestartStore => self.backend.restart(),
            InjectedFailure::FailOver => self.fail_over(),
            InjectedFailure::MoveSlot => self.move_slot(),
        }
        if let Some(label) = failure.report_label() {
            self.fleet.record_action(label);
        }
    }

    /// Sends one round's intents and injects its failures at random points: after a given number of the round's intents
    /// were acknowledged, or reached the mail server.
    fn run_round(&mut self, plan: &ChaosPlan, round: usize) {
        let first_intent_index = round * plan.intents_per_round;
        let (accepted_before, received_before) = (self.ledger.accepted_count(), self.sink.total_received());
        let extra_failure = plan.extra_failure.filter(|(index, _)| *index == round).map(|(_, failure)| failure);
        let mut failure_thresholds: Vec<usize> = (0..plan.failures_per_round + usize::from(extra_failure.is_some()))
            .map(|_| usize::try_from(self.rng.below(plan.intents_per_round as u64)).unwrap())
            .collect();
        failure_thresholds.sort_unstable();
        let (endpoints, ledger) = (self.fleet.endpoints.clone(), self.ledger.clone());
        let retried_indexes = first_intent_index..first_intent_index + plan.intents_per_round;
        let submit_once_indexes = plan.submit_once_range(round);
        let load_thread = thread::spawn(move || {
            thread::scope(|scope| {
                scope.spawn(|| load::send_once(&endpoints, &ledger, submit_once_indexes));
                load::send_round_robin(&endpoints, &ledger, retried_indexes);
            });
        });
        for (index, threshold) in failure_thresholds.into_iter().enumerate() {
            let trigger_on_received = self.rng.chance(50);
            wait_with_progress("the next failure is due", TIMEOUT, || {
                let (accepted_count, received_count) =
                    (self.ledger.accepted_count() - accepted_before, self.sink.total_received() - received_before);
                let threshold_reached =
                    if trigger_on_received { received_count >= threshold } else { accepted_count >= threshold };
                (threshold_reached || accepted_count >= plan.intents_per_round)
                    .then_some(())
                    .ok_or((accepted_count, received_count))
            });
            let failure = extra_failure.filter(|_| index == 0).unwrap_or_else(|| self.choose_failure(plan.failures));
            self.inject(failure);
        }
        load_thread.join().unwrap();
    }

    /// Runs all rounds and checks the results. Returns `None` if the plan's seed was overridden.
    fn execute(mut self, plan: &ChaosPlan) -> Option<ReportRow> {
        let started_at = Instant::now();
        println!("{}: BELFRY_STORM_SEED={}", plan.name, effective_seed(plan.seed));
        for round in 0..plan.rounds {
            self.run_round(plan, round);
            if plan.topology == Topology::Sqlite && round % 5 == 2 {
                // There is no other node, so let this one live long enough to take over the claims of those before it.
                let audit = Audit { fleet: &self.fleet, ledger: &self.ledger, sink: &self.sink };
                audit.reconcile(0..(round + 1) * plan.intents_per_round);
            }
        }
        let load_duration = started_at.elapsed();
        let audit = Audit { fleet: &self.fleet, ledger: &self.ledger, sink: &self.sink };
        let mut tally = audit.reconcile(0..plan.rounds * plan.intents_per_round);
        for round in 0..plan.rounds {
            tally.add(&audit.reconcile_unconfirmed(plan.submit_once_range(round)));
        }
        assert!(tally.accepted_count > tally.checked_count / 2, "most notifications were sent: {tally:?}");
        let row = audit.report(plan.name, &tally);
        println!("{}: load took {load_duration:?}, total {:?}", plan.name, started_at.elapsed());
        let (intents, submitted_once) =
            (plan.rounds * plan.intents_per_round, plan.rounds * plan.submit_once_per_round);
        (effective_seed(plan.seed) == plan.seed).then_some(ReportRow {
            intent_count: intents,
            submitted_once_count: submitted_once,
            ..row
        })
    }
}

impl ChaosPlan {
    /// Returns the indexes of a round's submit-once intents, which follow those of all retried intents.
    fn submit_once_range(&self, round: usize) -> std::ops::Range<usize> {
        let first_index = self.rounds * self.intents_per_round + round * self.submit_once_per_round;
        first_index..first_index + self.submit_once_per_round
    }

    fn run(&self) -> Option<ReportRow> {
        ChaosRun::new(self.topology, effective_seed(self.seed)).execute(self)
    }
}

pub fn smoke_random_node_kills_lose_nothing_and_cause_no_unexplained_duplicate() -> Option<ReportRow> {
    let plan = ChaosPlan {
        name: "kills",
        seed: 1,
        topology: Topology::Plain,
        rounds: sized(4, 30),
        intents_per_round: 140,
        submit_once_per_round: 10,
        failures: &[InjectedFailure::KillNode, InjectedFailure::KillNode, InjectedFailure::KillTwoNodes],
        failures_per_round: 2,
        extra_failure: None,
    };
    plan.run()
}

pub fn smoke_random_kills_on_sqlite_lose_nothing_and_cause_no_unexplained_duplicate() -> Option<ReportRow> {
    let plan = ChaosPlan {
        name: "kills on SQLite",
        seed: 7,
        topology: Topology::Sqlite,
        rounds: sized(5, 25),
        intents_per_round: sized(100, 200),
        submit_once_per_round: 10,
        failures: &[InjectedFailure::KillNode],
        failures_per_round: 2,
        extra_failure: None,
    };
    plan.run()
}

pub fn random_node_kills_and_store_failures_lose_nothing_and_cause_no_unexplained_duplicate() -> Option<ReportRow> {
    let plan = ChaosPlan {
        name: "kills and the store",
        seed: 2,
        topology: Topology::Plain,
        rounds: sized(2, 8),
        intents_per_round: sized(190, 390),
        submit_once_per_round: 10,
        failures: &[
            InjectedFailure::KillNode,
            InjectedFailure::KillTwoNodes,
            InjectedFailure::FlushScripts,
            InjectedFailure::DisconnectClients,
            InjectedFailure::SuspendStore,
            InjectedFailure::KillNode,
        ],
        failures_per_round: 3,
        extra_failure: None,
    };
    plan.run()
}

pub fn random_node_suspensions_cause_no_unexplained_duplicate() -> Option<ReportRow> {
    let plan = ChaosPlan {
        name: "suspensions",
        seed: 3,
        topology: Topology::Plain,
        rounds: sized(2, 4),
        intents_per_round: sized(190, 690),
        submit_once_per_round: 10,
        failures: &[
            InjectedFailure::SuspendNode,
            InjectedFailure::SuspendNode,
            InjectedFailure::SuspendStore,
            InjectedFailure::KillNode,
        ],
        failures_per_round: 2,
        extra_failure: None,
    };
    plan.run()
}

/// Redis fsyncs before replying, so every acknowledged intent survives a restart of Redis.
pub fn random_kills_of_nodes_and_of_a_redis_with_fsync_lose_nothing() -> Option<ReportRow> {
    let plan = ChaosPlan {
        name: "fsync",
        seed: 4,
        topology: Topology::Fsync,
        rounds: sized(2, 10),
        intents_per_round: 190,
        submit_once_per_round: 10,
        failures: &[InjectedFailure::KillNode, InjectedFailure::KillTwoNodes, InjectedFailure::RestartStore],
        failures_per_round: 3,
        extra_failure: None,
    };
    plan.run()
}

/// Writes wait for a replica, so every acknowledged intent survives the loss of the primary.
pub fn node_kills_during_a_sentinel_failover_lose_nothing_when_writes_wait_for_a_replica() -> Option<ReportRow> {
    let plan = ChaosPlan {
        name: "kills and a failover",
        seed: 5,
        topology: Topology::Sentinel,
        rounds: sized(2, 5),
        intents_per_round: 190,
        submit_once_per_round: 10,
        failures: &[InjectedFailure::KillNode, InjectedFailure::KillTwoNodes],
        failures_per_round: 2,
        extra_failure: Some((sized(1, 2), InjectedFailure::FailOver)),
    };
    plan.run()
}

pub fn node_kills_during_slot_migrations_lose_nothing_and_cause_no_unexplained_duplicate() -> Option<ReportRow> {
    let plan = ChaosPlan {
        name: "kills and a Cluster",
        seed: 6,
        topology: Topology::Cluster,
        rounds: sized(2, 8),
        intents_per_round: 190,
        submit_once_per_round: 10,
        failures: &[InjectedFailure::KillNode, InjectedFailure::KillTwoNodes, InjectedFailure::MoveSlot],
        failures_per_round: 2,
        extra_failure: Some((0, InjectedFailure::MoveSlot)),
    };
    plan.run()
}

/// Callers notice nothing when the script cache is flushed repeatedly.
pub fn a_script_cache_that_is_emptied_under_load_fails_no_request() -> ReportRow {
    const INTENT_COUNT: usize = 600;
    let mut chaos = ChaosRun::new(Topology::Plain, 0);
    let (endpoints, ledger) = (chaos.fleet.endpoints.clone(), chaos.ledger.clone());
    let load_thread = thread::spawn(move || load::send_round_robin(&endpoints, &ledger, 0..INTENT_COUNT));
    let mut flush_count = 0;
    while chaos.ledger.accepted_count() < INTENT_COUNT && !load_thread.is_finished() {
        chaos.backend.flush_scripts();
        flush_count += 1;
        let accepted_before = chaos.ledger.accepted_count();
        wait_for_count("more are accepted", TIMEOUT, (accepted_before + 10).min(INTENT_COUNT), || {
            chaos.ledger.accepted_count()
        });
    }
    load_thread.join().unwrap();
    chaos.fleet.record_action("`SCRIPT FLUSH` after every 10 accepts");
    assert_eq!(
        (chaos.ledger.unavailable_count(), chaos.ledger.no_response_count()),
        (0, 0),
        "after {flush_count} flushes"
    );
    let audit = Audit { fleet: &chaos.fleet, ledger: &chaos.ledger, sink: &chaos.sink };
    let tally = audit.reconcile(0..INTENT_COUNT);
    assert_eq!((tally.accepted_count, tally.duplicate_count), (INTENT_COUNT, 0), "{tally:?}");
    audit.report("flushed scripts", &tally)
}
