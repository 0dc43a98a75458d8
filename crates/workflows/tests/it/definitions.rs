//! Parsing, storage and versions of workflow definitions.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use belfry_core::crypto::vault::Vault;
use belfry_core::document_cache::MAX_STALENESS;
use belfry_core::ports::deliveries::Owner;
use belfry_domain::workflow::{StepKind, Workflow};
use belfry_domain::{ChannelKind, Class};
use belfry_store_sqlite::SqliteStore;
use belfry_test_support::clock::ShiftedClock;
use belfry_workflows::definitions::{
    Definitions, DeleteResult, MAX_WORKFLOWS, SaveResult, WorkflowFolder, parse_workflow, toml_to_json,
};
use serde_json::json;

const COMMENT_TOML: &str = r#"
class = "transactional"

[[steps]]
name = "in_app"
send = { template = "comment", channels = ["inbox"] }
"#;

fn owner(tenant: &str) -> Owner {
    Owner { tenant: tenant.into(), environment: "live".into() }
}

fn workflow(name: &str, template: &str) -> Workflow {
    let steps = json!([{"name": "mail", "send": {"template": template}}]);
    parse_workflow(name, &json!({"class": "transactional", "steps": steps})).unwrap()
}

fn folder_with(files: &[(&str, &str)]) -> Result<WorkflowFolder, Vec<String>> {
    let dir = tempfile::tempdir().unwrap();
    for (name, text) in files {
        std::fs::write(dir.path().join(name), text).unwrap();
    }
    WorkflowFolder::load(dir.path(), &["transactional"])
}

/// Returns two nodes on one store. Only the first has `folder`.
fn two_nodes(folder: WorkflowFolder) -> (Definitions, Definitions, Arc<ShiftedClock>) {
    let clock = Arc::new(ShiftedClock::frozen());
    let store = SqliteStore::in_memory(clock.clone());
    let node = |folder| Definitions::new(Vault::new(store.clone(), clock.clone(), "", &[7; 32]), clock.clone(), folder);
    (node(folder), node(WorkflowFolder::default()), clock.clone())
}

#[tokio::test(start_paused = true)]
async fn old_versions_stay_readable_after_a_change_and_a_delete() {
    let (first_node, second_node, clock) = two_nodes(WorkflowFolder::default());
    let (acme, old, new) = (owner("acme"), workflow("w", "old"), workflow("w", "new"));
    assert!(matches!(first_node.save(&acme, old.clone(), "key").await.unwrap(), SaveResult::Created(_)));
    assert!(matches!(first_node.save(&acme, old.clone(), "key").await.unwrap(), SaveResult::Unchanged(_)));
    assert_eq!(*second_node.for_trigger(&acme, "w").await.unwrap().unwrap(), old);

    assert!(matches!(first_node.save(&acme, new.clone(), "key").await.unwrap(), SaveResult::Replaced(_)));
    assert_eq!(*first_node.for_trigger(&acme, "w").await.unwrap().unwrap(), new);
    assert_eq!(first_node.delete(&acme, "w").await.unwrap(), DeleteResult::Deleted);
    clock.advance(MAX_STALENESS);

    assert!(second_node.for_trigger(&acme, "w").await.unwrap().is_none());
    assert_eq!(*second_node.version(&acme, "w", new.version).await.unwrap().unwrap(), new);
    assert!(second_node.version(&owner("other"), "w", new.version).await.unwrap().is_none());
}

#[tokio::test(start_paused = true)]
async fn a_name_stays_listed_after_its_workflow_is_deleted_or_leaves_the_folder() {
    let (first_node, second_node, _) = two_nodes(folder_with(&[("comment.toml", COMMENT_TOML)]).unwrap());
    let acme = owner("acme");
    first_node.for_trigger(&acme, "comment").await.unwrap().unwrap();
    for name in ["current", "deleted"] {
        first_node.save(&acme, workflow(name, "welcome"), "key").await.unwrap();
    }
    for name in ["deleted", "unknown"] {
        first_node.delete(&acme, name).await.unwrap();
    }
    let names = second_node.names_including_deleted(&acme).await.unwrap();
    assert_eq!(Vec::from_iter(names), ["comment", "current", "deleted"]);
    assert!(second_node.names_including_deleted(&owner("other")).await.unwrap().is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_folder_workflow_is_stored_before_a_trigger_uses_it_and_can_be_overridden() {
    let (first_node, second_node, _) =
        two_nodes(folder_with(&[("comment.toml", COMMENT_TOML), ("notes.txt", "x")]).unwrap());
    let acme = owner("acme");
    let from_folder = first_node.for_trigger(&acme, "comment").await.unwrap().unwrap();
    assert_eq!(second_node.version(&acme, "comment", from_folder.version).await.unwrap(), Some(from_folder.clone()));
    assert_eq!(first_node.delete(&acme, "comment").await.unwrap(), DeleteResult::InFolder);

    first_node.save(&acme, workflow("comment", "own"), "key").await.unwrap();
    assert_ne!(first_node.for_trigger(&acme, "comment").await.unwrap().unwrap().version, from_folder.version);
    assert_eq!(first_node.list(&acme).await.unwrap().len(), 1);
    assert_eq!(first_node.for_trigger(&owner("other"), "comment").await.unwrap(), Some(from_folder));

    first_node.set_folder(WorkflowFolder::default());
    assert!(first_node.for_trigger(&owner("other"), "comment").await.unwrap().is_none());
}

#[tokio::test(start_paused = true)]
async fn the_channels_of_a_class_come_from_stored_and_folder_workflows() {
    let (node, _, _) = two_nodes(folder_with(&[("comment.toml", COMMENT_TOML)]).unwrap());
    let acme = owner("acme");
    let class = Class { channels: vec![ChannelKind::Sms], ..Class::unconfigured("transactional", Duration::ZERO) };
    assert_eq!(
        node.channels_of_category(&acme, &class, &class.name).await.unwrap(),
        BTreeSet::from([ChannelKind::Inbox])
    );
    node.save(&acme, workflow("w", "t"), "key").await.unwrap();
    let both = BTreeSet::from([ChannelKind::Sms, ChannelKind::Inbox]);
    assert_eq!(node.channels_of_category(&acme, &class, &class.name).await.unwrap(), both);
    assert!(node.channels_of_category(&acme, &class, "mentions").await.unwrap().is_empty());
    let steps = json!([{"name": "mail", "send": {"template": "t", "channels": ["email"]}}]);
    let mention = parse_workflow("m", &json!({"category": "mentions", "steps": steps})).unwrap();
    node.save(&acme, mention, "key").await.unwrap();
    assert_eq!(node.channels_of_category(&acme, &class, "mentions").await.unwrap(), [ChannelKind::Email].into());
}

#[tokio::test(start_paused = true)]
async fn the_number_of_workflows_is_limited_and_all_are_listed() {
    let (node, _, _) = two_nodes(WorkflowFolder::default());
    let acme = owner("acme");
    for number in 0..MAX_WORKFLOWS {
        node.save(&acme, workflow(&format!("w{number}"), "t"), "key").await.unwrap();
    }
    assert!(matches!(node.save(&acme, workflow("extra", "t"), "key").await.unwrap(), SaveResult::TooMany));
    assert!(matches!(node.save(&acme, workflow("w0", "other"), "key").await.unwrap(), SaveResult::Replaced(_)));
    assert_eq!(node.list(&acme).await.unwrap().len(), usize::from(MAX_WORKFLOWS));
}

#[test]
fn toml_and_json_give_the_same_version() {
    let steps = json!([{"send": {"channels": ["inbox"], "template": "comment"}, "name": "in_app"}]);
    let from_json = parse_workflow("comment", &json!({"steps": steps, "class": "transactional"})).unwrap();
    assert_eq!(parse_workflow("comment", &toml_to_json(COMMENT_TOML).unwrap()).unwrap(), from_json);
}

#[test]
fn type_errors_name_the_step_and_field_but_not_the_value() {
    let steps = json!([{"name": "unread", "batch": {"window": "1m", "max_items": "secret"}}]);
    let problems = parse_workflow("w", &json!({"class": "c", "steps": steps})).unwrap_err();
    assert_eq!(problems[0].pointer, "/steps/0/batch/max_items");
    assert_eq!(problems[0].detail, "step `unread`: `batch.max_items`: expected a whole number that is not negative");
}

#[test]
fn loading_a_folder_reports_each_invalid_file_with_its_error() {
    let wrong_class = COMMENT_TOML.replace("transactional", "transactionl");
    let problems = folder_with(&[("a.toml", "class = \"x\"\nsteps = = 1"), ("b.toml", &wrong_class)]).unwrap_err();
    assert!(problems[0].contains("a.toml: line 2: "), "{problems:?}");
    assert!(problems[1].ends_with("b.toml: `class`: unknown class; did you mean `transactional`?"), "{problems:?}");
}

#[test]
fn mistakes_in_a_second_batch_name_their_field() {
    for (batch, field, cause) in [
        (json!({}), "", "`window` or `windows`"),
        (json!({"windows": {}}), "/windows", "`daily`, `weekly` or both"),
        (json!({"windows": {"daily": "8:00"}}), "/windows", "needs a `category`"),
        (json!({"windows": {"weekly": "25:00"}}), "/windows/weekly", "time of day"),
        (json!({"window": "1h", "drop_if": "steps.a.seen"}), "/drop_if", "differs for each item"),
    ] {
        let send = |name| json!({"name": name, "send": {"template": "t"}});
        let steps = [
            send("a"),
            json!({"name": "b", "batch": {"window": "1m"}}),
            json!({"name": "c", "batch": batch}),
            send("d"),
        ];
        let problem = parse_workflow("w", &json!({"class": "c", "steps": steps})).unwrap_err().remove(0);
        assert!(problem.pointer == format!("/steps/2/batch{field}") && problem.detail.contains(cause), "{problem:?}");
    }
}

#[test]
fn a_batch_for_a_set_time_holds_a_thousand_items_by_default() {
    for (batch, expected) in [
        (json!({"window": "10m"}), 100),
        (json!({"window": "0 8 * * mon"}), 1_000),
        (json!({"window": "0 8 * * mon", "max_items": 5}), 5),
        (json!({"windows": {"daily": "1d", "weekly": "0 8 * * mon"}}), 1_000),
    ] {
        let steps = json!([{"name": "gather", "batch": batch}, {"name": "mail", "send": {"template": "welcome"}}]);
        let workflow = parse_workflow("summary", &json!({"category": "news", "steps": steps})).unwrap();
        assert!(matches!(&workflow.steps[0].kind, StepKind::Batch(step) if step.max_items == expected), "{batch}");
    }
}
