//! Events in `exit_on`.

use std::time::Duration;

use belfry_domain::delivery::StateName::{Cancelled, Queued};
use belfry_workflows::WORK_LEASE;
use serde_json::{Value, json};

use crate::harness::{Harness, MINUTE, delay, send, to};
use crate::waits::stored;

fn mail(name: &str) -> Value {
    send(name, "email", "welcome")
}

fn batch() -> Value {
    json!({"name": "collect", "batch": {"window": "10m"}})
}

fn upgraded() -> Value {
    json!({"event": "upgraded", "recipient": "ann"})
}

async fn harness_with(steps: &[Value]) -> Harness {
    let harness = Harness::new(steps).await;
    harness.define_with_exits(steps, &["left", "upgraded"]).await;
    harness
}

#[tokio::test(start_paused = true)]
async fn the_event_ends_only_that_persons_run_at_any_step_and_cancels_its_messages() {
    for step in [delay("10m"), batch(), json!({"name": "pay", "wait_for": {"event": "paid", "timeout": "10m"}})] {
        let harness = harness_with(&[mail("first"), step.clone(), mail("second")]).await;
        harness.put_profile("bob", &[]).await;
        let id = harness.start("k", &to(&["ann", "bob"])).await;
        assert_eq!(harness.event("1", &upgraded()).await, stored(1, false));
        let sentence = harness.sentence(id, 1).await;
        assert!(sentence.contains("cancelled by the event `upgraded` at T"), "{sentence}");

        harness.advance_time(10 * MINUTE).await;
        let mut states = harness.delivery_states().await;
        states.sort_by_key(|state| *state == Queued);
        assert_eq!(states, [Cancelled, Queued, Queued], "{step}");
        assert_eq!(harness.run(id, "ann").await.state_name, "cancelled");
    }
}

#[tokio::test(start_paused = true)]
async fn it_covers_a_run_that_does_not_exist_yet_but_no_later_trigger() {
    let harness = harness_with(&[mail("first")]).await;
    let id = harness.trigger("k", &to(&["ann"])).await;
    assert_eq!(harness.event("1", &upgraded()).await, stored(1, false));
    harness.start("later", &to(&["ann"])).await;
    assert_eq!(harness.event("1", &upgraded()).await, stored(1, true));
    assert_eq!(harness.run(id, "ann").await.state_name, "cancelled");
    assert_eq!(harness.delivery_states().await, [Queued]);
}

#[tokio::test(start_paused = true)]
async fn it_cancels_the_unsent_message_of_a_completed_run_or_batch() {
    for (steps, trigger_count) in [(vec![mail("mail")], 2), (vec![batch(), mail("mail")], 2)] {
        let harness = harness_with(&steps).await;
        harness.start("a", &to(&["ann"])).await;
        harness.start("b", &to(&["ann"])).await;
        harness.advance_time(10 * MINUTE).await;
        harness.advance_time(10 * MINUTE).await;
        assert_eq!(harness.event("1", &upgraded()).await, stored(trigger_count, false));
        assert_eq!(harness.delivery_states().await, vec![Cancelled; 3 - steps.len()]);
        assert_eq!(harness.event("2", &upgraded()).await, stored(0, false));
    }
}

#[tokio::test(start_paused = true)]
async fn once_the_event_is_stored_nothing_is_sent_even_without_a_retry() {
    // The first two commits store the receipt and the event.
    for step in [delay("10m"), batch()] {
        let harness = harness_with(&[mail("first"), step, mail("second")]).await;
        harness.start("k", &to(&["ann"])).await;
        harness.fail_commit(2, true);
        assert!(harness.event("1", &upgraded()).await.is_err());
        harness.advance_time(10 * MINUTE).await;
        assert_eq!(harness.delivery_states().await, [Cancelled]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_worker_that_is_under_way_leaves_no_message_uncancelled() {
    for commit in 1..=u64::MAX {
        let harness = harness_with(&[mail("first"), batch(), mail("second")]).await;
        harness.trigger("k", &to(&["ann"])).await;
        let worker = async {
            harness.advance_time(Duration::ZERO).await;
            harness.advance_time(10 * MINUTE).await;
        };
        let event = upgraded();
        let exit = Box::pin(harness.event("1", &event));
        let Some(outcome) = harness.records.stall_before_commit.interrupt(Box::pin(worker), commit, exit).await else {
            assert!(commit > 4);
            break;
        };
        assert_eq!(outcome, stored(1, false), "commit {commit}");
        harness.advance_time(WORK_LEASE).await;
        harness.advance_time(10 * MINUTE).await;
        assert!(harness.delivery_states().await.iter().all(|state| *state == Cancelled), "commit {commit}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_repeat_of_a_lost_trigger_has_already_exited() {
    let steps = [delay("10m"), mail("mail")];
    let before = harness_with(&steps).await;
    before.keep_facts();
    before.start("k", &to(&["ann"])).await;
    before.event("1", &upgraded()).await.unwrap();
    let harness = before.lose_records().await;
    harness.define_with_exits(&steps, &["upgraded"]).await;
    let id = harness.start("k", &to(&["ann"])).await;
    assert_eq!(harness.run(id, "ann").await.state_name, "cancelled");
}

#[tokio::test(start_paused = true)]
async fn a_guests_event_ends_the_run_of_the_recipient_with_their_address_and_no_later_one() {
    let steps = [delay("10m"), mail("mail")];
    let harness = harness_with(&steps).await;
    harness.keep_facts();
    let body = belfry_request::json::parse(br#"{"event": "upgraded", "recipient": "belfry:guest:0"}"#).unwrap();
    let mut request = belfry_workflows::waits::EventRequest::parse(crate::harness::WORKFLOW, &body).unwrap();
    request.aliases.insert("ann".into());
    for (key, expected) in [("first", "cancelled"), ("later", "waiting")] {
        let id = harness.start(key, &to(&["ann"])).await;
        harness.service.waits.send_event(&crate::harness::caller(), "1", &request).await.unwrap();
        assert_eq!(harness.run(id, "ann").await.state_name, expected);
    }
    let harness = harness.lose_records().await;
    harness.define_with_exits(&steps, &["upgraded"]).await;
    let id = harness.start("first", &to(&["ann"])).await;
    assert_eq!(harness.run(id, "ann").await.state_name, "cancelled");
}
