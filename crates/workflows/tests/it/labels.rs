//! The labels and copies that a trigger passes to its notifications.

use belfry_core::facts::FactList;
use belfry_core::ports::deliveries::DeliveryStore as _;
use belfry_core::ports::workflows::RunEraser as _;
use belfry_domain::notification::NotificationRecord;
use belfry_domain::{ChannelKind, UnixMs};
use belfry_request::address;
use belfry_workflows::ExportPosition;
use belfry_workflows::triggers::{TriggerOutcome, TriggerTarget};
use serde_json::{Value, json};

use crate::erasure::{erase, has_private_data};
use crate::harness::{Harness, MINUTE, WORKFLOW, delay, owner, send};

const TARGET: TriggerTarget<'static> = TriggerTarget::Workflow(WORKFLOW);

/// Returns a trigger for Ann with this title and these further fields.
fn trigger(title: &str, mut fields: Value) -> Value {
    fields["to"] = fields.get("to").cloned().unwrap_or_else(|| json!({"recipients": ["ann"]}));
    fields["data"] = json!({"title": title});
    fields
}

fn slots(record: &NotificationRecord) -> Vec<&str> {
    record.deliveries.iter().map(|delivery| delivery.slot.as_str()).collect()
}

impl Harness {
    async fn notifications(&self) -> Vec<NotificationRecord> {
        let mut records = Vec::new();
        for id in self.accepted_ids() {
            records.push(self.store.read(&owner(), id).await.unwrap().unwrap());
        }
        records
    }

    async fn erase_copies_to(&self, email: &str) {
        let hash = address::hash(&self.services.platform.secret, ChannelKind::Email, email);
        self.service.erasure.erase_copies(&owner(), &[hash]).await.unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn every_step_gets_the_labels_and_only_an_email_gets_the_copies() {
    let harness = Harness::new(&[send("in_app", "inbox", "welcome"), send("mail", "email", "welcome")]).await;
    let fields = json!({"reference": "invoice-7", "cc": ["Books <books@example.com>"], "bcc": ["log@example.com"]});
    harness.start("k", &trigger("a", fields)).await;
    let records = harness.notifications().await;
    assert!(records.iter().all(|record| record.notification.reference.as_deref() == Some("invoice-7")));
    assert_eq!(slots(&records[1]), ["to", "cc/0", "bcc/0"]);
    let inbox_inputs = harness.store.get_inputs(records[0].notification.id).await.unwrap().unwrap();
    assert!(!inbox_inputs.contains("books@"), "{inbox_inputs}");
}

#[tokio::test(start_paused = true)]
async fn a_copy_to_the_address_that_the_recipient_has_by_then_is_dropped() {
    let harness = Harness::new(&[send("mail", "email", "welcome")]).await;
    harness.start("cc", &trigger("a", json!({"cc": ["ANN@example.com", "books@example.com"]}))).await;
    harness.start("bcc", &trigger("b", json!({"bcc": ["Ann <ann@example.com>"]}))).await;
    let records = harness.notifications().await;
    assert_eq!(Vec::from_iter(records.iter().map(slots)), [vec!["to", "cc/0"], vec!["to"]]);
}

#[tokio::test(start_paused = true)]
async fn a_batch_merges_only_equal_scopes_and_copies_and_keeps_the_labels_that_all_items_have() {
    let batch = json!({"name": "gather", "batch": {"window": "10m"}});
    let harness = Harness::new(&[batch, send("mail", "email", "digest")]).await;
    for (title, fields) in [
        ("a", json!({"scope": "north", "group": "g", "reference": "a", "metadata": {"x": 1, "y": 2}})),
        ("b", json!({"scope": "north", "group": "g", "reference": "b", "metadata": {"y": 2, "x": 1}})),
        ("c", json!({"scope": "south", "reference": "c"})),
        ("d", json!({"cc": ["one@example.com", "two@example.com"], "group": "g"})),
        ("e", json!({"cc": ["Two <TWO@example.com>", "one@example.com"]})),
        ("f", json!({"bcc": ["one@example.com", "two@example.com"]})),
        ("g", json!({})),
    ] {
        harness.start(title, &trigger(title, fields)).await;
    }
    harness.advance_time(10 * MINUTE).await;
    let mut batches = Vec::new();
    for (titles, record) in harness.batch_titles().await.into_iter().zip(harness.notifications().await) {
        let labels = &record.notification;
        let has_metadata = labels.metadata.is_some();
        batches.push(json!([
            titles.concat(),
            labels.scope,
            labels.group,
            labels.reference,
            has_metadata,
            slots(&record)
        ]));
    }
    batches.sort_by_key(Value::to_string);
    let expected = json!([
        ["ab", "north", "g", null, true, ["to"]],
        ["c", "south", null, "c", false, ["to"]],
        ["de", null, null, null, false, ["to", "cc/0", "cc/1"]],
        ["f", null, null, null, false, ["to", "bcc/0", "bcc/1"]],
        ["g", null, null, null, false, ["to"]],
    ]);
    assert_eq!(json!(batches), expected);
}

#[tokio::test(start_paused = true)]
async fn a_bad_label_or_copy_is_refused_by_name() {
    let harness = Harness::new(&[send("mail", "email", "welcome")]).await;
    let many = |prefix: &str| Vec::from_iter((0..25).map(|number| format!("{prefix}{number}@example.com")));
    let refused_pointer = async |fields: Value| match harness.submit("k", TARGET, &trigger("a", fields)).await {
        TriggerOutcome::Refused(problems) => problems[0].pointer.clone(),
        outcome => panic!("{outcome:?}"),
    };
    for (fields, pointer) in [
        (json!({"scope": ""}), "/scope"),
        (json!({"metadata": {"text": "x".repeat(4096)}}), "/metadata"),
        (json!({"cc": ["nobody"]}), "/cc/0"),
        (json!({"cc": ["a@example.com"], "bcc": ["A@example.com"]}), "/bcc/0"),
        (json!({"cc": many("a"), "bcc": many("b")}), "/cc"),
        (json!({"bcc": ["a@example.com"], "to": {"recipients": ["ann", "bob"]}}), "/bcc"),
        (json!({"cc": ["a@example.com"], "to": {"topics": ["all"]}}), "/cc"),
    ] {
        assert_eq!(refused_pointer(fields).await, pointer);
    }
    harness.define(&[send("in_app", "inbox", "welcome")]).await;
    assert_eq!(refused_pointer(json!({"cc": ["a@example.com"]})).await, "/cc");
}

#[tokio::test(start_paused = true)]
async fn an_erased_address_leaves_the_copies_and_the_run_goes_on() {
    let harness = Harness::new(&[delay("10m"), send("mail", "email", "welcome")]).await;
    let both = trigger("a", json!({"cc": ["Private@example.com"], "bcc": ["log@example.com"]}));
    let only = trigger("b", json!({"bcc": ["private@example.com"]}));
    let ids = [harness.start("both", &both).await, harness.start("only", &only).await];
    harness.erase_copies_to("private@example.com").await;
    assert!(!has_private_data(&harness, ids[1]).await);
    harness.advance_time(10 * MINUTE).await;
    let records = harness.notifications().await;
    let mut all_slots = Vec::from_iter(records.iter().map(slots));
    all_slots.sort();
    assert_eq!(all_slots, [vec!["to"], vec!["to", "bcc/0"]]);
}

#[tokio::test(start_paused = true)]
async fn a_replayed_erasure_removes_the_copy_from_earlier_triggers_only() {
    let body = trigger("a", json!({"cc": ["private@example.com"]}));
    let steps = [delay("10m"), send("mail", "email", "welcome")];
    let promoted = Harness::recoverable().await;
    promoted.define(&steps).await;
    let primary = Harness::new(&steps).await;
    let earlier = promoted.start("earlier", &body).await;
    primary.keep_facts();
    primary.start("earlier", &body).await;
    primary.erase_copies_to("private@example.com").await;
    let later = promoted.start("later", &body).await;
    let mut cursor = FactList::ErasedPeople.cursor_at(UnixMs(0));
    for fact in primary.keep_facts().next_page(FactList::ErasedPeople, &mut cursor).await.unwrap().unwrap() {
        promoted.service.replay(&fact.unwrap()).await.unwrap();
    }
    assert!(!has_private_data(&promoted, earlier).await);
    assert!(has_private_data(&promoted, later).await);
}

#[tokio::test(start_paused = true)]
async fn the_recipients_export_has_the_labels_and_their_erasure_deletes_them() {
    let harness = Harness::new(&[delay("10m"), send("mail", "email", "welcome")]).await;
    let fields = json!({"reference": "private", "metadata": {"note": "private"}, "cc": ["private@example.com"]});
    let id = harness.start("k", &trigger("a", fields)).await;
    let export = harness.service.exports.export_person(&owner(), "ann", ExportPosition::Runs(None)).await.unwrap();
    assert_eq!(export.triggers[0].labels.as_deref(), Some(r#"{"reference":"private","metadata":{"note":"private"}}"#));
    erase(&harness, "ann").await;
    assert!(!has_private_data(&harness, id).await);
}
