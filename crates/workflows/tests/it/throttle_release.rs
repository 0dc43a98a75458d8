//! The throttle slots of replaced runs.

use belfry_domain::delivery::StateName::{Cancelled, Queued};
use belfry_request::json::parse;
use belfry_workflows::scenario::{Scenario, play};
use belfry_workflows::triggers::{TriggerArrival, TriggerTarget};
use serde_json::{Value, json};

use crate::harness::{Harness, MINUTE, WORKFLOW, caller, delay, owner, send, to};
use crate::replacement::{id_of, replacing};

fn throttle() -> Value {
    json!({"name": "hourly", "throttle": {"window": "1h", "key": "{{ data.title }}"}})
}

fn mail() -> Value {
    send("mail", "email", "welcome")
}

#[tokio::test(start_paused = true)]
async fn a_replacement_passes_unless_the_replaced_run_has_sent_since_its_throttle() {
    let batch = |window: &str| json!({"name": "gather", "batch": {"window": window}});
    for (steps, is_throttled) in [
        (vec![throttle(), delay("10m"), mail()], false),
        (vec![send("in_app", "inbox", "welcome"), throttle(), delay("10m"), mail()], false),
        (vec![throttle(), batch("10m"), mail()], false),
        (vec![throttle(), batch("1m"), delay("10m"), mail()], false),
        (vec![throttle(), batch("1m"), mail()], true),
        (vec![throttle(), mail(), delay("10m"), send("again", "email", "welcome")], true),
    ] {
        let harness = Harness::new(&steps).await;
        harness.start("old", &replacing()).await;
        harness.advance_time(2 * MINUTE).await;
        for id in harness.accepted_ids() {
            harness.mark_notification_seen(id).await;
        }
        let id = harness.start("new", &replacing()).await;
        assert_eq!(harness.outcomes(id).await.contains(&"throttled"), is_throttled, "{steps:?}");
        harness.advance_time(MINUTE).await;
        let third = harness.start("third", &to(&["ann"])).await;
        assert_eq!(harness.run(third, "ann").await.state_name, "throttled", "{steps:?}");

        let events = json!([{"trigger": replacing()}, {"at": "2m", "trigger": replacing()}]);
        let current = harness.service.definitions.get(&owner(), WORKFLOW).await.unwrap().unwrap();
        let report = play(&current.workflow, &Scenario::parse(&json!({"events": events})).unwrap()).unwrap();
        assert_eq!(
            report.runs.iter().any(|run| run.state.end().unwrap().name() == "throttled"),
            is_throttled,
            "{steps:?}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_message_that_is_stopped_before_it_leaves_frees_the_slot_for_any_trigger() {
    let harness = Harness::new(&[throttle(), mail()]).await;
    harness.start("old", &replacing()).await;
    let mut for_bob = replacing();
    for_bob["to"]["recipients"] = json!(["bob"]);
    harness.start("new", &for_bob).await;
    harness.start("plain", &to(&["ann"])).await;
    assert_eq!(harness.delivery_states().await, [Cancelled, Queued]);
}

#[tokio::test(start_paused = true)]
async fn a_plain_cancellation_keeps_the_slot() {
    let harness = Harness::new(&[throttle(), delay("10m"), mail()]).await;
    harness.start("old", &to(&["ann"])).await;
    harness.cancel(&json!({"cancel_key": "all"})).await;
    let id = harness.start("new", &to(&["ann"])).await;
    assert_eq!(harness.outcomes(id).await[0], "throttled");
}

#[tokio::test(start_paused = true)]
async fn a_replacement_that_is_retried_after_a_crash_gets_the_slot() {
    for (commit, is_applied) in (1..=4).flat_map(|commit| [(commit, false), (commit, true)]) {
        let harness = Harness::new(&[throttle(), delay("10m"), mail()]).await;
        harness.start("old", &replacing()).await;
        harness.fail_commit(commit, is_applied);
        let arrival = TriggerArrival { id: id_of("new"), target: TriggerTarget::Workflow(WORKFLOW), traceparent: None };
        let body = replacing().to_string();
        let outcome = harness.service.triggers.trigger(&caller(), &arrival, &parse(body.as_bytes()).unwrap()).await;
        assert!(outcome.is_err(), "commit {commit}");
        harness.submit("new", arrival.target, &replacing()).await;
        assert_eq!(harness.senders(&["old", "new"]).await, ["new"], "commit {commit}, {is_applied}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_slot_that_a_stalled_worker_takes_after_the_replacement_is_freed() {
    for call_number in 1..=3 {
        let harness = Harness::new(&[throttle(), delay("10m"), mail()]).await;
        harness.trigger("old", &replacing()).await;
        let body = replacing();
        let work = harness.advance_time(MINUTE);
        Box::pin(harness.records.stall.interrupt(work, call_number, harness.trigger("new", &body))).await.unwrap();
        assert_eq!(harness.senders(&["old", "new"]).await, ["new"], "call {call_number}");
    }
}
