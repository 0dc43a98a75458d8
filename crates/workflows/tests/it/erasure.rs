//! An erasure and a worker, each interrupted by the other after every store call.

use std::time::Duration;

use belfry_core::ports::deliveries::DeliveryStore as _;
use belfry_core::ports::workflows::RunEraser as _;
use serde_json::json;

use crate::batches::{comment, comment_steps};
use crate::harness::{Harness, MINUTE, owner};

async fn erase_ann(harness: &Harness) {
    while !harness.service.erase_runs(&owner(), "ann", &*harness.store).await.unwrap() {}
}

async fn count_notifications(harness: &Harness, recipient: &str) -> usize {
    let mut count = 0;
    for id in harness.accepted_ids() {
        let record = harness.store.read(&owner(), id).await.unwrap().unwrap();
        count += usize::from(record.notification.recipient.as_deref() == Some(recipient));
    }
    count
}

#[tokio::test(start_paused = true)]
async fn a_step_in_progress_creates_no_notification_once_its_recipient_is_erased() {
    let mut counts_at_erasure = Vec::new();
    for call_number in 1..100 {
        let harness = Harness::new(&comment_steps(100)).await;
        harness.put_profile("bob", &[]).await;
        let mut shared_comment = comment("shared", "7");
        shared_comment["to"] = json!({"recipients": ["ann", "bob"]});
        harness.trigger("k", &shared_comment).await;
        let work = async {
            for duration in [Duration::ZERO, 11 * MINUTE, 11 * MINUTE] {
                harness.advance_time(duration).await;
            }
        };
        let erase = async {
            erase_ann(&harness).await;
            count_notifications(&harness, "ann").await
        };
        let Some(count_at_erasure) = harness.records.stall.interrupt(work, call_number, erase).await else { break };

        let counts = (count_notifications(&harness, "ann").await, count_notifications(&harness, "bob").await);
        assert_eq!(counts, (count_at_erasure, 2), "erased after call {call_number}");
        counts_at_erasure.push(count_at_erasure);
    }
    counts_at_erasure.dedup();
    assert_eq!(counts_at_erasure, [0, 1, 2], "the erasure comes before, between and after the two sends");
}

#[tokio::test(start_paused = true)]
async fn a_batch_that_closes_during_an_erasure_leaves_no_run() {
    let mut interruption_count = 0;
    for call_number in 1..100 {
        let harness = Harness::new(&comment_steps(100)).await;
        let mut shared_comment = comment("shared", "7");
        shared_comment["to"] = json!({"recipients": ["ann", "bob"]});
        harness.start("k", &shared_comment).await;
        if harness
            .records
            .stall
            .interrupt(erase_ann(&harness), call_number, harness.advance_time(11 * MINUTE))
            .await
            .is_none()
        {
            break;
        }
        let runs = harness.service.export_runs(&owner(), "ann", None).await.unwrap().items;
        assert!(runs.is_empty(), "closed after call {call_number}");
        interruption_count += 1;
    }
    assert!(interruption_count >= 4, "the erasure reads three lists and deletes the run");
}
