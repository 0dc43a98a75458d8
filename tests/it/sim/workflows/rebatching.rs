//! A workflow that batches twice, while Ann changes her frequency and Bob mutes a topic. Each item is in one message of
//! each step, or was left out for a reason that the plan confirms.

use std::collections::BTreeSet;
use std::time::Duration;

use belfry_core::category::Category;
use belfry_core::ports::preferences::RecipientRef;
use belfry_core::ports::topics::TopicStore as _;
use belfry_domain::frequency::Frequency;
use belfry_domain::workflow::{RunEnd, RunId, StepOutcome};
use belfry_test_support::policy::set_comment_frequency;
use belfry_test_support::size::sized;
use belfry_workflows::definitions::parse_workflow;
use belfry_workflows::runs::RunView;
use serde_json::json;

use super::TRIGGER_TIME;
use super::cluster::{WorkflowCluster, expect_ready};
use super::faults::Interruption;
use super::oracle::{Oracle, outcome};
use super::plan::{MAX_BATCH_ITEMS, PlannedTrigger, RECIPIENT_WITHOUT_ADDRESS, WorkflowKind, WorkflowPlan};
use crate::sim::executor::{SplitMix64, WORLD};
use crate::sim::scenario::{SimRun, owner};

/// Ann's new frequency, and its time. `None` is the plan's interruption.
type FrequencyChange = (Option<Duration>, Frequency);

fn define(run: &SimRun, cluster: &WorkflowCluster) {
    let category = Category {
        name: "comments".into(),
        class: cluster.plan.class.into(),
        frequencies: Frequency::ALL.into(),
        ..Category::default()
    };
    expect_ready(run.node_accept_path(WORLD).services().directory.categories.put(&owner(), &category));
    let steps = json!([
        {"name": "brief", "batch": {"window": "2s", "max_items": MAX_BATCH_ITEMS, "drop_muted": true}},
        {"name": "first", "send": {"channels": ["email"], "template": "first_v1"}},
        {"name": "chosen", "batch": {"windows": {"daily": "3s", "weekly": "9s"}, "max_items": MAX_BATCH_ITEMS}},
        {"name": "digest", "send": {"channels": ["email"], "template": "digest_v1"}},
    ]);
    let workflow = parse_workflow("comment", &json!({"category": "comments", "steps": steps})).unwrap();
    expect_ready(cluster.reader.definitions.save(&owner(), workflow, "key_1"));
}

/// Runs and checks a plan. Returns its runs, and the number of its interruption points.
fn simulate(plan: WorkflowPlan, changes: Vec<FrequencyChange>) -> (Vec<RunView>, usize) {
    let (run, cluster) = WorkflowCluster::prepare(plan);
    define(&run, &cluster);
    for (at, frequency) in changes {
        let store = run.store.clone();
        let ann = RecipientRef { owner: owner(), recipient: "ann".into() };
        cluster.start_caller(at, async move { set_comment_frequency(&*store, ann, frequency.name()).await });
    }
    let store = run.store.clone();
    cluster.start_caller(Some(Duration::from_secs(6)), async move {
        expect_ready(store.set_topic_muted(&owner(), "bob", "watchers", true));
    });
    run.run_to_completion();
    let id_of = |trigger: &PlannedTrigger| cluster.caller_log().triggers[&trigger.key][0].0.id;
    let oracle = Oracle::read(&run, &cluster, cluster.plan.triggers.iter().map(id_of));
    for trigger in &cluster.plan.triggers {
        for person in trigger.audience(cluster.plan.class).iter().filter(|person| *person != RECIPIENT_WITHOUT_ADDRESS)
        {
            check_item(&oracle, &cluster.plan, trigger, person, RunId::new(id_of(trigger), person));
        }
    }
    assert!(oracle.messages.iter().all(|message| message.titles.len() <= MAX_BATCH_ITEMS));
    (oracle.runs.into_values().collect(), cluster.faults.points().len())
}

fn check_item(oracle: &Oracle<'_>, plan: &WorkflowPlan, trigger: &PlannedTrigger, person: &str, id: RunId) {
    let runs = oracle.runs.values().filter(|run| run.id == id || run.items.contains(&id));
    let ends = Vec::from_iter(runs.map(|run| run.state.end()));
    let counts = ["first", "digest"].map(|step| oracle.messages_of(person, &trigger.key, step).len());
    let may_be_cancelled = plan.cancels.iter().any(|cancel| cancel.selects(trigger, person));
    let may_be_muted = person == "bob" && !trigger.recipients.contains(&person);
    let is_correct = match ends[..] {
        [] => (may_be_cancelled || may_be_muted) && counts == [0, 0],
        [Some(RunEnd::Muted)] => may_be_muted && counts == [0, 0],
        _ if ends.contains(&None) => false,
        _ if ends.contains(&Some(RunEnd::Cancelled)) => may_be_cancelled && counts.iter().all(|count| *count <= 1),
        _ => counts == [1, 1],
    };
    assert!(
        is_correct,
        "seed {}, {:?}: {} for {person}: {counts:?}, {ends:?}",
        plan.run.seed, plan.interruption, trigger.key
    );
}

#[test]
fn slow_random_faults_and_changes_lose_and_double_no_item() {
    let mut runs = Vec::new();
    for seed in crate::sim::seeds(sized(10, 60)) {
        // Frequencies and mutes apply only to optional classes.
        let mut plan = WorkflowPlan { class: "marketing", redefine_at: None, ..WorkflowPlan::random(seed, None) };
        plan.triggers.iter_mut().for_each(|trigger| trigger.kind = WorkflowKind::Comment);
        plan.cancels.iter_mut().for_each(|cancel| cancel.kind = WorkflowKind::Comment);
        let mut rng = SplitMix64(seed);
        let change = |second| (Some(Duration::from_secs(second)), Frequency::ALL[rng.below(3) as usize]);
        runs.extend(simulate(plan, (0..20).step_by(2).map(change).collect()).0);
    }
    if crate::sim::uses_default_seeds() {
        assert_eq!(
            BTreeSet::from_iter(runs.iter().map(|run| run.state_name)),
            ["cancelled", "completed", "dropped", "merged"].into()
        );
        for expected in [StepOutcome::Instant, StepOutcome::HandedOn] {
            assert!(runs.iter().any(|run| outcome(run, "chosen") == Some(expected)), "{expected:?}");
        }
    }
}

#[test]
fn slow_a_frequency_that_changes_during_a_crash_at_any_store_call_loses_and_doubles_no_item() {
    let plan = WorkflowPlan::new(8, 1, ["a", "b"].map(|key| PlannedTrigger::new(key, TRIGGER_TIME)).into());
    for (before, after) in [(Frequency::Instant, Frequency::Daily), (Frequency::Daily, Frequency::Instant)] {
        let initial = (Some(Duration::ZERO), before);
        let (_, point_count) = simulate(plan.clone(), vec![initial]);
        for point in (1..=point_count).step_by(sized(2, 1)) {
            simulate(
                WorkflowPlan { interruption: Some((point, Interruption::Crash)), ..plan.clone() },
                vec![initial, (None, after)],
            );
        }
    }
}
