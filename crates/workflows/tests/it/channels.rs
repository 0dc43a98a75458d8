//! Steps whose message cannot be sent as it is on one of their channels.

use std::sync::atomic::Ordering;

use belfry_core::ports::deliveries::DeliveryStore as _;
use belfry_domain::delivery::StateName;
use belfry_domain::notification::NotificationRecord;
use belfry_domain::workflow::{RunEnd, RunError};
use belfry_domain::{ChannelKind, State};
use belfry_templates::TemplateCatalog;
use belfry_workflows::triggers::{TriggerOutcome, TriggerTarget};
use serde_json::{Value, json};

use crate::batches::comment;
use crate::harness::{Harness, MINUTE, WORKFLOW, owner, send, to};

const TITLES: &str = "{% for item in items %}{{ item.data.title }} {% endfor %}";

fn send_on_both(template: &str) -> Value {
    json!({"name": "tell", "send": {"channels": ["inbox", "email"], "template": template}})
}

/// Returns templates that include `list`, with this body for the inbox.
fn list_template(inbox_body: &str) -> TemplateCatalog {
    let dir = tempfile::tempdir().unwrap();
    let folder = dir.path().join("list");
    std::fs::create_dir(&folder).unwrap();
    for (file, text) in [
        ("meta.toml", "description = 'Titles'\nchannels = ['email', 'inbox']\nlocale = 'en'"),
        ("subject.txt", "Updates"),
        ("text.txt", TITLES),
        ("sample.json", r#"{"belfry": {"steps": {"typed": {"data": {"url": "https://example.com"}}}}}"#),
        ("push.json", &json!({"title": "Updates", "body": inbox_body}).to_string()),
    ] {
        std::fs::write(folder.join(file), text).unwrap();
    }
    TemplateCatalog::load(dir.path()).unwrap()
}

/// Opens a batch of four titles, of which an inbox message holds two.
async fn open_batch(later_steps: &[Value], inbox_body: &str) -> (Harness, [String; 4]) {
    let steps = [&[json!({"name": "all", "batch": {"window": "1m"}})][..], later_steps].concat();
    let harness = Harness::with_templates(&steps, list_template(inbox_body)).await;
    let titles = ["a", "b", "c", "d"].map(|letter| letter.repeat(1_500));
    for title in &titles {
        let mut body = comment(title, "7");
        body["cancel_key"] = json!("all");
        harness.start(&title[..1], &body).await;
    }
    (harness, titles)
}

async fn first_record(harness: &Harness) -> NotificationRecord {
    harness.store.read(&owner(), harness.accepted_ids()[0]).await.unwrap().unwrap()
}

#[tokio::test(start_paused = true)]
async fn a_batch_that_outgrows_a_channel_is_split_whichever_commit_fails() {
    for (commit, is_applied) in [(1, false), (1, true), (2, false), (2, true), (3, false), (3, true)] {
        let (harness, titles) = open_batch(&[send_on_both("list")], TITLES).await;
        let commit = harness.records.commit_count.load(Ordering::SeqCst) + commit;
        *harness.records.failure.lock().unwrap() = Some((commit, is_applied));
        harness.advance_time(MINUTE).await;
        harness.advance_time(MINUTE).await;
        let mut parts = harness.batch_titles().await;
        parts.sort();
        assert_eq!(parts, [&titles[..2], &titles[2..]]);
        assert_eq!(first_record(&harness).await.channels(), [ChannelKind::Inbox, ChannelKind::Email]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_batch_is_not_split_if_a_later_step_could_drop_a_part() {
    for (step, part_count) in [
        (json!({"name": "gate", "stop_if": "count < 2"}), 2),
        (json!({"name": "gate", "stop_if": "count < 3"}), 1),
        (json!({"name": "gate", "throttle": {"window": "1h"}}), 1),
    ] {
        let (harness, titles) = open_batch(&[step, send_on_both("list")], TITLES).await;
        harness.advance_time(MINUTE).await;
        let mut parts = harness.batch_titles().await;
        parts.sort();
        assert_eq!((parts.len(), parts.concat()), (part_count, titles.to_vec()));
    }
}

#[tokio::test(start_paused = true)]
async fn a_channel_that_does_not_render_is_left_out_and_fails_the_step_only_if_it_is_alone() {
    let body = "{% if count > 1 %}{{ count // 0 }}{% endif %}Hello";
    let (harness, titles) = open_batch(&[send_on_both("list")], body).await;
    harness.advance_time(MINUTE).await;
    assert_eq!(harness.batch_titles().await, [titles]);
    let record = first_record(&harness).await;
    assert_eq!(record.channels(), [ChannelKind::Email]);
    assert_eq!(json!(record.notification.workflow.unwrap().skipped_channels), json!({"inbox": "render_failed"}));

    let (harness, _) = open_batch(&[send("tell", "inbox", "list")], body).await;
    harness.advance_time(MINUTE).await;
    let failed_runs = harness.service.runs.list_failed_runs(&owner(), None, 10).await.unwrap().items;
    assert_eq!(failed_runs[0].state.end(), Some(RunEnd::Failed(RunError::RenderFailed)));
}

#[tokio::test(start_paused = true)]
async fn a_run_names_the_channel_for_which_there_was_no_address() {
    let harness = Harness::new(&[send_on_both("welcome")]).await;
    let id = harness.start("k", &to(&["ann", "bob"])).await;
    for (recipient, remark) in [("ann", ""), ("bob", "; not sent by email: the recipient has no address for it")] {
        let steps = harness.run(id, recipient).await.explain(&|_| "10:00".to_owned());
        assert_eq!(steps[0].sentence, format!("tell accepted at 10:00{remark}"));
    }
}

#[tokio::test(start_paused = true)]
async fn a_suppressed_email_does_not_hide_that_the_inbox_was_reached() {
    let harness = Harness::new(&[send_on_both("welcome")]).await;
    harness.start("k", &to(&["ann"])).await;
    let mut record = first_record(&harness).await;
    record.deliveries[1].state = State::Suppressed;
    for (inbox_state, expected) in [(State::Delivered, Some(StateName::Delivered)), (State::Suppressed, None)] {
        record.deliveries[0].state = inbox_state;
        assert_eq!(record.partial_success(), expected);
    }
}

#[tokio::test(start_paused = true)]
async fn only_the_batch_whose_message_is_too_large_is_split() {
    let again = json!({"name": "again", "batch": {"window": "1m"}});
    let (harness, titles) =
        open_batch(&[send("mail", "email", "list"), again, send("bell", "inbox", "list")], TITLES).await;
    harness.advance_time(MINUTE).await;
    harness.advance_time(MINUTE).await;
    let mut messages = harness.batch_titles().await;
    messages[1..].sort();
    assert_eq!(messages, [&titles[..], &titles[..2], &titles[2..]]);
}

fn wait_for_event(name: &str) -> Value {
    json!({"name": name, "wait_for": {"event": "paid", "timeout": "1m"}})
}

#[tokio::test(start_paused = true)]
async fn a_batch_is_split_although_its_message_reads_a_later_result() {
    let body = ["{{ belfry.steps.pay.data.sum }}", TITLES].concat();
    let (harness, _) = open_batch(&[wait_for_event("pay"), send("tell", "inbox", "list")], &body).await;
    harness.advance_time(MINUTE).await;
    assert_eq!(harness.service.runs.step_counts(&owner(), WORKFLOW).await.unwrap()["pay"].waiting, 2);
}

#[tokio::test(start_paused = true)]
async fn a_trigger_is_excused_only_the_results_that_its_send_can_get() {
    let batch = json!({"name": "all", "batch": {"window": "1m"}});
    let steps = [
        wait_for_event("old"),
        batch,
        wait_for_event("pay"),
        wait_for_event("typed"),
        send("tell", "inbox", "list"),
        wait_for_event("late"),
    ];
    for (body, missing) in [
        ("{{ belfry.steps.pay.data.sum + 1 }}", None),
        ("{% for row in belfry.steps.pay.data.rows %}{{ row.name }}{% endfor %}.", None),
        ("{% set paid = belfry.steps.pay.data %}{{ paid.sum }}", None),
        ("{{ items[0].data[belfry.steps.pay.data.field] }}", None),
        ("{{ belfry.steps.old.data.sum | default(1) }}", None),
        ("{{ belfry.steps.pay.data.sum }} {{ name }}", Some("`name`")),
        ("{{ belfry.steps.typed.data.url | link }} {{ name }}", Some("`name`")),
        ("{{ belfry.steps.pya.data.sum }}", Some("steps.pya")),
        ("{{ belfry.steps.pay.sum }}", Some("steps.pay.sum")),
        ("{{ belfry.steps.old.data.sum }}", Some("steps.old")),
        ("{{ belfry.steps.late.data.sum }}", Some("steps.late")),
    ] {
        let harness = Harness::with_templates(&steps, list_template(body)).await;
        match (harness.submit("k", TriggerTarget::Workflow(WORKFLOW), &to(&["ann"])).await, missing) {
            (TriggerOutcome::Created(_), None) => {}
            (TriggerOutcome::Refused(problems), Some(name)) if problems[0].detail.contains(name) => {}
            (outcome, _) => panic!("{body}: {outcome:?}"),
        }
    }
}

#[test]
fn a_template_that_reads_a_result_that_it_cannot_get_causes_a_warning() {
    let steps = [wait_for_event("pay"), send("tell", "inbox", "list"), wait_for_event("late")];
    let workflow =
        belfry_workflows::definitions::parse_workflow(WORKFLOW, &json!({"class": "receipt", "steps": steps})).unwrap();
    for (step, count) in [("pay", 0), ("pya", 1), ("late", 1)] {
        let templates = list_template(&["{{ belfry.steps.", step, ".data.sum }}"].concat());
        let warnings = belfry_workflows::template_warnings(&workflow, &|_| &templates);
        let pointers = Vec::from_iter(warnings.iter().map(|warning| warning.pointer.as_str()));
        assert_eq!(pointers, vec!["/steps/1/send/template"; count], "{step}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_render_failure_names_its_file_line_and_variable_but_no_value() {
    for variable in ["belfry.steps.pay.data.sum", "belfry.steps.pay.data[title]"] {
        let steps = [wait_for_event("pay"), send("tell", "inbox", "list")];
        let harness = Harness::with_templates(&steps, list_template(&["{{", variable, "}}"].concat())).await;
        let id = harness.start("k", &to(&["ann"])).await;
        harness.advance_time(MINUTE).await;
        let sentence = harness.run(id, "ann").await.explain(&|_| String::new()).remove(1).sentence;
        assert!(
            sentence.contains("list/push.json:1: `belfry.steps.pay.data") && !sentence.contains("Plan"),
            "{sentence}"
        );
    }
}
