//! Routes the record store to the history database, through that database's pairing check and circuit breaker.

use std::collections::BTreeMap;
use std::sync::Arc;

use async_trait::async_trait;
use belfry_core::ports::StoreError;
use belfry_core::ports::installation::InstallationStore;
use belfry_core::ports::markers::{Marker, Markers};
use belfry_core::ports::raw::{Collection, RawEntry, RawValue, ScanCursor, ScanPage};
use belfry_core::ports::records::{
    CommitResult, DueRecords, ListEntry, ListQuery, RecordStore, TakeDueRequest, Transaction,
};
use belfry_domain::{Key, UnixMs};
use belfry_history::CombinedStore;
use belfry_store_postgres::PostgresRecords;

use super::Stores;

type Result<T> = std::result::Result<T, StoreError>;

struct RecordsInHistory {
    live: Stores,
    history: Arc<CombinedStore>,
    records: Arc<PostgresRecords>,
}

impl Stores {
    pub(super) fn route_records(&mut self, history: Arc<CombinedStore>, records: PostgresRecords) {
        let routed = Arc::new(RecordsInHistory { live: self.clone(), history, records: Arc::new(records) });
        self.postgres_records = Some(routed.records.clone());
        self.records = routed.clone();
        self.installation = routed;
    }
}

#[async_trait]
impl RecordStore for RecordsInHistory {
    async fn commit_records(&self, transactions: Vec<Transaction>) -> Result<Vec<CommitResult>> {
        self.history.guard(self.records.commit_records(transactions)).await
    }

    async fn get_records(&self, keys: Vec<Key>) -> Vec<Result<Vec<u8>>> {
        let key_count = keys.len();
        let read = async { self.records.get_records(keys).await.into_iter().map(|body| body.map(Ok)).collect() };
        self.history.guard(read).await.unwrap_or_else(|error| vec![Err(error); key_count])
    }

    async fn take_due_records(
        &self,
        requests: Vec<TakeDueRequest>,
        now: UnixMs,
        retry_at: UnixMs,
    ) -> Result<DueRecords> {
        self.live.ensure_clock_in_sync()?;
        if !self.live.may_take_work() {
            return Ok(DueRecords::default());
        }
        self.history.guard(self.records.take_due_records(requests, now, retry_at)).await
    }

    async fn list_records(&self, query: ListQuery) -> Result<Vec<ListEntry>> {
        self.history.guard(self.records.list_records(query)).await
    }

    fn can_lease_at_creation(&self) -> bool {
        self.live.ensure_clock_in_sync().is_ok() && self.live.may_take_work()
    }

    async fn get_counters(&self, group: Key) -> Result<BTreeMap<String, i64>> {
        self.history.guard(self.records.get_counters(group)).await
    }
}

#[async_trait]
impl InstallationStore for RecordsInHistory {
    async fn scan(&self, collection: Collection, cursor: ScanCursor, limit: u16) -> Result<ScanPage> {
        match collection {
            Collection::Records => self.history.guard(self.records.scan(cursor, limit)).await,
            _ => self.live.installation.scan(collection, cursor, limit).await,
        }
    }

    async fn rewrite(&self, collection: Collection, entry: RawEntry, value: RawValue) -> Result<bool> {
        match collection {
            Collection::Records => self.history.guard(self.records.rewrite(&entry, &value.body)).await,
            _ => self.live.installation.rewrite(collection, entry, value).await,
        }
    }

    async fn get_or_init_secret(&self, candidate: [u8; 32]) -> Result<[u8; 32]> {
        self.live.installation.get_or_init_secret(candidate).await
    }

    async fn get_markers(&self) -> Result<Markers> {
        self.live.installation.get_markers().await
    }

    async fn set_marker(&self, marker: Marker, value: Option<String>) -> Result<()> {
        self.live.installation.set_marker(marker, value).await
    }

    async fn put_raw_snapshot(&self, version: &str, value: RawValue) -> Result<()> {
        self.live.installation.put_raw_snapshot(version, value).await
    }

    async fn get_raw_snapshot(&self, version: &str) -> Result<Option<RawValue>> {
        self.live.installation.get_raw_snapshot(version).await
    }
}
