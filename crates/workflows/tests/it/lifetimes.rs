use belfry_core::ports::clock::Clock as _;
use belfry_core::ports::records::RecordStore as _;
use belfry_core::ports::workflows::RunEraser as _;
use belfry_test_support::policy::DAY;
use belfry_workflows::triggers::{TriggerOutcome, TriggerTarget};
use serde_json::json;

use crate::batches::{comment, comment_steps};
use crate::harness::{Harness, MINUTE, WORKFLOW, counts, delay, owner, send, to};

#[tokio::test(start_paused = true)]
async fn a_trigger_is_deleted_completely_one_dedup_window_after_its_last_run() {
    let harness = Harness::new(&[delay("20d"), send("in_app", "inbox", "welcome")]).await;
    let id = harness.start("k", &to(&["ann", "bob"])).await;
    for _ in 0..34 {
        harness.advance_time(DAY).await;
    }
    assert_eq!(harness.status(id).await.runs, counts(&[("completed", 2)]));

    harness.advance_time(DAY).await;
    assert_eq!(harness.service.triggers.trigger_status(&owner(), id).await.unwrap(), None);
    assert!(harness.store.get_counters(id.0).await.unwrap().is_empty());
    assert!(harness.service.runs.step_counts(&owner(), WORKFLOW).await.unwrap().is_empty());
    assert!(harness.service.triggers.list_triggers(&owner(), WORKFLOW, None, None, 10).await.unwrap().items.is_empty());
    assert!(harness.service.runs.list_recipient_runs(&owner(), "ann", None, 10).await.unwrap().items.is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_batch_keeps_its_items_data_for_as_long_as_its_run_waits() {
    let batch = json!({"name": "gather", "batch": {"window": "10m"}});
    let harness = Harness::new(&[batch, delay("40d"), send("mail", "email", "digest")]).await;
    for title in ["a", "b"] {
        harness.start(title, &comment(title, "7")).await;
    }
    for _ in 0..42 {
        harness.advance_time(DAY).await;
    }
    assert_eq!(harness.batch_titles().await, [["a", "b"]]);
}

#[tokio::test(start_paused = true)]
async fn erasure_removes_the_exported_data_and_does_not_affect_other_recipients() {
    let harness = Harness::new(&comment_steps(100)).await;
    harness.put_profile("bob", &[]).await;
    let mut shared = comment("shared", "7");
    shared["to"] = json!({"recipients": ["ann", "bob"]});
    let shared = harness.start("shared", &shared).await;
    harness.advance_time(MINUTE).await;
    harness.start("own", &comment("own", "7")).await;
    let unstarted_trigger = harness.trigger("not started", &comment("not started", "7")).await;
    let exported = harness.service.exports.export_runs(&owner(), "ann", None).await.unwrap().items;
    let data = Vec::from_iter(exported.into_iter().map(|run| run.data.unwrap()));
    assert!(data.len() == 2 && data[0].contains("own") && data[1].contains("shared"));

    assert!(harness.service.erasure.erase_runs(&owner(), "ann", &*harness.store).await.unwrap());
    harness.advance_time(10 * MINUTE).await;
    assert!(harness.service.exports.export_runs(&owner(), "ann", None).await.unwrap().items.is_empty());
    assert_eq!(harness.batch_titles().await, [["shared"]]);
    assert_eq!(
        (harness.status(shared).await.runs, harness.status(unstarted_trigger).await.runs),
        (counts(&[("merged", 1)]), counts(&[]))
    );
}

#[tokio::test(start_paused = true)]
async fn an_erased_person_gets_nothing_from_a_waiting_run_or_an_unfinished_fan_out() {
    let harness = Harness::new(&[delay("1m"), send("in_app", "inbox", "welcome")]).await;
    let waiting_trigger = harness.start("waiting", &to(&["ann", "bob"])).await;
    let pending_trigger = harness.trigger("pending", &to(&["ann", "bob"])).await;
    let mut by_ann = to(&["cat"]);
    by_ann["actor"] = json!("ann");
    let by_ann = harness.trigger("by ann", &by_ann).await;
    let start = belfry_workflows::ExportPosition::Runs(None);
    let export = harness.service.exports.export_person(&owner(), "ann", start).await.unwrap();
    assert_eq!((export.runs.len(), export.triggers.len(), export.next), (1, 1, None));
    assert!(
        export.runs[0].run.trigger == waiting_trigger && export.triggers[0].id == by_ann && export.triggers[0].is_actor
    );

    assert!(harness.service.erasure.erase_runs(&owner(), "ann", &*harness.store).await.unwrap());
    for _ in 0..2 {
        harness.advance_time(2 * MINUTE).await;
    }
    assert_eq!(harness.accepted_ids().len(), 3, "two for bob and one for cat");
    assert_eq!(harness.status(pending_trigger).await.runs, counts(&[("completed", 1)]));
    let export = harness.service.exports.export_person(&owner(), "ann", start).await.unwrap();
    assert!(export.runs.is_empty() && export.triggers.is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_reused_idempotency_key_adds_its_run_to_a_batch_only_once() {
    let batch = json!({"name": "gather", "batch": {"window": "40d"}});
    let harness = Harness::new(&[batch, send("mail", "email", "digest")]).await;
    harness.start("k", &comment("old", "7")).await;
    harness.cancel(&json!({"cancel_key": "old"})).await;
    for _ in 0..20 {
        harness.advance_time(DAY).await;
    }
    let id = harness.start("k", &comment("new", "7")).await;
    harness.advance_time(20 * DAY).await;
    assert_eq!(harness.batch_titles().await, [["new"]]);
    assert_eq!(harness.status(id).await.runs, counts(&[("merged", 1)]));
}

#[tokio::test(start_paused = true)]
async fn a_step_fails_if_an_expired_triggers_notification_still_has_its_id() {
    let harness = Harness::new(&[send("in_app", "inbox", "welcome")]).await;
    harness.start("k", &comment("old", "7")).await;
    harness.advance_time(16 * DAY).await;
    let id = harness.start("k", &comment("new", "7")).await;
    assert_eq!((harness.run(id, "ann").await.state_name, harness.accepted_ids().len()), ("failed", 1));
}

#[tokio::test(start_paused = true)]
async fn a_time_from_the_data_can_be_three_years_ahead() {
    let until = "{{ data.at }}";
    for wait in [
        json!({"name": "wait", "delay": {"until": until}}),
        json!({"name": "wait", "wait_for": {"event": "paid", "until": until}}),
        // The API shows the previous step with this timeout.
        json!({"name": "wait", "wait_for": {"event": "paid", "until": until, "timeout": "366d"}}),
    ] {
        let harness = Harness::new(&[wait, send("mail", "email", "welcome")]).await;
        let body = |days: u32, sequence: u8| {
            let data = json!({"at": harness.clock.now().plus(days * DAY).0});
            json!({"to": {"recipients": ["ann"]}, "data": data, "cancel_key": "plan", "replace": true, "sequence": sequence})
        };
        let too_far = harness.submit("too far", TriggerTarget::Workflow(WORKFLOW), &body(1_099, 2)).await;
        assert!(matches!(too_far, TriggerOutcome::Refused(_)), "{too_far:?}");
        let id = harness.start("renewed", &body(1_098, 2)).await;
        harness.define(&[send("other", "inbox", "welcome")]).await;
        for days in [366, 366, 365] {
            harness.advance_time(days * DAY).await;
        }
        harness.start("stale", &body(0, 1)).await;
        assert_eq!(harness.accepted_ids(), []);
        harness.advance_time(DAY).await;
        harness.advance_time(DAY).await;
        assert_eq!(harness.outcomes(id).await[1], "accepted");
    }
}
