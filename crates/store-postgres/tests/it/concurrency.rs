//! Concurrent calls. A table lock blocks one call at a chosen statement while others start.

use belfry_core::ports::history::{HistoryEntry, HistoryStore, UpsertResult};
use belfry_store_postgres::{PostgresHistory, PostgresOptions};
use belfry_test_support::postgres::PostgresServer;
use futures::future::join_all;
use tokio::task::JoinSet;
use tokio_postgres::{Client, NoTls};

use crate::contract_search::find;
use crate::fixture::{DAY, at, entry, entry_with, expire, load, marker, open, options, put, with_attachments};

/// A table lock that blocks an upsert at its last statement.
const BLOCK_UPSERTS: &str = "belfry_accept_periods IN SHARE MODE";
/// A table lock that blocks an erasure after it has deleted the rows.
const BLOCK_ERASURES: &str = "belfry_erasures IN SHARE MODE";

struct TableLock {
    client: Client,
    _driver: JoinSet<Result<(), tokio_postgres::Error>>,
}

impl TableLock {
    async fn take(url: &str, table_and_mode: &str) -> Self {
        let (client, connection) = tokio_postgres::connect(url, NoTls).await.unwrap();
        let mut driver = JoinSet::new();
        driver.spawn(connection);
        client.batch_execute(&format!("BEGIN; LOCK TABLE {table_and_mode}")).await.unwrap();
        Self { client, _driver: driver }
    }

    /// Waits until this many sessions are waiting for any lock.
    async fn wait_for_blocked(&self, count: i64) {
        let count_blocked = "SELECT count(*) FROM pg_locks WHERE NOT granted";
        while self.client.query_one(count_blocked, &[]).await.unwrap().get::<_, i64>(0) < count {}
    }

    async fn release(&self) {
        self.client.batch_execute("COMMIT").await.unwrap();
    }
}

#[tokio::test]
async fn slow_overlapping_calls() {
    let server = PostgresServer::start();
    let empty_database = || server.url_of(&server.create_database());
    nodes_migrate_and_write_concurrently(&empty_database()).await;
    an_erasure_waits_for_an_upsert_and_deletes_its_row(&empty_database()).await;
    an_upsert_waits_for_an_erasure_and_is_blocked(&empty_database()).await;
    upserts_leave_connections_for_reads(&empty_database()).await;
    expiry_does_not_wait_for_a_long_read(&empty_database()).await;
}

async fn nodes_migrate_and_write_concurrently(url: &str) {
    let entry_at_revision = |number: u64, revision: u64| -> HistoryEntry {
        let entry = entry_with(number, |entry| {
            (entry.row.revision, entry.row.expires_at) = (revision, at((10 + revision as i64 % 2) * DAY));
        });
        with_attachments(entry, &["shared"])
    };
    let write_as_node = |node: u64| async move {
        let mut entries = [1, 2, 3].map(|number| entry_at_revision(number, node));
        entries.rotate_left(node as usize % 3);
        put(&open(url), &entries).await;
    };
    join_all((1..=6).map(write_as_node)).await;
    let store = open(url);
    assert_eq!(find(&store, |_| ()).await, [3, 2, 1]);
    assert_eq!(load(&store, 2).await, Some(entry_at_revision(2, 6)));
}

async fn an_erasure_waits_for_an_upsert_and_deletes_its_row(url: &str) {
    let (store, entries, markers) = (open(url), [entry(1)], [marker(&entry(1))]);
    store.probe().await.unwrap();
    let lock = TableLock::take(url, BLOCK_UPSERTS).await;
    let erase = async {
        lock.wait_for_blocked(1).await;
        store.erase(&markers).await.unwrap();
    };
    let release = async {
        lock.wait_for_blocked(2).await;
        lock.release().await;
    };
    tokio::join!(put(&store, &entries), erase, release);
    assert_eq!(load(&store, 1).await, None);
}

async fn an_upsert_waits_for_an_erasure_and_is_blocked(url: &str) {
    let (store, entries, markers) = (open(url), [entry(1)], [marker(&entry(1))]);
    store.probe().await.unwrap();
    let lock = TableLock::take(url, BLOCK_ERASURES).await;
    let upsert = async {
        lock.wait_for_blocked(1).await;
        store.upsert(&entries).await
    };
    let release = async {
        lock.wait_for_blocked(2).await;
        lock.release().await;
    };
    let (erased, upserted, ()) = tokio::join!(store.erase(&markers), upsert, release);
    assert_eq!((erased, upserted), (Ok(()), Ok(vec![UpsertResult::Erased])));
    assert_eq!(load(&store, 1).await, None);
}

async fn upserts_leave_connections_for_reads(url: &str) {
    let store = PostgresHistory::new(&PostgresOptions { max_connections: 2, ..options(url) }).unwrap();
    put(&store, &[entry(1)]).await;
    let lock = TableLock::take(url, BLOCK_UPSERTS).await;
    let batches = [2, 3, 4].map(|number| [entry(number)]);
    let read = async {
        lock.wait_for_blocked(1).await;
        assert_eq!(find(&store, |_| ()).await, [1]);
        lock.release().await;
    };
    tokio::join!(join_all(batches.iter().map(|batch| put(&store, batch))), read);
    assert_eq!(find(&store, |_| ()).await, [4, 3, 2, 1]);
}

async fn expiry_does_not_wait_for_a_long_read(url: &str) {
    let store = open(url);
    put(&store, &[entry(1)]).await;
    let lock = TableLock::take(url, "belfry_records IN ACCESS SHARE MODE").await;
    expire(&store, 16 * DAY, false).await;
    assert_eq!(load(&store, 1).await, Some(HistoryEntry { content: None, ..entry(1) }));
    // Creating a new day's partition does not wait for the read either.
    put(&store, &[entry_with(2, |entry| entry.row.expires_at = at(30 * DAY))]).await;
    lock.release().await;
    expire(&store, 16 * DAY, false).await;
    assert_eq!(find(&store, |_| ()).await, [2]);
}
