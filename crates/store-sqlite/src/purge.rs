//! Purges expired contents, records and tombstones. Each has its own index in expiry order and a limit per call, so a
//! purge costs only as much as it removes.

use std::time::Duration;

use async_trait::async_trait;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::{PurgeCounts, PurgeRequest};
use belfry_core::ports::retention::{PartialPurge, RecordVersion, RetentionStore};
use belfry_core::stored;
use belfry_domain::delivery::StateName;
use belfry_domain::notification::{Fingerprint, NotificationRecord, Tombstone};
use belfry_domain::{NotificationId, State, UnixMs};
use rusqlite::params;

use crate::database::{Result, SqliteCore};
use crate::errors::StoreResult;
use crate::rows::{FingerprintColumn, IdBytes, StateColumn, notification_key};
use crate::sql;
use crate::store::SqliteStore;
use crate::writer::AckMode::{Committed, OnDisk};

/// A record to be deleted or replaced with a tombstone.
struct ExpiredRecord {
    seq: i64,
    id: NotificationId,
    state: StateName,
    dedup_until: i64,
    body: String,
}

impl ExpiredRecord {
    fn from_row(row: &rusqlite::Row<'_>) -> rusqlite::Result<Self> {
        Ok(Self {
            seq: row.get(0)?,
            id: NotificationId(row.get::<_, IdBytes>(1)?.0),
            state: row.get::<_, StateColumn>(2)?.0,
            dedup_until: row.get(3)?,
            body: row.get(4)?,
        })
    }
}

#[async_trait]
impl RetentionStore for SqliteStore {
    async fn delete_old_stores(&self) -> StoreResult<()> {
        let Some(old_stores) = &self.old_stores else { return Ok(()) };
        let to_error = |error| StoreError::Unavailable(format!("cannot delete a copy of the store: {error}").into());
        old_stores.delete(None).map(drop).map_err(to_error)
    }

    async fn purge_keeping_records(&self, request: PurgeRequest, lease: Duration) -> StoreResult<PartialPurge> {
        self.purge_deleted_topics().await?;
        self.executor.write(Committed, move |db, _| db.purge_or_lease(request, Some(lease))).await
    }

    async fn tombstone_records(&self, batch: Vec<RecordVersion>) -> StoreResult<Vec<bool>> {
        self.executor
            .write(OnDisk, move |db, now| {
                batch.iter().map(|version| db.tombstone_if_unchanged(*version, now)).collect()
            })
            .await
    }

    async fn delete_content(&self, version: RecordVersion) -> StoreResult<bool> {
        self.executor.write(OnDisk, move |db, _| db.delete_content_if_unchanged(version)).await
    }

    async fn insert_tombstones_if_absent(&self, batch: Vec<Tombstone>) -> StoreResult<()> {
        self.executor
            .write(OnDisk, move |db, now| batch.iter().try_for_each(|tombstone| db.tombstone_if_unused(tombstone, now)))
            .await
    }
}

/// The part of a notification that its tombstone needs. A record expires whichever version wrote the rest.
#[derive(serde::Deserialize)]
struct ExpiredBody {
    fingerprint: Fingerprint,
}

impl SqliteCore {
    /// # Errors
    /// [`crate::errors::DbError`]; nothing is purged.
    pub fn purge(&mut self, request: PurgeRequest) -> Result<PurgeCounts> {
        Ok(self.purge_or_lease(request, None)?.purged)
    }

    /// With a `lease`, expired records are returned instead of deleted, and are reserved for the caller for that long.
    fn purge_or_lease(&mut self, request: PurgeRequest, lease: Option<Duration>) -> Result<PartialPurge> {
        let mut leased_records = Vec::new();
        let purge_counts = PurgeCounts {
            contents: self.purge_contents(request)?,
            records: self.purge_records(request, lease, &mut leased_records)?,
            tombstones: self.delete_expired(sql::EXPIRED_TOMBSTONES, sql::DROP_TOMBSTONE, request)?,
        };
        self.delete_expired(sql::EXPIRED_COLLAPSE_GROUPS, sql::DROP_COLLAPSE_GROUP, request)?;
        self.purge_templates(request)?;
        self.delete_expired_dead_tokens(request.now, request.limit)?;
        self.delete_expired_reservations(request.now, request.limit)?;
        self.delete_expired_documents(request.now, request.limit)?;
        self.needs_vacuum |= purge_counts != PurgeCounts::default();
        Ok(PartialPurge { purged: purge_counts, records: leased_records })
    }

    fn purge_contents(&self, request: PurgeRequest) -> Result<u32> {
        let mut purged_count = 0;
        for seq in self.select_expired(sql::EXPIRED_CONTENTS, request)? {
            purged_count += u32::from(self.delete_inputs(seq)?);
            self.conn.prepare_cached(sql::MARK_CONTENT_PURGED)?.execute([seq])?;
        }
        Ok(purged_count)
    }

    /// Deletes a notification's inputs and releases its attachments. Returns whether the inputs existed.
    fn delete_inputs(&self, seq: i64) -> Result<bool> {
        let existed = self.conn.prepare_cached(sql::DROP_INPUTS)?.execute([seq])? > 0;
        if existed {
            self.detach(seq)?;
        }
        Ok(existed)
    }

    fn purge_records(
        &mut self,
        request: PurgeRequest,
        lease: Option<Duration>,
        leased_records: &mut Vec<NotificationRecord>,
    ) -> Result<u32> {
        // End the extended retention of failed and parked records whose deduplication window has closed, so that they
        // expire like any other record.
        for seq in self.select_expired(sql::EXPIRED_RECORD_HOLDS, request)? {
            self.conn.prepare_cached(sql::RELEASE_RECORD_HOLD)?.execute([seq])?;
        }
        let ended_at_cutoff = request.now.minus(request.record_retention).0;
        let expired_records: Vec<ExpiredRecord> = self
            .conn
            .prepare_cached(sql::EXPIRED_RECORDS)?
            .query_map(params![ended_at_cutoff, request.limit], ExpiredRecord::from_row)?
            .collect::<rusqlite::Result<_>>()?;
        let mut processed_count = 0;
        for record in &expired_records {
            match lease {
                Some(lease) => leased_records.extend(self.lease_record(record.seq, request.now.plus(lease))?),
                None => self.tombstone_record(record, request.now)?,
            }
            processed_count += 1;
        }
        Ok(processed_count)
    }

    /// Deletes a record's content and exempts the record from purging until `until`, the same way as a failed record.
    /// After that time a purge selects it again; until then it does not block the purge of later records.
    fn lease_record(&self, seq: i64, until: UnixMs) -> Result<Option<NotificationRecord>> {
        self.delete_inputs(seq)?;
        self.conn.prepare_cached(sql::HOLD_RECORD)?.execute([seq, until.0])?;
        // An unreadable record stays in the store and does not block the others.
        Ok(self.reads().load_record(seq).unwrap_or_default())
    }

    fn is_finished_at(&self, seq: i64, version: RecordVersion) -> Result<bool> {
        let deliveries = self.reads().load_deliveries(seq)?;
        let has_active_delivery = deliveries
            .iter()
            .any(|delivery| delivery.state.is_waiting() || matches!(delivery.state, State::Sending { .. }));
        Ok(!has_active_delivery && deliveries.iter().map(|delivery| delivery.rev).sum::<u64>() == version.rev_sum)
    }

    fn delete_content_if_unchanged(&mut self, expected_version: RecordVersion) -> Result<bool> {
        let Some(seq) = self.reads().notification_seq(expected_version.id)? else { return Ok(true) };
        if !self.is_finished_at(seq, expected_version)? {
            return Ok(false);
        }
        self.needs_vacuum |= self.delete_inputs(seq)?;
        Ok(true)
    }

    fn tombstone_if_unchanged(&mut self, expected_version: RecordVersion, now: UnixMs) -> Result<bool> {
        let Some(seq) = self.reads().notification_seq(expected_version.id)? else { return Ok(true) };
        if !self.is_finished_at(seq, expected_version)? {
            return Ok(false);
        }
        let record = self.conn.prepare_cached(sql::RECORD_TO_TOMBSTONE)?.query_row([seq], ExpiredRecord::from_row)?;
        self.tombstone_record(&record, now)?;
        self.needs_vacuum = true;
        Ok(true)
    }

    fn tombstone_record(&mut self, record: &ExpiredRecord, now: UnixMs) -> Result<()> {
        if record.dedup_until > now.0 {
            let ExpiredBody { fingerprint } = stored::decode("a notification", record.body.as_bytes())?;
            let fingerprint = FingerprintColumn(fingerprint.short_hash().to_owned());
            self.conn.prepare_cached(sql::ADD_TOMBSTONE)?.execute(params![
                notification_key(&record.id),
                fingerprint,
                record.state.name(),
                record.dedup_until,
            ])?;
        }
        self.delete_record(record.seq)
    }

    /// Deletes a record that has no waiting or sending delivery.
    pub(super) fn delete_record(&mut self, seq: i64) -> Result<()> {
        let states: Vec<StateColumn> = self
            .conn
            .prepare_cached(sql::DELIVERY_STATES)?
            .query_map([seq], |row| row.get(0))?
            .collect::<rusqlite::Result<_>>()?;
        for state in states {
            // No delivery is waiting or sending, so no lane counter is affected.
            self.adjust_state_count(0, state.0, -1);
        }
        self.delete_inputs(seq)?;
        for sql in [sql::DROP_DUPLICATES, sql::DROP_DELIVERIES, sql::DROP_NOTIFICATION] {
            self.conn.prepare_cached(sql)?.execute([seq])?;
        }
        Ok(())
    }

    /// Deletes template versions that no content uses any more and that have not been stored again in this session
    /// (since the database was opened).
    fn purge_templates(&self, request: PurgeRequest) -> Result<()> {
        let stored_before = request.now.minus(request.record_retention).0;
        let expired_ids: Vec<i64> = self
            .conn
            .prepare_cached(sql::EXPIRED_TEMPLATES)?
            .query_map(params![stored_before, self.session, request.limit], |row| row.get(0))?
            .collect::<rusqlite::Result<_>>()?;
        for id in expired_ids {
            self.conn.prepare_cached(sql::DROP_TEMPLATE)?.execute([id])?;
            self.detach(-id)?;
        }
        Ok(())
    }

    fn select_expired(&self, sql: &str, request: PurgeRequest) -> Result<Vec<i64>> {
        let mut statement = self.conn.prepare_cached(sql)?;
        let rows = statement.query_map(params![request.now.0, request.limit], |row| row.get(0))?;
        Ok(rows.collect::<rusqlite::Result<_>>()?)
    }

    fn delete_expired(&self, select_sql: &str, delete_sql: &str, request: PurgeRequest) -> Result<u32> {
        let expired_seqs = self.select_expired(select_sql, request)?;
        for seq in &expired_seqs {
            self.conn.prepare_cached(delete_sql)?.execute([seq])?;
        }
        Ok(u32::try_from(expired_seqs.len()).unwrap_or(u32::MAX))
    }
}
