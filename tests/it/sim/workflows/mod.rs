//! Workflows under crashes, lost replies, stalled workers, duplicate triggers, cancellations and changed definitions.
//! Each `send` step of a run has one notification or a recorded reason for none, and each item is in exactly one batch
//! or was dropped for a recorded reason.
//!
//! `BELFRY_SIM_SEED=<seed> cargo test -p belfry --test it sim::workflows::random -- --nocapture` replays a failure.

pub mod cluster;
pub mod crash_table;
mod early_start;
pub mod faults;
mod lost_writes;
pub mod misses;
mod oracle;
mod plan;
mod rebatching;
mod reminders;
pub mod sequences;
pub mod two_stores;
mod waits;
mod went_back;

use std::collections::BTreeSet;
use std::time::Duration;

use belfry_domain::workflow::RunEnd;
use belfry_domain::{Outcome, Reason, ReasonCode};
use belfry_test_support::size::sized;
use cluster::WorkflowCluster;
use faults::{Interruption, Point};
use oracle::{Oracle, Rule};
use plan::{DONE_RECIPIENT, MAX_BATCH_ITEMS, PlannedCancel, PlannedTrigger, WorkflowKind, WorkflowPlan};

use super::bugs::Bug;

const DEFAULT_SEED_COUNT: u64 = 30;
const TRIGGER_TIME: Duration = Duration::from_millis(100);

/// A bug, and the rule by which the simulation must find it.
struct InjectedBug {
    bug: Bug,
    rule: Rule,
}

const BUGS: [InjectedBug; 10] = [
    InjectedBug { bug: Bug::KeyPerNode, rule: Rule::OneTrigger },
    InjectedBug { bug: Bug::FanOutAdvancedFirst, rule: Rule::OneRunPerRecipient },
    InjectedBug { bug: Bug::StepIdPerAttempt, rule: Rule::AtMostOnce },
    InjectedBug { bug: Bug::AckBeforeCommit, rule: Rule::StepRecordIsAccurate },
    InjectedBug { bug: Bug::RunDequeuedWithoutLease, rule: Rule::EveryRunEnds },
    InjectedBug { bug: Bug::BatchWrittenWithoutVersionCheck, rule: Rule::EveryRunEnds },
    InjectedBug { bug: Bug::SplitTransaction, rule: Rule::OneBatch },
    InjectedBug { bug: Bug::CancellationNotStored, rule: Rule::CancellationIsEnforced },
    InjectedBug { bug: Bug::ReservationPerAttempt, rule: Rule::ReasonIsAccurate },
    InjectedBug { bug: Bug::FailoverUnnoticed, rule: Rule::StepRecordIsAccurate },
];

/// Runs a plan, and passes the checked result to `inspect`.
fn simulate<T>(plan: WorkflowPlan, inspect: impl FnOnce(&Oracle<'_>) -> T) -> T {
    let (run, cluster) = WorkflowCluster::prepare(plan);
    run.run_to_completion();
    inspect(&Oracle::check(&run, &cluster))
}

#[track_caller]
fn assert_no_violations(oracle: &Oracle<'_>, context: &str) {
    assert!(oracle.violations.is_empty(), "{context}: {:#?}", oracle.violations);
}

/// Returns the interruption points that an uninterrupted run of the plan reaches.
fn list_interruption_points(plan: WorkflowPlan) -> Vec<Point> {
    let (run, cluster) = WorkflowCluster::prepare(WorkflowPlan { cancels: Vec::new(), ..plan });
    run.run_to_completion();
    assert_no_violations(&Oracle::check(&run, &cluster), "without an interruption");
    cluster.faults.points()
}

/// Runs the plan once for each store call, with the interruption before that call. If the interruption is an error,
/// also runs it with the error after each call. A large audience repeats the same calls for each page, so the default
/// size takes every third of those.
fn interrupt_at_each_store_call(plan: &WorkflowPlan, interruption: Interruption, mut inspect: impl FnMut(&Oracle<'_>)) {
    let is_chosen = |point: &Point| *point == Point::BeforeCall || interruption == Interruption::Error;
    let is_large = plan.triggers.iter().any(|trigger| trigger.topics.contains(&plan::LARGE_TOPIC));
    let mut points = (1..).zip(list_interruption_points(plan.clone())).filter(|(_, point)| is_chosen(point)).peekable();
    assert!(points.peek().is_some(), "the plan makes no store call");
    for (point, _) in points.step_by(if is_large { sized(3, 1) } else { 1 }) {
        simulate(WorkflowPlan { interruption: Some((point, interruption)), ..plan.clone() }, |oracle| {
            assert_no_violations(oracle, &format!("{interruption:?} at point {point}"));
            inspect(oracle);
        });
    }
}

#[test]
fn random_faults_violate_no_workflow_guarantee() {
    let (mut end_states, mut has_full_batch) = (BTreeSet::new(), false);
    for seed in super::seeds(sized(DEFAULT_SEED_COUNT, 60)) {
        let (run, cluster) = WorkflowCluster::prepare(WorkflowPlan::random(seed, None));
        run.run_to_completion();
        let oracle = Oracle::check(&run, &cluster);
        let context = format!("replay with BELFRY_SIM_SEED={seed}");
        assert_no_violations(&oracle, &context);
        assert_eq!(misses::violations(&run, &cluster), [], "{context}");
        end_states.extend(oracle.runs.values().map(|run| run.state_name));
        has_full_batch |= oracle.runs.values().any(|run| run.items.len() == MAX_BATCH_ITEMS);
    }
    if super::uses_default_seeds() {
        assert_eq!(end_states, ["cancelled", "completed", "dropped", "merged", "stopped", "throttled"].into());
        assert!(has_full_batch);
    }
}

#[test]
fn a_step_whose_last_resend_is_held_is_sent_after_half_of_its_expiry() {
    let mut plan = WorkflowPlan::new(0, 1, vec![PlannedTrigger::new("comment", TRIGGER_TIME)]);
    plan.class = "receipt";
    plan.run.inject_faults = true;
    let (mut run, cluster) = WorkflowCluster::prepare(plan);
    // The second resend is the first that can be held.
    run.classes.get_mut("receipt").unwrap().resend_limit = 2;
    run.world.observations().account_error =
        Some(Outcome::Unknown { retry_after: None, reason: Reason::new(ReasonCode::TimedOutAfter) });
    run.run_to_completion();
    assert_no_violations(&Oracle::check(&run, &cluster), "with a held resend");
    let received = run.world.observations().received_messages.clone();
    assert_eq!(received.len(), 2);
    assert!(received[0].at.since(run.world.started_at) >= run.classes["receipt"].expiry / 2);
}

#[test]
fn slow_concurrent_joins_of_a_batch_violate_no_guarantee() {
    for seed in 0..12 {
        simulate(WorkflowPlan::concurrent_joins(seed, None), |oracle| {
            assert_no_violations(oracle, &format!("seed {seed}"))
        });
    }
}

/// The seed chooses which store call of a fan-out fails. Random faults rarely hit the one that creates the runs.
fn fan_out_with_one_store_error(seed: u64, bug: Option<Bug>) -> WorkflowPlan {
    let trigger = PlannedTrigger { topics: vec!["team"], ..PlannedTrigger::new("comment", TRIGGER_TIME) };
    let mut plan = WorkflowPlan::new(2, 1, vec![trigger]);
    plan.interruption = Some((usize::try_from(seed).unwrap(), Interruption::Error));
    plan.run.bug = bug;
    plan
}

#[test]
fn every_injected_workflow_bug_is_found() {
    for InjectedBug { bug, rule } in BUGS {
        let is_found = |oracle: &Oracle<'_>| oracle.violations.iter().any(|(violated, _)| *violated == rule);
        let build_plan = match bug {
            Bug::BatchWrittenWithoutVersionCheck => WorkflowPlan::concurrent_joins,
            Bug::FanOutAdvancedFirst => fan_out_with_one_store_error,
            Bug::FailoverUnnoticed => lost_writes::random_plan,
            _ => WorkflowPlan::random,
        };
        bug.find_seed(DEFAULT_SEED_COUNT, |seed| simulate(build_plan(seed, Some(bug)), is_found));
    }
}

#[test]
fn the_same_seed_reproduces_the_same_workflow_run() {
    for seed in 0..3 {
        let trace =
            || simulate(WorkflowPlan::random(seed, None), |oracle| format!("{:?}", (&oracle.runs, &oracle.messages)));
        assert_eq!(trace(), trace(), "seed {seed}");
    }
}

#[test]
fn slow_a_worker_killed_at_any_store_call_strands_no_run_and_repeats_no_send() {
    let reminder = PlannedTrigger { kind: WorkflowKind::Reminder, ..PlannedTrigger::large("reminder", TRIGGER_TIME) };
    let mut run_count = 0;
    interrupt_at_each_store_call(&WorkflowPlan::new(1, 1, vec![reminder]), Interruption::Crash, |oracle| {
        assert!(oracle.runs.values().all(|run| run.state.end() == Some(RunEnd::Completed)));
        run_count += oracle.runs.len();
    });
    assert!(run_count > 0);
}

#[test]
fn slow_a_lost_write_or_reply_at_any_step_leaves_no_delayed_run_waiting() {
    let plan = WorkflowPlan::new(2, 1, vec![PlannedTrigger::new("comment", TRIGGER_TIME)]);
    interrupt_at_each_store_call(&plan, Interruption::Error, |oracle| assert_eq!(oracle.messages.len(), 2));
}

#[test]
fn slow_a_worker_that_stalls_at_any_store_call_repeats_nothing_that_another_node_did() {
    let plan = WorkflowPlan::new(3, 2, ["a", "b"].map(|key| PlannedTrigger::new(key, TRIGGER_TIME)).into());
    interrupt_at_each_store_call(&plan, Interruption::Stall, |_| {});
}

#[test]
fn a_stalled_worker_sends_nothing_for_a_run_that_another_node_stopped() {
    let reminder = PlannedTrigger {
        kind: WorkflowKind::Reminder,
        recipients: vec![DONE_RECIPIENT],
        ..PlannedTrigger::new("reminder", TRIGGER_TIME)
    };
    let plan = WorkflowPlan { done_at: Some(Duration::from_secs(5)), ..WorkflowPlan::new(4, 2, vec![reminder]) };
    let mut end_states = BTreeSet::new();
    interrupt_at_each_store_call(&plan, Interruption::Stall, |oracle| {
        end_states.extend(oracle.runs.values().map(|run| run.state_name));
    });
    assert_eq!(end_states, ["completed", "stopped"].into());
}

#[test]
fn slow_a_cancellation_at_any_point_of_a_fan_out_covers_the_runs_that_do_not_exist_yet() {
    let trigger = PlannedTrigger::large("comment", TRIGGER_TIME);
    let mut run_counts = BTreeSet::new();
    let cancel = PlannedCancel { kind: WorkflowKind::Comment, document: 0, recipient: None, at: None };
    let plan = WorkflowPlan { cancels: vec![cancel], ..WorkflowPlan::new(5, 2, vec![trigger]) };
    let audience_size = plan.people().len();
    interrupt_at_each_store_call(&plan, Interruption::Stall, |oracle| {
        run_counts.insert(oracle.runs.values().filter(|run| run.items.is_empty()).count());
    });
    assert!(run_counts.range(1..audience_size).count() > 0, "no cancellation came between two pages: {run_counts:?}");
}

#[test]
fn slow_a_run_cancelled_during_a_step_records_what_it_has_sent() {
    let cancel = PlannedCancel { kind: WorkflowKind::Comment, document: 0, recipient: None, at: None };
    let plan =
        WorkflowPlan { cancels: vec![cancel], ..WorkflowPlan::new(7, 2, vec![PlannedTrigger::new("a", TRIGGER_TIME)]) };
    for interruption in [Interruption::Crash, Interruption::Stall] {
        interrupt_at_each_store_call(&plan, interruption, |_| {});
    }
}

#[test]
fn first_items_that_arrive_together_on_several_nodes_open_one_batch() {
    for seed in 0..20 {
        let triggers = ["a", "b", "c"].map(|key| PlannedTrigger::new(key, TRIGGER_TIME));
        simulate(WorkflowPlan::new(seed, 3, triggers.into()), |oracle| {
            assert_no_violations(oracle, &format!("seed {seed}"));
            let digests = oracle.messages.iter().filter(|message| message.step == "digest");
            assert_eq!(digests.map(|digest| digest.titles.len()).collect::<Vec<_>>(), [3], "seed {seed}");
        });
    }
}

#[test]
fn after_a_redefinition_during_an_open_batch_each_item_is_sent_once_with_its_own_version() {
    let triggers =
        [("old", 0), ("new", 6), ("newer", 7)].map(|(key, at)| PlannedTrigger::new(key, Duration::from_secs(at)));
    let plan = WorkflowPlan {
        batch_window: Duration::from_secs(20),
        redefine_at: Some(Duration::from_secs(2)),
        ..WorkflowPlan::new(6, 2, triggers.into())
    };
    simulate(plan, |oracle| {
        assert_no_violations(oracle, "one change");
        assert_eq!(oracle.messages_of("ann", "old", "digest")[0].titles, ["old"]);
        assert_eq!(oracle.messages_of("ann", "new", "digest")[0].titles, ["new", "newer"]);
    });
}
