//! The record store fails over to a standby that lacks a random part of its writes. Before that, invoices are paid,
//! cancelled or erased, and comments are batched. Afterwards, callers repeat their triggers, and new comments arrive.

mod backup;
mod watch;

use std::collections::BTreeSet;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use belfry_core::history_mark::HistoryMark;
use belfry_core::ports::recipients::{Profile, RecipientStore as _};
use belfry_core::ports::workflows::RunEraser as _;
use belfry_domain::UnixMs;
use belfry_domain::workflow::{RunEnd, RunError, TriggerId};
use belfry_request::caller::Caller;
use belfry_request::json::parse;
use belfry_store_sqlite::SqliteStore;
use belfry_test_support::size::sized;
use belfry_workflows::ExportPosition;
use belfry_workflows::definitions::parse_workflow;
use belfry_workflows::waits::EventRequest;
use futures::future::join_all;
use serde_json::json;

pub use self::watch::start_watch;
use super::cluster::{NodeServices, WorkflowCluster, expect_ready, profile};
use super::oracle::{Oracle, Rule};
use super::plan::{PlannedTrigger, WorkflowKind, WorkflowPlan};
use super::two_stores::TwoStorePlan;
use super::{InjectedBug, assert_no_violations};
use crate::sim::bugs::Bug;
use crate::sim::executor::WORLD;
use crate::sim::scenario::{SimRun, owner};

const DEFAULT_SEED_COUNT: u64 = 16;
const PAYMENT_TIMEOUT: Duration = Duration::from_secs(25);
/// Each has an invoice of that key. `changes` pays, and gets an attribute that selects the other arm after the failover.
const CUSTOMERS: [&str; 5] = ["pays", "changes", "cancels", "erased", "ignores"];
const COMMENTS: [&str; 6] = ["a", "b", "c", "d", "late-e", "late-f"];

const BUGS: [InjectedBug; 5] = [
    InjectedBug { bug: Bug::MarkOvertaken, rule: Rule::LossIsReported },
    InjectedBug { bug: Bug::WorkBeforeReplay, rule: Rule::CancellationIsEnforced },
    InjectedBug { bug: Bug::EventReplayedAsNew, rule: Rule::WaitIsAccurate },
    InjectedBug { bug: Bug::ErasureNotReplayed, rule: Rule::ErasureIsKept },
    InjectedBug { bug: Bug::ClosingNotReplayed, rule: Rule::OneBatch },
];

fn trigger_id(key: &str) -> TriggerId {
    TriggerId::from_idempotency_key("acme", "live", "main", key)
}

fn random_plan(seed: u64, bug: Option<Bug>) -> WorkflowPlan {
    let comment = |key| PlannedTrigger { request_times: Vec::new(), ..PlannedTrigger::new(key, Duration::ZERO) };
    let invoice = |name| PlannedTrigger { kind: WorkflowKind::Reminder, recipients: vec![name], ..comment(name) };
    let mut plan = WorkflowPlan {
        triggers: CUSTOMERS.map(invoice).into_iter().chain(COMMENTS.map(comment)).collect(),
        cancels: Vec::new(),
        redefine_at: None,
        done_at: None,
        two_stores: Some(TwoStorePlan { has_standby: true, ..TwoStorePlan::default() }),
        ..WorkflowPlan::random(seed, bug)
    };
    // The checks compare the callers' times with deadlines.
    plan.run.inject_clock_jumps = false;
    plan
}

fn define_invoice(cluster: &WorkflowCluster) {
    let send = |name: &str| json!({"name": name, "send": {"channels": ["email"], "template": format!("{name}_v1")}});
    let steps = json!([
        {"name": "pay", "wait_for": {"event": "paid", "timeout": format!("{}s", PAYMENT_TIMEOUT.as_secs())}},
        {"name": "paid", "branch": [
            {"if": "steps.pay.matched and not recipient.attributes.done", "steps": [send("thanks")]},
            {"steps": [send("overdue")]},
        ]},
    ]);
    let workflow = parse_workflow("reminder", &json!({"class": cluster.plan.class, "steps": steps})).unwrap();
    expect_ready(cluster.reader.definitions.save(&owner(), workflow, "key_1"));
}

/// Makes the request that a customer's name stands for. Returns `None` if it must be repeated.
async fn act(node: NodeServices, store: Arc<SqliteStore>, name: &str) -> Option<()> {
    match name {
        "pays" | "changes" => {
            let caller = Caller {
                tenant: "acme".into(),
                environment: "live".into(),
                namespace: "main".into(),
                key_id: "key_1".into(),
                only: None,
            };
            let body = json!({"event": "paid", "recipient": name}).to_string();
            let body = parse(body.as_bytes()).unwrap();
            node.main
                .waits
                .send_event(&caller, name, &EventRequest::parse("reminder", &body).unwrap())
                .await
                .ok()
                .map(drop)
        }
        "cancels" => node.main.cancellations.cancel_all_runs(trigger_id(name)).await.ok(),
        "erased" => node.main.erasure.erase_runs(&owner(), name, &*store).await.ok()?.then_some(()),
        _ => Some(()),
    }
}

/// What the callers know.
struct Observed {
    /// The customers whose request was acknowledged before their invoice could time out.
    punctual: BTreeSet<&'static str>,
    /// When the lost triggers were acknowledged.
    lost_at: Vec<UnixMs>,
}

struct Script {
    run: SimRun,
    cluster: Arc<WorkflowCluster>,
}

impl Script {
    fn random_time(&self, max_ms: u64) -> Duration {
        Duration::from_millis(self.run.world.sim.random_below(max_ms))
    }

    async fn trigger(&self, index: usize) {
        self.run.world.sim.sleep(self.random_time(3_000)).await;
        self.cluster.clone().send_trigger(index).await;
    }

    /// Returns the recipient if their request was punctual.
    async fn trigger_and_act(&self, index: usize) -> Option<&'static str> {
        let deadline = self.run.world.now().plus(PAYMENT_TIMEOUT);
        let name = self.cluster.plan.triggers[index].recipients[0];
        self.trigger(index).await;
        self.run.world.sim.sleep(self.random_time(12_000)).await;
        let store = self.run.store.clone();
        self.cluster.retry_on_random_nodes(move |_, node| act(node, store.clone(), name)).await;
        (self.run.world.now() < deadline).then_some(name)
    }

    fn indexes(&self, is_chosen: fn(&str) -> bool) -> Vec<usize> {
        let triggers = self.cluster.plan.triggers.iter().enumerate();
        triggers.filter(|(_, trigger)| is_chosen(&trigger.key)).map(|(index, _)| index).collect()
    }

    async fn play(&self) -> Observed {
        let sim = &self.run.world.sim;
        let stores = self.cluster.faults.two_stores.as_ref().unwrap();
        while stores.marks.lock().unwrap().written.is_empty() {
            sim.sleep(Duration::from_millis(100)).await;
        }
        let requests =
            self.indexes(|key| !key.starts_with("late")).into_iter().map(|index| self.trigger_and_act(index));
        let punctual = join_all(requests).await.into_iter().flatten().collect();
        sim.sleep(self.random_time(5_000)).await;

        let kept_count = 1 + sim.random_below(stores.transaction_count() as u64);
        stores.fail_over(kept_count.try_into().unwrap(), self.random_time(25_000));
        let mut lost_at = Vec::new();
        for (key, acknowledgements) in &self.cluster.caller_log().triggers {
            let is_lost =
                expect_ready(self.cluster.reader.triggers.trigger_status(&owner(), trigger_id(key))).is_none();
            lost_at.extend(is_lost.then_some(acknowledgements[0].1.acknowledged_at));
        }
        let changed = Profile { attributes: [("done".to_owned(), "yes".to_owned())].into(), ..profile("changes") };
        expect_ready(self.run.store.put_profile(&owner(), "changes", &changed));
        join_all(self.indexes(|key| key != "erased").into_iter().map(|index| self.trigger(index))).await;
        Observed { punctual, lost_at }
    }
}

fn check_messages(oracle: &mut Oracle<'_>, observed: &Observed) {
    for name in CUSTOMERS {
        let counts = ["thanks", "overdue"].map(|step| oracle.messages_of(name, name, step).len());
        let end = oracle.runs.values().find(|run| run.recipient == name).and_then(|run| run.state.end());
        let (rule, is_met) = match name {
            "ignores" => (Rule::WaitIsAccurate, counts == [0, 1]),
            _ if !observed.punctual.contains(name) => (Rule::AtMostOnce, counts != [1, 1]),
            "pays" => (Rule::WaitIsAccurate, counts == [1, 0] && end == Some(RunEnd::Completed)),
            "changes" => (Rule::AtMostOnce, counts[0] + counts[1] == 1),
            _ => (Rule::CancellationIsEnforced, counts == [0, 0]),
        };
        oracle.require(is_met, rule, || format!("{name}: {counts:?}, {end:?}"));
    }
    for key in COMMENTS {
        let counts = ["first", "digest"].map(|step| oracle.messages_of("ann", key, step).len());
        oracle.require(counts == [1, 1], Rule::OneBatch, || format!("{key}: {counts:?}"));
    }
}

fn simulate<T>(plan: WorkflowPlan, inspect: impl FnOnce(&Oracle<'_>) -> T) -> T {
    let (run, cluster) = WorkflowCluster::prepare(plan);
    define_invoice(&cluster);
    let script = Script { run: run.clone_handle(), cluster: cluster.clone() };
    let observed = Arc::new(OnceLock::new());
    let result = observed.clone();
    cluster.start_caller(Some(Duration::ZERO), async move { drop(result.set(script.play().await)) });
    run.run_to_completion();
    let observed = observed.get().expect("the callers have finished");

    let mut oracle = Oracle::read(&run, &cluster, CUSTOMERS.into_iter().chain(COMMENTS).map(trigger_id));
    check_messages(&mut oracle, observed);
    let open_run = oracle.runs.values().find(|run| run.ended_at.is_none()).cloned();
    oracle.require(open_run.is_none(), Rule::EveryRunEnds, || format!("{open_run:?}"));
    let export = expect_ready(cluster.reader.exports.export_person(&owner(), "erased", ExportPosition::Runs(None)));
    oracle.require(export.runs.is_empty() && export.triggers.is_empty(), Rule::ErasureIsKept, || {
        let runs = Vec::from_iter(export.runs.iter().map(|exported| &exported.run.state));
        format!("{} triggers, and the runs {runs:?}", export.triggers.len())
    });
    let loss = expect_ready(HistoryMark::load(&run.node_accept_path(WORLD).vault)).and_then(|mark| mark.loss);
    let is_reported = loss.is_some_and(|loss| observed.lost_at.iter().all(|at| (loss.since..=loss.until).contains(at)));
    oracle.require(is_reported, Rule::LossIsReported, || format!("{loss:?}, {:?}", observed.lost_at));
    inspect(&oracle)
}

#[test]
fn a_lagging_standby_sends_no_wrong_message_and_omits_none() {
    let mut has_diverged_run = false;
    for seed in crate::sim::seeds(sized(DEFAULT_SEED_COUNT, 60)) {
        simulate(random_plan(seed, None), |oracle| {
            assert_no_violations(oracle, &format!("replay with BELFRY_SIM_SEED={seed}"));
            has_diverged_run |=
                oracle.runs.values().any(|run| run.state.end() == Some(RunEnd::Failed(RunError::Restored)));
        });
    }
    if crate::sim::uses_default_seeds() {
        assert!(has_diverged_run);
    }
}

/// In this seed, the standby has erased a trigger's data but still lists the trigger under its recipient.
#[test]
fn a_half_replicated_erasure_is_completed() {
    simulate(random_plan(241, None), |oracle| assert_no_violations(oracle, "seed 241"));
}

#[test]
fn every_injected_bug_is_found() {
    for InjectedBug { bug, rule } in BUGS {
        let is_found = |oracle: &Oracle<'_>| oracle.violations.iter().any(|(violated, _)| *violated == rule);
        // A wait whose event was once refused is extended, which hides a late replay in most seeds.
        bug.find_seed(25 * DEFAULT_SEED_COUNT, |seed| simulate(random_plan(seed, Some(bug)), is_found));
    }
}
