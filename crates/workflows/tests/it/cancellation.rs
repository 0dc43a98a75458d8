use std::sync::atomic::Ordering;
use std::time::Duration;

use belfry_core::store_deadline;
use belfry_workflows::WORK_LEASE;
use belfry_workflows::triggers::CancelCounts;
use futures::FutureExt as _;
use serde_json::json;

use crate::harness::{Harness, MINUTE, counts, delay, send, to};

async fn reminder_harness() -> Harness {
    Harness::new(&[delay("10m"), send("in_app", "inbox", "welcome")]).await
}

#[tokio::test(start_paused = true)]
async fn a_cancellation_counts_the_stopped_runs_and_does_not_affect_later_triggers() {
    let harness = reminder_harness().await;
    harness.start("ended", &to(&["ann"])).await;
    harness.advance_time(10 * MINUTE).await;
    let waiting_trigger = harness.start("waiting", &to(&["ann", "bob"])).await;
    harness.trigger("not started", &to(&["cat"])).await;
    let expected = CancelCounts {
        triggers: 3,
        unfinished_fan_outs: 1,
        runs_cancelled: 2,
        runs_already_ended: 1,
        keeps_messages_by_default: true,
        ..CancelCounts::default()
    };
    assert_eq!(harness.cancel(&json!({"cancel_key": "all"})).await, expected);
    assert_eq!(harness.cancel(&json!({"cancel_key": "unknown"})).await, CancelCounts::default());

    let later_trigger = harness.start("later", &to(&["ann"])).await;
    harness.advance_time(10 * MINUTE).await;
    assert_eq!(
        (harness.status(waiting_trigger).await.runs, harness.accepted_ids().len()),
        (counts(&[("cancelled", 2)]), 2)
    );
    assert_eq!(harness.run(later_trigger, "ann").await.state_name, "completed");
}

#[tokio::test(start_paused = true)]
async fn cancelling_for_a_recipient_covers_a_run_that_does_not_exist_yet() {
    let harness = reminder_harness().await;
    harness.subscribe("doc", ["ann", "bob"]).await;
    let id = harness.trigger("k", &json!({"to": {"topics": ["doc"]}, "cancel_key": "all"})).await;
    harness.cancel(&json!({"cancel_key": "all", "recipients": ["bob"]})).await;
    harness.advance_time(Duration::ZERO).await;
    harness.advance_time(10 * MINUTE).await;
    assert_eq!(
        (harness.status(id).await.runs, harness.accepted_ids().len()),
        (counts(&[("cancelled", 1), ("completed", 1)]), 1)
    );
}

#[tokio::test(start_paused = true)]
async fn a_run_cancelled_after_a_crash_still_shows_what_it_had_sent() {
    let harness =
        Harness::new(&[send("in_app", "inbox", "welcome"), delay("10m"), send("mail", "email", "welcome")]).await;
    let id = harness.trigger("k", &to(&["ann"])).await;
    // After the trigger is stored, three commits create the run, advance the cursor and record the run's first step.
    *harness.records.failure.lock().unwrap() = Some((harness.records.commit_count.load(Ordering::SeqCst) + 3, false));
    harness.advance_time(Duration::ZERO).await;
    assert_eq!((harness.run(id, "ann").await.state_name, harness.accepted_ids().len()), ("running", 1));

    assert_eq!(harness.cancel(&json!({"cancel_key": "all"})).await.runs_pending, 1);
    harness.advance_time(WORK_LEASE).await;
    harness.advance_time(10 * MINUTE).await;
    let run = harness.run(id, "ann").await;
    assert_eq!((run.state_name, run.notifications()), ("cancelled", vec![(0, harness.accepted_ids()[0])]));
    assert_eq!(harness.accepted_ids().len(), 1);
}

#[tokio::test(start_paused = true)]
async fn each_trigger_of_a_cancel_key_has_its_own_store_deadline() {
    let harness = reminder_harness().await;
    for number in 0..10 {
        harness.start(&number.to_string(), &to(&["ann"])).await;
    }
    harness.records.is_slow.store(true, Ordering::SeqCst);
    let request = json!({"cancel_key": "all"});
    let mut cancellation = Box::pin(store_deadline::run(5 * MINUTE, Box::pin(harness.cancel(&request))));
    // Each commit takes a minute.
    let counts = loop {
        if let Some(counts) = (&mut cancellation).now_or_never() {
            break counts;
        }
        tokio::time::advance(MINUTE).await;
    };
    assert_eq!(counts.unwrap().triggers, 10);
}

#[tokio::test(start_paused = true)]
async fn consecutive_sends_share_one_write_and_a_cancellation_between_them_stops_the_second() {
    let harness = Harness::new(&[send("in_app", "inbox", "welcome"), send("mail", "email", "welcome")]).await;
    harness.put_profile("bob", &[]).await;
    let id = harness.trigger("k", &to(&["ann", "bob"])).await;
    let request = json!({"cancel_key": "all", "recipients": ["ann"]});
    // The worker's second commit advances the cursor, which is its last check before the first send.
    let worker = Box::pin(harness.advance_time(Duration::ZERO));
    harness.records.stall.interrupt(worker, 2, Box::pin(harness.cancel(&request))).await.unwrap();
    assert_eq!(harness.status(id).await.runs, counts(&[("cancelled", 1), ("completed", 1)]));
    assert_eq!(harness.run(id, "ann").await.notifications().len(), 1);
    assert_eq!(harness.accepted_ids().len(), 3);

    let commits_before = harness.records.commit_count.load(Ordering::SeqCst);
    harness.start("later", &to(&["ann"])).await;
    // The trigger, the run, the cursor and the run's end.
    assert_eq!(harness.records.commit_count.load(Ordering::SeqCst) - commits_before, 4);
}
