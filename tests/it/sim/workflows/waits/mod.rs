//! A workflow that fetches, sends, waits three times and branches. Two of its waits last a day, so a lost wake shows
//! as a run that does not end. Events race the third one's timeout, and Bob's attribute changes while he branches.

mod callers;
mod target;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use belfry_domain::workflow::{RunEnd, RunId, StepOutcome};
use belfry_test_support::fetch::register_host;
use belfry_test_support::size::sized;
use belfry_workflows::definitions::parse_workflow;
use futures::FutureExt as _;
use serde_json::{Value, json};

use self::callers::{EventTimes, Script};
pub use self::target::FetchTarget;
use super::cluster::{WorkflowCluster, expect_ready};
use super::faults::Interruption;
use super::oracle::{Oracle, Rule, outcome};
use super::plan::{DONE_RECIPIENT, PlannedTrigger, WorkflowPlan};
use super::two_stores::TwoStorePlan;
use super::{InjectedBug, assert_no_violations};
use crate::sim::bugs::Bug;
use crate::sim::executor::WORLD;
use crate::sim::scenario::{SimRun, owner};

const DEFAULT_SEED_COUNT: u64 = 26;
const TRIGGER_TIME: Duration = Duration::from_secs(2);
const PAYMENT_TIMEOUT: Duration = Duration::from_secs(2);

const BUGS: [InjectedBug; 4] = [
    InjectedBug { bug: Bug::RunWrittenWithoutVersionCheck, rule: Rule::EveryRunEnds },
    InjectedBug { bug: Bug::WakeOnlyAfterFact, rule: Rule::EveryRunEnds },
    InjectedBug { bug: Bug::EventNotDeduplicated, rule: Rule::WaitIsAccurate },
    InjectedBug { bug: Bug::FetchKeyPerAttempt, rule: Rule::OneResponse },
];

fn define(run: &SimRun, cluster: &WorkflowCluster) {
    let send = |name: &str| json!({"name": name, "send": {"channels": ["email"], "template": format!("{name}_v1")}});
    let fetch =
        json!({"url": "https://app.example/{{ data.title }}", "attempts": 2, "timeout": "1s", "on_error": "continue"});
    let steps = json!([
        {"name": "get", "fetch": fetch},
        send("first"),
        {"name": "pay", "wait_for": {"event": "paid", "timeout": format!("{}s", PAYMENT_TIMEOUT.as_secs())}},
        {"name": "click", "wait_for": {"condition": "steps.first.clicked", "timeout": "1d"}},
        {"name": "ready", "wait_for": {"event": "ready", "timeout": "1d"}},
        {"name": "paid", "branch": [
            {"if": "steps.pay.matched and not recipient.attributes.done", "steps": [send("thanks")]},
            {"steps": [send("remind")]},
        ]},
    ]);
    let workflow = parse_workflow("comment", &json!({"class": cluster.plan.class, "steps": steps})).unwrap();
    expect_ready(cluster.reader.definitions.save(&owner(), workflow, "key_1"));
    register_host(&run.node_accept_path(WORLD).vault, &owner(), "app.example").now_or_never().unwrap();
}

fn run_id(trigger: &PlannedTrigger) -> RunId {
    RunId::new(trigger.id(), trigger.recipients[0])
}

fn random_plan(seed: u64, bug: Option<Bug>) -> WorkflowPlan {
    let trigger = |(document, recipient)| PlannedTrigger {
        document,
        recipients: vec![recipient],
        ..PlannedTrigger::new(&format!("order-{document}"), TRIGGER_TIME)
    };
    let outage =
        TwoStorePlan { record_outage: Duration::from_secs(3)..Duration::from_secs(6), ..TwoStorePlan::default() };
    let mut plan = WorkflowPlan {
        triggers: (0..).zip(["ann", "ann", DONE_RECIPIENT, DONE_RECIPIENT]).map(trigger).collect(),
        cancels: Vec::new(),
        redefine_at: None,
        two_stores: (seed % 4 == 3 && bug.is_none()).then_some(outage),
        ..WorkflowPlan::random(seed, bug)
    };
    // The checks compare the callers' times with deadlines.
    plan.run.inject_clock_jumps = false;
    plan
}

/// Returns a plan for a crash before and after each store call of one trigger, the latest first.
fn crash_plans(bug: Option<Bug>) -> Vec<WorkflowPlan> {
    let mut plan = WorkflowPlan::new(0, 1, vec![PlannedTrigger::new("order", TRIGGER_TIME)]);
    plan.run.bug = bug;
    let points = 1..=simulate(plan.clone(), |_, cluster, _| cluster.faults.points().len());
    points
        .rev()
        .map(|point| WorkflowPlan { interruption: Some((point, Interruption::Crash)), ..plan.clone() })
        .collect()
}

/// Runs and checks a plan. `inspect` also gets the step at which the first run was interrupted.
fn simulate<T>(plan: WorkflowPlan, inspect: impl FnOnce(&Oracle<'_>, &WorkflowCluster, Option<u8>) -> T) -> T {
    let (run, cluster) = WorkflowCluster::prepare(plan);
    define(&run, &cluster);
    let event_times =
        Vec::from_iter(cluster.plan.triggers.iter().map(|trigger| Script::start(&run, &cluster, trigger)));
    let interrupted_step = Arc::new(OnceLock::new());
    let observe = |cluster: Arc<WorkflowCluster>, step: Arc<OnceLock<Option<u8>>>| async move {
        cluster.faults.wait_for_interruption().await;
        step.get_or_init(|| cluster.runs_of(cluster.plan.triggers[0].id()).first()?.state.current_step());
    };
    run.world.sim.spawn(WORLD, Box::pin(observe(cluster.clone(), interrupted_step.clone())));
    run.run_to_completion();
    let mut oracle = Oracle::read(&run, &cluster, cluster.plan.triggers.iter().map(PlannedTrigger::id));
    for (trigger, times) in cluster.plan.triggers.iter().zip(event_times) {
        let state = oracle.runs[&run_id(trigger)].state.clone();
        match times.get().filter(|_| state.end() == Some(RunEnd::Completed)) {
            Some(times) => check_run(&mut oracle, &run, trigger, times),
            None => oracle.violations.push((Rule::EveryRunEnds, format!("{}: {state:?}", trigger.key))),
        }
        oracle.require(cluster.fetch_target.key_count(&trigger.key) == 1, Rule::OneResponse, || trigger.key.clone());
    }
    inspect(&oracle, &cluster, interrupted_step.get().copied().flatten())
}

fn check_run(oracle: &mut Oracle<'_>, sim_run: &SimRun, trigger: &PlannedTrigger, times: &EventTimes) {
    let run = oracle.runs[&run_id(trigger)].clone();
    let describe = || format!("{}: {times:?}, {:?}", trigger.key, run.state);
    let mut results: Vec<Value> = Vec::new();
    for step in ["first", "thanks", "remind"] {
        let messages = oracle.messages_of(&run.recipient, &trigger.key, step);
        for message in &messages {
            let inputs: Value = sim_run.read_inputs(message.id).unwrap().parse().unwrap();
            results.push(inputs["people"]["steps"].as_str().unwrap().parse().unwrap());
        }
        let is_accurate = messages.len() == usize::from(outcome(&run, step) != Some(StepOutcome::NotTaken));
        oracle.require(is_accurate, Rule::StepRecordIsAccurate, describe);
    }
    let [first, last] = &results[..] else { return oracle.require(false, Rule::AtMostOnce, describe) };
    let was_fetched = outcome(&run, "get") == Some(StepOutcome::Fetched);
    oracle.require(
        first["get"] == last["get"] && last["get"]["data"].is_number() == was_fetched,
        Rule::OneResponse,
        describe,
    );
    let deadline = run.state.records[2].at.plus(PAYMENT_TIMEOUT);
    let is_accurate = match last["pay"]["data"]["source"].as_str() {
        Some("old") => !times.was_old_before_trigger,
        // A node that restarts extends the waits that fell due before its start.
        Some(_) => times.sent_at < deadline || sim_run.world.observations().crash_count > 0,
        None => times.acknowledged_at >= deadline,
    };
    let has_matched = matches!(outcome(&run, "pay"), Some(StepOutcome::Matched { .. }));
    oracle.require(is_accurate && last["pay"]["matched"] == has_matched, Rule::WaitIsAccurate, describe);
    let was_thanked = outcome(&run, "paid") == Some(StepOutcome::Branched(Some(0)));
    oracle.require(
        was_thanked == has_matched || has_matched && run.recipient == DONE_RECIPIENT,
        Rule::ReasonIsAccurate,
        describe,
    );
}

/// Crashes the node before and after each store call, and returns the table for `docs/guarantees.md`.
pub fn render_table() -> String {
    const STAGES: [&str; 4] = [
        "before a response is stored",
        "response stored, before the first wait",
        "during a wait, an event or a click",
        "last wait decided, before the arm's step is recorded",
    ];
    let mut rows: BTreeMap<usize, [BTreeSet<String>; 3]> = BTreeMap::new();
    for plan in crash_plans(None) {
        simulate(plan, |oracle, cluster, step| {
            assert_no_violations(oracle, &format!("{:?}", cluster.plan.interruption));
            let Some(step) = step else { return };
            let stage = [0, 1, 4].partition_point(|last_step| *last_step < step);
            let counts = [
                cluster.fetch_target.request_count(),
                cluster.fetch_target.key_count("order"),
                oracle.messages.len() - 1,
            ];
            for (column, count) in rows.entry(stage).or_default().iter_mut().zip(counts) {
                column.insert(count.to_string());
            }
        });
    }
    let mut table = String::from("\nA workflow that fetches, sends, waits and branches loses no event or click:\n\n");
    table += "| the node dies | requests | idempotency keys | arms that send |\n|---|---|---|---|\n";
    for (index, stage) in STAGES.iter().enumerate() {
        let cells = rows[&index].clone().map(|counts| Vec::from_iter(counts).join(" or "));
        table += &format!("| {stage} | {} |\n", cells.join(" | "));
    }
    table
}

#[test]
fn each_wait_fetch_and_branch_has_one_result_under_random_faults() {
    let mut outcomes = BTreeSet::new();
    for seed in crate::sim::seeds(sized(DEFAULT_SEED_COUNT, 60)) {
        simulate(random_plan(seed, None), |oracle, _, _| {
            assert_no_violations(oracle, &format!("replay with BELFRY_SIM_SEED={seed}"));
            outcomes.extend(
                oracle.runs.values().flat_map(|run| ["get", "pay"].map(|step| outcome(run, step).unwrap().name())),
            );
        });
    }
    if crate::sim::uses_default_seeds() {
        assert_eq!(outcomes, ["fetch_failed", "fetched", "matched", "timed_out"].into());
    }
}

#[test]
fn every_injected_bug_is_found() {
    for InjectedBug { bug, rule } in BUGS {
        let plans = match bug {
            Bug::WakeOnlyAfterFact => crash_plans(Some(bug)),
            _ => (0..DEFAULT_SEED_COUNT).map(|seed| random_plan(seed, Some(bug))).collect(),
        };
        let is_found =
            |plan| simulate(plan, |oracle, _, _| oracle.violations.iter().any(|(violated, _)| *violated == rule));
        bug.find_seed(plans.len() as u64, |index| is_found(plans[usize::try_from(index).unwrap()].clone()));
    }
}
