//! Fan-out to an audience of several pages.

use std::sync::atomic::Ordering;
use std::time::Duration;

use belfry_core::ports::clock::Clock as _;
use belfry_core::ports::topics::TopicStore as _;
use belfry_domain::workflow::TriggerId;
use belfry_workflows::{WORK_LEASE, worker};
use serde_json::json;

use crate::harness::{Harness, MINUTE, counts, delay, owner, send};

const SUBSCRIBER_COUNT: u64 = 400;

/// Triggers a workflow that starts with a delay, so that no lane paces its fan-out.
async fn trigger_for_topic() -> (Harness, TriggerId) {
    let harness = Harness::new(&[delay("10m"), send("in_app", "inbox", "welcome")]).await;
    harness.subscribe("all", (0..SUBSCRIBER_COUNT).map(|number| format!("user{number:03}"))).await;
    let id = harness.trigger("k", &json!({"to": {"topics": ["all"]}, "cancel_key": "all"})).await;
    harness.records.commit_count.store(0, Ordering::SeqCst);
    harness.records.is_slow.store(true, Ordering::SeqCst);
    (harness, id)
}

/// Runs the worker, and cancels once it has made `commit_count` commits.
async fn cancel_during_fan_out(harness: &Harness, commit_count: u64, request: serde_json::Value) {
    let cancel = async {
        while harness.records.commit_count.load(Ordering::SeqCst) < commit_count {
            tokio::task::yield_now().await;
        }
        // Stop yielding in commits, so that the cancel request finishes before the worker's next write.
        harness.records.is_slow.store(false, Ordering::SeqCst);
        assert_eq!(harness.cancel(&request).await.unfinished_fan_outs, 1);
    };
    tokio::join!(biased; harness.advance_time(Duration::ZERO), cancel);
}

#[tokio::test(start_paused = true)]
async fn a_page_takes_three_commits() {
    let (harness, id) = trigger_for_topic().await;
    harness.advance_time(Duration::ZERO).await;
    assert_eq!(harness.status(id).await.runs, counts(&[("waiting", SUBSCRIBER_COUNT)]));
    // One commit moves the trigger to the bulk queue. The pages have 8, 128, 128, 128 and 8 recipients.
    assert_eq!(harness.records.commit_count.load(Ordering::SeqCst), 1 + 5 * 3);
}

#[tokio::test(start_paused = true)]
async fn a_lost_write_between_pages_skips_no_recipient() {
    for failing_commit in 7..=10 {
        let (harness, id) = trigger_for_topic().await;
        *harness.records.failure.lock().unwrap() = Some((failing_commit, failing_commit % 2 == 0));
        harness.advance_time(Duration::ZERO).await;
        harness.advance_time(WORK_LEASE).await;
        assert_eq!(harness.status(id).await.runs, counts(&[("waiting", SUBSCRIBER_COUNT)]), "commit {failing_commit}");
    }
}

#[tokio::test(start_paused = true)]
async fn two_workers_send_each_notification_once() {
    let (harness, id) = trigger_for_topic().await;
    for wait in [Duration::ZERO, 10 * MINUTE] {
        tokio::time::advance(wait).await;
        tokio::try_join!(
            worker::run_until_idle(&harness.service.worker),
            worker::run_until_idle(&harness.service.worker)
        )
        .unwrap();
    }
    assert_eq!(harness.status(id).await.runs, counts(&[("completed", SUBSCRIBER_COUNT)]));
    assert_eq!(harness.accepted_ids().len() as u64, SUBSCRIBER_COUNT);
}

#[tokio::test(start_paused = true)]
async fn a_cancellation_between_pages_stops_the_fan_out_and_the_runs_that_it_created() {
    let (harness, id) = trigger_for_topic().await;
    cancel_during_fan_out(&harness, 6, json!({"cancel_key": "all"})).await;
    harness.advance_time(WORK_LEASE).await;
    let runs = harness.status(id).await.runs;
    assert!(runs.len() == 1 && (136..SUBSCRIBER_COUNT).contains(&runs["cancelled"]), "{runs:?}");
    harness.advance_time(10 * MINUTE).await;
    assert!(harness.accepted_ids().is_empty());
}

#[tokio::test(start_paused = true)]
async fn cancelling_for_one_recipient_does_not_delay_the_fan_out() {
    let (harness, id) = trigger_for_topic().await;
    cancel_during_fan_out(&harness, 6, json!({"cancel_key": "all", "recipients": ["user200", "user399"]})).await;
    assert_eq!(harness.status(id).await.runs, counts(&[("cancelled", 2), ("waiting", SUBSCRIBER_COUNT - 2)]));
}

#[tokio::test(start_paused = true)]
async fn an_urgent_message_makes_the_pages_small() {
    let (harness, id) = trigger_for_topic().await;
    harness.services.urgent_traffic.record(harness.clock.monotonic());
    harness.advance_time(Duration::ZERO).await;
    assert_eq!(harness.status(id).await.runs, counts(&[("waiting", SUBSCRIBER_COUNT)]));
    assert_eq!(harness.records.commit_count.load(Ordering::SeqCst), 1 + SUBSCRIBER_COUNT / 8 * 3);
}

#[tokio::test(start_paused = true)]
async fn throttled_steps_are_counted() {
    for is_urgent in [false, true] {
        let (harness, _) = trigger_for_topic().await;
        if is_urgent {
            harness.services.urgent_traffic.record(harness.clock.monotonic());
        }
        harness.advance_time(Duration::ZERO).await;
        assert_eq!(harness.telemetry_spy.throttled_step_count.load(Ordering::SeqCst) > 0, is_urgent);
    }
}

#[tokio::test(start_paused = true)]
async fn a_page_that_was_read_ahead_is_not_used_after_an_urgent_message() {
    let (harness, id) = trigger_for_topic().await;
    harness.store.set_topic_muted(&owner(), "user200", "all", true).await.unwrap();
    // The fifth commit creates the runs of the first full page, while the page with `user200` is read.
    let urgent_message = async { harness.services.urgent_traffic.record(harness.clock.monotonic()) };
    harness.records.stall.interrupt(harness.advance_time(Duration::ZERO), 5, urgent_message).await.unwrap();
    let status = harness.status(id).await;
    assert_eq!((status.runs, status.skipped.muted), (counts(&[("waiting", SUBSCRIBER_COUNT - 1)]), 1));
    let page_count = 2 + (SUBSCRIBER_COUNT - 8 - 128) / 8;
    assert_eq!(harness.records.commit_count.load(Ordering::SeqCst), 1 + page_count * 3);
}

#[tokio::test(start_paused = true)]
async fn only_high_priority_messages_of_small_triggers_are_urgent() {
    for (class, subscriber_count, is_urgent) in [("receipt", 1, false), ("code", 1, true), ("code", 129, false)] {
        let step = json!({"name": "in_app", "send": {"class": class, "channels": ["inbox"], "template": "welcome"}});
        let harness = Harness::new(&[step]).await;
        harness.subscribe("all", (0..subscriber_count).map(|number| format!("user{number:03}"))).await;
        harness.start("k", &json!({"to": {"topics": ["all"]}})).await;
        assert_eq!(harness.accepted_ids().len(), subscriber_count);
        assert_eq!(
            harness.services.urgent_traffic.last_accepted_at().is_some(),
            is_urgent,
            "{class} to {subscriber_count}"
        );
    }
}
