//! Tests for upgrading databases written by older Belfry versions.

use std::sync::Arc;

use belfry_core::ports::api_keys::ApiKeyStore;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::records::RecordStore;
use belfry_core::ports::topics::{SubscriberChanges, TopicStore};

use crate::OpenError;
use crate::store::SqliteStore;
use crate::tests::{StoppedClock, open_temp_store};

#[tokio::test]
async fn a_layout_from_before_the_first_release_is_refused() {
    let (dir, store) = open_temp_store();
    store.close().await;
    let path = dir.path().join("belfry.db");
    rusqlite::Connection::open(&path).unwrap().pragma_update(None, "user_version", 14).unwrap();
    let error = SqliteStore::open(&path, Arc::new(StoppedClock)).err();
    assert!(matches!(error, Some(OpenError::Unreleased { found: 14, .. })), "{error:?}");
}

#[tokio::test]
async fn missing_compatible_tables_are_created_without_a_new_layout_version() {
    let (dir, store) = open_temp_store();
    store.close().await;
    let path = dir.path().join("belfry.db");
    let drop_tables =
        "DROP TABLE topics; DROP TABLE subscriptions; DROP TABLE topic_mutes; DROP TABLE workflow_records;
        DROP TABLE workflow_lists; DROP TABLE workflow_counters;";
    rusqlite::Connection::open(&path).unwrap().execute_batch(drop_tables).unwrap();
    let store = SqliteStore::open(&path, Arc::new(StoppedClock)).unwrap();
    let owner = Owner { tenant: "t".into(), environment: "live".into() };
    let changes = SubscriberChanges { add: vec!["ann".into()], remove: Vec::new() };
    assert_eq!(store.update_subscribers(&owner, "news", &changes).await.unwrap().added, 1);
    assert_eq!(store.get_records(vec![owner.document_key("run", &[])]).await, [Ok(Vec::new())]);
    store.close().await;
    let conn = rusqlite::Connection::open(&path).unwrap();
    assert_eq!(conn.pragma_query_value(None, "user_version", |row| row.get::<_, i64>(0)).unwrap(), 15);
}

/// The first release wrote layout 15 without the tenant indexes.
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
