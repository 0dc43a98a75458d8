//! Queries for support staff: duplicate requests, cap usage, and deliveries waiting for a provider.

use async_trait::async_trait;
use belfry_core::ports::caps::CapLimit;
use belfry_core::ports::deliveries::PlannedNotification;
use belfry_core::ports::holds::HeldPage;
use belfry_core::ports::support::{CapUsage, DuplicateRequest, MAX_STORED_DUPLICATES, SupportStore};
use belfry_domain::{NotificationId, UnixMs};
use rusqlite::{OptionalExtension, params};

use crate::database::{Result, SqliteCore};
use crate::errors::StoreResult;
use crate::read::ReadQueries;
use crate::store::SqliteStore;
use crate::writer::AckMode::OnDisk;
use crate::{rows, sql};

/// Schema for duplicate requests, and for external ids hashed by [`rows::external_id_key`].
pub const TABLES: &str = "
CREATE TABLE repeats (notification INTEGER NOT NULL, nth INTEGER NOT NULL, line TEXT NOT NULL,
  PRIMARY KEY (notification, nth)) WITHOUT ROWID;
ALTER TABLE notifications ADD COLUMN event INTEGER;
ALTER TABLE notifications ADD COLUMN trace INTEGER;
ALTER TABLE deliveries ADD COLUMN provider_ref INTEGER;
CREATE INDEX by_event ON notifications (event) WHERE event IS NOT NULL;
CREATE INDEX by_trace ON notifications (trace) WHERE trace IS NOT NULL;
CREATE INDEX by_provider_ref ON deliveries (provider_ref) WHERE provider_ref IS NOT NULL;
";

impl SqliteCore {
    pub(super) fn record_duplicate(
        &self,
        seq: i64,
        duplicate_number: u32,
        duplicate: &PlannedNotification,
    ) -> Result<()> {
        self.conn.prepare_cached(sql::ADD_DUPLICATE)?.execute(params![
            seq,
            duplicate_number,
            DuplicateRequest::encode_line(duplicate)
        ])?;
        self.conn
            .prepare_cached(sql::TRIM_DUPLICATES)?
            .execute([seq, i64::from(duplicate_number) - MAX_STORED_DUPLICATES as i64])?;
        Ok(())
    }

    /// Deletes the oldest reservations until the cap has room for one more.
    fn lift_cap_once(&self, now: UnixMs, cap: CapLimit) -> Result<()> {
        let excess_count = (self.reads().cap_usage(now, cap)?.reservation_count + 1).saturating_sub(cap.limit);
        let args = params![cap.ledger_key.as_bytes(), now.minus(cap.window).0, excess_count];
        self.conn.prepare_cached(sql::DROP_OLDEST_RESERVATIONS)?.execute(args)?;
        Ok(())
    }
}

impl ReadQueries<'_> {
    pub(super) fn duplicates(&self, id: NotificationId) -> Result<Vec<DuplicateRequest>> {
        let Some(seq) = self.notification_seq(id)? else { return Ok(Vec::new()) };
        let mut statement = self.conn.prepare_cached(sql::DUPLICATES)?;
        let lines: Vec<String> = statement.query_map([seq], |row| row.get(0))?.collect::<rusqlite::Result<_>>()?;
        Ok(lines.iter().filter_map(|line| DuplicateRequest::parse_line(line)).collect())
    }

    fn cap_usage(&self, now: UnixMs, cap: CapLimit) -> Result<CapUsage> {
        let (ledger, window_start) = (cap.ledger_key.as_bytes(), now.minus(cap.window).0);
        let reservation_count = self
            .conn
            .prepare_cached(sql::COUNT_RESERVATIONS)?
            .query_row(params![ledger, window_start], |row| row.get(0))?;
        let args = params![ledger, window_start, i64::MAX, i64::from(cap.limit) - 1];
        let nth_latest_send_time =
            self.conn.prepare_cached(sql::NTH_LATEST_RESERVATION)?.query_row(args, |row| row.get(0)).optional()?;
        Ok(CapUsage {
            reservation_count,
            available_at: nth_latest_send_time
                .map(|nth_latest_send_time| rows::timestamp(nth_latest_send_time).plus(cap.window)),
        })
    }
}

#[async_trait]
impl SupportStore for SqliteStore {
    async fn list_duplicates(&self, id: NotificationId) -> StoreResult<Vec<DuplicateRequest>> {
        self.executor.read(move |reads, _| reads.duplicates(id)).await
    }

    async fn cap_usage(&self, cap: CapLimit) -> StoreResult<CapUsage> {
        self.executor.read(move |reads, now| reads.cap_usage(now, cap)).await
    }

    async fn lift_cap_once(&self, cap: CapLimit) -> StoreResult<()> {
        self.executor.write(OnDisk, move |db, now| db.lift_cap_once(now, cap)).await
    }

    async fn list_waiting_for_provider(&self, provider: &str, after: Option<&str>) -> StoreResult<HeldPage> {
        let (lane_prefix, after) = (format!("{provider}/"), after.map(str::to_owned));
        self.executor
            .read(move |reads, _| reads.list_due_by((i64::MAX, &lane_prefix), after.as_deref(), u16::MAX))
            .await
    }
}
