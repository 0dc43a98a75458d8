//! Triggers with `replace`.

use std::sync::atomic::Ordering;
use std::time::Duration;

use belfry_domain::delivery::StateName::{Cancelled, Queued};
use belfry_domain::workflow::TriggerId;
use belfry_request::json::parse;
use belfry_workflows::WORK_LEASE;
use belfry_workflows::triggers::{TriggerArrival, TriggerOutcome, TriggerTarget};
use serde_json::{Value, json};

use crate::erasure::erase;
use crate::harness::{Harness, MINUTE, WORKFLOW, caller, delay, send, to};

const TARGET: TriggerTarget<'static> = TriggerTarget::Workflow(WORKFLOW);

fn steps() -> [Value; 2] {
    [delay("10m"), send("mail", "email", "welcome")]
}

pub fn replacing() -> Value {
    let mut body = to(&["ann"]);
    body["replace"] = true.into();
    body
}

pub fn id_of(key: &str) -> TriggerId {
    TriggerId::from_idempotency_key("acme", "live", "main", key)
}

impl Harness {
    /// Lets every run end, and returns those of the triggers with these keys that sent.
    pub async fn senders<'k>(&self, keys: &[&'k str]) -> Vec<&'k str> {
        for duration in [Duration::ZERO, WORK_LEASE, WORK_LEASE, 10 * MINUTE] {
            self.advance_time(duration).await;
        }
        let mut senders = Vec::new();
        for key in keys {
            let id = belfry_domain::workflow::RunId::new(id_of(key), "ann").notification_id("mail");
            senders.extend(self.accepted_ids().contains(&id).then_some(*key));
        }
        senders
    }
}

#[tokio::test(start_paused = true)]
async fn earlier_triggers_and_their_unsent_messages_are_cancelled_before_the_answer() {
    let harness = Harness::new(&steps()).await;
    harness.start("completed", &to(&["ann"])).await;
    harness.start("other key", &json!({"to": {"recipients": ["ann"]}, "cancel_key": "other"})).await;
    harness.advance_time(10 * MINUTE).await;
    let waiting = harness.start("waiting", &to(&["ann"])).await;
    harness.trigger("not started", &to(&["ann"])).await;
    harness.trigger("new", &replacing()).await;
    assert_eq!(harness.delivery_states().await, [Cancelled, Queued]);
    assert_eq!(harness.sentence(waiting, 0).await, "wait cancelled by a later trigger at T while waiting until T");
    assert_eq!(harness.senders(&["waiting", "not started", "new"]).await, ["new"]);
}

#[tokio::test(start_paused = true)]
async fn a_late_repeat_cancels_nothing_newer() {
    let harness = Harness::new(&steps()).await;
    harness.start("first", &replacing()).await;
    harness.start("second", &replacing()).await;
    harness.start("plain", &to(&["ann"])).await;
    for key in ["first", "second"] {
        assert!(matches!(harness.submit(key, TARGET, &replacing()).await, TriggerOutcome::Duplicate(_)));
    }
    assert_eq!(harness.senders(&["first", "second", "plain"]).await, ["second", "plain"]);
}

#[tokio::test(start_paused = true)]
async fn the_last_of_a_sequence_stays_although_the_clock_stands_still_and_each_reads_only_its_predecessor() {
    let harness = Harness::new(&steps()).await;
    let keys = ["a", "b", "c", "d", "e", "f"];
    let mut read_counts = Vec::new();
    for key in keys {
        harness.submit(key, TARGET, &replacing()).await;
        read_counts.push(harness.records.read_count.swap(0, Ordering::SeqCst));
    }
    assert_eq!(read_counts[1], read_counts[5]);
    assert_eq!(harness.senders(&keys).await, ["f"]);
}

#[tokio::test(start_paused = true)]
async fn of_two_concurrent_triggers_exactly_one_stays() {
    for keys in [["a", "b"], ["b", "a"]] {
        for call_number in 1..=u64::MAX {
            let harness = Harness::new(&steps()).await;
            harness.start("old", &replacing()).await;
            let body = replacing();
            let first = async { drop(harness.submit(keys[0], TARGET, &body).await) };
            let second = Box::pin(harness.submit(keys[1], TARGET, &body));
            if harness.records.stall.interrupt(Box::pin(first), call_number, second).await.is_none() {
                assert!(call_number > 4);
                break;
            }
            let senders = harness.senders(&["old", "a", "b"]).await;
            assert!(senders == ["a"] || senders == ["b"], "{senders:?} at call {call_number}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_crash_leaves_either_the_old_trigger_or_the_new_one_without_a_retry() {
    for (commit, is_applied) in (1..=4).flat_map(|commit| [(commit, false), (commit, true)]) {
        let harness = Harness::new(&steps()).await;
        harness.start("old", &to(&["ann"])).await;
        harness.fail_commit(commit, is_applied);
        let arrival = TriggerArrival { id: id_of("new"), target: TARGET, traceparent: None };
        let body = replacing().to_string();
        let outcome = harness.service.triggers.trigger(&caller(), &arrival, &parse(body.as_bytes()).unwrap()).await;
        assert!(outcome.is_err(), "commit {commit}");
        harness.trigger("later", &to(&["ann"])).await;
        let survivor = if commit == 1 && !is_applied { "old" } else { "new" };
        assert_eq!(harness.senders(&["old", "new", "later"]).await, [survivor, "later"], "commit {commit}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_message_that_a_stalled_worker_accepts_afterwards_is_cancelled() {
    let harness = Harness::new(&steps()).await;
    harness.start("old", &to(&["ann"])).await;
    let body = replacing();
    let worker = Box::pin(harness.advance_time(10 * MINUTE));
    harness.records.stall_before_commit.interrupt(worker, 1, Box::pin(harness.trigger("new", &body))).await.unwrap();
    harness.advance_time(WORK_LEASE).await;
    assert_eq!(harness.delivery_states().await, [Cancelled]);
}

#[tokio::test(start_paused = true)]
async fn the_repeat_of_a_lost_trigger_keeps_its_place() {
    for (has_newer, expected) in [(false, "second"), (true, "third")] {
        let before = Harness::new(&steps()).await;
        before.keep_facts();
        before.start("first", &replacing()).await;
        before.start("second", &replacing()).await;
        let harness = before.lose_records().await;
        harness.define(&steps()).await;
        if has_newer {
            harness.start("third", &replacing()).await;
        }
        harness.start("second", &replacing()).await;
        harness.start("first", &replacing()).await;
        assert_eq!(harness.senders(&["first", "second", "third"]).await, [expected]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_replaced_message_that_the_live_store_lost_is_not_sent_again() {
    let harness = Harness::recoverable().await;
    harness.start("old", &to(&["ann"])).await;
    harness.start("new", &replacing()).await;
    let recovered = harness.lose_store_after(MINUTE).await.recover().await;
    assert_eq!(Vec::from_iter(recovered.iter().map(|record| record.notification.id)), harness.accepted_ids()[1..]);
}

#[tokio::test(start_paused = true)]
async fn an_erasure_finds_replaced_triggers() {
    let harness = Harness::new(&steps()).await;
    let mut body = replacing();
    body["data"]["title"] = "private".into();
    let ids = [harness.start("old", &body).await, harness.start("new", &body).await];
    erase(&harness, "ann").await;
    for id in ids {
        assert!(!crate::erasure::has_private_data(&harness, id).await);
    }
}

#[tokio::test(start_paused = true)]
async fn replace_needs_a_cancel_key() {
    let harness = Harness::new(&steps()).await;
    let outcome = harness.submit("k", TARGET, &json!({"to": {"recipients": ["ann"]}, "replace": true})).await;
    assert!(matches!(&outcome, TriggerOutcome::Refused(problems) if problems[0].pointer == "/replace"), "{outcome:?}");
}
