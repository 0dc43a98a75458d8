//! A trigger for one person that finds the worker idle, and what it costs.

use std::sync::atomic::Ordering;
use std::time::Duration;

use belfry_core::ports::clock::Clock as _;
use belfry_core::ports::holds::HoldStore as _;
use belfry_core::worker::Supervisor;
use belfry_domain::workflow::{RunId, TriggerId};
use belfry_request::json::parse;
use belfry_workflows::triggers::{TriggerArrival, TriggerOutcome, TriggerTarget};
use serde_json::{Value, json};

use crate::harness::{Harness, MINUTE, WORKFLOW, caller, counts, owner, run_workers_for, send, to};

/// Enough for the workers to finish, and too short for a periodic poll.
const MOMENT: Duration = Duration::from_millis(20);

struct IdleNode {
    harness: Harness,
    _workers: Supervisor,
}

async fn idle_node() -> IdleNode {
    let harness = Harness::new(&[send("bell", "inbox", "welcome"), send("mail", "email", "welcome")]).await;
    harness.records.can_lease_at_creation.store(true, Ordering::SeqCst);
    let workers = harness.start_workers();
    run_workers_for(MOMENT).await;
    harness.records.commit_count.store(0, Ordering::SeqCst);
    harness.records.read_count.store(0, Ordering::SeqCst);
    IdleNode { harness, _workers: workers }
}

async fn trigger_and_finish(harness: &Harness, key: &str, body: &Value) -> TriggerId {
    let id = harness.trigger(key, body).await;
    run_workers_for(MOMENT).await;
    id
}

#[tokio::test(start_paused = true)]
async fn a_trigger_with_two_messages_takes_two_commits_one_read_and_no_poll() {
    let node = idle_node().await;
    let harness = &node.harness;
    for number in 1..=3_u8 {
        let id = trigger_and_finish(harness, &number.to_string(), &to(&["ann"])).await;
        assert_eq!(harness.records.commit_count.swap(0, Ordering::SeqCst), 2);
        // The read looks for a cancellation between the two messages.
        assert_eq!(harness.records.read_count.load(Ordering::SeqCst), 1);
        assert_eq!(harness.accepted_ids().len(), 2 * usize::from(number));
        let status = harness.status(id).await;
        assert_eq!((status.state_name, status.runs), ("done", counts(&[("completed", 1)])));
        harness.records.read_count.store(0, Ordering::SeqCst);
    }
}

#[tokio::test(start_paused = true)]
async fn a_trigger_does_not_overtake_one_that_is_queued() {
    let node = idle_node().await;
    let harness = &node.harness;
    let target = || TriggerTarget::Workflow(WORKFLOW);
    // The worker gets no turn between these requests.
    harness.submit("queued", target(), &to(&["ann", "bob"])).await;
    let TriggerOutcome::Created(lone) = harness.submit("lone", target(), &to(&["ann"])).await else {
        panic!("the trigger was not accepted");
    };
    assert_eq!(harness.status(lone.id).await.state_name, "fanning_out");
}

#[tokio::test(start_paused = true)]
async fn a_cancellation_stops_a_run_that_has_waited_for_the_worker() {
    let node = idle_node().await;
    let harness = &node.harness;
    let id = harness.trigger("k", &to(&["ann"])).await;
    harness.service.cancellations.cancel_all_runs(id).await.unwrap();
    tokio::time::advance(MOMENT).await;
    run_workers_for(MOMENT).await;
    assert_eq!(harness.run(id, "ann").await.state_name, "cancelled");
    assert_eq!(harness.accepted_ids(), []);
}

#[tokio::test(start_paused = true)]
async fn a_repeated_key_creates_no_run() {
    let node = idle_node().await;
    let harness = &node.harness;
    let id = trigger_and_finish(harness, "k", &to(&["ann"])).await;
    let reused = harness.submit("k", TriggerTarget::Workflow(WORKFLOW), &to(&["bob"])).await;
    assert!(matches!(reused, TriggerOutcome::KeyReused { .. }), "{reused:?}");
    trigger_and_finish(harness, "other", &to(&["ann"])).await;
    let repeated = harness.submit("k", TriggerTarget::Workflow(WORKFLOW), &to(&["ann"])).await;
    assert!(matches!(repeated, TriggerOutcome::Duplicate(_)), "{repeated:?}");
    run_workers_for(MINUTE).await;
    assert!(harness.service.runs.get_run(&owner(), RunId::new(id, "bob")).await.unwrap().is_none());
    assert_eq!(harness.accepted_ids().len(), 4);
}

#[tokio::test(start_paused = true)]
async fn the_actor_gets_no_run() {
    let node = idle_node().await;
    let harness = &node.harness;
    let id = trigger_and_finish(harness, "k", &json!({"to": {"recipients": ["ann"]}, "actor": "ann"})).await;
    assert_eq!(harness.status(id).await.runs, counts(&[]));
    assert_eq!(harness.accepted_ids(), []);
}

#[tokio::test(start_paused = true)]
async fn a_hold_covers_the_run() {
    let node = idle_node().await;
    let harness = &node.harness;
    harness.store.place_hold(harness.clock.now().plus(MINUTE)).await.unwrap();
    let id = trigger_and_finish(harness, "k", &to(&["ann"])).await;
    assert_eq!(harness.run(id, "ann").await.state_name, "failed");
    assert_eq!(harness.accepted_ids(), []);
}

#[tokio::test(start_paused = true)]
async fn a_run_starts_two_seconds_after_a_commit_whose_reply_was_lost() {
    let node = idle_node().await;
    let harness = &node.harness;
    *harness.records.failure.lock().unwrap() = Some((1, true));
    let id = TriggerId::from_idempotency_key("acme", "live", "main", "k");
    let arrival = TriggerArrival { id, target: TriggerTarget::Workflow(WORKFLOW), traceparent: None };
    let body = to(&["ann"]).to_string();
    assert!(harness.service.triggers.trigger(&caller(), &arrival, &parse(body.as_bytes()).unwrap()).await.is_err());
    assert_eq!(harness.run(id, "ann").await.state_name, "running");
    harness.advance_time(Duration::from_secs(2)).await;
    run_workers_for(MOMENT).await;
    assert_eq!(harness.accepted_ids().len(), 2);
}
