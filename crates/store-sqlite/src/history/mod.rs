//! Moves finished records to the history store and restores them.

mod queue;
mod restore;
mod tombstones;

use std::sync::atomic::Ordering;

use async_trait::async_trait;
use belfry_core::message::attachments::AttachmentBlob;
use belfry_core::ports::changes::{Change, ChangeEntry, ChangeLogHead, ChangePosition};
use belfry_core::ports::deliveries::DeliveryStore;
use belfry_core::ports::history::{
    LiveRecordStore, LiveState, MovableBatch, MovableRequest, MovedTombstone, PositionedPage, RebuiltTombstone,
    RecordContent, RestoreRequest, WholeRecord,
};
use belfry_core::ports::search::SearchQuery;
use belfry_domain::NotificationId;
use belfry_domain::notification::Tombstone;

use crate::database::{Result, SqliteCore};
use crate::errors::{DbError, StoreResult};
use crate::read::ReadQueries;
use crate::rows::unsigned;
use crate::store::SqliteStore;
use crate::writer::AckMode::{Committed, OnDisk};
use crate::{schema, sql};

/// The `meta` key of the highest notification `seq` that must not be reused. A `seq` is the record's search position,
/// which it keeps in the history store. [`sql::ADD_NOTIFICATION`] reads it.
const SEQ_FLOOR_KEY: &str = "seq_floor";

/// The highest search position that can be used as a notification's `seq`. Higher ones come from another kind of live
/// store, and would leave too little of the key range for deliveries.
const MAX_POSITION: u64 = (i64::MAX / schema::DELIVERY_KEYS_PER_NOTIFICATION / 2).cast_unsigned();

#[async_trait]
impl LiveRecordStore for SqliteStore {
    async fn take_movable(&self, request: MovableRequest) -> StoreResult<MovableBatch> {
        let (seqs, has_more) = self.executor.write(Committed, move |db, _| db.lease_movable(request)).await?;
        if seqs.is_empty() {
            return Ok(MovableBatch { records: Vec::new(), has_more });
        }
        // Parse the records on a reader, to keep that work off the single writer thread.
        let records = self.executor.read(move |reads, _| reads.export_records(&seqs)).await?;
        // Wait for the disk first, so that the history store never gets a revision that a power failure could undo
        // here.
        self.wait_until_durable().await?;
        Ok(MovableBatch { records, has_more })
    }

    async fn replace_with_moved(&self, batch: Vec<MovedTombstone>) -> StoreResult<Vec<bool>> {
        self.executor.write(OnDisk, move |db, _| batch.iter().map(|moved| db.replace_with_moved(moved)).collect()).await
    }

    async fn restore(&self, batch: Vec<RestoreRequest>) -> StoreResult<Vec<bool>> {
        self.executor.write(OnDisk, move |db, now| batch.iter().map(|request| db.restore(request, now)).collect()).await
    }

    async fn look_up(&self, ids: Vec<NotificationId>) -> StoreResult<Vec<LiveState>> {
        self.executor.read(move |reads, _| ids.iter().map(|id| reads.live_state(*id)).collect()).await
    }

    async fn erase_moved(&self, batch: Vec<Tombstone>) -> StoreResult<Vec<bool>> {
        self.executor
            .write(OnDisk, move |db, now| batch.iter().map(|tombstone| db.erase_moved(tombstone, now)).collect())
            .await
    }

    async fn rebuild_tombstones(&self, batch: Vec<RebuiltTombstone>) -> StoreResult<Vec<bool>> {
        self.executor
            .write(OnDisk, move |db, now| batch.iter().map(|rebuilt| db.rebuild_tombstone(rebuilt, now)).collect())
            .await
    }

    async fn search_with_positions(&self, query: SearchQuery) -> StoreResult<PositionedPage> {
        self.executor.read(move |reads, _| reads.search_with_positions(&query)).await
    }

    async fn count_records(&self) -> StoreResult<u64> {
        self.executor.read(|reads, _| reads.count_records()).await
    }

    fn enable_change_log(&self) {
        self.logs_changes.store(true, Ordering::SeqCst);
    }

    fn change_partition_count(&self) -> u16 {
        1
    }

    async fn append_change(&self, change: Change) -> StoreResult<()> {
        self.write_logged(change, |_, _| Ok(())).await
    }

    async fn pending_changes(&self, _partition: u16) -> StoreResult<Vec<ChangeEntry>> {
        self.executor.read(|reads, _| reads.pending_changes()).await
    }

    async fn remove_changes(&self, last: ChangePosition) -> StoreResult<()> {
        self.executor.write(Committed, move |db, _| db.remove_changes(last.version)).await
    }

    async fn change_log_head(&self, _partition: u16) -> StoreResult<ChangeLogHead> {
        self.executor.read(|reads, _| reads.change_log_head()).await
    }

    async fn mark_replayed(&self, last: ChangePosition) -> StoreResult<()> {
        self.executor.write(OnDisk, move |db, _| db.mark_replayed(last.version)).await
    }
}

impl SqliteCore {
    fn raise_seq_floor(&self, seq: i64) -> Result<()> {
        if self.get_meta_int(SEQ_FLOOR_KEY)?.is_none_or(|floor| floor < seq) {
            self.put_meta_int(SEQ_FLOOR_KEY, seq)?;
        }
        Ok(())
    }
}

impl ReadQueries<'_> {
    /// Loads the leased records in full, omitting those that are unreadable, or have been deleted or reopened since
    /// they were leased.
    fn export_records(&self, seqs: &[i64]) -> Result<Vec<WholeRecord>> {
        let mut records = Vec::with_capacity(seqs.len());
        for seq in seqs {
            match self.export_record(*seq) {
                Err(DbError::Corrupt(_)) => {}
                whole => records.extend(whole?),
            }
        }
        Ok(records)
    }

    fn export_record(&self, seq: i64) -> Result<Option<WholeRecord>> {
        if self.finished_revision(seq)?.is_none() {
            return Ok(None);
        }
        self.load_whole_record(seq, self.attached_to(seq)?)
    }

    pub(crate) fn load_whole_record(&self, seq: i64, attachments: Vec<AttachmentBlob>) -> Result<Option<WholeRecord>> {
        let Some(record) = self.load_record(seq)? else { return Ok(None) };
        let id = record.notification.id;
        let content = self.inputs(id)?.map(|inputs| RecordContent { inputs, attachments });
        let duplicates = if record.duplicate_count > 0 { self.duplicates(id)? } else { Vec::new() };
        Ok(Some(WholeRecord { position: unsigned(seq), record, content, duplicates }))
    }

    fn search_with_positions(&self, query: &SearchQuery) -> Result<PositionedPage> {
        let page = self.search(query)?;
        let mut records = Vec::with_capacity(page.records.len());
        for record in page.records {
            records.extend(self.notification_seq(record.notification.id)?.map(|seq| (unsigned(seq), record)));
        }
        Ok(PositionedPage { records, next_cursor: page.next_cursor })
    }

    fn count_records(&self) -> Result<u64> {
        Ok(unsigned(self.conn.prepare_cached(sql::COUNT_NOTIFICATIONS)?.query_row([], |row| row.get(0))?))
    }
}
