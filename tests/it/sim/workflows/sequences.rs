//! Triggers and cancellations of one invoice arrive in a random order, with repeats. Every run waits for an event that
//! comes last, so the sequences alone say which run may send: the highest trigger's, unless a cancellation covers it.

use std::sync::Arc;
use std::time::Duration;

use belfry_domain::workflow::TriggerId;
use belfry_domain::{Key, KeyKind, derive_key};
use belfry_test_support::size::sized;
use belfry_workflows::definitions::parse_workflow;
use belfry_workflows::triggers::{CancelRequest, cancel_key_source};
use futures::future::join_all;
use serde_json::json;

use super::cluster::{NodeServices, WorkflowCluster, expect_ready};
use super::faults::Interruption;
use super::oracle::{Oracle, Rule};
use super::plan::{PlannedTrigger, WorkflowPlan};
use super::reminders::send_event;
use super::two_stores::TwoStorePlan;
use super::{InjectedBug, assert_no_violations};
use crate::sim::bugs::Bug;
use crate::sim::executor::SplitMix64;
use crate::sim::scenario::{SimRun, owner};

const DEFAULT_SEED_COUNT: u64 = 16;
/// The cancel key of [`PlannedTrigger::new`].
const CANCEL_KEY: &str = "document-0";

const BUGS: [InjectedBug; 2] = [
    InjectedBug { bug: Bug::SequenceNotStored, rule: Rule::CancellationIsEnforced },
    InjectedBug { bug: Bug::SequenceWrittenWithoutVersionCheck, rule: Rule::CancellationIsEnforced },
];

/// Returns the key of the record with the highest sequence, whose writes the injected bugs change.
pub fn sequence_record_key() -> Key {
    derive_key(KeyKind::Document, &[b"highest sequence", cancel_key_source(&owner(), "comment", CANCEL_KEY).as_bytes()])
}

#[derive(Clone, Copy, Debug)]
struct Cancellation {
    sequence: i64,
    at: Duration,
}

#[derive(Clone)]
struct Plan {
    workflows: WorkflowPlan,
    cancellations: Vec<Cancellation>,
}

fn trigger(sequence: i64, times_ms: &[u64]) -> PlannedTrigger {
    PlannedTrigger {
        replaces: true,
        sequence: Some(sequence),
        request_times: times_ms.iter().copied().map(Duration::from_millis).collect(),
        ..PlannedTrigger::new(&format!("version-{sequence}"), Duration::ZERO)
    }
}

fn cancellation(sequence: i64, at_ms: u64) -> Cancellation {
    Cancellation { sequence, at: Duration::from_millis(at_ms) }
}

fn random_plan(seed: u64, bug: Option<Bug>) -> Plan {
    let mut rng = SplitMix64(seed ^ 0x5e9);
    // Few different times, so that requests often coincide.
    let mut time = || 100 + 700 * rng.below(4);
    let mut triggers = Vec::from([2, 4, 6].map(|sequence| trigger(sequence, &[time(), time() + 1_000])));
    let highest_cancellation = if seed.is_multiple_of(3) { 6 } else { 5 };
    let mut cancellations = Vec::from([2, highest_cancellation, 2].map(|sequence| cancellation(sequence, time())));
    if seed.is_multiple_of(2) {
        // Cancellations race for the record, and only the highest stops the trigger that follows.
        triggers = vec![trigger(6, &[4_000])];
        cancellations = [1, 2, 6, 3, 4].map(|sequence| cancellation(sequence, 100)).into();
    }
    let outage =
        TwoStorePlan { record_outage: Duration::from_secs(1)..Duration::from_secs(4), ..TwoStorePlan::default() };
    let workflows = WorkflowPlan {
        triggers,
        cancels: Vec::new(),
        redefine_at: None,
        two_stores: (seed % 4 == 3 && bug.is_none()).then_some(outage),
        ..WorkflowPlan::random(seed, bug)
    };
    Plan { workflows, cancellations }
}

async fn send_cancellation(run: &SimRun, cluster: &WorkflowCluster, Cancellation { sequence, at }: Cancellation) {
    run.world.sim.sleep(at).await;
    let send = |_, services: NodeServices| async move {
        let request = CancelRequest { cancel_key: CANCEL_KEY.into(), recipients: None, sequence: Some(sequence) };
        services.main.cancellations.cancel(&owner(), "comment", &request).await.ok()
    };
    cluster.retry_on_random_nodes(send).await;
}

async fn cancel_and_release(run: SimRun, cluster: Arc<WorkflowCluster>, cancellations: Vec<Cancellation>) {
    let requests = Vec::from_iter(cancellations.into_iter().map(|planned| send_cancellation(&run, &cluster, planned)));
    join_all(requests).await;
    while cluster.caller_log().triggers.len() < cluster.plan.triggers.len() {
        run.world.sim.sleep(Duration::from_millis(250)).await;
    }
    send_event(&cluster, "ready", "ann").await;
}

/// Runs and checks a plan. `inspect` also gets the number of points at which it can be interrupted.
fn simulate<T>(Plan { workflows, cancellations }: Plan, inspect: impl FnOnce(&Oracle<'_>, usize) -> T) -> T {
    let (run, cluster) = WorkflowCluster::prepare(workflows);
    let steps = json!([
        {"name": "ready", "wait_for": {"event": "ready", "timeout": "1d"}},
        {"name": "remind", "send": {"channels": ["email"], "template": "remind_v1"}},
    ]);
    let workflow = parse_workflow("comment", &json!({"class": cluster.plan.class, "steps": steps})).unwrap();
    expect_ready(cluster.reader.definitions.save(&owner(), workflow, "key_1"));
    let cancelled_through = cancellations.iter().map(|cancellation| cancellation.sequence).max();
    cluster.start_caller(Some(Duration::ZERO), cancel_and_release(run.clone_handle(), cluster.clone(), cancellations));
    run.run_to_completion();

    let triggers = &cluster.plan.triggers;
    let ids = triggers.iter().map(|trigger| TriggerId::from_idempotency_key("acme", "live", "main", &trigger.key));
    let mut oracle = Oracle::read(&run, &cluster, ids);
    let highest = triggers.iter().max_by_key(|trigger| trigger.sequence);
    let expected = Vec::from_iter(
        highest.filter(|trigger| trigger.sequence > cancelled_through).map(|trigger| trigger.key.clone()),
    );
    let sent = Vec::from_iter(oracle.messages.iter().map(|message| message.titles[0].clone()));
    oracle.require(sent == expected, Rule::CancellationIsEnforced, || format!("sent {sent:?}, not {expected:?}"));
    let have_ended = oracle.runs.values().all(|run| run.ended_at.is_some());
    oracle.require(have_ended, Rule::EveryRunEnds, || "a run is still open".to_owned());
    for (key, answers) in &cluster.caller_log().triggers {
        let is_stable = answers.iter().all(|(receipt, _)| *receipt == answers[0].0);
        oracle.require(is_stable, Rule::OneTrigger, || format!("{key}: {answers:?}"));
        let is_accurate = !(answers[0].0.is_superseded && sent.contains(key));
        oracle.require(is_accurate, Rule::ReasonIsAccurate, || format!("{key} was superseded, and sent"));
    }
    inspect(&oracle, cluster.faults.points().len())
}

#[test]
fn any_order_leaves_the_same_runs_under_random_faults() {
    for seed in crate::sim::seeds(sized(DEFAULT_SEED_COUNT, 120)) {
        let context = format!("replay with BELFRY_SIM_SEED={seed}");
        simulate(random_plan(seed, None), |oracle, _| assert_no_violations(oracle, &context));
    }
}

#[test]
fn any_order_leaves_the_same_runs_after_a_crash_at_any_store_call() {
    let triggers = vec![trigger(1, &[100]), trigger(2, &[1_500]), trigger(4, &[2_000]), trigger(3, &[2_500])];
    let plan = Plan { workflows: WorkflowPlan::new(0, 1, triggers), cancellations: vec![cancellation(2, 1_000)] };
    for point in (1..=simulate(plan.clone(), |_, point_count| point_count)).step_by(sized(11, 1)) {
        let mut plan = plan.clone();
        plan.workflows.interruption = Some((point, Interruption::Crash));
        simulate(plan, |oracle, _| assert_no_violations(oracle, &format!("a crash at point {point}")));
    }
}

#[test]
fn every_injected_bug_is_found() {
    for InjectedBug { bug, rule } in BUGS {
        bug.find_seed(DEFAULT_SEED_COUNT, |seed| {
            simulate(random_plan(seed, Some(bug)), |oracle, _| {
                oracle.violations.iter().any(|(found, _)| *found == rule)
            })
        });
    }
}
