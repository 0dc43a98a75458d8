//! Ways in which other notification services have been reported to lose or repeat messages. Those that need several
//! nodes or a crash are in the simulation, `tests/it/sim/workflows`.

use std::time::Duration;

use belfry_domain::workflow::RunId;
use belfry_workflows::triggers::{TriggerOutcome, TriggerTarget};
use serde_json::json;

use crate::batches::{comment, comment_steps};
use crate::harness::{Harness, MINUTE, WORKFLOW, counts, delay, send, to};

#[tokio::test(start_paused = true)]
async fn cancelling_the_first_a_middle_or_every_item_removes_exactly_those_from_the_batch() {
    let cases: [(&[&str], &[&[&str]]); 3] =
        [(&["a"], &[&["b", "c"]]), (&["b"], &[&["a", "c"]]), (&["a", "b", "c"], &[])];
    for (cancelled_titles, expected_batches) in cases {
        let harness = Harness::new(&comment_steps(100)).await;
        for title in ["a", "b", "c"] {
            harness.start(title, &comment(title, "7")).await;
        }
        for title in cancelled_titles {
            assert_eq!(harness.cancel(&json!({"cancel_key": title})).await.batch_items_removed, 1);
        }
        harness.advance_time(10 * MINUTE).await;
        assert_eq!(harness.batch_titles().await, expected_batches, "cancelled: {cancelled_titles:?}");
        assert_eq!(harness.accepted_ids().len(), 3 + expected_batches.len());
    }
}

#[tokio::test(start_paused = true)]
async fn cancel_key_can_be_reused_but_retrying_the_cancelled_trigger_sends_nothing() {
    let harness = Harness::new(&[delay("10m"), send("in_app", "inbox", "welcome")]).await;
    let cancelled_trigger = harness.start("first", &to(&["ann"])).await;
    harness.cancel(&json!({"cancel_key": "all"})).await;
    let retry = harness.submit("first", TriggerTarget::Workflow(WORKFLOW), &to(&["ann"])).await;
    assert!(matches!(retry, TriggerOutcome::Duplicate(receipt) if receipt.id == cancelled_trigger));

    let later_trigger = harness.start("second", &to(&["ann"])).await;
    harness.advance_time(10 * MINUTE).await;
    assert_eq!(harness.accepted_ids(), [RunId::new(later_trigger, "ann").notification_id("in_app")]);
    assert_eq!(harness.status(cancelled_trigger).await.state_name, "cancelled");
}

#[tokio::test(start_paused = true)]
async fn a_recipient_who_is_invalid_or_has_no_address_does_not_block_the_others() {
    let harness = Harness::new(&[send("mail", "email", "welcome")]).await;
    let id = harness.start("k", &json!({"to": {"recipients": ["", "unknown", 7, "ann"]}})).await;
    assert_eq!(harness.accepted_ids(), [RunId::new(id, "ann").notification_id("mail")]);
    harness.advance_time(MINUTE).await;
    let status = harness.status(id).await;
    assert_eq!((status.skipped.invalid, status.runs_without_address), (vec![0, 2], 1));
}

#[tokio::test(start_paused = true)]
async fn a_trigger_for_an_unknown_topic_shows_why_it_reached_nobody() {
    let harness = Harness::new(&[send("in_app", "inbox", "welcome")]).await;
    let status = harness.status(harness.start("k", &json!({"to": {"topics": ["typo"]}})).await).await;
    assert_eq!((status.state_name, status.runs), ("done", counts(&[])));
    assert_eq!(status.skipped.empty_topics, ["typo"]);
}

#[tokio::test(start_paused = true)]
async fn a_retry_with_changed_data_is_refused_and_the_whole_original_audience_is_still_notified() {
    let harness = Harness::new(&[send("in_app", "inbox", "welcome")]).await;
    let people: Vec<String> = (0..150).map(|number| format!("user{number}")).collect();
    let request = |title: &str| json!({"to": {"recipients": people}, "data": {"title": title}});
    let id = harness.trigger("k", &request("Plan")).await;
    let retry = harness.submit("k", TriggerTarget::Workflow(WORKFLOW), &request("New plan")).await;
    assert!(matches!(retry, TriggerOutcome::KeyReused { .. }), "{retry:?}");

    harness.advance_time(Duration::ZERO).await;
    assert_eq!((harness.status(id).await.runs, harness.accepted_ids().len()), (counts(&[("completed", 150)]), 150));
}
