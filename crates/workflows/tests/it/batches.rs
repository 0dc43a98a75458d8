use std::time::Duration;

use belfry_core::ports::clock::Clock as _;
use belfry_core::ports::deliveries::DeliveryStore as _;
use belfry_domain::workflow::RunId;
use belfry_request::instant::rfc3339;
use serde_json::{Value, json};

use crate::harness::{Harness, MINUTE, delay, owner, send};

/// Returns the body of a trigger for `ann` about a comment on `document`. Its title is also its cancel key.
pub fn comment(title: &str, document: &str) -> Value {
    json!({"to": {"recipients": ["ann"]}, "data": {"title": title, "document": document}, "cancel_key": title})
}

/// Returns steps that send an inbox message, batch the unseen ones by document, and email the batch.
pub fn comment_steps(max_items: u16) -> [Value; 3] {
    let batch =
        json!({"window": "10m", "key": "{{ data.document }}", "drop_if": "steps.in_app.seen", "max_items": max_items});
    [send("in_app", "inbox", "welcome"), json!({"name": "unread", "batch": batch}), send("mail", "email", "digest")]
}

#[tokio::test(start_paused = true)]
async fn unread_items_with_the_same_key_are_sent_in_one_email() {
    let harness = Harness::new(&comment_steps(100)).await;
    let first_trigger = harness.start("a", &comment("a", "7")).await;
    let seen_trigger = harness.start("b", &comment("b", "7")).await;
    let last_trigger = harness.start("c", &comment("c", "7")).await;
    let seen_trigger_in_other_batch = harness.start("d", &comment("d", "8")).await;
    for id in [seen_trigger, seen_trigger_in_other_batch] {
        harness.mark_seen(id, "ann", "in_app").await;
    }
    harness.advance_time(10 * MINUTE).await;

    assert_eq!(harness.batch_titles().await, [["a", "c"]]);
    assert_eq!(
        [
            harness.run(seen_trigger, "ann").await.state_name,
            harness.run(seen_trigger_in_other_batch, "ann").await.state_name
        ],
        ["dropped"; 2]
    );
    let batch_run = harness.run(first_trigger, "ann").await.merged_into.unwrap();
    let batch_run = harness.service.runs.get_run(&owner(), batch_run).await.unwrap().unwrap();
    assert_eq!(batch_run.items, [RunId::new(first_trigger, "ann"), RunId::new(last_trigger, "ann")]);
    assert_eq!((batch_run.state_name, harness.status(first_trigger).await.state_name), ("completed", "done"));
}

#[tokio::test(start_paused = true)]
async fn runs_that_wake_together_open_one_batch_and_max_items_closes_it_early() {
    let batch = json!({"name": "gather", "batch": {"window": "10m", "max_items": 3}});
    let harness = Harness::new(&[delay("1m"), batch, send("mail", "email", "digest")]).await;
    for title in ["a", "b", "c", "d"] {
        harness.start(title, &comment(title, "7")).await;
    }
    harness.advance_time(MINUTE).await;
    assert_eq!(harness.batch_titles().await, [["a", "b", "c"]]);
    harness.advance_time(10 * MINUTE).await;
    assert_eq!(harness.batch_titles().await, [vec!["a", "b", "c"], vec!["d"]]);
}

#[tokio::test(start_paused = true)]
async fn an_item_that_arrives_after_the_window_opens_the_next_batch() {
    let harness = Harness::new(&comment_steps(100)).await;
    harness.start("a", &comment("a", "7")).await;
    tokio::time::advance(11 * MINUTE).await;
    harness.start("b", &comment("b", "7")).await;
    assert_eq!(harness.batch_titles().await, [["a"]]);
    harness.advance_time(10 * MINUTE).await;
    assert_eq!(harness.batch_titles().await, [["a"], ["b"]]);
}

#[tokio::test(start_paused = true)]
async fn a_cancelled_item_is_not_sent_and_does_not_count_towards_max_items() {
    let harness = Harness::new(&comment_steps(3)).await;
    for title in ["a", "b"] {
        harness.start(title, &comment(title, "7")).await;
    }
    assert_eq!(harness.cancel(&json!({"cancel_key": "a"})).await.batch_items_removed, 1);
    harness.start("c", &comment("c", "7")).await;
    harness.advance_time(Duration::ZERO).await;
    assert!(harness.batch_titles().await.is_empty());
    harness.advance_time(10 * MINUTE).await;
    assert_eq!(harness.batch_titles().await, [["b", "c"]]);
}

#[tokio::test(start_paused = true)]
async fn items_are_sent_oldest_first_whenever_they_joined() {
    let wait = json!({"name": "wait", "if": "data.title == 'a'", "delay": "1m"});
    let [_, _, mail] = comment_steps(100);
    let harness = Harness::new(&[wait, json!({"name": "all", "batch": {"window": "10m"}}), mail]).await;
    harness.start("a", &comment("a", "7")).await;
    harness.start("b", &comment("b", "7")).await;
    harness.advance_time(MINUTE).await;
    harness.advance_time(10 * MINUTE).await;
    assert_eq!(harness.batch_titles().await, [["a", "b"]]);
}

#[tokio::test(start_paused = true)]
async fn a_large_batch_closes_in_turns_that_keep_their_decisions() {
    let drop_if = "data.title == '0' or recipient.attributes.muted";
    let batch = json!({"name": "all", "batch": {"window": "10m", "max_items": 200, "drop_if": drop_if}});
    let harness = Harness::new(&[batch, send("in_app", "inbox", "digest")]).await;
    let titles = Vec::from_iter((0..130).map(|number| number.to_string()));
    for title in &titles {
        harness.start(title, &comment(title, "7")).await;
    }
    let between_turns = async {
        harness.put_profile("ann", &[("muted", "yes")]).await;
        harness.cancel(&json!({"cancel_key": "1"})).await;
    };
    harness.records.stall.interrupt(harness.advance_time(10 * MINUTE), 1, between_turns).await.unwrap();
    assert_eq!(harness.batch_titles().await, [&titles[2..128]]);
}

#[tokio::test(start_paused = true)]
async fn a_batch_has_the_highest_version_among_its_items_with_the_same_collapse_key() {
    for (collapse, version) in [
        ("doc-{{ data.document }}", "{{ data.version }}"),
        ("doc-{{ items[0].data.document }}", "{{ (items | last).data.version }}"),
    ] {
        let mut mail = send("mail", "email", "digest");
        mail["send"]["collapse"] = collapse.into();
        mail["send"]["version"] = version.into();
        let harness = Harness::new(&[json!({"name": "all", "batch": {"window": "10m"}}), mail]).await;
        for (document, version) in [("7", 11), ("7", 12), ("8", 99), ("7", 10)] {
            let key = version.to_string();
            let mut body = comment(&key, document);
            body["data"]["version"] = version.into();
            harness.start(&key, &body).await;
        }
        harness.advance_time(10 * MINUTE).await;
        let record = harness.store.read(&owner(), harness.accepted_ids()[0]).await.unwrap().unwrap();
        let collapse = record.notification.collapse.unwrap();
        assert_eq!((collapse.key.as_str(), collapse.version), ("doc-7", Some(12)), "{version}");
        assert_eq!(harness.batch_titles().await, [["10", "11", "99", "12"]]);
    }
}

#[tokio::test(start_paused = true)]
async fn an_old_item_that_arrives_last_does_not_expire_the_newest() {
    let mut mail = send("mail", "email", "digest");
    mail["send"]["collapse"] = json!("gate-{{ data.flight }}");
    mail["send"]["version"] = json!("{{ data.version }}");
    mail["send"]["expires_at"] = json!("{{ data.until }}");
    let harness = Harness::new(&[json!({"name": "all", "batch": {"window": "10m"}}), mail]).await;
    let now = harness.clock.now();
    for (title, version, until) in [("new", 2, now.plus(60 * MINUTE)), ("old", 1, now.plus(5 * MINUTE))] {
        let data = json!({"title": title, "flight": 7, "version": version, "until": rfc3339(until)});
        harness.start(title, &json!({"to": {"recipients": ["ann"]}, "data": data})).await;
    }
    harness.advance_time(10 * MINUTE).await;
    assert_eq!(harness.batch_titles().await, [["old", "new"]]);
    let record = harness.store.read(&owner(), harness.accepted_ids()[0]).await.unwrap().unwrap();
    assert_eq!(record.deliveries[0].expires_at, now.plus(60 * MINUTE));
}
