//! Workflows that batch twice.

use belfry_core::ports::workflows::RunEraser as _;
use belfry_domain::workflow::TriggerId;
use serde_json::{Value, json};

use crate::batches::comment;
use crate::harness::{Harness, MINUTE, owner, send};

fn steps(second_batch: &Value) -> [Value; 4] {
    [
        json!({"name": "minute", "batch": {"window": "1m"}}),
        send("in_app", "inbox", "digest"),
        json!({"name": "hour", "batch": second_batch}),
        send("mail", "email", "digest"),
    ]
}

/// Sends `a` and `b` in one inbox message, and `c` and `d` in another. Only `b` is about document 8.
async fn send_inbox_messages(steps: &[Value]) -> (Harness, Vec<TriggerId>) {
    let harness = Harness::new(steps).await;
    let mut ids = Vec::new();
    for titles in [["a", "b"], ["c", "d"]] {
        for title in titles {
            let mut body = comment(title, if title == "b" { "8" } else { "7" });
            body["actor"] = json!(format!("author-{title}"));
            ids.push(harness.start(title, &body).await);
        }
        harness.advance_time(MINUTE).await;
    }
    (harness, ids)
}

/// Returns the titles of each message, including those that are sent in the next hour.
async fn all_messages(harness: &Harness) -> Vec<String> {
    harness.advance_time(60 * MINUTE).await;
    let mut messages = Vec::from_iter(harness.batch_titles().await.iter().map(|titles| titles.concat()));
    messages.sort();
    messages
}

#[tokio::test(start_paused = true)]
async fn the_second_batch_applies_its_own_rules_to_each_original_item() {
    for (batch, expected) in [
        (json!({"window": "1h"}), vec!["ab", "abcd", "cd"]),
        (json!({"window": "1h", "key": "{{ data.document }}"}), vec!["ab", "acd", "b", "cd"]),
        (json!({"window": "1h", "drop_if": "data.title == 'c'"}), vec!["ab", "abd", "cd"]),
        (json!({"window": "1h", "max_items": 3}), vec!["ab", "abc", "cd", "d"]),
    ] {
        let (harness, ids) = send_inbox_messages(&steps(&batch)).await;
        assert_eq!(harness.status(ids[3]).await.state_name, "running");
        assert_eq!(all_messages(&harness).await, expected, "{batch}");
        assert_eq!(harness.status(ids[0]).await.state_name, "done");
        let counts = harness.service.runs.step_counts(&owner(), "comment").await.unwrap();
        assert_eq!(counts["in_app"].outcomes["accepted"], 2);
        assert_eq!(counts["hour"].outcomes, [("batched".to_owned(), 4)].into());
    }
}

#[tokio::test(start_paused = true)]
async fn items_that_were_seen_or_cancelled_in_between_are_left_out() {
    let (harness, ids) = send_inbox_messages(&steps(&json!({"window": "1h", "drop_if": "steps.in_app.seen"}))).await;
    harness.mark_notification_seen(harness.accepted_ids()[0]).await;
    assert_eq!(harness.cancel(&json!({"cancel_key": "d", "recipients": ["ann"]})).await.batch_items_removed, 1);
    assert_eq!(all_messages(&harness).await, ["ab", "c", "cd"]);
    let merged = harness.run(ids[0], "ann").await.merged_into.unwrap();
    let item = harness.service.runs.get_run(&owner(), merged).await.unwrap().unwrap().continued_in[0];
    let item = harness.service.runs.get_run(&owner(), item).await.unwrap().unwrap();
    assert_eq!(item.notifications(), [(1, harness.accepted_ids()[0])]);
    assert_eq!(item.explain(&|_| "9:00".into())[1].sentence, "hour dropped from the batch: seen in the app at 9:00");
}

#[tokio::test(start_paused = true)]
async fn erasure_reaches_the_second_batch() {
    let (harness, _) = send_inbox_messages(&steps(&json!({"window": "1h"}))).await;
    assert_eq!(harness.service.erasure.erase_runs(&owner(), "ann", &*harness.store).await, Ok(true));
    assert_eq!(all_messages(&harness).await, ["ab", "cd"]);

    let (harness, _) = send_inbox_messages(&steps(&json!({"window": "1h"}))).await;
    all_messages(&harness).await;
    harness.service.erasure.erase_runs(&owner(), "author-a", &*harness.store).await.unwrap();
    let page = harness.service.erasure.erase_actor(&owner(), "author-a", None, &*harness.store).await.unwrap();
    assert!(page.retained_ids.contains(&harness.accepted_ids()[2].to_string()), "the email is not sent yet");
}

#[tokio::test(start_paused = true)]
async fn after_a_conditional_batch_another_is_its_alternative_unless_it_rebatches() {
    for (batch, expected) in [
        (json!({"window": "1h"}), vec!["ab", "ab", "cd", "cd"]),
        (json!({"window": "1h", "rebatch": true}), vec!["ab", "abcd", "cd"]),
    ] {
        let mut steps = steps(&batch);
        steps[0]["if"] = json!("data.title");
        assert_eq!(all_messages(&send_inbox_messages(&steps).await.0).await, expected);
    }
}
