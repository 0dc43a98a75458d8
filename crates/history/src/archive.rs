//! Supplies the archiver with the expired records of the live and history stores.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use belfry_core::ports::deliveries::{MAX_BATCH_ITEMS, PurgeRequest};
use belfry_core::ports::history::{HistoryRow, LiveState, RowVersion};
use belfry_core::ports::retention::{PartialPurge, RecordVersion, RetentionStore};
use belfry_domain::notification::Tombstone;
use belfry_domain::{NotificationId, UnixMs};
use parking_lot::Mutex;

use crate::breaker::CallKind;
use crate::{CombinedStore, Result};

/// The [`RetentionStore`] for one archiver. Unlike an erasure, it leaves no markers in the history store.
pub struct ArchiveView {
    store: Arc<CombinedStore>,
    /// The history rows leased to the archiver, with each lease's end. Tracked because a newer notification in the live
    /// store may have reused a row's id.
    leased_rows: Mutex<HashMap<NotificationId, (RowVersion, UnixMs)>>,
}

impl ArchiveView {
    #[must_use]
    pub fn new(store: Arc<CombinedStore>) -> Self {
        Self { store, leased_rows: Mutex::default() }
    }

    /// Leases and returns expired rows. Omits outdated rows, whose record was restored to the live store and is either
    /// still there or has been deleted there.
    async fn lease_rows(&self, now: UnixMs, lease: Duration, limit: u16) -> Result<Vec<HistoryRow>> {
        let store = &self.store;
        let rows = store.call_history(CallKind::Required, store.history.lease_expired(now, lease, limit)).await?;
        let (mut expired_rows, mut obsolete_rows) = (Vec::new(), Vec::new());
        for (row, state) in store.with_live_states(rows).await? {
            let notification = &row.record.notification;
            match state {
                LiveState::Record(record) if record.notification.created_at == notification.created_at => {}
                LiveState::Deleted(tombstone) if tombstone.dedup_until == notification.dedup_until => {
                    obsolete_rows.push(row.version());
                }
                _ => expired_rows.push(row),
            }
        }
        self.delete_rows(&obsolete_rows).await?;
        Ok(expired_rows)
    }

    async fn delete_rows(&self, rows: &[RowVersion]) -> Result<()> {
        for batch in rows.chunks(MAX_BATCH_ITEMS) {
            self.store.call_history(CallKind::Required, self.store.history.delete(batch)).await?;
        }
        Ok(())
    }
}

#[async_trait]
impl RetentionStore for ArchiveView {
    async fn purge_keeping_records(&self, request: PurgeRequest, lease: Duration) -> Result<PartialPurge> {
        let mut purge = self.store.live.purge_keeping_records(request, lease).await?;
        let limit = request.limit.saturating_sub(u16::try_from(purge.records.len()).unwrap_or(u16::MAX));
        // The live store's records are archived even while the history store is unavailable.
        let rows = match limit {
            0 => Vec::new(),
            _ => self.lease_rows(request.now, lease, limit).await.unwrap_or_default(),
        };
        let mut leased_rows = self.leased_rows.lock();
        leased_rows.retain(|_, (_, leased_until)| *leased_until > request.now);
        for record in &purge.records {
            leased_rows.remove(&record.notification.id);
        }
        for row in rows {
            let version = row.version();
            // The archiver identifies records by id alone. A row whose id is already in this batch is skipped, and is
            // returned again when its lease ends.
            if purge.records.iter().all(|record| record.notification.id != version.id) {
                leased_rows.insert(version.id, (version, request.now.plus(lease)));
                purge.records.push(row.record);
                purge.purged.records += 1;
            }
        }
        Ok(purge)
    }

    async fn delete_content(&self, version: RecordVersion) -> Result<bool> {
        self.store.delete_content(version).await
    }

    async fn insert_tombstones_if_absent(&self, batch: Vec<Tombstone>) -> Result<()> {
        self.store.live.insert_tombstones_if_absent(batch).await
    }

    async fn tombstone_records(&self, batch: Vec<RecordVersion>) -> Result<Vec<bool>> {
        let rows: Vec<Option<RowVersion>> = {
            let leased_rows = self.leased_rows.lock();
            batch.iter().map(|version| leased_rows.get(&version.id).map(|(row, _)| *row)).collect()
        };
        let live_versions: Vec<RecordVersion> =
            batch.iter().zip(&rows).filter(|(_, row)| row.is_none()).map(|(version, _)| *version).collect();
        let live_results = match live_versions.is_empty() {
            true => Vec::new(),
            false => self.store.live.tombstone_records(live_versions).await?,
        };
        // A moved record already has a tombstone in the live store, so only its history row must be deleted.
        let archived_rows: Vec<RowVersion> = rows.iter().flatten().copied().collect();
        self.delete_rows(&archived_rows).await?;
        let mut live_results = live_results.into_iter();
        Ok(rows.iter().map(|row| row.is_some() || live_results.next() == Some(true)).collect())
    }
}
