//! Ann reschedules a booking from several callers at once, and each request is repeated. Bob upgrades at a random step.
//! Both then wait for a last event, so exactly one of Ann's runs and none of Bob's may send the reminder.

use std::sync::Arc;
use std::time::Duration;

use belfry_domain::workflow::{RunEnd, RunId};
use belfry_request::caller::Caller;
use belfry_request::json::parse;
use belfry_test_support::size::sized;
use belfry_workflows::definitions::parse_workflow;
use belfry_workflows::waits::EventRequest;
use serde_json::json;

use super::assert_no_violations;
use super::cluster::{NodeServices, WorkflowCluster, expect_ready};
use super::faults::Interruption;
use super::oracle::{Oracle, Rule};
use super::plan::{PlannedTrigger, WorkflowPlan};
use super::two_stores::TwoStorePlan;
use crate::sim::scenario::{SimRun, owner};

const POLL_INTERVAL: Duration = Duration::from_millis(250);

fn define(run: &SimRun, cluster: &WorkflowCluster) {
    let time_in = |seconds: i64| format!("{{{{ {} }}}}", run.world.now().0 + seconds * 1_000);
    let send = |name: &str, seconds| {
        let send = json!({"channels": ["email"], "template": format!("{name}_v1"), "expires_at": time_in(seconds)});
        json!({"name": name, "send": send})
    };
    let steps = json!([
        {"name": "day", "delay": {"until": time_in(3_600), "before": "1d", "if_past": "skip"}},
        send("first", 3_600),
        send("thanks", -3_600),
        {"name": "pause", "delay": "2s"},
        {"name": "ready", "wait_for": {"event": "ready", "until": time_in(3_600)}},
        send("remind", 3_600),
    ]);
    let definition = json!({"class": cluster.plan.class, "exit_on": ["upgraded"], "steps": steps});
    expect_ready(cluster.reader.definitions.save(&owner(), parse_workflow("comment", &definition).unwrap(), "key_1"));
}

/// Returns Ann's triggers, which are first sent at these milliseconds and repeated after all others, and then Bob's.
fn triggers(times: &[u64]) -> Vec<PlannedTrigger> {
    let booking = |(index, time): (usize, &u64)| PlannedTrigger {
        replaces: true,
        request_times: vec![Duration::from_millis(*time), Duration::from_millis(5_000 - time)],
        ..PlannedTrigger::new(&format!("booking-{index}"), Duration::ZERO)
    };
    let trial = PlannedTrigger { recipients: vec!["bob"], document: 1, ..PlannedTrigger::new("trial", POLL_INTERVAL) };
    times.iter().enumerate().map(booking).chain([trial]).collect()
}

pub(super) async fn send_event(cluster: &WorkflowCluster, event: &str, recipient: &str) {
    let send = |services: NodeServices, body: String| async move {
        let caller = Caller {
            tenant: "acme".into(),
            environment: "live".into(),
            namespace: "main".into(),
            key_id: "k".into(),
            only: None,
        };
        let node = parse(body.as_bytes()).unwrap();
        services.main.waits.send_event(&caller, &body, &EventRequest::parse("comment", &node).unwrap()).await.ok()
    };
    let body = json!({"event": event, "recipient": recipient}).to_string();
    cluster.retry_on_random_nodes(|_, services| send(services, body.clone())).await;
}

async fn send_events(run: SimRun, cluster: Arc<WorkflowCluster>) {
    while cluster.caller_log().triggers.len() < cluster.plan.triggers.len() {
        run.world.sim.sleep(POLL_INTERVAL).await;
    }
    run.world.sim.sleep(Duration::from_millis(run.world.sim.random_below(3_000))).await;
    send_event(&cluster, "upgraded", "bob").await;
    for recipient in ["bob", "ann"] {
        send_event(&cluster, "ready", recipient).await;
    }
}

/// Runs and checks a plan, and returns the number of points at which it can be interrupted.
fn simulate(plan: WorkflowPlan, description: &str) -> usize {
    let (run, cluster) = WorkflowCluster::prepare(plan);
    define(&run, &cluster);
    cluster.start_caller(Some(Duration::ZERO), send_events(run.clone_handle(), cluster.clone()));
    run.run_to_completion();
    let mut oracle = Oracle::read(&run, &cluster, cluster.plan.triggers.iter().map(PlannedTrigger::id));
    let sent = Vec::from_iter(oracle.messages.iter().map(|message| (message.step.clone(), message.titles[0].clone())));
    let is_one_reminder = matches!(&sent[..], [(step, title)] if step == "remind" && title != "trial");
    oracle.require(is_one_reminder, Rule::CancellationIsEnforced, || format!("{sent:?}"));
    let timing = |key: &str| cluster.caller_log().triggers[key][0].1;
    for trigger in &cluster.plan.triggers {
        // A trigger that is replaced before its fan-out has no run.
        let end = oracle.runs.get(&RunId::new(trigger.id(), trigger.recipients[0])).map(|run| run.state.end());
        let is_accurate = match sent.first() {
            _ if !trigger.replaces => end == Some(Some(RunEnd::Exited(0))),
            Some((_, key)) if *key == trigger.key => end == Some(Some(RunEnd::Completed)),
            Some((_, key)) if timing(key).acknowledged_sequence < timing(&trigger.key).sent_sequence => false,
            _ => end.is_none_or(|end| end == Some(RunEnd::Replaced)),
        };
        oracle.require(is_accurate, Rule::ReasonIsAccurate, || format!("{}: {end:?}, {sent:?}", trigger.key));
    }
    assert_no_violations(&oracle, description);
    cluster.faults.points().len()
}

#[test]
fn slow_the_latest_booking_alone_is_reminded_under_random_faults() {
    for seed in crate::sim::seeds(sized(16, 60)) {
        let outage =
            TwoStorePlan { record_outage: Duration::from_secs(1)..Duration::from_secs(4), ..TwoStorePlan::default() };
        let plan = WorkflowPlan {
            triggers: triggers(&[100, 1_000, 1_000, 1_000 + seed % 20]),
            cancels: Vec::new(),
            redefine_at: None,
            two_stores: (seed % 4 == 3).then_some(outage),
            ..WorkflowPlan::random(seed, None)
        };
        simulate(plan, &format!("replay with BELFRY_SIM_SEED={seed}"));
    }
}

#[test]
fn slow_the_latest_booking_alone_is_reminded_after_a_crash_at_any_store_call() {
    let plan = WorkflowPlan::new(0, 1, triggers(&[100, 1_000]));
    for point in (1..=simulate(plan.clone(), "no crash")).step_by(sized(7, 1)) {
        let plan = WorkflowPlan { interruption: Some((point, Interruption::Crash)), ..plan.clone() };
        simulate(plan, &format!("a crash at point {point}"));
    }
}
