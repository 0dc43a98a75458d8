//! The network splits, and two primaries diverge. Node 1 goes on using the old primary, and node 2 uses the replica that
//! is promoted. Runs are in a third store, which both can reach. After the split, node 1 replays its writes on the new
//! primary, and restarts there.

mod primaries;
mod site;

use std::time::Duration;

use belfry_domain::ChannelKind;
use belfry_domain::timeline::TimelineEvent;
use belfry_test_support::size::sized;
use futures::FutureExt as _;

pub use self::primaries::OldPrimary;
use self::site::Site;
use super::accept_path::Intent;
use super::bugs::Bug;
use super::executor::{SplitMix64, WORLD};
use super::scenario::{RunPlan, SimRun, classes};
use super::{invariants, seeds, timing_regressions};

/// Seeds at the default size. They must find every injected bug.
const DEFAULT_SEED_COUNT: u64 = 12;
const TRIGGER_KEY_PREFIX: &str = "trigger-";
/// Requests are made for this long, which covers most of the longest split.
const TRAFFIC_MS: u64 = 18_000;

struct Plan {
    run: RunPlan,
    /// With `ack`, the old primary acknowledges writes throughout. With `replicas:1`, it executes them and then fails.
    is_ack: bool,
    split_at: Duration,
    failover_after: Duration,
    /// Counted from the failover.
    heal_after: Duration,
    /// Added to the split and to the workflow's delay, so that a step comes after its wait for a missing profile.
    extension: Duration,
}

impl Plan {
    fn new(seed: u64, bug: Option<Bug>) -> Self {
        let mut rng = SplitMix64(seed ^ 0x5b11);
        let is_ack = seed % 3 == 2;
        let intent = |index| Intent {
            tenant: "acme",
            key: if !is_ack && rng.chance(30) {
                format!("{TRIGGER_KEY_PREFIX}{index}")
            } else {
                format!("intent-{index}")
            },
            class: if rng.chance(70) { "marketing" } else { "receipt" },
            channel: ChannelKind::Email,
            request_at: Duration::from_millis(rng.below(TRAFFIC_MS)),
            send_after: Duration::from_secs(if rng.chance(40) { rng.below(8) } else { 0 }),
            duplicate_count: 0,
            should_cancel: false,
        };
        let intents = (0..40).map(intent).collect();
        let run = RunPlan {
            bug,
            inject_faults: !is_ack && rng.chance(40),
            provider_latency: Duration::from_millis(rng.below(400)),
            ..timing_regressions::plan(seed, 2, intents)
        };
        let mut time_between = |min_ms: u64, max_ms: u64| Duration::from_millis(min_ms + rng.below(max_ms - min_ms));
        Self {
            run,
            is_ack,
            split_at: time_between(1_000, 5_000),
            failover_after: time_between(1_000, 5_000),
            heal_after: time_between(3_000, 15_000),
            extension: Duration::from_secs(if seed % 3 == 1 { 60 } else { 0 }),
        }
    }
}

/// With `ack`, both primaries may send a message. Its record must then show each call, and must prevent another.
fn ack_violations(run: &SimRun, site: &Site) -> Vec<String> {
    let healed_at = site.healed_at();
    let ids = run.world.observations().acknowledged_ids.clone();
    let received = run.world.observations().received_messages.clone();
    let mut violations = Vec::new();
    for delivery in ids.into_values().filter_map(|id| run.read_record(id)).flat_map(|record| record.deliveries) {
        let copies = Vec::from_iter(received.iter().filter(|message| message.delivery == delivery.id));
        // Node 1 stops when the split ends, so its last calls have no outcome.
        let settled_count = copies.iter().filter(|copy| healed_at.since(copy.at) > Duration::from_secs(2)).count();
        let entries = delivery.timeline.entries.iter();
        if entries.filter(|entry| matches!(entry.event, TimelineEvent::Attempt { .. })).count() < settled_count {
            violations.push(format!("{} was received {settled_count} times: {:?}", delivery.id, delivery.timeline));
        }
        let is_late = |at: belfry_domain::UnixMs| at.since(healed_at) > Duration::from_secs(1);
        if classes()[&delivery.class].is_at_most_once() && copies.iter().skip(1).any(|copy| is_late(copy.at)) {
            violations.push(format!("{} was sent again after the split", delivery.id));
        }
        if !copies.is_empty() && !delivery.may_have_arrived() {
            violations.push(format!("{} is recorded as never sent, but was received", delivery.id));
        }
    }
    violations
}

/// Runs one seed, and returns the guarantees that it violated.
fn run_seed(seed: u64, bug: Option<Bug>) -> Vec<String> {
    let plan = Plan::new(seed, bug);
    let site = Site::new(&plan);
    let run = site.new_side();
    let sim = &run.world.sim;
    let (finished_tx, mut finished) = tokio::sync::oneshot::channel();
    let is_ack = plan.is_ack;
    let story = site.clone().play(plan);
    sim.spawn(WORLD, Box::pin(story.map(|()| finished_tx.send(()).unwrap())));
    let has_finished = sim.run(sim.now() + Duration::from_secs(300), || finished.try_recv().is_ok());
    if is_ack && has_finished {
        return ack_violations(run, &site);
    }
    invariants::violations(run, &run.plan.intents, has_finished)
}

#[test]
fn random_splits_violate_no_guarantee() {
    let mut failures = Vec::new();
    for seed in seeds(sized(DEFAULT_SEED_COUNT, 200)) {
        failures.extend(run_seed(seed, None).into_iter().map(|violation| format!("seed {seed}: {violation}")));
    }
    assert!(failures.is_empty(), "replay with BELFRY_SIM_SEED: {failures:#?}");
}

#[test]
fn every_injected_bug_is_found() {
    for bug in [Bug::ReplayComparesRevisions, Bug::ProfileNotConfirmed] {
        bug.find_seed(DEFAULT_SEED_COUNT, |seed| !run_seed(seed, Some(bug)).is_empty());
    }
}
