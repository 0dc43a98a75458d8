//! Deterministic simulation: the real engine over the real store core, on one thread, with virtual time and a seeded
//! random number generator. Nodes crash at any poll (one step of an async task), replies get lost, workers stall past
//! their leases, clocks jump and callers send duplicates. A failure prints its seed, which can be replayed:
//!
//! `BELFRY_SIM_SEED=<seed> cargo test -p belfry --test it sim::random -- --nocapture`

mod accept_path;
mod account_errors;
mod bugs;
mod cap_limits;
mod claim_at_accept;
mod classes;
mod digests;
mod executor;
mod failover_and_escalation;
mod fan_out;
mod fan_out_pacing;
mod faulty_store;
mod faulty_workflow_store;
mod guarantees;
mod history;
mod invariants;
mod misses;
mod outages;
mod pages;
mod pauses;
mod provider;
mod quiet_hours;
mod rate_limits;
mod render;
mod scenario;
mod schedules;
mod scripted;
mod split;
mod timing_regressions;
mod workflows;
mod world;

use std::collections::BTreeMap;
use std::time::Duration;

use belfry_domain::ChannelKind;
use belfry_test_support::size::sized;

use accept_path::Intent;
use bugs::Bug;
use executor::SplitMix64;
use scenario::{RunPlan, SimRun};

/// Seeds at the default size. They must find every injected bug.
const DEFAULT_SEED_COUNT: u64 = 50;

fn env_number(name: &str) -> Option<u64> {
    std::env::var(name).ok()?.parse().ok()
}

/// Returns `BELFRY_SIM_SEEDS` seeds from `BELFRY_SIM_SEED` on. Without a count, a given seed runs alone.
fn seeds(default_count: u64) -> std::ops::Range<u64> {
    let first = env_number("BELFRY_SIM_SEED");
    let count = env_number("BELFRY_SIM_SEEDS").unwrap_or(if first.is_some() { 1 } else { default_count });
    assert!(count > 0, "BELFRY_SIM_SEEDS must be at least 1");
    let first = first.unwrap_or(0);
    first..first + count
}

/// Whether [`seeds`] returns a test's own seeds. Only those are known to reach each rare case that the test expects.
fn uses_default_seeds() -> bool {
    env_number("BELFRY_SIM_SEED").is_none() && env_number("BELFRY_SIM_SEEDS").is_none()
}

/// Generates the plan for a seed: which requests are made and when each node crashes.
fn random_plan(seed: u64, bug: Option<Bug>) -> RunPlan {
    let mut rng = SplitMix64(seed ^ 0x5eed);
    let node_count = 1 + usize::try_from(rng.below(3)).unwrap();
    let intents = (0..6 + rng.below(8))
        .map(|intent_index| Intent {
            tenant: "acme",
            key: format!("intent-{intent_index}"),
            class: ["code", "receipt", "marketing"][usize::try_from(rng.below(3)).unwrap()],
            channel: if rng.chance(75) { ChannelKind::Email } else { ChannelKind::Sms },
            request_at: Duration::from_millis(rng.below(10_000)),
            send_after: Duration::ZERO,
            duplicate_count: rng.below(3),
            should_cancel: rng.chance(15),
        })
        .collect();
    let mut crashes = BTreeMap::new();
    for node in 1..=node_count {
        crashes.insert(node, (0..rng.below(4)).map(|_| 1 + rng.below(900)).collect());
    }
    RunPlan {
        seed,
        node_count,
        intents,
        inject_faults: true,
        bug,
        crash_polls: crashes,
        inject_clock_jumps: rng.chance(20),
        provider_latency: Duration::ZERO,
        pace: None,
        caps: BTreeMap::new(),
    }
}

/// Runs one seed and returns the guarantees that it violated.
fn run_seed(seed: u64, bug: Option<Bug>) -> Vec<String> {
    let plan = random_plan(seed, bug);
    let intents = plan.intents.clone();
    let run = SimRun::new(plan);
    let finished = run.run_to_completion();
    [invariants::violations(&run, &intents, finished), misses::violations(&run)].concat()
}

/// Returns the polls before which a sweep crashes a node: all at full size, and every third by default.
fn crash_polls(poll_count: u64) -> impl Iterator<Item = u64> {
    (1..=poll_count).step_by(sized(3, 1))
}

#[test]
fn random_faults_violate_no_guarantee() {
    for seed in seeds(sized(DEFAULT_SEED_COUNT, 750)) {
        assert_eq!(run_seed(seed, None), Vec::<String>::new(), "replay with BELFRY_SIM_SEED={seed}");
    }
}

#[test]
fn every_injected_bug_is_found() {
    for bug in bugs::CORE_BUGS {
        bug.find_seed(DEFAULT_SEED_COUNT, |seed| !run_seed(seed, Some(bug)).is_empty());
    }
}

#[test]
fn the_same_seed_reproduces_the_same_run() {
    for seed in 0..sized(3, 10) {
        let run_and_capture_trace = || {
            let run = SimRun::new(random_plan(seed, None));
            run.run_to_completion();
            let observed = run.world.observations();
            (format!("{:?}", observed.events), observed.call_count, run.world.sim.now())
        };
        assert_eq!(run_and_capture_trace(), run_and_capture_trace(), "seed {seed}");
    }
}
