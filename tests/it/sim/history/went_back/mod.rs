//! The live store goes back to a snapshot during traffic, and the history store returns before or after it. Nodes run
//! the real mirror, change log and replay. Only Redis's scripts are modelled, and `recipes::lost_stops` tests those.

mod callers;
mod cluster;
mod features;
mod mirror_source;
mod operator;
mod redis;
mod script;

use std::collections::BTreeSet;
use std::time::Duration;

use belfry_test_support::size::sized;

use self::cluster::Cluster;
pub use self::redis::SimRedis;
use crate::sim::bugs::Bug;
use crate::sim::executor::{SplitMix64, WORLD};

/// Covers every combination of a loss's length and the history store's delay.
const DEFAULT_SEED_COUNT: u64 = 9;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Rule {
    BroadcastIsPaused,
    CodeIsUsedOnce,
    VoidCodeIsNotSent,
    DeletedRecipientGetsNothing,
    VersionsOnlyRise,
    NewMessageArrives,
    AddressIsCurrent,
    MovedMessageIsNotRepeated,
    NewCodeWorks,
    OnlyALongLossIsHeld,
    RecoveryEnds,
    ErasedPersonGetsNothing,
    ErasureIsKept,
    PauseIsKept,
    SettingIsKept,
}

const BUGS: [(Bug, Rule); 13] = [
    (Bug::BroadcastsIgnoreLoss, Rule::BroadcastIsPaused),
    (Bug::CodesIgnoreLoss, Rule::CodeIsUsedOnce),
    (Bug::VoidCodeIsSent, Rule::VoidCodeIsNotSent),
    (Bug::RemovalsNotLogged, Rule::DeletedRecipientGetsNothing),
    (Bug::CollapseNotMirrored, Rule::VersionsOnlyRise),
    (Bug::HoldFromReplay, Rule::NewMessageArrives),
    (Bug::OutdatedProfileIsUsed, Rule::AddressIsCurrent),
    (Bug::VersionsStopWithClock, Rule::MovedMessageIsNotRepeated),
    (Bug::ErasureNotReplayed, Rule::ErasedPersonGetsNothing),
    (Bug::ErasureNotFinished, Rule::ErasureIsKept),
    (Bug::PausesNotMirrored, Rule::PauseIsKept),
    (Bug::SettingsNotMirrored, Rule::SettingIsKept),
    (Bug::CachesNotRefreshed, Rule::SettingIsKept),
];

#[derive(Clone, Copy, Debug)]
struct Plan {
    seed: u64,
    bug: Option<Bug>,
    node_count: usize,
    lost_period: Duration,
    /// How long after the live store the history store is back.
    history_delay: Duration,
    sets_clock_back: bool,
    /// Whether a replica takes over, so that the server's uptime says nothing.
    is_failover: bool,
    restarts_nodes: bool,
    aborts_broadcast: bool,
    has_random_faults: bool,
}

impl Plan {
    fn new(seed: u64, bug: Option<Bug>) -> Self {
        let mut rng = SplitMix64(seed ^ 0x5a95);
        Self {
            seed,
            bug,
            node_count: 1 + rng.below(2) as usize,
            lost_period: Duration::from_secs([20, 95, 380][(seed % 3) as usize]),
            history_delay: Duration::from_secs([6, 0, 40][(seed / 3 % 3) as usize]),
            sets_clock_back: seed % 4 == 1,
            is_failover: rng.chance(40),
            restarts_nodes: rng.chance(50),
            aborts_broadcast: rng.chance(50),
            has_random_faults: seed > 2 && rng.chance(60),
        }
    }
}

/// Returns the rules that were broken, and a trace of the run.
fn simulate(plan: Plan) -> (BTreeSet<Rule>, String) {
    let cluster = Cluster::start(plan);
    let world = &cluster.run.world;
    let (finished_tx, mut finished) = tokio::sync::oneshot::channel();
    let script = script::play(cluster.clone());
    world.sim.spawn(
        WORLD,
        Box::pin(async move {
            script.await;
            finished_tx.send(()).unwrap();
        }),
    );
    let has_ended = world.sim.run(world.sim.now() + Duration::from_secs(1_500), || finished.try_recv().is_ok());
    cluster.require(has_ended, Rule::RecoveryEnds);
    let trace = format!("{:?}", world.observations().events);
    (cluster.broken_rules.lock().unwrap().clone(), trace)
}

#[test]
fn random_faults_violate_no_guarantee() {
    for seed in crate::sim::seeds(sized(DEFAULT_SEED_COUNT, 150)) {
        let plan = Plan::new(seed, None);
        assert_eq!(simulate(plan).0, BTreeSet::new(), "replay with BELFRY_SIM_SEED={seed}: {plan:?}");
    }
}

/// In these seeds, the only node crashes while a replayed erasure waits for a delivery in flight.
#[test]
fn a_restart_does_not_forget_an_unfinished_erasure() {
    for seed in [17, 37] {
        assert_eq!(simulate(Plan::new(seed, None)).0, BTreeSet::new(), "seed {seed}");
    }
}

#[test]
fn every_injected_bug_is_found() {
    for (bug, rule) in BUGS {
        bug.find_seed(DEFAULT_SEED_COUNT, |seed| simulate(Plan::new(seed, Some(bug))).0.contains(&rule));
    }
}

#[test]
fn the_same_seed_reproduces_the_same_run() {
    let plan = Plan { has_random_faults: true, ..Plan::new(0, None) };
    assert!(simulate(plan) == simulate(plan));
}
