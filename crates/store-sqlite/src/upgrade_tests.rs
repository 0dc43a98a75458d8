//! Tests for upgrading databases written by older Belfry versions.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use belfry_core::ports::api_keys::ApiKeyStore;
use belfry_core::ports::caps::{CapLimit, CapStore, ReserveRequest, ReserveResult};
use belfry_core::ports::deliveries::{DeliveryStore, Owner, PlannedNotification};
use belfry_core::ports::installation::InstallationStore;
use belfry_core::ports::recipients::{Profile, Recipient, RecipientStore};
use belfry_core::ports::records::RecordStore;
use belfry_core::ports::search::{NamedRecipient, SearchQuery};
use belfry_core::ports::suppressions::{PutSuppressionResult, SuppressionEntry, SuppressionStore};
use belfry_core::ports::topics::{SubscriberChanges, TopicStore};
use belfry_domain::notification::Fingerprint;
use belfry_domain::suppression::SuppressionKind;
use belfry_domain::timeline::EntryPoint;
use belfry_domain::{ChannelKind, KeyKind, Notification, NotificationId, UnixMs, derive_key};

use crate::database::SqliteCore;
use crate::store::SqliteStore;
use crate::tests::{StoppedClock, open_temp_store, template_files};
use crate::writer::AckMode;

/// For each layout version, the SQL that undoes its changes.
const DOWNGRADES: [(i64, &str); 13] = [
    (3, "DROP TABLE profiles; DROP TABLE devices; DROP TABLE dead_tokens;"),
    (4, "DROP INDEX by_recipient; ALTER TABLE notifications DROP COLUMN recipient;"),
    (5, "DROP TABLE suppressions;"),
    (6, "DROP TABLE cap_places;"),
    (7, "DROP TABLE preferences;"),
    (8, "DROP TABLE pauses;"),
    (9, "DROP TABLE attached; DROP TABLE attachments;"),
    (10, "DROP TABLE schedules;"),
    (11, "DROP TABLE gathered; DROP TABLE gather_slots;"),
    (12, "DROP TABLE broadcasts; DROP TABLE said; DROP TABLE audience_rows;"),
    (13, "DROP TABLE documents;"),
    (14, "DROP TABLE sinks; DROP TABLE journal;"),
    (
        15,
        "DROP TABLE repeats; DROP INDEX by_event; DROP INDEX by_trace; DROP INDEX by_provider_ref;
         ALTER TABLE notifications DROP COLUMN event; ALTER TABLE notifications DROP COLUMN trace;
         ALTER TABLE deliveries DROP COLUMN provider_ref;",
    ),
];

/// Downgrades a closed database to an older layout.
pub(super) fn downgrade_to(path: &Path, layout: i64) -> rusqlite::Connection {
    let conn = rusqlite::Connection::open(path).unwrap();
    for (_, undo_sql) in DOWNGRADES.iter().filter(|(version, _)| *version > layout) {
        conn.execute_batch(undo_sql).unwrap();
    }
    conn.pragma_update(None, "user_version", layout).unwrap();
    conn
}

#[tokio::test]
async fn upgrade_from_layout_1_migrates_deliveries() {
    let (dir, store) = open_temp_store();
    store.save_template("before", &template_files("files")).await.unwrap();
    store.close().await;
    let path = dir.path().join("belfry.db");
    let conn = downgrade_to(&path, 1);
    let delivery_json = r#"{"lease_ms":7000,"spent":true}"#;
    conn.execute_batch(&format!(
        "ALTER TABLE deliveries DROP COLUMN lease_ms; ALTER TABLE deliveries DROP COLUMN spent;
         INSERT INTO deliveries (id, siblings, lane, tenant, address, state, alone, rev, body)
         VALUES (x'00', 1, 1, 't', 1, 'sending', 0, 1, '{delivery_json}')"
    ))
    .unwrap();
    drop(conn);
    let store = SqliteStore::open(&path, Arc::new(StoppedClock)).unwrap();
    let read_migrated = |db: &mut SqliteCore, _| {
        let sql = "SELECT lease_ms, spent FROM deliveries";
        Ok(db.conn.query_row(sql, [], |row| Ok((row.get::<_, i64>(0)?, row.get::<_, bool>(1)?)))?)
    };
    assert_eq!(store.executor.write(AckMode::OnDisk, read_migrated).await.unwrap(), (7_000, true));
    // Tables added after layout 2 exist and work.
    let owner = Owner { tenant: "t".into(), environment: "live".into() };
    store.put_profile(&owner, "ann", &Profile::default()).await.unwrap();
    assert_eq!(store.get_recipient(&owner, "ann").await.unwrap(), Some(Recipient::default()));
}

#[tokio::test]
async fn missing_compatible_tables_are_created_without_a_new_layout_version() {
    let (dir, store) = open_temp_store();
    store.close().await;
    let path = dir.path().join("belfry.db");
    let drop_tables =
        "DROP TABLE topics; DROP TABLE subscriptions; DROP TABLE topic_mutes; DROP TABLE workflow_records;
        DROP TABLE workflow_lists; DROP TABLE workflow_counters;";
    downgrade_to(&path, 15).execute_batch(drop_tables).unwrap();
    let store = SqliteStore::open(&path, Arc::new(StoppedClock)).unwrap();
    let owner = Owner { tenant: "t".into(), environment: "live".into() };
    let changes = SubscriberChanges { add: vec!["ann".into()], remove: Vec::new() };
    assert_eq!(store.update_subscribers(&owner, "news", &changes).await.unwrap().added, 1);
    assert_eq!(store.get_records(vec![owner.document_key("run", &[])]).await, [Ok(Vec::new())]);
    store.close().await;
    let conn = rusqlite::Connection::open(&path).unwrap();
    assert_eq!(conn.pragma_query_value(None, "user_version", |row| row.get::<_, i64>(0)).unwrap(), 15);
}

/// Layout 3 had no index by recipient.
#[tokio::test]
async fn upgrade_from_layout_3_preserves_records_and_indexes_new_ones_by_recipient() {
    let (dir, store) = open_temp_store();
    store.accept(vec![new_notification("before", None)]).await.unwrap();
    store.close().await;
    let path = dir.path().join("belfry.db");
    drop(downgrade_to(&path, 3));
    let store = SqliteStore::open(&path, Arc::new(StoppedClock)).unwrap();
    store.accept(vec![new_notification("after", Some("ann"))]).await.unwrap();
    let owner = Owner { tenant: "t".into(), environment: "live".into() };
    let query = SearchQuery::for_owner(owner);
    let recipient = NamedRecipient { name: "ann".into(), hash: "ab".repeat(16) };
    let by_recipient = SearchQuery { recipient: Some(recipient), ..query.clone() };
    let count_matches = async |query| store.search(query).await.unwrap().records.len();
    assert_eq!((count_matches(query).await, count_matches(by_recipient).await), (2, 1));
}

/// Layout 4 had no suppressions.
#[tokio::test]
async fn upgrade_from_layout_4_preserves_data_and_adds_suppressions() {
    let (dir, store) = open_temp_store();
    let owner = Owner { tenant: "t".into(), environment: "live".into() };
    store.put_profile(&owner, "ann", &Profile::default()).await.unwrap();
    store.close().await;
    let path = dir.path().join("belfry.db");
    drop(downgrade_to(&path, 4));
    let store = SqliteStore::open(&path, Arc::new(StoppedClock)).unwrap();
    assert_eq!(store.get_recipient(&owner, "ann").await.unwrap(), Some(Recipient::default()));
    let entry = SuppressionEntry {
        channel: ChannelKind::Email,
        address_hash: "ab".repeat(16),
        address_mask: "a…@example.com".into(),
        kind: SuppressionKind::Manual,
        category: None,
        brand: None,
        except: Vec::new(),
        sender: None,
        since: UnixMs(1),
        until: None,
        origin: "key_1".into(),
        note: None,
        people: Default::default(),
    };
    assert_eq!(
        store.put_suppression(&owner, &entry).await.unwrap(),
        PutSuppressionResult::Stored(Box::new(entry.clone()))
    );
    store.close().await;
    // Reopen to read what was persisted.
    let store = SqliteStore::open(&path, Arc::new(StoppedClock)).unwrap();
    assert_eq!(store.find_suppressions(vec![entry.addressee(&owner)]).await, [Ok(vec![entry])]);
}

/// Layout 5 had no caps.
#[tokio::test]
async fn upgrade_from_layout_5_adds_caps() {
    let (dir, store) = open_temp_store();
    store.save_template("before", &template_files("files")).await.unwrap();
    store.close().await;
    let path = dir.path().join("belfry.db");
    drop(downgrade_to(&path, 5));
    let store = SqliteStore::open(&path, Arc::new(StoppedClock)).unwrap();
    assert_eq!(store.get_template("before").await.unwrap(), Some(template_files("files")));
    let cap = CapLimit {
        ledger_key: derive_key(KeyKind::Cap, &[b"cap"]),
        limit: 1,
        window: Duration::from_secs(60),
        group: None,
    };
    let reserve_request = |call_name: &[u8]| {
        let reservation = derive_key(KeyKind::CapReservation, &[call_name]);
        vec![ReserveRequest { limits: vec![cap], reservation_key: reservation, max_duration: Duration::ZERO }]
    };
    assert_eq!(store.reserve_caps(reserve_request(b"one")).await.unwrap(), [ReserveResult::Reserved]);
    assert_ne!(store.reserve_caps(reserve_request(b"two")).await.unwrap(), [ReserveResult::Reserved]);
}

/// The first release wrote layout 15 without the tenant indexes, and can still open the file after they are added.
#[tokio::test]
async fn tenants_of_existing_keys_are_indexed_without_a_new_layout() {
    let (dir, store) = open_temp_store();
    store.close().await;
    let path = dir.path().join("belfry.db");
    let conn = rusqlite::Connection::open(&path).unwrap();
    let read_layout_version = |conn: &rusqlite::Connection| -> i64 {
        conn.pragma_query_value(None, "user_version", |row| row.get(0)).unwrap()
    };
    let layout_before = read_layout_version(&conn);
    conn.execute_batch(
        "DROP INDEX api_key_tenants; DROP INDEX api_key_owners;
         INSERT INTO api_keys (id, hash, created_at, body) VALUES ('key_unreadable', '', 0, '{');
         WITH RECURSIVE numbers (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM numbers WHERE n < 10000)
         INSERT INTO api_keys (id, hash, created_at, body)
         SELECT 'key_' || n, n, 1, json_object('id', 'key_' || n, 'tenant', printf('t%05d', n), 'environment', 'live',
           'namespace', 'main', 'can', json_array('send'), 'hash', '', 'created_at', 1) FROM numbers;",
    )
    .unwrap();
    drop(conn);
    let store = SqliteStore::open(&path, Arc::new(StoppedClock)).unwrap();
    let tenants: Vec<String> = store.list_owners().await.unwrap().into_iter().map(|owner| owner.tenant).collect();
    assert_eq!(tenants, (1..=10_000).map(|n| format!("t{n:05}")).collect::<Vec<_>>());
    assert_eq!(store.list_key_page(Some("t10000"), None, 10).await.unwrap().keys[0].id, "key_10000");
    store.close().await;
    assert_eq!(read_layout_version(&rusqlite::Connection::open(&path).unwrap()), layout_before);
}

pub(super) fn new_notification(key: &str, recipient: Option<&str>) -> PlannedNotification {
    let notification = Notification {
        id: NotificationId::from_idempotency_key("t", "live", "keys", key),
        tenant: "t".into(),
        environment: "live".into(),
        class: "receipt".into(),
        created_at: UnixMs(1),
        dedup_until: UnixMs(2),
        entry_point: EntryPoint::Http,
        template: None,
        scope: None,
        reference: None,
        group: None,
        collapse: None,
        send_at: None,
        expires_at: UnixMs(2),
        traceparent: None,
        metadata: None,
        fingerprint: Fingerprint { request_hash: "0f".repeat(32), field_hashes: BTreeMap::new().into() },
        keep_content_ms: 1,
        recipient: recipient.map(str::to_owned),
        skipped_devices: Vec::new(),
        digest_key: None,
        digest_items: Vec::new(),
        requested_by: None,
        event_id: None,
        workflow: None,
        message_id_version: Default::default(),
        category: None,
        requested_expires_at: None,
        provider_test: None,
        marks_origin: false,
        skipped_channels: [].into(),
        brand: None,
    };
    let recipient_hash = recipient.map(|_| "ab".repeat(16));
    let (deliveries, collapse_groups) = (Vec::new(), Vec::new());
    PlannedNotification {
        entry_point: EntryPoint::Http,
        notification,
        deliveries,
        inputs: "{}".into(),
        attachments: Vec::new(),
        recipient_hash,
        collapse_groups,
    }
}
