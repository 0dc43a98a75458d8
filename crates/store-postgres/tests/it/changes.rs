//! The change log.

use belfry_core::ports::changes::{CHANGE_PAGE_SIZE, ChangeEntry, ChangePosition};
use belfry_core::ports::history::{ExpireRequest, HistoryStore as _};
use belfry_domain::UnixMs;
use belfry_store_postgres::PostgresHistory;
use belfry_test_support::postgres::PostgresServer;

use crate::fixture::options;

#[tokio::test]
async fn changes_are_stored_once_paged_in_order_and_expire() {
    let server = PostgresServer::start();
    let store = PostgresHistory::new(&options(&server.url())).unwrap();
    let entry = |index: u16| ChangeEntry {
        position: ChangePosition { version: (1 + index / 3).into(), partition: index % 3 },
        previous_version: (index / 3).into(),
        body: index.to_be_bytes().into(),
    };
    let entries: Vec<_> = (0..CHANGE_PAGE_SIZE + 2).map(entry).collect();
    let (page, rest) = entries.split_at(CHANGE_PAGE_SIZE.into());
    store.insert_changes(rest, UnixMs(2_000)).await.unwrap();
    store.insert_changes(&entries, UnixMs(1_000)).await.unwrap();
    assert_eq!(store.list_changes(ChangePosition::default()).await.unwrap(), page);
    assert_eq!(store.list_changes(page.last().unwrap().position).await.unwrap(), rest);
    store.expire(ExpireRequest { now: UnixMs(1_000), keep_rows: false }).await.unwrap();
    assert_eq!(store.list_changes(ChangePosition::default()).await.unwrap(), rest);
}
