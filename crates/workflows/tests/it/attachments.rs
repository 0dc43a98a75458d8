//! A trigger's attachments.

use belfry_core::ports::deliveries::DeliveryStore as _;
use belfry_core::ports::installation::InstallationStore as _;
use belfry_core::ports::raw::{Collection, ScanCursor};
use belfry_core::ports::records::RecordStore as _;
use belfry_core::ports::workflows::RunEraser as _;
use belfry_domain::Key;
use belfry_templates::inputs::RenderInputs;
use belfry_test_support::policy::DAY;
use belfry_workflows::triggers::{TriggerOutcome, TriggerTarget};
use serde_json::{Value, json};

use crate::batches::{comment, comment_steps};
use crate::harness::{Harness, MINUTE, WORKFLOW, delay, owner, send, to};
use crate::reencryption::reencrypt;

/// More than one record holds.
pub const LARGE_BYTES: usize = 300_000;

pub fn with_file(mut body: Value, base64: &str) -> Value {
    body["attachments"] = json!([{"filename": "a.pdf", "content_type": "application/pdf", "base64": base64}]);
    body
}

/// Returns how many large files the record store holds.
async fn stored_copies(harness: &Harness) -> usize {
    let page = harness.store.scan(Collection::Records, ScanCursor::default(), 100).await.unwrap();
    let keys = page.entries.into_iter().map(|entry| Key::from_bytes(entry.id.try_into().unwrap())).collect();
    let bytes: Vec<u8> = harness.store.get_records(keys).await.into_iter().flat_map(Result::unwrap).collect();
    assert!(!String::from_utf8_lossy(&bytes).contains("QQQQQQQQ"));
    bytes.len().saturating_sub(20_000).div_ceil(LARGE_BYTES)
}

#[tokio::test(start_paused = true)]
async fn attachments_are_stored_once_survive_a_key_rotation_go_only_with_email_and_expire() {
    let harness =
        Harness::new(&[send("bell", "inbox", "welcome"), delay("1m"), send("mail", "email", "welcome")]).await;
    harness.put_profile("bob", &[]).await;
    harness.start("k", &with_file(to(&["ann", "bob"]), &"Q".repeat(LARGE_BYTES))).await;
    reencrypt(&harness, "old\nnew").await;
    harness.advance_time(MINUTE).await;
    let mut files = Vec::new();
    for id in harness.accepted_ids() {
        let inputs = harness.store.get_inputs(id).await.unwrap().unwrap();
        files.push(serde_json::from_str::<RenderInputs>(&inputs).unwrap().detached_content_ids());
    }
    let file =
        belfry_core::message::attachments::AttachmentId::new(&owner(), &[0x41, 0x04, 0x10].repeat(LARGE_BYTES / 4));
    assert_eq!(files, [vec![], vec![], vec![file], vec![file]]);
    assert_eq!(stored_copies(&harness).await, 1);
    harness.advance_time(400 * DAY).await;
    assert_eq!(stored_copies(&harness).await, 0);
}

#[tokio::test(start_paused = true)]
async fn attachments_are_erased_with_the_last_recipient() {
    for people in [&["ann"][..], &["ann", "bob"]] {
        let harness = Harness::new(&[delay("1m"), send("mail", "email", "welcome")]).await;
        harness.start("k", &with_file(to(people), &"Q".repeat(LARGE_BYTES))).await;
        for person in people {
            assert_eq!(stored_copies(&harness).await, 1);
            assert_eq!(harness.service.erasure.erase_runs(&owner(), person, &*harness.store).await, Ok(true));
        }
        assert_eq!(stored_copies(&harness).await, 0);
    }
}

#[tokio::test(start_paused = true)]
async fn a_batch_merges_only_items_with_the_same_attachments() {
    let harness = Harness::new(&comment_steps(100)[..]).await;
    for (title, file) in [("a", "QUFB"), ("b", "QkJC"), ("c", "QUFB")] {
        harness.start(title, &with_file(comment(title, "7"), file)).await;
    }
    harness.start("d", &comment("d", "7")).await;
    harness.advance_time(10 * MINUTE).await;
    let mut emails = Vec::new();
    for (id, titles) in harness.accepted_ids()[4..].iter().zip(harness.batch_titles().await) {
        let inputs = harness.store.get_inputs(*id).await.unwrap().unwrap();
        emails.push((titles.concat(), ["QUFB", "QkJC"].map(|file| inputs.contains(file))));
    }
    emails.sort();
    assert_eq!(emails, [("ac".into(), [true, false]), ("b".into(), [false, true]), ("d".into(), [false, false])]);
}

#[tokio::test(start_paused = true)]
async fn changed_invalid_and_unused_attachments_are_refused() {
    let harness = Harness::new(&[send("mail", "email", "welcome")]).await;
    harness.trigger("k", &with_file(to(&["ann"]), "QUFB")).await;
    harness.define(&[send("bell", "inbox", "welcome")]).await;
    for (key, file, expected) in
        [("k", "QkJC", "/attachments"), ("invalid", "?", "/attachments/0/base64"), ("unused", "QUFB", "/attachments")]
    {
        match harness.submit(key, TriggerTarget::Workflow(WORKFLOW), &with_file(to(&["ann"]), file)).await {
            TriggerOutcome::KeyReused { pointers, .. } => assert_eq!(pointers, [expected]),
            TriggerOutcome::Refused(problems) if key != "k" => assert_eq!(problems[0].pointer, expected),
            outcome => panic!("{key}: {outcome:?}"),
        }
    }
}
