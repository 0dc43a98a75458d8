//! The live store, with its runs, is lost and restored from a backup. A seed always gives the same events, so the backup
//! is a second simulation that stops earlier.

use std::sync::Arc;
use std::time::Duration;

use belfry_core::ports::holds::HoldStore as _;
use belfry_domain::workflow::{RunEnd, RunError};
use belfry_test_support::rng::SplitMix64;
use belfry_test_support::size::sized;
use futures::future::join_all;

use super::{COMMENTS, CUSTOMERS, DEFAULT_SEED_COUNT, PAYMENT_TIMEOUT, Script, define_invoice, trigger_id};
use crate::sim::bugs::Bug;
use crate::sim::scenario::SimRun;
use crate::sim::workflows::cluster::{WorkflowCluster, expect_ready};
use crate::sim::workflows::oracle::{Oracle, Rule};
use crate::sim::workflows::plan::WorkflowPlan;
use crate::sim::workflows::{InjectedBug, assert_no_violations};

const BUGS: [InjectedBug; 2] = [
    InjectedBug { bug: Bug::NoHoldAfterRestore, rule: Rule::Delivery },
    InjectedBug { bug: Bug::RestoredWaitGoesOn, rule: Rule::WaitIsAccurate },
];

/// Plays the seed's events for this long, and then stops every node and caller.
fn play_for(seed: u64, duration: Duration) -> (SimRun, Arc<WorkflowCluster>) {
    let mut plan = WorkflowPlan { two_stores: None, ..super::random_plan(seed, None) };
    // Nothing would restart a crashed node.
    plan.run.crash_polls.clear();
    plan.run.provider_latency = Duration::from_millis(500);
    let (run, cluster) = WorkflowCluster::prepare(plan);
    define_invoice(&cluster);
    let script = Script { run: run.clone_handle(), cluster: cluster.clone() };
    cluster.start_caller(Some(Duration::ZERO), async move {
        join_all(script.indexes(|_| true).into_iter().map(|index| script.trigger_and_act(index))).await;
    });
    run_nodes_for(&run, duration);
    (run, cluster)
}

fn run_nodes_for(run: &SimRun, duration: Duration) {
    run.start_all_nodes();
    run.world.sim.run(run.world.sim.now() + duration, || false);
}

fn read<'a>(run: &SimRun, cluster: &'a WorkflowCluster) -> Oracle<'a> {
    Oracle::read(run, cluster, CUSTOMERS.into_iter().chain(COMMENTS).map(trigger_id))
}

/// Does what `belfry serve --after-restore` does, and runs until every wait and batch would have ended.
fn restore(run: &SimRun, cluster: &WorkflowCluster, bug: Option<Bug>) {
    if bug != Some(Bug::NoHoldAfterRestore) {
        expect_ready(run.store.place_hold(run.world.now()));
    }
    if bug != Some(Bug::RestoredWaitGoesOn) {
        expect_ready(cluster.reader.worker.hold_restored_runs(&*run.store));
    }
    run.world.observations().faults_enabled = false;
    run_nodes_for(run, 3 * PAYMENT_TIMEOUT);
}

fn simulate<T>(seed: u64, bug: Option<Bug>, inspect: impl FnOnce(&Oracle<'_>) -> T) -> T {
    let mut rng = SplitMix64(seed ^ 0xbac6);
    let backup_after = Duration::from_millis(rng.below(6_000));
    let lost_after = backup_after + Duration::from_millis(rng.below(15_000));
    let (lost_run, lost_cluster) = play_for(seed, lost_after);
    let lost = read(&lost_run, &lost_cluster);
    let lost_copies = lost_run.world.observations().received_messages.clone();

    let (run, cluster) = play_for(seed, backup_after);
    let earlier_copy_count = run.world.observations().received_messages.len();
    run.world.step_wall_clock(lost_run.world.now().0 - run.world.now().0 + 1);
    let restored_at = run.world.now();
    restore(&run, &cluster, bug);

    let mut oracle = read(&run, &cluster);
    let later_copies = run.world.observations().received_messages.split_off(earlier_copy_count);
    for copy in later_copies {
        let is_repeat = lost_copies.iter().any(|lost| lost.delivery == copy.delivery);
        oracle.require(!is_repeat || copy.recorded_unknown_count > 0, Rule::Delivery, || format!("{copy:?}"));
    }
    let is_new = |id| run.read_record(id).is_some_and(|record| record.notification.created_at >= restored_at);
    for message in std::mem::take(&mut oracle.messages).iter().filter(|message| is_new(message.id)) {
        let is_repeat =
            message.titles.iter().any(|title| !lost.messages_of(&message.recipient, title, &message.step).is_empty());
        oracle.require(!is_repeat, Rule::AtMostOnce, || format!("{message:?}"));
        let has_paid = !lost.messages_of(&message.recipient, &message.recipient, "thanks").is_empty();
        oracle.require(message.step != "overdue" || !has_paid, Rule::WaitIsAccurate, || format!("{message:?}"));
    }
    let open_run = oracle.runs.values().find(|run| run.ended_at.is_none()).cloned();
    oracle.require(open_run.is_none(), Rule::EveryRunEnds, || format!("{open_run:?}"));
    inspect(&oracle)
}

#[test]
fn a_restored_backup_sends_no_wrong_or_repeated_message() {
    let mut has_held_run = false;
    for seed in crate::sim::seeds(sized(DEFAULT_SEED_COUNT, 200)) {
        simulate(seed, None, |oracle| {
            assert_no_violations(oracle, &format!("replay with BELFRY_SIM_SEED={seed}"));
            has_held_run |= oracle.runs.values().any(|run| run.state.end() == Some(RunEnd::Failed(RunError::Restored)));
        });
    }
    if crate::sim::uses_default_seeds() {
        assert!(has_held_run);
    }
}

#[test]
fn every_injected_bug_is_found() {
    for InjectedBug { bug, rule } in BUGS {
        let is_found = |oracle: &Oracle<'_>| oracle.violations.iter().any(|(violated, _)| *violated == rule);
        bug.find_seed(DEFAULT_SEED_COUNT, |seed| simulate(seed, Some(bug), is_found));
    }
}
