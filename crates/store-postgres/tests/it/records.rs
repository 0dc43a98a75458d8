//! What the record store must do besides its contract, which `belfry-store-contract` tests.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use belfry_core::ports::history::HistoryStore as _;
use belfry_core::ports::raw::{RawEntry, ScanCursor};
use belfry_core::ports::records::{
    CommitResult, CounterChange, Due, ListMembership, ListOrder, ListQuery, RecordStore as _, RecordWrite,
    TakeDueRequest, Transaction, WorkQueue,
};
use belfry_domain::Key;
use belfry_store_postgres::PostgresRecords;
use belfry_test_support::postgres::PostgresServer;
use belfry_test_support::size::sized;
use futures::future::join_all;

use crate::fixture::{at, id, open, options};

const GROUP: Key = Key::from_bytes([7; 12]);
const LIST_QUERY: ListQuery =
    ListQuery { list: GROUP, is_in_one_partition: false, order: ListOrder::Descending, after: None, limit: 5 };
const TABLES: &str = "('belfry_items', 'belfry_list_entries', 'belfry_counters')";

async fn open_records(server: &PostgresServer) -> PostgresRecords {
    let history = Arc::new(open(&server.url()));
    assert_eq!(history.bind(&history.probe().await.unwrap(), "installation").await, Ok(true));
    PostgresRecords::new(history, &options(&server.url())).unwrap()
}

fn counters(key: Key, delta: i64) -> Vec<CounterChange> {
    [GROUP, key].map(|group| CounterChange { group, name: "n".into(), delta }).into()
}

fn creation(number: u64, version: u8, due_ms: i64) -> Transaction {
    let write = RecordWrite {
        key: id(number).0,
        expected_stamp: Vec::new(),
        body: vec![version; 200],
        due: Some(Due { queue: WorkQueue::Runs, at: at(due_ms) }),
        leave_lists: Vec::new(),
        join_lists: vec![ListMembership { list: GROUP, position: 0 }],
    };
    Transaction { counters: counters(write.key, 1), writes: vec![write] }
}

fn deletion(key: Key) -> Transaction {
    let leave_lists = vec![ListMembership { list: GROUP, position: 0 }];
    let write =
        RecordWrite { key, expected_stamp: vec![1; 16], body: vec![], due: None, leave_lists, join_lists: vec![] };
    Transaction { writes: vec![write], counters: counters(key, -1) }
}

async fn take_due(store: &PostgresRecords, now_ms: i64) -> Vec<Key> {
    let requests = vec![TakeDueRequest { queue: WorkQueue::Runs, limit: 256 }];
    let due = store.take_due_records(requests, at(now_ms), at(now_ms + 60_000)).await.unwrap();
    due.records.iter().map(|record| record.key).collect()
}

/// Returns a statistic. Ends the other sessions first, which makes them report their part.
fn statistic(server: &PostgresServer, query: &str) -> u64 {
    server.sql(
        "SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity
         WHERE backend_type = 'client backend' AND pid <> pg_backend_pid()",
    );
    server.sql(query).parse().unwrap()
}

#[tokio::test]
async fn nodes_that_race_create_lease_and_count_each_record_once() {
    let server = PostgresServer::start();
    let nodes = join_all((0..4).map(|_| open_records(&server))).await;
    let race = async |node: &PostgresRecords, version: u8| {
        let mut created_count = 0;
        let mut leased = Vec::new();
        for round in 0..30 {
            let mut shared: Vec<_> = (0..8).map(|index| creation(round * 100 + index, version, 0)).collect();
            shared.rotate_left(usize::from(version) * 2);
            for batch in [shared, vec![creation(round * 100 + 50 + u64::from(version), version, 0)]] {
                let results = node.commit_records(batch).await.unwrap();
                created_count += results.iter().filter(|result| **result == CommitResult::Done).count();
            }
            leased.extend(take_due(node, 0).await);
        }
        (created_count, leased)
    };
    let results = join_all(nodes.iter().zip(1..).map(|(node, version)| race(node, version))).await;
    let leased: Vec<&Key> = results.iter().flat_map(|(_, leased)| leased).collect();
    assert_eq!(results.iter().map(|(count, _)| count).sum::<usize>(), 360);
    assert_eq!((leased.len(), BTreeSet::from_iter(leased).len()), (360, 360));
    assert_eq!(nodes[0].get_counters(GROUP).await, Ok([("n".into(), 360)].into()));
}

#[tokio::test]
async fn a_locked_counter_delays_no_commit_and_is_merged_later() {
    let server = PostgresServer::start_with("max_prepared_transactions = 1", &[]);
    let store = open_records(&server).await;
    store.commit_records(vec![creation(1, 1, 0)]).await.unwrap();
    server.sql("BEGIN; SELECT FROM belfry_counters FOR UPDATE; PREPARE TRANSACTION 'other node'");
    store.commit_records(vec![creation(2, 1, 0)]).await.unwrap();
    assert_eq!(store.get_counters(GROUP).await, Ok([("n".into(), 2)].into()));
    server.sql("COMMIT PREPARED 'other node'");
    store.commit_records(vec![deletion(id(1).0), deletion(id(2).0)]).await.unwrap();
    assert_eq!(server.sql("SELECT count(*) FROM belfry_counters"), "0");
}

#[tokio::test]
async fn concurrent_commits_share_one_durable_transaction_and_leases_are_not_durable() {
    let server = PostgresServer::start();
    open_records(&server).await;
    server.sql(
        "CREATE TABLE commits (id xid8, operation text, setting text);
         CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
             INSERT INTO commits VALUES (pg_current_xact_id(), TG_OP, current_setting('synchronous_commit'));
             RETURN NULL;
         END $$;
         CREATE CONSTRAINT TRIGGER note AFTER INSERT OR UPDATE ON belfry_items INITIALLY DEFERRED
             FOR EACH ROW EXECUTE FUNCTION note()",
    );
    for default in ["off", "on"] {
        server.sql(&format!("ALTER ROLE postgres SET synchronous_commit = {default}; TRUNCATE commits, belfry_items"));
        let store = open_records(&server).await;
        join_all((0..20).map(|number| store.commit_records(vec![creation(number, 1, 0)]))).await;
        assert_eq!(take_due(&store, 0).await.len(), 20);
        let commits = server.sql("SELECT operation, setting FROM commits GROUP BY id, 1, 2 ORDER BY id");
        assert_eq!(commits, "INSERT|on\nUPDATE|off");

        let snapshot = server.sql("SELECT pg_current_snapshot()");
        assert_eq!(take_due(&store, 1).await, []);
        assert_eq!(server.sql("SELECT pg_current_snapshot()"), snapshot, "an idle poll used a transaction id");
    }
}

#[tokio::test]
async fn slow_churn_leaves_no_backlog_and_reuses_space_with_plans_made_for_empty_tables() {
    const BATCH_SIZE: u64 = 250;
    let server = PostgresServer::start();
    let store = open_records(&server).await;
    server.sql("ANALYZE belfry_items, belfry_list_entries, belfry_counters");
    let round_count: u64 = sized(32, 400);
    let mut sizes: Vec<u64> = Vec::new();
    for round in 0..round_count {
        let now_ms = round.cast_signed() * 1_000;
        let numbers = round * BATCH_SIZE..(round + 1) * BATCH_SIZE;
        store.commit_records(numbers.map(|number| creation(number, 1, now_ms + 4_000)).collect()).await.unwrap();
        store.commit_records(take_due(&store, now_ms).await.into_iter().map(deletion).collect()).await.unwrap();
        assert_eq!(store.list_records(LIST_QUERY).await.unwrap().len(), 5);
        if round % 4 == 3 {
            assert_eq!(store.get_counters(GROUP).await, Ok([("n".into(), 1_000)].into()));
            server.sql("VACUUM belfry_items, belfry_list_entries, belfry_counters");
            let size = format!("SELECT sum(pg_total_relation_size(oid)) FROM pg_class WHERE relname IN {TABLES}");
            sizes.push(server.sql(&size).parse().unwrap());
        }
    }
    assert!(sizes[sizes.len() - 1] * 4 < sizes[2] * 5, "{sizes:?}");
    let reads = format!("SELECT sum(seq_tup_read + idx_tup_fetch) FROM pg_stat_user_tables WHERE relname IN {TABLES}");
    let reads_per_record = statistic(&server, &reads) / (round_count * BATCH_SIZE);
    assert!((1..=8).contains(&reads_per_record), "{reads_per_record}");
}

#[tokio::test]
async fn polls_skip_dead_rows_that_cannot_be_vacuumed_but_still_find_old_work() {
    let server = PostgresServer::start_with("max_prepared_transactions = 1", &[]);
    let store = open_records(&server).await;
    server.sql("BEGIN; SELECT pg_current_xact_id(); PREPARE TRANSACTION 'backup'");
    store.commit_records((0..200).map(|number| creation(number, 1, 0)).collect()).await.unwrap();
    store.commit_records((0..200).map(|number| deletion(id(number).0)).collect()).await.unwrap();
    for poll in 0..20 {
        assert_eq!(take_due(&store, 5_000 + poll).await, []);
    }
    open_records(&server).await.commit_records(vec![creation(1, 1, -1)]).await.unwrap();
    assert_eq!(take_due(&store, 15_000).await, [id(1).0]);
    let reads = statistic(&server, "SELECT pg_stat_get_tuples_returned('belfry_items_due'::regclass)");
    assert!((200..1_000).contains(&reads), "{reads}");
}

#[tokio::test]
async fn a_call_that_leases_nothing_finds_every_head_and_skips_dead_rows() {
    let server = PostgresServer::start_with("max_prepared_transactions = 1", &[]);
    let store = open_records(&server).await;
    server.sql("BEGIN; SELECT pg_current_xact_id(); PREPARE TRANSACTION 'backup'");
    store.commit_records((0..200).map(|number| creation(number, 1, 0)).collect()).await.unwrap();
    store.commit_records((0..200).map(|number| deletion(id(number).0)).collect()).await.unwrap();
    let mut in_inbox_queue = creation(3, 1, 4_500);
    in_inbox_queue.writes[0].due = Some(Due { queue: WorkQueue::Inbox, at: at(4_500) });
    store.commit_records(vec![creation(1, 1, 9_000), creation(2, 1, 8_000), in_inbox_queue]).await.unwrap();
    for _ in 0..20 {
        let requests = WorkQueue::all().map(|queue| TakeDueRequest { queue, limit: 0 }).collect();
        let due = store.take_due_records(requests, at(5_000), at(65_000)).await.unwrap();
        assert!(due.records.is_empty());
        assert_eq!(due.heads, BTreeMap::from([(WorkQueue::Runs, at(8_000)), (WorkQueue::Inbox, at(4_500))]));
    }
    let reads = statistic(&server, "SELECT pg_stat_get_tuples_returned('belfry_items_due'::regclass)");
    assert!((200..1_000).contains(&reads), "{reads}");
}

#[tokio::test]
async fn a_scan_finds_every_record_and_a_rewrite_keeps_its_queue_entry() {
    let server = PostgresServer::start();
    let store = open_records(&server).await;
    let mut creations: Vec<_> = (0..20).map(|number| creation(number, 1, 0)).collect();
    for (creation, last_byte) in creations.iter_mut().zip(0..8) {
        creation.writes[0].key = Key::from_bytes([9, 9, 9, 9, 9, 9, 9, 9, 9, 9, 9, last_byte]);
    }
    store.commit_records(creations).await.unwrap();
    let mut next = Some(ScanCursor::default());
    while let Some(cursor) = next {
        let page = store.scan(cursor, 3).await.unwrap();
        for entry in &page.entries {
            assert_eq!([store.rewrite(entry, b"new").await, store.rewrite(entry, b"").await], [Ok(true), Ok(false)]);
        }
        next = page.next;
    }
    let entry = RawEntry { id: id(19).0.as_bytes().to_vec(), stamp: b"new".to_vec() };
    assert_eq!(store.rewrite(&entry, b"").await, Ok(true));
    assert_eq!(store.get_records(take_due(&store, 0).await).await, vec![Ok(b"new".to_vec()); 19]);
}

#[tokio::test]
async fn every_call_refuses_a_database_that_was_replaced() {
    let server = PostgresServer::start();
    let store = open_records(&server).await;
    assert_eq!(store.get_counters(GROUP).await, Ok(BTreeMap::new()));
    server.sql("UPDATE belfry_identity SET database_id = 'another'");
    for error in [
        store.commit_records(vec![creation(1, 1, 0)]).await.unwrap_err(),
        store.get_records(vec![GROUP]).await.remove(0).unwrap_err(),
        store.take_due_records(Vec::new(), at(0), at(1)).await.unwrap_err(),
        store.list_records(LIST_QUERY).await.unwrap_err(),
        store.get_counters(GROUP).await.unwrap_err(),
        store.scan(ScanCursor::default(), 1).await.unwrap_err(),
    ] {
        assert!(error.to_string().contains("the database was replaced"), "{error}");
    }
}
