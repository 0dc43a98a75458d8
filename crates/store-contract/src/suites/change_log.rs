//! Contract tests for the live store's side of [`belfry_core::ports::changes`].

use belfry_core::ports::changes::{Change, ChangeEntry, ChangeLogHead, ChangePosition, DocumentCopy};
use belfry_core::ports::documents::DocumentKey;
use belfry_core::ports::suppressions::OnConflict;
use belfry_core::stored;

use super::on_every_store;
use crate::fixture::acme;
use crate::harness::Harness;
use crate::samples::{api_key, manual_suppression};

on_every_store!(only_applied_changes_are_logged, log_entries_form_a_chain_across_removals_and_replays);

async fn pending_entries(harness: &Harness) -> Vec<ChangeEntry> {
    let mut entries = Vec::new();
    for partition in 0..harness.store.change_partition_count() {
        entries.extend(harness.store.pending_changes(partition).await.unwrap());
    }
    entries.sort_by_key(|entry| entry.position);
    entries
}

async fn only_applied_changes_are_logged(harness: Harness) {
    let store = &harness.store;
    store.create(api_key(1)).await.unwrap();
    store.enable_change_log();
    let entry = harness.suppress(&acme(), &manual_suppression("ann", harness.now())).await;
    assert!(store.revoke(&api_key(1).id, harness.now()).await.unwrap());
    assert!(!store.revoke(&api_key(2).id, harness.now()).await.unwrap());
    let key = DocumentKey::from(acme().document_key("test", &[]));
    assert!(store.swap_document(key, &[], &[1; 16], None).await.unwrap());
    assert!(store.swap_document(key.logged(), &[1; 16], &[1; 16], None).await.unwrap());
    assert!(!store.swap_document(key.logged(), &[], &[2; 16], None).await.unwrap());
    assert!(store.swap_document(key.logged(), &[1; 16], &[3; 16], None).await.unwrap());
    let entries = pending_entries(&harness).await;
    let changes: Vec<Change> = entries.iter().map(|entry| stored::decode("a change", &entry.body).unwrap()).collect();
    let expected = [
        Change::Suppressed { owner: acme(), entry, on_conflict: OnConflict::Replace },
        Change::KeyRevoked { id: api_key(1).id, at: harness.now() },
        Change::Document(DocumentCopy::new(key, &[3; 16])),
    ];
    assert_eq!(changes, expected);
}

async fn log_entries_form_a_chain_across_removals_and_replays(harness: Harness) {
    let store = &harness.store;
    store.enable_change_log();
    let append = async || {
        store.set_topic_muted(&acme(), "ann", "news", true).await.unwrap();
        pending_entries(&harness).await.pop().unwrap()
    };
    let first = append().await;
    let second = append().await;
    assert_eq!([first.previous_version, second.previous_version], [0, first.position.version]);
    store.remove_changes(first.position).await.unwrap();
    assert_eq!(pending_entries(&harness).await, [second]);

    // Versions increase even if the lost store's clock was an hour ahead.
    let replayed_version = first.position.version + 3_600_000_000;
    store.mark_replayed(ChangePosition { version: replayed_version, ..first.position }).await.unwrap();
    store.mark_replayed(first.position).await.unwrap();
    assert_eq!(append().await.previous_version, replayed_version);
    let head = store.change_log_head(first.position.partition).await.unwrap();
    assert_eq!(head, ChangeLogHead { version: replayed_version + 1, replayed_version });
}
