//! Runs on a node that lacks the configuration with which their trigger was accepted.

use std::sync::Arc;

use crate::harness::{Harness, MINUTE, counts, send, to};

#[tokio::test(start_paused = true)]
async fn a_run_waits_an_hour_for_its_class() {
    for (minutes, state, sent_count) in [(59, "completed", 1), (60, "failed", 0)] {
        let harness = Harness::new(&[send("mail", "email", "welcome")]).await;
        let id = harness.trigger("k", &to(&["ann"])).await;
        let full_policy = harness.policy.borrow().clone();
        harness.policy.send_modify(|policy| drop(Arc::make_mut(policy).classes.remove("transactional")));
        harness.advance_time(MINUTE).await;
        assert_eq!(harness.status(id).await.runs, counts(&[("running", 1)]));

        harness.advance_time(minutes * MINUTE).await;
        harness.policy.send_replace(full_policy);
        harness.advance_time(MINUTE).await;
        assert_eq!(harness.status(id).await.runs, counts(&[(state, 1)]));
        assert_eq!(harness.accepted_ids().len(), sent_count);
    }
}
