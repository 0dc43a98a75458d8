use std::sync::atomic::Ordering;
use std::time::Duration;

use belfry_workflows::WORK_LEASE;

use crate::batches::{comment, comment_steps};
use crate::harness::{Harness, MINUTE, counts};

/// Sends two comments while one of the worker's commits fails, and returns the number of commits.
/// `failure` is the 1-based number of the failing commit, and whether the store applies it before failing.
async fn send_two_comments(failure: Option<(u64, bool)>) -> u64 {
    let harness = Harness::new(&comment_steps(100)).await;
    let triggers = [harness.trigger("a", &comment("a", "7")).await, harness.trigger("b", &comment("b", "7")).await];
    harness.records.commit_count.store(0, Ordering::SeqCst);
    *harness.records.failure.lock().unwrap() = failure;
    for wait in [Duration::ZERO, WORK_LEASE, 11 * MINUTE, WORK_LEASE] {
        harness.advance_time(wait).await;
    }
    let mut batches = harness.batch_titles().await;
    batches.iter_mut().for_each(|titles| titles.sort());
    assert_eq!(batches, [["a", "b"]], "{failure:?}");
    assert_eq!(harness.accepted_ids().len(), 3, "{failure:?}");
    for id in triggers {
        let status = harness.status(id).await;
        assert_eq!((status.state_name, status.runs), ("done", counts(&[("merged", 1)])), "{failure:?}");
    }
    harness.records.commit_count.load(Ordering::SeqCst)
}

#[tokio::test(start_paused = true)]
async fn slow_losing_any_write_or_its_reply_neither_loses_nor_repeats_a_notification() {
    let commit_count = send_two_comments(None).await;
    assert!(commit_count >= 8, "{commit_count}");
    for failing_commit in 1..=commit_count {
        for is_applied in [false, true] {
            send_two_comments(Some((failing_commit, is_applied))).await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_batch_is_not_sent_until_its_run_is_known_to_be_durable() {
    let harness = Harness::new(&comment_steps(100)).await;
    harness.start("a", &comment("a", "7")).await;
    // The first commit closes the batch. The second rewrites the batch's run to make sure that it is durable, and the
    // reply to that commit is lost.
    *harness.records.failure.lock().unwrap() = Some((harness.records.commit_count.load(Ordering::SeqCst) + 2, true));
    harness.advance_time(10 * MINUTE).await;
    assert!(harness.batch_titles().await.is_empty());
    harness.advance_time(WORK_LEASE).await;
    assert_eq!(harness.batch_titles().await, [["a"]]);
}
