//! The store, and its implementation of [`HistoryStore`].

use std::ops::RangeInclusive;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use belfry_core::ports::StoreError;
use belfry_core::ports::changes::{ChangeEntry, ChangePosition};
use belfry_core::ports::history::{
    AttentionCounts, ErasureMarker, ExpireRequest, HistoryEntry, HistoryIdentity, HistoryPage, HistoryRow,
    HistoryStore, MovedDuplicate, RowVersion, ServerTimeline, TombstonePage, UpsertResult,
};
use belfry_core::ports::mirror::{MirrorHeader, MirrorRow};
use belfry_core::ports::search::SearchQuery;
use belfry_domain::{DeliveryId, NotificationId, UnixMs};
use parking_lot::Mutex;
use tokio_postgres::Row;

use crate::options::{InvalidOption, PostgresOptions};
use crate::partitions::PartitionCache;
use crate::pool::{Param, Pool, Priority, Transaction};
use crate::{error, migrations};

pub struct PostgresHistory {
    pub(crate) pool: Pool,
    pub(crate) partitions: PartitionCache,
    /// Set by [`HistoryStore::bind`].
    pub(crate) bound_identity: Mutex<Option<HistoryIdentity>>,
    /// Set by [`Self::bind_server`].
    pub(crate) bound_server: Mutex<Option<String>>,
    pub(crate) is_migrated: AtomicBool,
    may_upgrade_schema: bool,
}

impl PostgresHistory {
    /// Creates the store without connecting. The first call that reaches the server migrates the schema.
    ///
    /// # Errors
    /// The first invalid setting.
    pub fn new(options: &PostgresOptions) -> Result<Self, InvalidOption> {
        Ok(Self {
            pool: Pool::new(options, Arc::default())?,
            partitions: PartitionCache::default(),
            bound_identity: Mutex::default(),
            bound_server: Mutex::default(),
            is_migrated: AtomicBool::new(false),
            may_upgrade_schema: true,
        })
    }

    /// Makes calls fail on an older schema instead of migrating it. The tables of an empty database are still created.
    #[must_use]
    pub fn keeping_schema(self) -> Self {
        Self { may_upgrade_schema: false, ..self }
    }

    pub(crate) async fn ensure_migrated(&self) -> error::Result<()> {
        if !self.is_migrated.load(Ordering::Acquire) {
            migrations::migrate(&self.pool, self.may_upgrade_schema).await?;
            self.is_migrated.store(true, Ordering::Release);
        }
        Ok(())
    }

    /// Fails if the database is not the one that the store was bound to. Every transaction checks that, because a new
    /// connection, a proxy or a restore can change the database behind a URL without any call failing.
    pub(crate) async fn begin(&self, priority: Priority) -> error::Result<Transaction<'_>> {
        self.ensure_migrated().await?;
        let expected = self.lock_bound_identity().clone();
        self.pool.begin_in(expected.as_ref(), priority).await
    }

    /// Runs one statement in a transaction of its own.
    pub(crate) async fn query(&self, priority: Priority, sql: &str, params: &[Param<'_>]) -> error::Result<Vec<Row>> {
        let transaction = self.begin(priority).await?;
        let rows = transaction.query(sql, params).await?;
        transaction.commit().await?;
        Ok(rows)
    }
}

/// Runs `call`, or returns the default value if `batch` is empty.
async fn run_unless_empty<I, T: Default>(
    batch: &[I],
    call: impl Future<Output = error::Result<T>>,
) -> Result<T, StoreError> {
    if batch.is_empty() { Ok(T::default()) } else { Ok(call.await?) }
}

#[async_trait]
impl HistoryStore for PostgresHistory {
    async fn probe(&self) -> Result<HistoryIdentity, StoreError> {
        let result = self.identify().await;
        if result.is_err() {
            // Migrate again on the next call, in case the database was replaced with an empty one.
            self.is_migrated.store(false, Ordering::Release);
        }
        Ok(result?)
    }

    async fn probe_writes(&self) -> Result<(), StoreError> {
        Ok(self.ensure_writable().await?)
    }

    fn merge_timeline(&self, known: Option<ServerTimeline>) -> Option<ServerTimeline> {
        self.pool.write_health.newest_timeline.merge(known).filter(|_| self.pool.has_several_hosts())
    }

    async fn bind(&self, probed_identity: &HistoryIdentity, installation: &str) -> Result<bool, StoreError> {
        Ok(self.bind_identity(probed_identity, installation).await?)
    }

    async fn upsert(&self, entries: &[HistoryEntry]) -> Result<Vec<UpsertResult>, StoreError> {
        run_unless_empty(entries, self.upsert_entries(entries)).await
    }

    async fn get(&self, ids: &[NotificationId]) -> Result<Vec<Option<HistoryRow>>, StoreError> {
        run_unless_empty(ids, self.read_rows(ids)).await
    }

    async fn get_by_delivery(&self, ids: &[DeliveryId]) -> Result<Vec<Option<HistoryRow>>, StoreError> {
        run_unless_empty(ids, self.read_rows_by_delivery(ids)).await
    }

    async fn get_entries(&self, ids: &[NotificationId]) -> Result<Vec<Option<HistoryEntry>>, StoreError> {
        run_unless_empty(ids, self.read_entries(ids)).await
    }

    async fn record_duplicates(&self, batch: &[MovedDuplicate]) -> Result<Vec<Option<HistoryRow>>, StoreError> {
        run_unless_empty(batch, self.count_duplicates(batch)).await
    }

    async fn search(&self, query: &SearchQuery, now: UnixMs) -> Result<HistoryPage, StoreError> {
        Ok(self.search_page(query, now).await?)
    }

    async fn latest_sms_to(&self, address_hash: &str, now: UnixMs) -> Result<Vec<HistoryRow>, StoreError> {
        Ok(self.read_latest_sms(address_hash, now).await?)
    }

    async fn mark_restored(&self, rows: &[RowVersion]) -> Result<(), StoreError> {
        run_unless_empty(rows, self.mark_rows_restored(rows)).await
    }

    async fn list_receipt_overdue(&self, now: UnixMs, limit: u16) -> Result<Vec<HistoryRow>, StoreError> {
        Ok(self.read_receipt_overdue(now, limit).await?)
    }

    async fn attention_counts(&self, now: UnixMs) -> Result<AttentionCounts, StoreError> {
        Ok(self.read_attention_counts(now).await?)
    }

    async fn block(&self, markers: &[ErasureMarker]) -> Result<(), StoreError> {
        run_unless_empty(markers, self.store_markers(markers)).await
    }

    async fn erase(&self, markers: &[ErasureMarker]) -> Result<(), StoreError> {
        run_unless_empty(markers, self.erase_rows(markers)).await
    }

    async fn expire(&self, request: ExpireRequest) -> Result<(), StoreError> {
        Ok(self.delete_expired(request).await?)
    }

    async fn lease_expired(&self, now: UnixMs, lease: Duration, limit: u16) -> Result<Vec<HistoryRow>, StoreError> {
        Ok(self.lease_expired_rows(now, lease, limit).await?)
    }

    async fn delete(&self, rows: &[RowVersion]) -> Result<(), StoreError> {
        run_unless_empty(rows, self.delete_rows(rows)).await
    }

    async fn scan_tombstones(&self, after: Option<&str>, now: UnixMs) -> Result<TombstonePage, StoreError> {
        Ok(self.tombstone_page(after, now).await?)
    }

    async fn insert_changes(&self, entries: &[ChangeEntry], expires_at: UnixMs) -> Result<(), StoreError> {
        run_unless_empty(entries, self.store_changes(entries, expires_at)).await
    }

    async fn list_changes(&self, after: ChangePosition) -> Result<Vec<ChangeEntry>, StoreError> {
        Ok(self.change_page(after).await?)
    }

    async fn mirror_header(&self) -> Result<MirrorHeader, StoreError> {
        self.select_mirror_header().await
    }

    async fn reset_mirror(
        &self,
        generation: i64,
        partition_count: u16,
        key_id: &str,
        now: UnixMs,
    ) -> Result<(), StoreError> {
        self.truncate_mirror(generation, partition_count, key_id, now).await
    }

    async fn write_mirror(
        &self,
        expected_versions: &[i64],
        header: &MirrorHeader,
        rows: &[MirrorRow],
    ) -> Result<bool, StoreError> {
        self.update_mirror(expected_versions, header, rows).await
    }

    async fn confirm_mirror(
        &self,
        versions: &[i64],
        markers: &[String],
        complete_until: &[i64],
    ) -> Result<bool, StoreError> {
        self.touch_mirror(versions, markers, complete_until).await
    }

    async fn mirror_page(
        &self,
        partition: u16,
        versions: RangeInclusive<i64>,
    ) -> Result<Vec<(i64, Vec<u8>)>, StoreError> {
        self.select_mirror_page(partition, versions).await
    }
}
