//! Removes records individually, for callers that must process each one before it is deleted: the archiver and erasure.

use std::time::Duration;

use async_trait::async_trait;
use belfry_domain::NotificationId;
use belfry_domain::notification::{NotificationRecord, Tombstone};

use super::StoreError;
use super::changes::CompletedErasure;
use super::deliveries::{PurgeCounts, PurgeRequest};

/// Identifies the version of a record that was read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RecordVersion {
    pub id: NotificationId,
    /// Sum of all its deliveries' revisions. Each only increases, so any write changes the sum.
    pub rev_sum: u64,
}

impl RecordVersion {
    #[must_use]
    pub fn from_record(record: &NotificationRecord) -> Self {
        Self { id: record.notification.id, rev_sum: record.deliveries.iter().map(|delivery| delivery.rev).sum() }
    }
}

/// The result of [`RetentionStore::purge_keeping_records`].
#[derive(Clone, Debug, Default)]
pub struct PartialPurge {
    /// The purge counts. Here, [`PurgeCounts::records`] counts the expired records that were retained, including
    /// unreadable ones.
    pub purged: PurgeCounts,
    pub records: Vec<NotificationRecord>,
}

#[async_trait]
pub trait RetentionStore: Send + Sync + 'static {
    /// Like [`DeliveryStore::purge`](super::deliveries::DeliveryStore::purge), but an expired record loses only its
    /// content and is returned for archiving. No other caller gets the record for `lease`; it is returned again unless
    /// it was replaced with a tombstone by then.
    async fn purge_keeping_records(&self, request: PurgeRequest, lease: Duration) -> Result<PartialPurge, StoreError>;

    /// Deletes up to [`MAX_BATCH_ITEMS`](super::deliveries::MAX_BATCH_ITEMS) records and their contents, whatever their
    /// age, leaving a tombstone for each whose deduplication window is open. Skips a record that changed since it was
    /// read, or has a delivery waiting or being sent. Returns, in order, whether each is now gone. Durable on return.
    async fn tombstone_records(&self, batch: Vec<RecordVersion>) -> Result<Vec<bool>, StoreError>;

    /// Deletes a record's content as if it had expired, and returns whether it is now gone. Skips the same records as
    /// [`Self::tombstone_records`]. Durable on return.
    async fn delete_content(&self, version: RecordVersion) -> Result<bool, StoreError>;

    /// Writes each of up to [`MAX_BATCH_ITEMS`](super::deliveries::MAX_BATCH_ITEMS) tombstones whose id has neither a
    /// record nor a tombstone, so that no notification can be accepted under that id until it expires. Skips one that
    /// has already expired. Durable on return.
    async fn insert_tombstones_if_absent(&self, batch: Vec<Tombstone>) -> Result<(), StoreError>;

    /// Adds an erasure to the [change log](super::changes), which only a store with history has.
    async fn log_erasure(&self, _erasure: CompletedErasure) -> Result<(), StoreError> {
        Ok(())
    }

    /// Deletes the copies of the store that an upgrade or a restore has left. An erasure cannot reach into them.
    async fn delete_old_stores(&self) -> Result<(), StoreError> {
        Ok(())
    }
}
