use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use belfry_core::ports::deliveries::{DeliveryStore as _, Owner};
use belfry_core::ports::topics::TopicStore as _;
use belfry_core::system::SystemTasks;
use belfry_core::worker::Supervisor;
use belfry_domain::workflow::RunId;
use belfry_workflows::triggers::{SkippedRecipients, TriggerOutcome, TriggerTarget};
use belfry_workflows::worker;
use serde_json::json;

use crate::harness::{Harness, WORKFLOW, counts, owner, send, to};

async fn in_app_harness() -> Harness {
    Harness::new(&[send("in_app", "inbox", "welcome")]).await
}

#[tokio::test(start_paused = true)]
async fn each_recipient_gets_one_run_and_skipped_recipients_are_counted() {
    let harness = in_app_harness().await;
    harness.subscribe("doc", ["ann", "bob", "cat", "dan", "eve"]).await;
    harness.subscribe("team", ["ann", "eve"]).await;
    for recipient in ["dan", "eve"] {
        harness.store.set_topic_muted(&owner(), recipient, "doc", true).await.unwrap();
    }
    let audience = json!({"topics": ["doc", "team", "typo"], "recipients": ["ann", "not an id"]});
    let id = harness.start("k", &json!({"to": audience, "actor": "bob", "exclude": ["cat"]})).await;

    let status = harness.status(id).await;
    assert_eq!((status.state_name, status.runs), ("done", counts(&[("completed", 2)])));
    let empty_topics = vec!["typo".to_owned()];
    assert_eq!(
        status.skipped,
        SkippedRecipients { excluded: 2, muted: 2, invalid: vec![1], empty_topics, ..Default::default() }
    );
    let expected = ["ann", "eve"].map(|recipient| RunId::new(id, recipient).notification_id("in_app"));
    assert_eq!(harness.accepted_ids(), expected);
    let origin = harness.store.read(&owner(), expected[0]).await.unwrap().unwrap().notification.workflow.unwrap();
    assert_eq!((origin.name.as_str(), origin.run, origin.step.as_str()), (WORKFLOW, RunId::new(id, "ann"), "in_app"));

    let other_owner = Owner { environment: "test".into(), ..owner() };
    assert_eq!(harness.service.triggers.trigger_status(&other_owner, id).await.unwrap(), None);
    assert_eq!(harness.service.runs.get_run(&other_owner, origin.run).await.unwrap(), None);
}

#[tokio::test(start_paused = true)]
async fn a_large_audience_takes_one_write_to_accept_and_is_paged_once() {
    let harness = in_app_harness().await;
    harness.subscribe("first", (0..150).map(|number| format!("user{number}"))).await;
    harness.subscribe("second", (100..200).map(|number| format!("user{number}"))).await;
    let id = harness.trigger("k", &json!({"to": {"topics": ["first", "second"]}})).await;
    assert_eq!(harness.records.commit_count.load(Ordering::SeqCst), 1);
    assert_eq!(harness.status(id).await.state_name, "fanning_out");

    harness.advance_time(Duration::ZERO).await;
    assert_eq!((harness.status(id).await.runs, harness.accepted_ids().len()), (counts(&[("completed", 200)]), 200));
    let first_page = harness.service.runs.list_trigger_runs(&owner(), id, None, 128).await.unwrap().unwrap();
    let cursor = first_page.next_cursor.unwrap().to_string().parse().unwrap();
    let second_page = harness.service.runs.list_trigger_runs(&owner(), id, Some(cursor), 128).await.unwrap().unwrap();
    assert_eq!((first_page.items.len(), second_page.items.len(), second_page.next_cursor), (128, 72, None));
}

#[tokio::test(start_paused = true)]
async fn a_repeat_is_a_duplicate_even_after_its_workflow_is_deleted() {
    let (harness, target) = (in_app_harness().await, TriggerTarget::Workflow(WORKFLOW));
    let id = harness.start("k", &to(&["ann"])).await;
    let duplicate = TriggerOutcome::Duplicate(harness.status(id).await.receipt);
    assert_eq!(harness.submit("k", target, &to(&["ann"])).await, duplicate);
    let key_reused = TriggerOutcome::KeyReused { id, pointers: vec!["/to/recipients".into()] };
    assert_eq!(harness.submit("k", target, &to(&["bob"])).await, key_reused);

    harness.service.definitions.delete(&owner(), WORKFLOW).await.unwrap();
    assert_eq!(harness.submit("k", target, &to(&["ann"])).await, duplicate);
    assert_eq!(harness.submit("new", target, &to(&["ann"])).await, TriggerOutcome::UnknownWorkflow);
    harness.advance_time(Duration::ZERO).await;
    assert_eq!(harness.accepted_ids().len(), 1);
}

#[tokio::test(start_paused = true)]
async fn bad_data_is_refused_with_the_name_of_its_step() {
    let batch = json!({"name": "gather", "batch": {"window": "10m", "key": "{{ data.document }}"}});
    let harness = Harness::new(&[batch, send("mail", "email", "digest")]).await;
    for (data, step) in [(json!({"title": "Plan"}), "`gather`"), (json!({"document": "7"}), "`mail`")] {
        let body = json!({"to": {"recipients": ["ann"]}, "data": data});
        let TriggerOutcome::Refused(problems) = harness.submit("k", TriggerTarget::Workflow(WORKFLOW), &body).await
        else {
            panic!("{step} accepted the data");
        };
        assert!(problems[0].pointer.starts_with("/data") && problems[0].detail.contains(step), "{problems:?}");
    }
    assert_eq!(harness.records.commit_count.load(Ordering::SeqCst), 0);
}

#[tokio::test(start_paused = true)]
async fn the_data_is_checked_against_push_steps_and_steps_after_a_batch() {
    let comment = json!({"author": "Bob", "title": "Plan", "text": "Looks good"});
    let batch = json!({"name": "gather", "batch": {"window": "10m"}});
    for (steps, data, expected) in [
        (vec![send("alert", "push", "comment")], json!({}), Some("step `alert`: comment/push.json")),
        (vec![send("alert", "push", "comment")], comment.clone(), None),
        (vec![batch, send("mail", "email", "comment")], comment, Some("a template gets only `items` and `count`")),
    ] {
        let body = json!({"to": {"recipients": ["ann"]}, "data": data});
        let harness = Harness::new(&steps).await;
        match (harness.submit("k", TriggerTarget::Workflow(WORKFLOW), &body).await, expected) {
            (TriggerOutcome::Created(_), None) => {}
            (TriggerOutcome::Refused(problems), Some(text)) if problems[0].detail.contains(text) => {}
            (outcome, _) => panic!("expected {expected:?}, got {outcome:?}"),
        }
    }
}

#[tokio::test(start_paused = true)]
async fn the_data_is_checked_on_every_channel() {
    let target = TriggerTarget::Workflow(WORKFLOW);
    let body = |data| json!({"to": {"recipients": ["ann"]}, "data": data});
    let (incomplete, complete) =
        (body(json!({"title": "Plan", "text": "Hi"})), body(json!({"author": "Bob", "title": "Plan", "text": "Hi"})));
    for channel in ["email", "sms", "inbox", "apns", "fcm", "web_push", "expo", "chat"] {
        let harness = Harness::new(&[send("alert", channel, "comment")]).await;
        let TriggerOutcome::Refused(problems) = harness.submit("k", target, &incomplete).await else {
            panic!("{channel} accepted data without an author");
        };
        assert!(problems[0].pointer == "/data/author" && problems[0].detail.contains("step `alert`"), "{problems:?}");
        let outcome = harness.submit("k", target, &complete).await;
        assert!(matches!(outcome, TriggerOutcome::Created(_)), "{channel}: {outcome:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_topic_notification_reaches_those_who_have_an_address() {
    let harness = in_app_harness().await;
    harness.subscribe("doc", ["ann", "unknown"]).await;
    let content = json!({"subject": "Plan", "text": "It has changed."});
    let body = json!({"class": "receipt", "channels": ["email", "sms"], "content": content, "reference": "r1"});
    let mut with_sms = body.clone();
    with_sms["content"]["sms"] = json!("It has changed.");
    assert!(matches!(harness.submit("k", TriggerTarget::Topic("doc"), &body).await, TriggerOutcome::Refused(_)));
    let TriggerOutcome::Created(receipt) = harness.submit("k", TriggerTarget::Topic("doc"), &with_sms).await else {
        panic!("the notification was not accepted");
    };
    harness.advance_time(Duration::from_secs(60)).await;

    let status = harness.status(receipt.id).await;
    assert_eq!((status.runs, status.runs_without_address), (counts(&[("completed", 2)]), 1));
    assert_eq!(harness.accepted_ids().len(), 1);
    let record = harness.store.read(&owner(), harness.accepted_ids()[0]).await.unwrap().unwrap();
    assert_eq!((record.deliveries.len(), record.notification.reference.as_deref()), (1, Some("r1")));
}

#[tokio::test(start_paused = true)]
async fn a_trigger_wakes_the_worker_without_a_poll() {
    let harness = in_app_harness().await;
    let supervisor =
        Supervisor::new(Arc::new(SystemTasks::default()), harness.clock.clone(), harness.telemetry_spy.clone());
    worker::start(harness.service.worker.clone(), &supervisor);
    // Let the first poll find nothing.
    tokio::task::yield_now().await;
    let id = harness.trigger("k", &to(&["ann"])).await;
    // Virtual time stands still while this task is runnable, so no poll comes due.
    for _ in 0..1_000 {
        tokio::task::yield_now().await;
    }
    assert_eq!(harness.status(id).await.state_name, "done");
}
