//! Tests that inspect or modify the tables directly.

use belfry_core::ports::StoreError;
use belfry_core::ports::history::{HistoryEntry, HistoryStore};
use belfry_core::ports::search::SearchQuery;
use belfry_store_postgres::PostgresHistory;
use belfry_test_support::postgres::PostgresServer;

use crate::contract_search::{find, numbered_entry};
use crate::fixture::{
    DAY, at, entry, entry_with, expire, id, load, marker, open, owner, positions, put, with_attachments,
};

struct Database<'a> {
    server: &'a PostgresServer,
    name: String,
    store: PostgresHistory,
}

impl<'a> Database<'a> {
    fn create(server: &'a PostgresServer) -> Self {
        let name = server.create_database();
        Self { store: open(&server.url_of(&name)), server, name }
    }

    fn sql(&self, statements: &str) -> String {
        self.server.sql_in(&self.name, statements)
    }

    /// Returns the numbers of records, keys, contents, attachments and their uses.
    fn row_counts(&self) -> String {
        let tables = ["records", "record_keys", "contents", "attachments", "attachment_uses"];
        self.sql(&format!("SELECT {}", tables.map(|table| format!("(SELECT count(*) FROM belfry_{table})")).join(", ")))
    }

    fn partitions(&self) -> String {
        self.sql(
            "SELECT string_agg(relname, ' ' ORDER BY relname) FROM pg_class WHERE relispartition AND relkind = 'r'",
        )
    }
}

#[tokio::test]
async fn slow_tables() {
    let server = PostgresServer::start_with("shared_preload_libraries = 'pg_stat_statements'", &[]);
    a_transaction_adds_four_statements_to_its_own(&Database::create(&server)).await;
    deleting_records_leaves_no_orphan_rows(&Database::create(&server)).await;
    a_long_lived_record_keeps_only_its_own_partitions(&Database::create(&server)).await;
    a_search_scans_a_bounded_number_of_records(&Database::create(&server)).await;
    a_time_range_search_starts_scanning_at_the_end_of_the_range(&Database::create(&server)).await;
    a_damaged_row_fails_only_its_own_lookup(&Database::create(&server)).await;
    errors_do_not_quote_values(&Database::create(&server)).await;
    only_a_breaking_migration_stops_an_older_build(&Database::create(&server)).await;
    records_of_both_encodings_share_a_table(&Database::create(&server)).await;
}

async fn a_transaction_adds_four_statements_to_its_own(database: &Database<'_>) {
    let store = &database.store;
    assert!(store.bind(&store.probe().await.unwrap(), "a").await.unwrap());
    put(store, &[entry(1)]).await;
    database.sql("CREATE EXTENSION pg_stat_statements");
    let take_count = || {
        let count =
            database.sql("SELECT sum(calls) FROM pg_stat_statements WHERE query NOT LIKE '%pg_stat_statements%'");
        database.sql("SELECT pg_stat_statements_reset()");
        count
    };
    take_count();
    store.get(&[id(1)]).await.unwrap();
    assert_eq!(take_count(), "5");
    put(store, &[entry(2), entry(3)]).await;
    assert_eq!(take_count(), "11");
}

async fn records_of_both_encodings_share_a_table(database: &Database<'_>) {
    put(&database.store, &[entry(1)]).await;
    // Releases before 0.4 compressed records with LZ4.
    let json = serde_json::to_vec(&entry(1).row.record).unwrap();
    let block = lz4_flex::block::compress_with_dict(&json, include_bytes!("../../src/dictionary-1.txt"));
    database.sql(&format!("UPDATE belfry_records SET body = '\\x01{:08x}{}'", json.len(), belfry_domain::hex(&block)));
    put(&database.store, &[entry(2)]).await;
    assert_eq!(database.sql("SELECT array_agg(get_byte(body, 0) ORDER BY position) FROM belfry_records"), "{1,2}");
    assert_eq!([load(&database.store, 1).await, load(&database.store, 2).await], [Some(entry(1)), Some(entry(2))]);
}

async fn deleting_records_leaves_no_orphan_rows(database: &Database<'_>) {
    let store = &database.store;
    let entries = [1, 2, 3].map(|number: u64| with_attachments(entry(number), &["shared", &number.to_string()]));
    put(store, &entries).await;
    assert_eq!(database.row_counts(), "3|12|3|4|6");
    store.erase(&[marker(&entries[0])]).await.unwrap();
    assert_eq!(database.row_counts(), "2|8|2|3|4");
    store.delete(&[entries[1].row.version()]).await.unwrap();
    assert_eq!(database.row_counts(), "1|4|1|2|2");
    put(store, &[with_attachments(entry_with(3, |entry| entry.row.revision = 3), &["shared"])]).await;
    assert_eq!(database.row_counts(), "1|4|1|1|1");
    expire(store, 3 * DAY, true).await;
    assert_eq!(database.row_counts(), "1|4|0|0|0");

    expire(store, 16 * DAY, true).await;
    assert_eq!(database.partitions(), "belfry_record_keys_20015 belfry_records_20015");
    store.delete(&[store.get(&[id(3)]).await.unwrap()[0].as_ref().unwrap().version()]).await.unwrap();
    expire(store, 16 * DAY, true).await;
    assert_eq!(database.partitions(), "");
    assert_eq!(database.sql("SELECT 1 FROM belfry_erasures UNION SELECT 1 FROM belfry_accept_periods"), "");
    assert_eq!(database.sql("SELECT 1 FROM belfry_accept_seconds"), "");
}

async fn a_long_lived_record_keeps_only_its_own_partitions(database: &Database<'_>) {
    put(&database.store, &[entry(1), entry_with(2, |entry| entry.row.expires_at = at(400 * DAY))]).await;
    expire(&database.store, 16 * DAY, false).await;
    assert_eq!(database.partitions(), "belfry_record_keys_20400 belfry_records_20400");
}

async fn a_search_scans_a_bounded_number_of_records(database: &Database<'_>) {
    let entries: Vec<HistoryEntry> = (1..=2_100).map(numbered_entry).collect();
    put(&database.store, &entries).await;
    let query = SearchQuery { class: Some("alert".into()), ..SearchQuery::for_owner(owner("acme")) };
    let page = database.store.search(&query, at(0)).await.unwrap();
    assert_eq!((positions(&page.rows), page.next_cursor), (vec![2_100], Some(101)));

    // A time range does not scan the records that came later.
    let page = database.store.search(&SearchQuery { accepted_until: Some(at(5_000)), ..query }, at(0)).await.unwrap();
    assert_eq!((positions(&page.rows), page.next_cursor), (vec![1], None));
}

/// Stores ten records per second, so that one five-minute period holds more of them than one call scans.
async fn a_time_range_search_starts_scanning_at_the_end_of_the_range(database: &Database<'_>) {
    let timed_entry = |number: u64| {
        entry_with(number, |entry| {
            (entry.row.record.notification.created_at, entry.content) = (at(number as i64 * 100), None);
        })
    };
    put(&database.store, &Vec::from_iter((1..=2_100).map(timed_entry))).await;
    let query = SearchQuery {
        accepted_from: Some(at(1_800)),
        accepted_until: Some(at(2_200)),
        ..SearchQuery::for_owner(owner("acme"))
    };
    let page = database.store.search(&query, at(DAY)).await.unwrap();
    assert_eq!((positions(&page.rows), page.next_cursor), (vec![21, 20, 19, 18], None));
}

async fn a_damaged_row_fails_only_its_own_lookup(database: &Database<'_>) {
    let store = &database.store;
    put(store, &[entry(1), entry(2)]).await;
    database.sql(r#"UPDATE belfry_records SET body = '\x00'::bytea || '"ann@example.com"'::bytea WHERE position = 2"#);
    assert_eq!(
        store.get(&[id(2)]).await,
        Err(StoreError::Corrupt("a record in Postgres: Data error at column 17".into()))
    );
    assert_eq!(find(store, |_| ()).await, [1]);
    store.erase(&[marker(&entry(2))]).await.unwrap();
    assert_eq!(load(store, 2).await, None);
}

async fn errors_do_not_quote_values(database: &Database<'_>) {
    database.store.probe().await.unwrap();
    // The server's error message for this constraint quotes the row's state.
    database.sql("ALTER TABLE belfry_records ADD CHECK (state::integer > 0)");
    let error = database.store.upsert(&[entry(1)]).await.unwrap_err().to_string();
    assert!(error.contains("22P02") && !error.contains("delivered"), "{error}");
    assert_eq!(database.row_counts(), "0|0|0|0|0");
}

async fn only_a_breaking_migration_stops_an_older_build(database: &Database<'_>) {
    database.store.probe().await.unwrap();
    let url = database.server.url_of(&database.name);
    database.sql("INSERT INTO belfry_migrations VALUES (1000, false)");
    open(&url).probe().await.unwrap();
    database.sql("INSERT INTO belfry_migrations VALUES (1001, true)");
    let error = open(&url).get(&[id(1)]).await.unwrap_err().to_string();
    assert!(error.contains("version 1001"), "{error}");
}
