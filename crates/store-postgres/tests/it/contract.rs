//! The contract of [`HistoryStore`], run on every implementation.

use std::time::Duration;

use belfry_core::ports::history::{
    AttentionCounts, HistoryEntry, HistoryStore, MovedDuplicate, RebuiltTombstone, RowVersion, UpsertResult,
};
use belfry_core::ports::support::{DuplicateRequest, MAX_STORED_DUPLICATES};
use belfry_domain::delivery::ParkReason;
use belfry_domain::timeline::EntryPoint;
use belfry_domain::{ChannelKind, State, UnixMs};
use belfry_store_contract::memory_history::MemoryHistory;
use belfry_store_postgres::PostgresHistory;
use belfry_test_support::postgres::{PgBouncer, PostgresServer};

use crate::contract_search as search;
use crate::fixture::{
    DAY, HOUR, at, delivery, entry, entry_with, expire, id, load, marker, open, positions, put, record_with,
    with_attachments,
};

/// Runs each case on an empty store.
async fn run_contract<S: HistoryStore>(empty_store: impl Fn() -> S) {
    entries_round_trip(&empty_store()).await;
    the_higher_revision_wins(&empty_store()).await;
    lookup_of_a_reused_id_returns_the_latest_row(&empty_store()).await;
    duplicates_are_counted_if_the_request_matches(&empty_store()).await;
    restored_rows_are_excluded_from_attention_counts_until_moved_again(&empty_store()).await;
    erasure_deletes_rows_and_blocks_later_upserts(&empty_store()).await;
    content_and_rows_expire_separately(&empty_store()).await;
    expired_rows_wait_for_the_archive(&empty_store()).await;
    search::every_filter_finds_its_record(&empty_store()).await;
    search::the_latest_sms_is_found_for_each_owner(&empty_store()).await;

    let store = empty_store();
    let many_entries: Vec<HistoryEntry> = (1..=2_100).map(search::numbered_entry).collect();
    put(&store, &many_entries).await;
    search::pages_continue_without_gaps(&store).await;
    all_tombstones_are_listed(&store, &many_entries).await;
}

fn open_empty(server: &PostgresServer, url: &str) -> PostgresHistory {
    server.clear_history();
    open(url)
}

#[tokio::test]
async fn in_memory() {
    run_contract(MemoryHistory::default).await;
}

#[tokio::test]
async fn slow_in_postgres() {
    let server = PostgresServer::start();
    run_contract(|| open_empty(&server, &server.url())).await;

    let store = open_empty(&server, &server.url());
    put(&store, &[1, 2].map(search::numbered_entry)).await;
    // As version 0.3 leaves them: no keys for labels, and a write to the period that is not counted.
    server.sql("DELETE FROM belfry_record_keys; UPDATE belfry_accept_periods SET max_position = 2");
    put(&store, &[3, 900, 901].map(search::numbered_entry)).await;
    for limit in [1, 2, 3, 100] {
        let found = search::find(&store, |query| (query.brand, query.limit) = (Some("default".into()), limit)).await;
        assert_eq!(found, [901, 900, 3, 2, 1], "pages of {limit}");
    }
}

#[tokio::test]
async fn slow_behind_pgbouncer() {
    let server = PostgresServer::start();
    let pgbouncer = PgBouncer::start(&server);
    run_contract(|| open_empty(&server, &pgbouncer.url_of("postgres"))).await;
}

fn duplicate_request(ms: i64) -> DuplicateRequest {
    DuplicateRequest { at: at(ms), entry_point: EntryPoint::Batch, requested_by: Some("key \0 1".into()) }
}

async fn entries_round_trip(store: &dyn HistoryStore) {
    let mut full_entry = with_attachments(entry(1), &["terms", "invoice"]);
    let record = &mut full_entry.row.record;
    record.notification.reference = Some("NUL \0, quote ', ü".into());
    record.deliveries.push(delivery(&record.notification, ChannelKind::Sms, "phone"));
    full_entry.duplicates = vec![duplicate_request(5)];
    let minimal_entry = entry_with(2, |entry| {
        (entry.row.expires_at, entry.row.position) = (UnixMs(i64::MAX), (1 << 63) - 1);
        (entry.content, entry.content_expires_at) = (None, UnixMs(i64::MAX));
    });
    put(store, &[full_entry.clone(), minimal_entry.clone()]).await;
    put(store, &[]).await;

    let ids = [id(2), id(3), id(1), id(2)];
    let expected = [Some(minimal_entry.clone()), None, Some(full_entry.clone()), Some(minimal_entry)];
    assert_eq!(store.get_entries(&ids).await.unwrap(), expected);
    assert_eq!(store.get(&ids).await.unwrap(), expected.map(|entry| entry.map(|entry| entry.row)));
    let deliveries = &full_entry.row.record.deliveries;
    let delivery_ids = [deliveries[1].id, entry(3).row.record.deliveries[0].id, deliveries[0].id];
    assert_eq!(
        store.get_by_delivery(&delivery_ids).await.unwrap(),
        [Some(full_entry.row.clone()), None, Some(full_entry.row)]
    );
}

async fn the_higher_revision_wins(store: &dyn HistoryStore) {
    let entry_at_revision = |revision: u64, expiry_days: i64| {
        let entry = entry_with(1, |entry| {
            (entry.row.revision, entry.row.expires_at) = (revision, at(expiry_days * DAY));
            entry.row.record.notification.reference = Some(format!("expires after {expiry_days}"));
            entry.duplicates = vec![duplicate_request(expiry_days)];
        });
        with_attachments(entry, &["shared", &expiry_days.to_string()])
    };
    for (written_version, expected) in [((2, 15), (2, 15)), ((4, 9), (4, 9)), ((3, 20), (4, 9)), ((4, 21), (4, 9))] {
        put(store, &[entry_at_revision(written_version.0, written_version.1)]).await;
        assert_eq!(load(store, 1).await, Some(entry_at_revision(expected.0, expected.1)));
        assert_eq!(search::find(store, |_| ()).await, [1]);
    }
    assert!(search::find(store, |query| query.reference = Some("expires after 15".into())).await.is_empty());
}

async fn lookup_of_a_reused_id_returns_the_latest_row(store: &dyn HistoryStore) {
    let later_entry = entry_with(1, |entry| {
        (entry.row.position, entry.row.revision, entry.row.record.notification.created_at) = (7, 1, at(DAY));
        entry.content.as_mut().unwrap().inputs = "later".into();
    });
    put(store, std::slice::from_ref(&later_entry)).await;
    put(store, &[entry(1)]).await;
    assert_eq!(search::find(store, |_| ()).await, [7, 1]);
    assert_eq!(load(store, 1).await.as_ref(), Some(&later_entry));
    let by_delivery = store.get_by_delivery(&[later_entry.row.record.deliveries[0].id]).await.unwrap();
    assert_eq!(by_delivery[0].as_ref(), Some(&later_entry.row));

    store.erase(&[marker(&entry(1))]).await.unwrap();
    put(store, std::slice::from_ref(&later_entry)).await;
    assert_eq!(search::find(store, |_| ()).await, [7]);
    assert_eq!(load(store, 1).await, Some(later_entry));
}

async fn duplicates_are_counted_if_the_request_matches(store: &dyn HistoryStore) {
    put(store, &[entry(1)]).await;
    let duplicate = |number: u64, hash: &str, ms: i64| MovedDuplicate {
        id: id(number),
        request_hash: hash.repeat(32),
        request: duplicate_request(ms),
    };
    let batch = [duplicate(1, "0f", 0), duplicate(1, "aa", 0), duplicate(2, "0f", 0), duplicate(1, "0f", 1)];
    let rows = store.record_duplicates(&batch).await.unwrap();
    let counts: Vec<_> = rows.iter().map(|row| row.as_ref().map(|row| row.record.duplicate_count)).collect();
    assert_eq!(counts, [Some(1), Some(1), None, Some(2)]);

    let batch: Vec<_> = (2..20).map(|ms| duplicate(1, "0f", ms)).collect();
    store.record_duplicates(&batch).await.unwrap();
    let stored = load(store, 1).await.unwrap();
    assert_eq!((stored.row.record.duplicate_count, stored.row.revision), (20, 2));
    let expected_log: Vec<_> = (20 - MAX_STORED_DUPLICATES as i64..20).map(duplicate_request).collect();
    assert_eq!(stored.duplicates, expected_log);
}

async fn restored_rows_are_excluded_from_attention_counts_until_moved_again(store: &dyn HistoryStore) {
    let in_state = |number: u64, state: State, ended_at: Option<UnixMs>, receipt_ms: i64| {
        record_with(number, |record| {
            let delivery = &mut record.deliveries[0];
            (delivery.state, delivery.ended_at, delivery.receipt_until) = (state, ended_at, Some(at(receipt_ms)));
        })
    };
    let entries = [
        in_state(1, State::Accepted, None, 20),
        in_state(2, State::Accepted, None, 10),
        in_state(3, State::Accepted, None, 21),
        in_state(4, State::Accepted, Some(at(5)), 5),
        in_state(5, State::Unknown, Some(at(3)), 0),
        in_state(6, State::Unknown, Some(at(4)), 0),
        in_state(7, State::Parked { reason: ParkReason::Poison }, Some(at(1)), 0),
    ];
    let all_counts = AttentionCounts { unknown_count: 2, oldest_unknown_at: Some(at(3)), parked_count: 1 };
    for _ in 0..2 {
        put(store, &entries).await;
        assert_eq!(positions(&store.list_receipt_overdue(at(20), 10).await.unwrap()), [2, 1]);
        assert_eq!(positions(&store.list_receipt_overdue(at(20), 1).await.unwrap()), [2]);
        assert_eq!(store.attention_counts(at(20)).await.unwrap(), all_counts);
        assert_eq!(store.attention_counts(at(15 * DAY)).await.unwrap(), AttentionCounts::default());

        let other_revision = RowVersion { revision: 1, ..entries[6].row.version() };
        store.mark_restored(&[entries[1].row.version(), entries[4].row.version(), other_revision]).await.unwrap();
        assert_eq!(positions(&store.list_receipt_overdue(at(20), 10).await.unwrap()), [1]);
        let counts = AttentionCounts { unknown_count: 1, oldest_unknown_at: Some(at(4)), parked_count: 1 };
        assert_eq!(store.attention_counts(at(20)).await.unwrap(), counts);
        assert!(load(store, 2).await.is_some());
    }
}

async fn erasure_deletes_rows_and_blocks_later_upserts(store: &dyn HistoryStore) {
    let (erased, other_entry) =
        (with_attachments(entry(1), &["shared", "own"]), with_attachments(entry(2), &["shared"]));
    put(store, &[erased.clone(), other_entry.clone()]).await;
    store.block(&[marker(&erased), marker(&erased)]).await.unwrap();
    assert_eq!(store.upsert(&[entry_with(1, |entry| entry.row.revision = 9)]).await.unwrap(), [UpsertResult::Erased]);
    assert_eq!(load(store, 1).await.as_ref(), Some(&erased));
    store.erase(&[marker(&erased), marker(&entry(3)), marker(&erased)]).await.unwrap();
    store.erase(&[marker(&erased)]).await.unwrap();

    let newer_revision = entry_with(1, |entry| entry.row.revision = 9);
    let results = store.upsert(&[newer_revision, entry(4), entry(3)]).await.unwrap();
    assert_eq!(results, [UpsertResult::Erased, UpsertResult::Stored, UpsertResult::Erased]);
    assert_eq!(store.get_entries(&[id(1), id(2), id(3)]).await.unwrap(), [None, Some(other_entry), None]);
    assert_eq!(store.get_by_delivery(&[erased.row.record.deliveries[0].id]).await.unwrap(), [None]);
    assert_eq!(search::find(store, |_| ()).await, [4, 2]);

    expire(store, 15 * DAY - 1, false).await;
    assert_eq!(store.upsert(&[entry(3)]).await.unwrap(), [UpsertResult::Erased]);
    expire(store, 16 * DAY, false).await;
    put(store, &[entry(3)]).await;
}

async fn content_and_rows_expire_separately(store: &dyn HistoryStore) {
    let long_lived =
        entry_with(2, |entry| (entry.row.expires_at, entry.content_expires_at) = (at(400 * DAY), at(400 * DAY)));
    let (short_lived, long_lived) =
        (with_attachments(entry(1), &["shared"]), with_attachments(long_lived, &["shared"]));
    put(store, &[short_lived.clone(), long_lived.clone()]).await;

    expire(store, 3 * DAY - 1, false).await;
    assert_eq!(load(store, 1).await.as_ref(), Some(&short_lived));
    expire(store, 3 * DAY, false).await;
    assert_eq!(load(store, 1).await, Some(HistoryEntry { content: None, ..short_lived }));
    expire(store, 15 * DAY - 1, false).await;
    assert!(load(store, 1).await.is_some());
    expire(store, 16 * DAY, false).await;
    assert_eq!(store.get_entries(&[id(1), id(2)]).await.unwrap(), [None, Some(long_lived)]);

    // A record may have expired before it is moved.
    put(store, &[entry(3)]).await;
    assert_eq!(load(store, 3).await, Some(entry(3)));
    expire(store, 16 * DAY, false).await;
    assert_eq!(load(store, 3).await, None);
}

async fn expired_rows_wait_for_the_archive(store: &dyn HistoryStore) {
    const LEASE: Duration = Duration::from_secs(3_600);
    put(store, &[entry(1), entry(2), entry(3)]).await;
    assert!(store.lease_expired(at(15 * DAY - 1), LEASE, 10).await.unwrap().is_empty());
    expire(store, 20 * DAY, true).await;
    assert_eq!(load(store, 1).await, Some(HistoryEntry { content: None, ..entry(1) }));
    assert!(store.get_by_delivery(&[entry(1).row.record.deliveries[0].id]).await.unwrap()[0].is_some());

    let first_batch = store.lease_expired(at(20 * DAY), LEASE, 2).await.unwrap();
    let second_batch = store.lease_expired(at(20 * DAY), LEASE, 2).await.unwrap();
    assert_eq!((first_batch.len(), second_batch.len()), (2, 1));
    assert!(store.lease_expired(at(20 * DAY + HOUR - 1), LEASE, 10).await.unwrap().is_empty());

    let other_revision = RowVersion { revision: 1, ..first_batch[1].version() };
    store.delete(&[first_batch[0].version(), other_revision, second_batch[0].version()]).await.unwrap();
    assert_eq!(store.lease_expired(at(20 * DAY + HOUR), LEASE, 10).await.unwrap(), first_batch[1..]);
    // Unlike erasing, deleting leaves no marker, so the record can be stored again.
    put(store, &[entry(first_batch[0].position)]).await;
}

async fn list_tombstones(store: &dyn HistoryStore, now: UnixMs) -> Vec<RebuiltTombstone> {
    let (mut tombstones, mut cursor) = (Vec::new(), None::<String>);
    loop {
        let page = store.scan_tombstones(cursor.as_deref(), now).await.unwrap();
        tombstones.extend(page.tombstones);
        cursor = page.next_cursor;
        if cursor.is_none() {
            tombstones.sort_by_key(|rebuilt| rebuilt.position);
            return tombstones;
        }
    }
}

async fn all_tombstones_are_listed(store: &dyn HistoryStore, entries: &[HistoryEntry]) {
    let erasure_marker = marker(&entries[0]);
    store.erase(std::slice::from_ref(&erasure_marker)).await.unwrap();
    let mut expected =
        vec![RebuiltTombstone { tombstone: erasure_marker.tombstone, moved_revision: None, position: 0 }];
    expected.extend(entries[1..].iter().map(|entry| RebuiltTombstone {
        tombstone: entry.row.moved_tombstone().tombstone,
        moved_revision: Some(entry.row.revision),
        position: entry.row.position,
    }));
    assert!(list_tombstones(store, at(2 * DAY)).await == expected);
    assert!(list_tombstones(store, at(16 * DAY)).await.is_empty());
}
