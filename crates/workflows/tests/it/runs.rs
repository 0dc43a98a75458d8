use std::time::Duration;

use belfry_core::brand::Brand;
use belfry_core::ports::clock::Clock as _;
use belfry_core::ports::deliveries::{DeliveryStore as _, PurgeRequest};
use belfry_core::ports::holds::HoldStore as _;
use belfry_core::ports::records::RecordStore as _;
use belfry_domain::workflow::{RunEnd, RunError, RunId};
use belfry_test_support::policy::DAY;
use belfry_workflows::runs::FailedRunOutcome;
use serde_json::{Value, json};

use crate::harness::{Harness, MINUTE, WORKFLOW, counts, delay, owner, send, to};

fn mail_if(condition: &str) -> Value {
    let mut step = send("mail", "email", "welcome");
    step["if"] = json!(condition);
    step
}

#[tokio::test(start_paused = true)]
async fn a_run_waits_and_keeps_the_version_that_it_started_with() {
    let harness =
        Harness::new(&[send("in_app", "inbox", "welcome"), delay("10m"), send("mail", "email", "welcome")]).await;
    let id = harness.start("k", &to(&["ann"])).await;
    harness.define(&[delay("1m"), send("other", "inbox", "welcome")]).await;
    harness.advance_time(9 * MINUTE).await;
    assert_eq!((harness.accepted_ids().len(), harness.status(id).await.runs), (1, counts(&[("waiting", 1)])));
    assert_eq!(harness.service.runs.step_counts(&owner(), WORKFLOW).await.unwrap()["wait"].waiting, 1);

    harness.advance_time(MINUTE).await;
    let sent_ids: Vec<_> = harness.run(id, "ann").await.notifications().into_iter().map(|(_, id)| id).collect();
    assert_eq!((sent_ids.len(), sent_ids), (2, harness.accepted_ids()));
    let steps = harness.service.runs.step_counts(&owner(), WORKFLOW).await.unwrap();
    assert_eq!((steps["wait"].waiting, &steps["mail"].outcomes), (0, &counts(&[("accepted", 1)])));
}

/// The Redis store's tests show that a run of up to 150 bytes uses at most 600 bytes of memory.
#[tokio::test(start_paused = true)]
async fn a_sleeping_run_of_a_uuid_recipient_is_at_most_150_bytes_after_several_steps() {
    const RECIPIENT: &str = "0b9f6c1e-52d7-4a38-9e41-7c2d8f30a6b5";
    let second_delay = json!({"name": "wait_again", "delay": "30d"});
    let steps = [send("in_app", "inbox", "welcome"), delay("3d"), mail_if("steps.in_app.seen"), second_delay];
    let harness = Harness::new(&[&steps[..], &[send("last", "inbox", "welcome")]].concat()).await;
    harness.put_profile(RECIPIENT, &[]).await;
    let id = harness.start("k", &to(&[RECIPIENT])).await;
    harness.advance_time(DAY).await;
    harness.mark_seen(id, RECIPIENT, "in_app").await;
    harness.advance_time(2 * DAY).await;

    let run = harness.run(id, RECIPIENT).await;
    assert_eq!((run.state_name, run.recipient.as_str(), harness.accepted_ids().len()), ("waiting", RECIPIENT, 2));
    let body = harness.store.get_records(vec![run.id.0]).await.remove(0).unwrap();
    assert!(body.len() <= 150, "{}", body.len());
}

#[tokio::test(start_paused = true)]
async fn a_run_sends_under_the_brand_as_it_was_at_the_trigger() {
    let harness = Harness::new(&[delay("10m"), mail_if("brand == 'acme'")]).await;
    let brand = Brand { id: "acme".into(), name: "Acme".into(), ..Brand::default() };
    harness.services.directory.brands.put(&owner(), &brand).await.unwrap();
    harness.start("branded", &json!({"to": {"recipients": ["ann"]}, "brand": "acme"})).await;
    harness.start("plain", &to(&["ann"])).await;
    harness.services.directory.brands.remove(&owner(), "acme").await.unwrap();
    harness.advance_time(10 * MINUTE).await;

    assert_eq!(harness.accepted_ids().len(), 1);
    let inputs: Value =
        serde_json::from_str(&harness.store.get_inputs(harness.accepted_ids()[0]).await.unwrap().unwrap()).unwrap();
    assert_eq!(inputs["brand"]["name"], "Acme");
}

#[tokio::test(start_paused = true)]
async fn a_run_keeps_the_seen_status_after_the_notification_has_expired() {
    let harness =
        Harness::new(&[send("in_app", "inbox", "welcome"), delay("30d"), mail_if("not steps.in_app.seen")]).await;
    harness.put_profile("bob", &[]).await;
    let id = harness.start("k", &to(&["ann", "bob"])).await;
    harness.mark_seen(id, "ann", "in_app").await;
    harness.advance_time(15 * DAY - MINUTE).await;
    harness.advance_time(DAY).await;
    for _ in 0..3 {
        harness
            .store
            .purge(PurgeRequest { now: harness.clock.now(), record_retention: 15 * DAY, limit: 100 })
            .await
            .unwrap();
    }
    let in_app_id = RunId::new(id, "ann").notification_id("in_app");
    assert_eq!(harness.store.read(&owner(), in_app_id).await.unwrap(), None);

    harness.advance_time(15 * DAY).await;
    assert_eq!(harness.accepted_ids()[2..], [RunId::new(id, "bob").notification_id("mail")]);
    let mail_explanation = harness.run(id, "ann").await.explain(&|_| "10:04".to_owned()).remove(2);
    assert!(
        mail_explanation.outcome == "skipped" && mail_explanation.sentence.contains("seen"),
        "{}",
        mail_explanation.sentence
    );
}

#[tokio::test(start_paused = true)]
async fn a_throttle_limits_the_number_of_runs_per_window() {
    let throttle = json!({"name": "limit", "throttle": {"limit": 2, "window": "1h"}});
    let harness = Harness::new(&[throttle, send("in_app", "inbox", "welcome")]).await;
    let mut states = Vec::new();
    for (key, wait) in [("a", 0), ("b", 0), ("c", 0), ("d", 61)] {
        harness.advance_time(wait * MINUTE).await;
        let id = harness.start(key, &to(&["ann"])).await;
        states.push(harness.run(id, "ann").await.state_name);
    }
    assert_eq!((states, harness.accepted_ids().len()), (vec!["completed", "completed", "throttled", "completed"], 3));
}

#[tokio::test(start_paused = true)]
async fn a_failed_run_is_listed_and_a_redrive_repeats_only_its_failed_step() {
    let harness =
        Harness::new(&[send("in_app", "inbox", "welcome"), mail_if("(recipient.attributes.seats or 'unknown') > 0")])
            .await;
    harness.put_profile("bob", &[("seats", "1")]).await;
    let id = harness.start("k", &to(&["ann", "bob"])).await;
    assert_eq!(harness.status(id).await.runs, counts(&[("completed", 1), ("failed", 1)]));
    let failed_runs = harness.service.runs.list_failed_runs(&owner(), None, 10).await.unwrap().items;
    assert_eq!(Vec::from_iter(failed_runs.iter().map(|run| run.id)), [RunId::new(id, "ann")]);
    assert_eq!(harness.service.runs.step_counts(&owner(), WORKFLOW).await.unwrap()["mail"].failed, 1);

    harness.put_profile("ann", &[("seats", "5")]).await;
    assert_eq!(harness.service.runs.redrive_run(&owner(), failed_runs[0].id).await.unwrap(), FailedRunOutcome::Done);
    harness.advance_time(Duration::ZERO).await;
    assert_eq!(
        harness.service.runs.redrive_run(&owner(), failed_runs[0].id).await.unwrap(),
        FailedRunOutcome::NotFailed("completed")
    );
    assert_eq!((harness.accepted_ids().len(), harness.status(id).await.runs), (4, counts(&[("completed", 2)])));
    assert!(harness.service.runs.list_failed_runs(&owner(), None, 10).await.unwrap().items.is_empty());
}

#[tokio::test(start_paused = true)]
async fn work_that_was_due_before_a_restore_waits_for_a_redrive() {
    let harness = Harness::new(&[delay("10m"), send("in_app", "inbox", "welcome")]).await;
    let overdue_trigger = harness.start("overdue", &to(&["ann"])).await;
    harness.advance_time(5 * MINUTE).await;
    let later_trigger = harness.start("later", &to(&["ann"])).await;
    let unstarted_trigger = harness.trigger("not started", &to(&["ann"])).await;
    tokio::time::advance(6 * MINUTE).await;
    harness.store.place_hold(harness.clock.now()).await.unwrap();
    harness.advance_time(5 * MINUTE).await;

    for id in [overdue_trigger, unstarted_trigger] {
        assert_eq!(harness.run(id, "ann").await.state.end(), Some(RunEnd::Failed(RunError::Restored)));
    }
    assert_eq!(harness.accepted_ids(), [RunId::new(later_trigger, "ann").notification_id("in_app")]);
    harness.service.runs.redrive_run(&owner(), RunId::new(overdue_trigger, "ann")).await.unwrap();
    harness.service.runs.discard_run(&owner(), RunId::new(unstarted_trigger, "ann")).await.unwrap();
    harness.advance_time(DAY).await;
    assert_eq!(
        (harness.accepted_ids().len(), harness.status(unstarted_trigger).await.runs),
        (2, counts(&[("discarded", 1)]))
    );
}
