//! Fan-out to an audience of several pages.

use std::sync::atomic::Ordering;
use std::time::Duration;

use belfry_domain::workflow::TriggerId;
use belfry_workflows::{WORK_LEASE, worker};
use serde_json::json;

use crate::harness::{Harness, MINUTE, counts, delay, send};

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
