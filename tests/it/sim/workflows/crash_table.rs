//! Crashes the node before and after each store call of one workflow, and generates the workflow section of
//! `docs/guarantees.md` from the results.

use std::collections::BTreeSet;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use belfry_domain::workflow::{RunId, RunStatus, TriggerId};

use super::cluster::{WorkflowCluster, expect_ready};
use super::faults::Interruption;
use super::oracle::Oracle;
use super::plan::{PlannedTrigger, WorkflowPlan};
use super::{assert_no_violations, list_interruption_points};
use crate::sim::executor::WORLD;
use crate::sim::scenario::{SimRun, owner};

const TRIGGER_KEY: &str = "the-comment";

/// The stages at which the node can die, described by what the store holds.
const STAGES: [&str; 9] = [
    "before the trigger is durably stored",
    "trigger stored, run not yet created",
    "run created, fan-out position not yet stored",
    "before a step's notification is accepted",
    "notification accepted, step not yet recorded",
    "during the delay",
    "while the batch is open",
    "batch closed, before its notification is accepted",
    "batch's notification accepted",
];

/// Returns the index in [`STAGES`] of the stage that the store is in.
fn current_stage(run: &SimRun, cluster: &WorkflowCluster) -> usize {
    let id = TriggerId::from_idempotency_key("acme", "live", "main", TRIGGER_KEY);
    let Some(status) = expect_ready(cluster.reader.triggers.trigger_status(&owner(), id)) else { return 0 };
    let oracle = Oracle::read(run, cluster, [id]);
    let Some(recipient_run) = oracle.runs.get(&RunId::new(id, "ann")) else { return 1 };
    match recipient_run.state.status {
        _ if status.state_name == "fanning_out" => 2,
        RunStatus::Ready | RunStatus::Decided => 3 + oracle.messages_of("ann", TRIGGER_KEY, "first").len(),
        RunStatus::Sleeping { .. } => 5,
        RunStatus::Batched { .. } => 6,
        RunStatus::Ended { .. } => 7 + oracle.messages_of("ann", TRIGGER_KEY, "digest").len(),
    }
}

/// Crashes the node at interruption point `point`. Returns the stage of the crash, and the final numbers of runs, first
/// notifications, batches and batch notifications. Returns `None` if the run finished before that point.
fn crash_at(plan: WorkflowPlan, point: usize) -> Option<(usize, [usize; 4])> {
    let (run, cluster) =
        WorkflowCluster::prepare(WorkflowPlan { interruption: Some((point, Interruption::Crash)), ..plan });
    let stage = Arc::new(OnceLock::new());
    let (observed_stage, observed_run, observed_cluster) = (stage.clone(), run.clone_handle(), cluster.clone());
    let observer = async move {
        observed_cluster.faults.wait_for_interruption().await;
        observed_stage.get_or_init(|| current_stage(&observed_run, &observed_cluster));
    };
    run.world.sim.spawn(WORLD, Box::pin(observer));
    run.run_to_completion();
    let oracle = Oracle::check(&run, &cluster);
    assert_no_violations(&oracle, &format!("crash at point {point}"));
    let batch_count = oracle.runs.values().filter(|run| !run.items.is_empty()).count();
    let count_of = |step| oracle.messages_of("ann", TRIGGER_KEY, step).len();
    Some((*stage.get()?, [oracle.runs.len() - batch_count, count_of("first"), batch_count, count_of("digest")]))
}

pub fn render_section() -> String {
    let plan = WorkflowPlan::new(0, 1, vec![PlannedTrigger::new(TRIGGER_KEY, Duration::from_millis(100))]);
    let mut crashed_stages = BTreeSet::new();
    for point in 1..=list_interruption_points(plan.clone()).len() {
        let Some((stage, counts)) = crash_at(plan.clone(), point) else { continue };
        assert_eq!(counts, [1; 4], "crash at point {point}: {}", STAGES[stage]);
        crashed_stages.insert(stage);
    }
    for (stage, description) in STAGES.iter().enumerate() {
        assert!(crashed_stages.contains(&stage), "no crash happened {description}");
    }
    let mut section = String::from(include_str!("guarantees.md"));
    section.push_str(&super::waits::render_table());
    section.push_str(&super::lost_writes::render_table());
    section.push_str(include_str!("guarantees_bugs.md"));
    section + "\n"
}
