//! Contract tests for scanning and rewriting values as bytes, and for the encrypted snapshots built on that.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use belfry_core::crypto::snapshots::{EncryptedSnapshots, is_unencrypted};
use belfry_core::crypto::vault::Vault;
use belfry_core::message::attachments::AttachmentBlob;
use belfry_core::ports::deliveries::PurgeRequest;
use belfry_core::ports::documents::{DocumentKey, DocumentPart};
use belfry_core::ports::installation::{InstallationStore, TemplateSnapshot};
use belfry_core::ports::markers::{Marker, Markers};
use belfry_core::ports::raw::{Collection, RawEntry, RawValue, ScanCursor};
use belfry_core::ports::recipients::Profile;
use belfry_core::ports::records::{Due, RecordWrite, TakeDueRequest, Transaction, WorkQueue};
use belfry_domain::Key;

use super::on_every_store;
use crate::fixture::acme;
use crate::harness::Harness;

on_every_store!(
    a_scan_finds_every_value_and_a_rewrite_needs_its_stamp,
    a_rewrite_keeps_the_expiry_and_the_due_time,
    new_snapshots_are_encrypted_and_unencrypted_ones_stay_readable,
    markers_are_set_replaced_and_removed_independently,
);

fn key(number: u8) -> Key {
    acme().document_key("raw", &[&number.to_string()])
}

async fn put_record(h: &Harness, key: Key, due: Option<Due>) {
    let write =
        RecordWrite { key, expected_stamp: vec![], body: vec![1; 20], due, leave_lists: vec![], join_lists: vec![] };
    h.store.commit_records(vec![Transaction { writes: vec![write], counters: vec![] }]).await.unwrap();
}

/// Returns the ids of the values whose stamp consists of `byte`.
async fn scan_ids(h: &Harness, collection: Collection, byte: u8) -> BTreeSet<Vec<u8>> {
    let mut entries = Vec::new();
    let mut next = Some(ScanCursor::default());
    while let Some(cursor) = next {
        let page = h.store.scan(collection, cursor, 16).await.unwrap();
        entries.extend(page.entries);
        next = page.next;
    }
    entries.into_iter().filter(|entry| entry.stamp.starts_with(&[byte; 16])).map(|entry| entry.id).collect()
}

async fn rewrite(h: &Harness, collection: Collection, id: &[u8], stamp_byte: u8, body: &[u8]) -> bool {
    let entry = RawEntry { id: id.to_vec(), stamp: vec![stamp_byte; 16] };
    h.store.rewrite(collection, entry, body.to_vec().into()).await.unwrap()
}

async fn a_scan_finds_every_value_and_a_rewrite_needs_its_stamp(h: Harness) {
    for number in 0..20 {
        h.store.swap_document(DocumentKey::in_list(key(100 + number), key(number)), &[], &[1; 20], None).await.unwrap();
        put_record(&h, key(number), None).await;
        h.store.put_raw_snapshot(&format!("v{number}"), vec![1; 20].into()).await.unwrap();
        // Base64 of 16 bytes with the value 1.
        let profile = Profile {
            identity: Some("AQEBAQEBAQEBAQEBAQEBAQ".into()),
            locale: Some("sv".into()),
            ..Profile::default()
        };
        h.store.put_profile(&acme(), &number.to_string(), &profile).await.unwrap();
    }
    for collection in Collection::ALL {
        let ids = Vec::from_iter(scan_ids(&h, collection, 1).await);
        assert_eq!(ids.len(), 20, "{collection:?}");
        assert!(rewrite(&h, collection, &ids[0], 1, &[255; 20]).await);
        assert!(!rewrite(&h, collection, &ids[0], 1, &[3; 20]).await, "a changed value is kept");
        assert!(rewrite(&h, collection, &ids[1], 1, &[]).await);
        assert!(!rewrite(&h, collection, &ids[1], 1, &[255; 20]).await, "a deleted value stays deleted");
        assert_eq!(scan_ids(&h, collection, 255).await, [ids[0].clone()].into());
    }
    let profiles = h.store.list_recipients(&acme(), None, 99).await.unwrap().recipients;
    assert_eq!(profiles.iter().filter(|(_, profile)| profile.locale.is_some()).count(), 20);
}

async fn a_rewrite_keeps_the_expiry_and_the_due_time(h: Harness) {
    let due = Due { queue: WorkQueue::all().last().unwrap(), at: h.now().plus(Duration::from_secs(60)) };
    put_record(&h, key(0), Some(due)).await;
    for (stamp_byte, body, next_due) in [(1, &[2; 20][..], Some(due.at)), (2, &[], None)] {
        assert!(rewrite(&h, Collection::Records, key(0).as_bytes(), stamp_byte, body).await);
        let requests = vec![TakeDueRequest { queue: due.queue, limit: 1 }];
        assert_eq!(h.store.take_due_records(requests, h.now(), due.at).await.unwrap().next_due(), next_due);
    }

    // Redis expires keys by its own clock, possibly before the rewrite.
    let deadline = Instant::now() + Duration::from_secs(60);
    while !rewrite(&h, Collection::Documents, key(0).as_bytes(), 1, &[2; 20]).await {
        h.store.swap_document(key(0).into(), &[], &[1; 20], Some(Duration::from_millis(100))).await.unwrap();
        assert!(Instant::now() < deadline);
    }
    h.clock.step(1_000);
    h.store.purge(PurgeRequest { now: h.now(), record_retention: Duration::ZERO, limit: 10 }).await.unwrap();
    while h.store.get_documents(vec![key(0)], DocumentPart::Stamp).await != [Ok(vec![])] {
        assert!(Instant::now() < deadline, "the document no longer expires");
    }
}

async fn new_snapshots_are_encrypted_and_unencrypted_ones_stay_readable(h: Harness) {
    let [old_node, new_node] = ["old", "new"].map(|keys| EncryptedSnapshots {
        store: h.store.clone(),
        vault: Vault::new(h.store.clone(), h.clock.clone(), keys, &[7; 32]),
    });
    let attachments = vec![AttachmentBlob::for_template(b"secret".repeat(1_000))];
    let snapshot = TemplateSnapshot { files: r#"{"name":"secret","files":{}}"#.into(), attachments };
    old_node.save_template("v1", &snapshot).await.unwrap();
    assert_eq!(new_node.get_template("v1").await.unwrap_err().missing_key(), Some(old_node.vault.key_ids()[0]));
    for version in ["v1", "v2"] {
        new_node.save_template(version, &snapshot).await.unwrap();
        assert_eq!(new_node.get_template(version).await, Ok(Some(snapshot.clone())));
    }
    assert!(h.stored_attachment_sizes().is_none_or(|sizes| sizes == [6_044]));

    for version in ["v1", "v2"] {
        let stored = h.store.get_raw_snapshot(version).await.unwrap().unwrap();
        assert!(
            !String::from_utf8_lossy(&[&stored.body[..], &stored.attachments[0].content].concat()).contains("secret")
        );
        let entry = RawEntry { id: version.into(), stamp: stored.body[..16].to_vec() };
        assert_eq!(h.store.rewrite(Collection::Snapshots, entry, RawValue::from(&snapshot)).await, Ok(true));
    }
    assert!(h.stored_attachment_sizes().is_none_or(|sizes| sizes == [6_000]));
    for (version, is_encrypted) in [("v1", false), ("v3", true)] {
        new_node.save_template(version, &snapshot).await.unwrap();
        assert_eq!(new_node.get_template(version).await, Ok(Some(snapshot.clone())));
        assert_eq!(is_unencrypted(&h.store.get_raw_snapshot(version).await.unwrap().unwrap().body), !is_encrypted);
    }
}

async fn markers_are_set_replaced_and_removed_independently(h: Harness) {
    assert_eq!(h.store.get_markers().await, Ok(Markers::new()));
    for (marker, value) in [(Marker::Retired, "1"), (Marker::InboxRecords, ""), (Marker::Retired, "2")] {
        h.store.set_marker(marker, Some(value.into())).await.unwrap();
    }
    let inbox = (Marker::InboxRecords, String::new());
    assert_eq!(h.store.get_markers().await, Ok([inbox.clone(), (Marker::Retired, "2".into())].into()));
    h.store.set_marker(Marker::Retired, None).await.unwrap();
    assert_eq!(h.store.get_markers().await, Ok([inbox].into()));
}
