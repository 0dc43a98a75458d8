//! Categories, and batches that follow a recipient's frequency and mutes.

use belfry_core::category::Category;
use belfry_core::ports::deliveries::DeliveryStore as _;
use belfry_core::ports::preferences::RecipientRef;
use belfry_core::ports::topics::TopicStore as _;
use belfry_domain::State;
use belfry_domain::frequency::Frequency;
use belfry_test_support::policy::set_comment_frequency;
use belfry_workflows::triggers::{TriggerOutcome, TriggerTarget};
use serde_json::{Value, json};

use crate::batches::comment;
use crate::harness::{Harness, MINUTE, WORKFLOW, owner, to};

async fn with_category(batch: Value) -> Harness {
    let mail = json!({"name": "mail", "send": {"channels": ["email"], "template": "digest", "category": "comments"}});
    let harness = Harness::new(&[json!({"name": "gather", "batch": batch}), mail]).await;
    let category = Category {
        name: "comments".into(),
        class: "receipt".into(),
        frequencies: Frequency::ALL.into(),
        ..Category::default()
    };
    harness.services.directory.categories.put(&owner(), &category).await.unwrap();
    harness
}

fn ann() -> RecipientRef {
    RecipientRef { owner: owner(), recipient: "ann".into() }
}

#[tokio::test(start_paused = true)]
async fn each_item_is_sent_once_in_the_window_that_was_chosen_when_it_arrived() {
    let harness = with_category(json!({"windows": {"daily": "10m", "weekly": "70m"}})).await;
    for (title, frequency) in [("a", "weekly"), ("b", "daily"), ("c", "instant"), ("d", "daily"), ("e", "weekly")] {
        set_comment_frequency(&*harness.store, ann(), frequency).await;
        harness.start(title, &comment(title, "7")).await;
    }
    let expected = [vec!["c"], vec!["b", "d"], vec!["a", "e"]];
    for count in 1..=3 {
        assert_eq!(harness.batch_titles().await, expected[..count]);
        harness.advance_time(40 * MINUTE).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_category_deleted_while_runs_wait_loses_no_message_and_no_opt_out() {
    let harness = with_category(json!({"window": "1m"})).await;
    harness.put_profile("bob", &[]).await;
    let opt_out = json!({"preferences": {"categories": {"comments": {"all": false}}}, "changed_at": 0, "by": "page"});
    let opt_out = serde_json::from_value(opt_out).unwrap();
    harness.services.deps.preferences.swap_preferences(&ann(), None, Some(&opt_out)).await.unwrap();
    let body = to(&["ann", "bob"]);
    let id = harness.start("a", &body).await;
    harness.services.directory.categories.remove(&owner(), "comments").await.unwrap();
    harness.advance_time(MINUTE).await;
    for (recipient, state) in [("ann", State::Suppressed), ("bob", State::Queued)] {
        let mail = harness.run(id, recipient).await.merged_into.unwrap().notification_id("mail");
        let record = harness.store.read(&owner(), mail).await.unwrap().unwrap();
        assert_eq!([&record.notification.class, record.notification.category()], ["receipt", "comments"]);
        assert_eq!(record.deliveries[0].state, state);
    }
    let target = TriggerTarget::Workflow(WORKFLOW);
    assert!(matches!(harness.submit("a", target, &body).await, TriggerOutcome::Duplicate(_)));
    let TriggerOutcome::Refused(problems) = harness.submit("b", target, &body).await else { panic!("accepted") };
    assert!(problems[0].detail.starts_with("the workflow's step `mail`: `send.category`: "), "{problems:?}");
}

#[tokio::test(start_paused = true)]
async fn a_topic_notification_takes_its_class_from_its_category() {
    let harness = with_category(json!({"window": "1m"})).await;
    harness.subscribe("doc", ["ann"]).await;
    let mut body = json!({"category": "comments", "content": {"subject": "s", "text": "t"}});
    harness.submit("a", TriggerTarget::Topic("doc"), &body).await;
    harness.advance_time(MINUTE).await;
    let record = harness.store.read(&owner(), harness.accepted_ids()[0]).await.unwrap().unwrap();
    assert_eq!(record.notification.category(), "comments");
    body["class"] = json!("marketing");
    let outcome = harness.submit("b", TriggerTarget::Topic("doc"), &body).await;
    assert!(matches!(&outcome, TriggerOutcome::Refused(problems) if problems[0].pointer == "/class"), "{outcome:?}");
}

#[tokio::test(start_paused = true)]
async fn drop_muted_leaves_out_what_would_no_longer_reach_the_recipient() {
    for (drop_muted, expected) in [(true, "cde"), (false, "abcde")] {
        let harness = with_category(json!({"window": "1m", "drop_muted": drop_muted})).await;
        for topic in ["muted", "left", "followed"] {
            harness.subscribe(topic, ["ann"]).await;
        }
        for (title, to) in [
            ("a", json!({"topics": ["muted"], "recipients": ["bob"]})),
            ("b", json!({"topics": ["left", "muted"]})),
            ("c", json!({"topics": ["muted", "followed"]})),
            ("d", json!({"topics": ["muted"], "recipients": ["ann"]})),
            ("e", json!({"recipients": ["ann"]})),
        ] {
            harness.start(title, &json!({"to": to, "data": {"title": title}})).await;
        }
        harness.store.set_topic_muted(&owner(), "ann", "muted", true).await.unwrap();
        harness.store.delete_topic(&owner(), "left").await.unwrap();
        harness.advance_time(MINUTE).await;
        assert_eq!(harness.batch_titles().await.concat().concat(), expected);
    }
}
