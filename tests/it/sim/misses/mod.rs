//! Sent or reported: some time after its expiry, every accepted required message is reached, not wanted, unknown or
//! reported as missed, and every report is true. Other simulations check this too. The one here adds obstacles that
//! last until messages expire.

pub mod faulty_reports;
pub mod ledger;
pub mod obstacles;
pub mod oracle;
pub mod recording;

use std::collections::BTreeSet;
use std::time::Duration;

use belfry_core::ports::holds::HoldStore as _;
use belfry_domain::ChannelKind;
use belfry_test_support::size::sized;

use self::oracle::{Fate, Rule};
use super::accept_path::{Intent, RECIPIENT_KEY_PREFIX};
use super::bugs::Bug;
use super::scenario::{RunPlan, SimRun};
use super::workflows::cluster::expect_ready;
use super::{invariants, random_plan, seeds, uses_default_seeds};

/// Seeds at the default size. They must find every injected bug.
const DEFAULT_SEED_COUNT: u64 = 30;

const BUGS: [(Bug, Rule); 4] = [
    (Bug::HeldNeverExpires, Rule::MissIsReported),
    (Bug::ExpiredNotReported, Rule::MissIsReported),
    (Bug::ParkedNotReported, Rule::MissIsReported),
    (Bug::BlockIgnoredAtExpiry, Rule::ReportIsTrue),
];

/// Describes every missing or false report of a run whose notifications have one delivery each.
pub fn violations(run: &SimRun) -> Vec<String> {
    oracle::check_acknowledged(run).into_iter().map(|(rule, details)| format!("{rule:?}: {details}")).collect()
}

fn prepare(seed: u64, bug: Option<Bug>) -> SimRun {
    let mut plan = random_plan(seed, bug);
    for (index, intent) in plan.intents.iter_mut().enumerate() {
        intent.key = format!("{RECIPIENT_KEY_PREFIX}{index}");
    }
    let mut run = SimRun::new(plan);
    obstacles::add_obstacle(&mut run);
    obstacles::block_or_opt_out(&run, run.plan.intents.iter().map(|intent| intent.key.clone()));
    run
}

#[test]
fn random_faults_hide_no_miss_and_cause_no_false_report() {
    let mut fates = BTreeSet::new();
    for seed in seeds(sized(DEFAULT_SEED_COUNT, 300)) {
        let run = prepare(seed, None);
        let finished = run.run_to_completion();
        let violations = [violations(&run), invariants::violations(&run, &run.plan.intents, finished)].concat();
        assert_eq!(violations, Vec::<String>::new(), "replay with BELFRY_SIM_SEED={seed}");
        let ids = run.world.observations().acknowledged_ids.clone();
        fates.extend(ids.into_values().map(|id| oracle::fate(&run.world, &run.read_record(id).unwrap())));
    }
    if uses_default_seeds() {
        assert!(fates.is_superset(&[Fate::Reached, Fate::NotWanted, Fate::Missed].into()), "{fates:?}");
    }
}

#[test]
fn every_injected_bug_is_found() {
    for (bug, rule) in BUGS {
        bug.find_seed(DEFAULT_SEED_COUNT, |seed| {
            let run = prepare(seed, Some(bug));
            run.run_to_completion();
            oracle::check_acknowledged(&run).iter().any(|(violated, _)| *violated == rule)
        });
    }
}

#[test]
fn a_message_that_a_restore_holds_does_not_expire() {
    let template = random_plan(0, None).intents.remove(0);
    let intent = |key: &str, request_at| Intent {
        key: key.into(),
        class: "receipt",
        channel: ChannelKind::Email,
        request_at: Duration::from_secs(request_at),
        should_cancel: false,
        ..template.clone()
    };
    let mut run = SimRun::new(RunPlan {
        intents: vec![intent("restored", 5), intent("new", 10)],
        inject_faults: false,
        inject_clock_jumps: false,
        crash_polls: [].into(),
        ..random_plan(0, None)
    });
    // With this seed, the channel is paused within four seconds, and for good.
    obstacles::add_obstacle(&mut run);
    expect_ready(run.store.place_hold(run.world.now().plus(Duration::from_secs(8))));
    assert!(!run.run_to_completion());
    let ids = run.world.observations().acknowledged_ids.clone();
    let states = Vec::from_iter(ids.values().map(|id| run.read_record(*id).unwrap().state().to_string()));
    assert_eq!(BTreeSet::from_iter(states), ["expired".into(), "queued".into()].into());
    assert_eq!(oracle::reports(&run.world).len(), 1);
}
