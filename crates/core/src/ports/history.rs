//! Moves finished records from the live store (Redis or SQLite) to the history store (Postgres), and back.
//!
//! A record is copied to the history store first and replaced with a *moved* tombstone second, so it is always in at
//! least one of them. The live store is authoritative: a history row is valid only while the live store has neither the
//! record nor an ordinary tombstone for it. An ordinary tombstone means that the record was erased or has expired.
//!
//! Only `belfry-history` calls these traits. Batches have at most
//! [`MAX_BATCH_ITEMS`](super::deliveries::MAX_BATCH_ITEMS) items unless a method says otherwise, and may be empty.
//! Results are in the order of the batch. Every call is atomic per item, durable on return and safe to retry.

use std::ops::RangeInclusive;
use std::time::Duration;

use async_trait::async_trait;
use belfry_domain::notification::{NotificationRecord, Tombstone};
use belfry_domain::{DeliveryId, NotificationId, UnixMs};

use super::StoreError;
use super::changes::{Change, ChangeEntry, ChangeLogHead, ChangePosition};
use super::deliveries::CollapseGroup;
use super::mirror::{MirrorHeader, MirrorRow};
use super::retention::RecordVersion;
use super::search::SearchQuery;
use super::support::DuplicateRequest;
use crate::message::attachments::AttachmentBlob;

/// Returns the revision of a record: the sum of its deliveries' revisions and its duplicate count. Every write
/// increases it, except the deletion of expired content.
#[must_use]
pub fn revision_of(record: &NotificationRecord) -> u64 {
    RecordVersion::from_record(record).rev_sum + u64::from(record.duplicate_count)
}

/// A notification's render inputs and attachments, exactly as they were given to the live store.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordContent {
    pub inputs: String,
    /// Each attachment that the inputs refer to, once.
    pub attachments: Vec<AttachmentBlob>,
}

/// Everything that is stored about one notification, independent of any store's layout.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WholeRecord {
    /// The live store's search position, in the units of [`SearchQuery::after`]: a search with this cursor continues
    /// right after the record. Below 2^63, never reused, and unchanged by a move or a restore.
    pub position: u64,
    pub record: NotificationRecord,
    /// `None` once it has been deleted.
    pub content: Option<RecordContent>,
    /// As [`SupportStore::list_duplicates`](super::support::SupportStore::list_duplicates) returns them.
    pub duplicates: Vec<DuplicateRequest>,
}

/// Parameters of [`LiveRecordStore::take_movable`], which selects finished records to move to the history store.
#[derive(Clone, Copy, Debug)]
pub struct MovableRequest {
    pub now: UnixMs,
    /// How long a record must have been unchanged. A restore counts as a change; a store may or may not count a
    /// duplicate request as one. With zero, every finished record is ready at once, whatever `now` is.
    pub move_after: Duration,
    /// How long the returned records are leased. Any that are not replaced with tombstones are returned again, to any
    /// node, after about this long.
    pub lease: Duration,
    /// Maximum number of records from each shard.
    pub limit: u16,
}

#[derive(Clone, Debug, Default)]
pub struct MovableBatch {
    /// May exceed the usual batch size if there are several shards. The store also bounds their total size in bytes.
    pub records: Vec<WholeRecord>,
    /// Whether another call right away may return more, even if this one returned nothing.
    pub has_more: bool,
}

/// A tombstone in the live store for a record that has moved to the history store.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MovedTombstone {
    /// Its `dedup_until` is the later of the end of the deduplication window and the record's expiry. `accept`,
    /// `get_tombstone` and `purge` treat it like any other tombstone.
    pub tombstone: Tombstone,
    /// The record's revision ([`revision_of`]) when it moved.
    pub revision: u64,
}

/// What the live store has under a notification id.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LiveState {
    Record(Box<NotificationRecord>),
    Moved(MovedTombstone),
    /// An ordinary tombstone: the record was erased or has expired.
    Deleted(Tombstone),
    Absent,
}

#[derive(Clone, Debug)]
pub struct RestoreRequest {
    /// The record to restore. Its revision may be higher than `moved_revision`.
    pub whole: WholeRecord,
    /// The revision that the moved tombstone must have.
    pub moved_revision: u64,
    /// As in [`PlannedNotification`](super::deliveries::PlannedNotification), for the search index.
    pub recipient_hash: Option<String>,
    /// As in [`PlannedNotification`](super::deliveries::PlannedNotification), so that a delivery with an outdated collapse
    /// version is still superseded if it is sent again. See
    /// [`collapse_groups_of`](crate::store_rules::collapse::collapse_groups_of).
    pub collapse_groups: Vec<Option<CollapseGroup>>,
}

/// A tombstone to write again after the live store has lost it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RebuiltTombstone {
    pub tombstone: Tombstone,
    /// The revision of a moved record. `None` for an erased one, which gets an ordinary tombstone.
    pub moved_revision: Option<u64>,
    /// The record's position, or 0 for an erased record. Records accepted afterwards get higher positions.
    pub position: u64,
}

/// Like [`SearchPage`](super::search::SearchPage), with each record's position.
#[derive(Clone, Debug, Default)]
pub struct PositionedPage {
    /// Highest position first.
    pub records: Vec<(u64, NotificationRecord)>,
    /// Every match at or above this position has been returned. `None` if there are no further matches.
    pub next_cursor: Option<u64>,
}

/// The live store's side of moving records.
///
/// Moving and restoring write no journal entries and do not change collapse groups. A template version must stay stored
/// while moved content may refer to it.
#[async_trait]
pub trait LiveRecordStore: Send + Sync + 'static {
    /// Leases and returns records to move to the history store: those that have no waiting or sending delivery and have
    /// not changed for `move_after`. That includes failed, parked and unknown ones, those that wait for a receipt,
    /// restored ones, and those stored by a node that had no history store configured. Concurrent callers should get
    /// different records; an overlap only wastes work. Unreadable records and unreachable shards are skipped.
    async fn take_movable(&self, request: MovableRequest) -> Result<MovableBatch, StoreError>;

    /// Replaces each record with the given tombstone if it still has that revision and no waiting or sending delivery.
    /// The record's content, duplicate log and index entries are deleted too, and it no longer adds to the unknown and
    /// parked counts. Returns whether the record was replaced by this call or already had this tombstone; `false` on an
    /// unreachable shard.
    async fn replace_with_moved(&self, batch: Vec<MovedTombstone>) -> Result<Vec<bool>, StoreError>;

    /// Replaces each moved tombstone that has the expected revision with the record, which every other call then treats
    /// as if it had never left: it is searchable at its old position, counted, due for its receipt timeout, and it
    /// expires. Returns whether the live store now has the record, even if another caller restored it.
    async fn restore(&self, batch: Vec<RestoreRequest>) -> Result<Vec<bool>, StoreError>;

    /// Returns the state of each id. Fails if a shard is unreachable. An unreadable record is [`StoreError::Corrupt`].
    async fn look_up(&self, ids: Vec<NotificationId>) -> Result<Vec<LiveState>, StoreError>;

    /// Replaces each id's moved tombstone, whatever its revision, with the given ordinary tombstone, or just removes it
    /// if the given tombstone's `dedup_until` has passed. Changes nothing else. Returns `false` where the live store
    /// has a record.
    async fn erase_moved(&self, batch: Vec<Tombstone>) -> Result<Vec<bool>, StoreError>;

    /// Writes each tombstone where the id is absent, or has a moved tombstone with a lower revision. An ordinary
    /// tombstone replaces any moved tombstone. Existing records and ordinary tombstones are not replaced, but an
    /// expired tombstone of either kind counts as absent, because its id may have been used again. Returns `false`
    /// where the live store has a record.
    async fn rebuild_tombstones(&self, batch: Vec<RebuiltTombstone>) -> Result<Vec<bool>, StoreError>;

    /// Like [`DeliveryStore::search`](super::deliveries::DeliveryStore::search). The query has no `ids`.
    async fn search_with_positions(&self, query: SearchQuery) -> Result<PositionedPage, StoreError>;

    /// Returns the number of records in the live store, finished or not, for progress reports. May be an estimate.
    async fn count_records(&self) -> Result<u64, StoreError>;

    /// Makes this handle append to the [change log](super::changes) from now on.
    fn enable_change_log(&self);

    /// Returns the number of the change log's partitions.
    fn change_partition_count(&self) -> u16;

    /// Appends a change that is not a single write of this store.
    async fn append_change(&self, change: Change) -> Result<(), StoreError>;

    /// Returns a page of a partition's entries, oldest first.
    async fn pending_changes(&self, partition: u16) -> Result<Vec<ChangeEntry>, StoreError>;

    /// Removes a partition's entries up to and including `last`. Need not be durable.
    async fn remove_changes(&self, last: ChangePosition) -> Result<(), StoreError>;

    async fn change_log_head(&self, partition: u16) -> Result<ChangeLogHead, StoreError>;

    /// Raises both versions of a partition's head to at least `last`.
    async fn mark_replayed(&self, last: ChangePosition) -> Result<(), StoreError>;
}

/// Identifies one version of a history row. An id can be used again after its tombstone has expired, so a row's key is
/// the id and the creation time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RowVersion {
    pub id: NotificationId,
    pub created_at: UnixMs,
    pub revision: u64,
}

/// A record in the history store, without its content and duplicate log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HistoryRow {
    pub position: u64,
    /// The record's revision when it moved. [`HistoryStore::record_duplicates`] does not change it.
    pub revision: u64,
    pub record: NotificationRecord,
    /// When the row may be deleted. A new revision can move this time in either direction. The time may be in the past,
    /// or more than a year after the record's creation.
    pub expires_at: UnixMs,
}

impl HistoryRow {
    #[must_use]
    pub const fn version(&self) -> RowVersion {
        let notification = &self.record.notification;
        RowVersion { id: notification.id, created_at: notification.created_at, revision: self.revision }
    }

    /// Returns the tombstone that represents this row in the live store.
    #[must_use]
    pub fn moved_tombstone(&self) -> MovedTombstone {
        let notification = &self.record.notification;
        let tombstone = Tombstone {
            id: notification.id,
            fingerprint: notification.fingerprint.short_hash().to_owned(),
            state: self.record.state(),
            dedup_until: notification.dedup_until.max(self.expires_at),
        };
        MovedTombstone { tombstone, revision: self.revision }
    }

    #[must_use]
    pub fn rebuilt_tombstone(&self) -> RebuiltTombstone {
        let tombstone = self.moved_tombstone().tombstone;
        RebuiltTombstone { tombstone, moved_revision: Some(self.revision), position: self.position }
    }
}

/// A history row with its content and duplicate log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HistoryEntry {
    pub row: HistoryRow,
    pub content: Option<RecordContent>,
    /// When the content may be deleted; never after the row's `expires_at`. Meaningless without content.
    pub content_expires_at: UnixMs,
    /// Oldest first.
    pub duplicates: Vec<DuplicateRequest>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UpsertResult {
    /// The store has this revision or a higher one.
    Stored,
    /// An erasure marker blocks the row; nothing was written.
    Erased,
}

/// A duplicate request for a moved record.
#[derive(Clone, Debug)]
pub struct MovedDuplicate {
    pub id: NotificationId,
    /// The request's [`Fingerprint::request_hash`](belfry_domain::notification::Fingerprint::request_hash).
    pub request_hash: String,
    pub request: DuplicateRequest,
}

/// What remains of an erased record in the history store. It holds no personal data.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ErasureMarker {
    pub tombstone: Tombstone,
    /// The marker blocks rows of this id that were created at or before this time.
    pub created_at: UnixMs,
    /// When the marker may be deleted.
    pub expires_at: UnixMs,
}

#[derive(Clone, Debug, Default)]
pub struct HistoryPage {
    /// Highest position first.
    pub rows: Vec<HistoryRow>,
    /// As in [`PositionedPage`].
    pub next_cursor: Option<u64>,
}

#[derive(Clone, Copy, Debug)]
pub struct ExpireRequest {
    pub now: UnixMs,
    /// Whether expired rows must stay until [`HistoryStore::delete`] removes them, because they are to be archived.
    pub keep_rows: bool,
}

/// Counts of deliveries that need an operator, as in [`QueueDepths`](super::deliveries::QueueDepths).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct AttentionCounts {
    pub unknown_count: u64,
    /// The earliest `ended_at` of an unknown delivery.
    pub oldest_unknown_at: Option<UnixMs>,
    pub parked_count: u64,
}

#[derive(Clone, Debug, Default)]
pub struct TombstonePage {
    pub tombstones: Vec<RebuiltTombstone>,
    /// Opaque; `None` after the last page.
    pub next_cursor: Option<String>,
}

/// Identifies a history database and the installation that it belongs to.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HistoryIdentity {
    /// Unique to the database. Replicas and backups keep it.
    pub database: String,
    /// The id of the installation that uses the database; `None` until one is bound to it.
    pub installation: Option<String>,
}

/// Tells a promoted database server from the primary that it replaced. Every promotion raises the number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct ServerTimeline {
    /// Shared by a primary and its standbys.
    pub system: i64,
    pub number: i32,
}

/// The store of finished records. It never reads a clock. Where a method takes `now`, it ignores rows whose
/// `expires_at` is at or before that time; other methods return expired rows and content until they are deleted.
///
/// Where several rows have one id, lookups by id return the one created last. Text may contain any character,
/// including NUL. Errors never contain stored data or credentials.
#[async_trait]
pub trait HistoryStore: Send + Sync + 'static {
    /// Connects, and creates or migrates the schema if this process has not done so yet. Every other method does the
    /// same first, so a node can start while the store is down.
    async fn probe(&self) -> Result<HistoryIdentity, StoreError>;

    /// Fails if the store is read-only or full, or has refused a write for either reason since the last call. Changes
    /// nothing.
    async fn probe_writes(&self) -> Result<(), StoreError> {
        Ok(())
    }

    /// Stops using the servers that are older than `known`, and returns the newest timeline that this process has seen.
    /// Returns `None` if the store has no servers to choose from.
    fn merge_timeline(&self, _known: Option<ServerTimeline>) -> Option<ServerTimeline> {
        None
    }

    /// Assigns the database to `installation`, unless its identity has changed since a probe returned `probed`. Returns
    /// whether the database now belongs to that installation. If so, every later call except a probe fails if it
    /// reaches another database, or if another installation has taken this database over.
    async fn bind(&self, probed: &HistoryIdentity, installation: &str) -> Result<bool, StoreError>;

    /// Stores any number of entries with distinct ids. A higher revision replaces the row with its content and
    /// duplicate log. The same revision only clears the flag set by [`Self::mark_restored`], and a lower revision
    /// changes nothing. An upsert that runs concurrently with [`Self::erase`] leaves no row behind.
    async fn upsert(&self, entries: &[HistoryEntry]) -> Result<Vec<UpsertResult>, StoreError>;

    async fn get(&self, ids: &[NotificationId]) -> Result<Vec<Option<HistoryRow>>, StoreError>;

    /// Returns the row that each delivery belongs to.
    async fn get_by_delivery(&self, ids: &[DeliveryId]) -> Result<Vec<Option<HistoryRow>>, StoreError>;

    /// Like [`Self::get`], with the content and the duplicate log.
    async fn get_entries(&self, ids: &[NotificationId]) -> Result<Vec<Option<HistoryEntry>>, StoreError>;

    /// For each item whose `request_hash` is the row's, increments the record's `duplicate_count` and appends the
    /// request to its log, which keeps the last [`MAX_STORED_DUPLICATES`](super::support::MAX_STORED_DUPLICATES).
    /// Returns each item's row after the update, whether or not the hash matched. An id may occur several times. A
    /// retry counts the duplicates again.
    async fn record_duplicates(&self, batch: &[MovedDuplicate]) -> Result<Vec<Option<HistoryRow>>, StoreError>;

    /// Returns up to `query.limit` rows below the position `query.after` for which [`SearchQuery::matches`] holds. The
    /// query has no `ids`. The work is bounded, so a page may be short or empty and still have a next cursor.
    async fn search(&self, query: &SearchQuery, now: UnixMs) -> Result<HistoryPage, StoreError>;

    /// Returns, for every owner, its row with the highest position that has an SMS delivery with this `address_hash`.
    async fn latest_sms_to(&self, address_hash: &str, now: UnixMs) -> Result<Vec<HistoryRow>, StoreError>;

    /// Marks rows whose records have been restored to the live store. A row that still has the given revision is left
    /// out of [`Self::list_receipt_overdue`] and [`Self::attention_counts`] until its next upsert. Other calls still
    /// see it.
    async fn mark_restored(&self, rows: &[RowVersion]) -> Result<(), StoreError>;

    /// Returns rows that have an accepted delivery without `ended_at` whose `receipt_until` is at or before `now`,
    /// earliest first, expired or not.
    async fn list_receipt_overdue(&self, now: UnixMs, limit: u16) -> Result<Vec<HistoryRow>, StoreError>;

    /// Counts the unknown and parked deliveries of all owners. Called every few seconds.
    async fn attention_counts(&self, now: UnixMs) -> Result<AttentionCounts, StoreError>;

    /// Stores the markers, which block later upserts, and leaves existing rows in place.
    async fn block(&self, markers: &[ErasureMarker]) -> Result<(), StoreError>;

    /// Stores the markers and deletes the rows that they block, with their content, attachments and duplicate logs.
    async fn erase(&self, markers: &[ErasureMarker]) -> Result<(), StoreError>;

    /// Deletes expired content, rows, markers and changes, each at most a day late. Every scheduler node calls it once per purge
    /// interval, so it must be cheap when there is nothing to do.
    async fn expire(&self, request: ExpireRequest) -> Result<(), StoreError>;

    /// Returns rows that have expired by `now`, for the archive. No call returns them again until `now + lease`.
    async fn lease_expired(&self, now: UnixMs, lease: Duration, limit: u16) -> Result<Vec<HistoryRow>, StoreError>;

    /// Deletes the rows that still have the given revision, with their content and duplicate logs. Leaves no erasure
    /// marker.
    async fn delete(&self, rows: &[RowVersion]) -> Result<(), StoreError>;

    /// Returns a page of up to a few thousand tombstones, of rows ([`HistoryRow::moved_tombstone`]) and of erasure
    /// markers, in any order. Omits a row's tombstone if its `dedup_until` is at or before `now`, and a marker if it
    /// has expired.
    async fn scan_tombstones(&self, after: Option<&str>, now: UnixMs) -> Result<TombstonePage, StoreError>;

    /// Stores entries of the change log until `expires_at`. Existing ones stay unchanged.
    async fn insert_changes(&self, entries: &[ChangeEntry], expires_at: UnixMs) -> Result<(), StoreError>;

    /// Returns the next page of the change log, in the order of positions. It is empty at the end.
    async fn list_changes(&self, after: ChangePosition) -> Result<Vec<ChangeEntry>, StoreError>;

    /// Returns the state of the [mirror](super::mirror).
    async fn mirror_header(&self) -> Result<MirrorHeader, StoreError>;

    /// Replaces the mirror with an empty one, if it still has this generation.
    async fn reset_mirror(
        &self,
        generation: i64,
        partition_count: u16,
        key_id: &str,
        now: UnixMs,
    ) -> Result<(), StoreError>;

    /// Stores the header and the rows, and returns `true`, unless the generation or the versions have changed.
    async fn write_mirror(
        &self,
        expected_versions: &[i64],
        header: &MirrorHeader,
        rows: &[MirrorRow],
    ) -> Result<bool, StoreError>;

    /// Records that the mirror is in use and still complete. Returns `false` if it has other versions or markers.
    async fn confirm_mirror(
        &self,
        versions: &[i64],
        markers: &[String],
        complete_until: &[i64],
    ) -> Result<bool, StoreError>;

    /// Returns the versions and bodies of a partition's first rows in a range.
    async fn mirror_page(
        &self,
        partition: u16,
        versions: RangeInclusive<i64>,
    ) -> Result<Vec<(i64, Vec<u8>)>, StoreError>;
}
