//! Fault-injecting implementations, for [`FaultyStore`], of the live store's history, retention, support and journal
//! traits.

use std::time::Duration;

use async_trait::async_trait;
use belfry_core::ports::StoreError;
use belfry_core::ports::caps::CapLimit;
use belfry_core::ports::changes::{Change, ChangeEntry, ChangeLogHead, ChangePosition};
use belfry_core::ports::deliveries::PurgeRequest;
use belfry_core::ports::history::{
    LiveRecordStore, LiveState, MovableBatch, MovableRequest, MovedTombstone, PositionedPage, RebuiltTombstone,
    RestoreRequest, revision_of,
};
use belfry_core::ports::holds::HeldPage;
use belfry_core::ports::journal::{JournalBatch, JournalEntry, JournalStore};
use belfry_core::ports::retention::{PartialPurge, RecordVersion, RetentionStore};
use belfry_core::ports::search::SearchQuery;
use belfry_core::ports::support::{CapUsage, DuplicateRequest, SupportStore};
use belfry_domain::NotificationId;
use belfry_domain::notification::Tombstone;

use crate::sim::bugs::Bug;
use crate::sim::faulty_store::FaultyStore;

type Result<T> = std::result::Result<T, StoreError>;

#[async_trait]
impl LiveRecordStore for FaultyStore {
    async fn take_movable(&self, request: MovableRequest) -> Result<MovableBatch> {
        self.with_faults(self.inner.take_movable(request)).await
    }

    async fn replace_with_moved(&self, mut batch: Vec<MovedTombstone>) -> Result<Vec<bool>> {
        if self.bug == Some(Bug::ReplacedAlthoughChanged) {
            for replacement in &mut batch {
                if let Some(LiveState::Record(record)) = self.inner.look_up(vec![replacement.tombstone.id]).await?.pop()
                {
                    replacement.revision = revision_of(&record);
                }
            }
        }
        self.with_faults(self.inner.replace_with_moved(batch)).await
    }

    async fn restore(&self, batch: Vec<RestoreRequest>) -> Result<Vec<bool>> {
        self.with_faults(self.inner.restore(batch)).await
    }

    async fn look_up(&self, ids: Vec<NotificationId>) -> Result<Vec<LiveState>> {
        self.with_faults(self.inner.look_up(ids)).await
    }

    async fn erase_moved(&self, batch: Vec<Tombstone>) -> Result<Vec<bool>> {
        self.with_faults(self.inner.erase_moved(batch)).await
    }

    async fn rebuild_tombstones(&self, batch: Vec<RebuiltTombstone>) -> Result<Vec<bool>> {
        self.with_faults(self.inner.rebuild_tombstones(batch)).await
    }

    async fn search_with_positions(&self, query: SearchQuery) -> Result<PositionedPage> {
        self.with_faults(self.inner.search_with_positions(query)).await
    }

    async fn count_records(&self) -> Result<u64> {
        self.with_faults(self.inner.count_records()).await
    }

    fn enable_change_log(&self) {
        self.inner.enable_change_log();
    }

    fn change_partition_count(&self) -> u16 {
        self.inner.change_partition_count()
    }

    async fn append_change(&self, change: Change) -> Result<()> {
        self.with_faults(self.inner.append_change(change)).await
    }

    async fn pending_changes(&self, partition: u16) -> Result<Vec<ChangeEntry>> {
        self.with_faults(self.inner.pending_changes(partition)).await
    }

    async fn remove_changes(&self, last: ChangePosition) -> Result<()> {
        self.with_faults(self.inner.remove_changes(last)).await
    }

    async fn change_log_head(&self, partition: u16) -> Result<ChangeLogHead> {
        self.with_faults(self.inner.change_log_head(partition)).await
    }

    async fn mark_replayed(&self, last: ChangePosition) -> Result<()> {
        self.with_faults(self.inner.mark_replayed(last)).await
    }
}

#[async_trait]
impl RetentionStore for FaultyStore {
    async fn purge_keeping_records(&self, request: PurgeRequest, lease: Duration) -> Result<PartialPurge> {
        self.with_faults(self.inner.purge_keeping_records(request, lease)).await
    }

    async fn tombstone_records(&self, batch: Vec<RecordVersion>) -> Result<Vec<bool>> {
        self.with_faults(self.inner.tombstone_records(batch)).await
    }

    async fn delete_content(&self, version: RecordVersion) -> Result<bool> {
        self.with_faults(self.inner.delete_content(version)).await
    }

    async fn insert_tombstones_if_absent(&self, batch: Vec<Tombstone>) -> Result<()> {
        self.with_faults(self.inner.insert_tombstones_if_absent(batch)).await
    }
}

#[async_trait]
impl SupportStore for FaultyStore {
    async fn list_duplicates(&self, id: NotificationId) -> Result<Vec<DuplicateRequest>> {
        self.with_faults(self.inner.list_duplicates(id)).await
    }

    async fn cap_usage(&self, limit: CapLimit) -> Result<CapUsage> {
        self.with_faults(self.inner.cap_usage(limit)).await
    }

    async fn lift_cap_once(&self, limit: CapLimit) -> Result<()> {
        self.with_faults(self.inner.lift_cap_once(limit)).await
    }

    async fn list_waiting_for_provider(&self, provider: &str, after: Option<&str>) -> Result<HeldPage> {
        self.with_faults(self.inner.list_waiting_for_provider(provider, after)).await
    }
}

#[async_trait]
impl JournalStore for FaultyStore {
    async fn register_sinks(&self, sinks: Vec<String>, forget_after: Duration) -> Result<()> {
        self.with_faults(self.inner.register_sinks(sinks, forget_after)).await
    }

    async fn fetch_changes(&self, sink: &str, node: &str) -> Result<JournalBatch> {
        self.with_faults(self.inner.fetch_changes(sink, node)).await
    }

    async fn mark_published(&self, sink: &str, changes: Vec<JournalEntry>) -> Result<()> {
        self.with_faults(self.inner.mark_published(sink, changes)).await
    }
}
