//! Finds the records that are ready to move to the history store. After the first request for such records, every write
//! that finishes a delivery queues its record. A scan in key order, which restarts each time the database is opened,
//! adds the finished records that those writes did not queue.

use belfry_core::ports::history::MovableRequest;
use belfry_domain::delivery::StateName;
use belfry_domain::{Delivery, UnixMs};
use rusqlite::{OptionalExtension, params};

use crate::database::{Result, SqliteCore};
use crate::errors::DbError;
use crate::read::ReadQueries;
use crate::rows::{StateColumn, unsigned};
use crate::sql;

/// The `meta` keys of the session in which the scan began, and of the last notification key that it has seen.
const SCAN_SESSION_KEY: &str = "move_scan_session";
const SCAN_SEQ_KEY: &str = "move_scan_seq";
const SCAN_CHUNK: u16 = 512;

/// No further records are leased once their content adds up to this many bytes.
const MAX_LEASED_BYTES: i64 = 8 << 20;

const fn is_in_progress(state: StateName) -> bool {
    matches!(state, StateName::Scheduled | StateName::Queued | StateName::Deferred | StateName::Sending)
}

fn last_changed_at(delivery: &Delivery) -> UnixMs {
    delivery.changed_at().max(delivery.ended_at).unwrap_or(delivery.due_at)
}

impl SqliteCore {
    /// Queues the notification `seq` for moving, if records are being moved to a history store and the delivery just
    /// written has finished.
    pub(crate) fn queue_for_move_if_finished(&self, seq: i64, written_delivery: &Delivery) -> Result<()> {
        if self.has_mover && !is_in_progress(written_delivery.state.name()) {
            self.queue_for_move(seq, last_changed_at(written_delivery))?;
        }
        Ok(())
    }

    pub(super) fn queue_for_move(&self, seq: i64, changed_at: UnixMs) -> Result<()> {
        self.conn.prepare_cached(sql::QUEUE_MOVE)?.execute([seq, changed_at.0])?;
        Ok(())
    }

    /// Leases records that are ready to move. Returns their keys, and whether there may be more.
    pub(super) fn lease_movable(&mut self, request: MovableRequest) -> Result<(Vec<i64>, bool)> {
        let MovableRequest { now, move_after, lease, limit } = request;
        self.has_mover = true;
        let (limit, has_unscanned) = (limit.max(1), self.scan_untracked()?);
        let changed_at_cutoff = if move_after.is_zero() { i64::MAX } else { now.minus(move_after).0 };
        let mut candidates = self.select_queued(sql::EXPIRED_MOVE_LEASES, now.0, limit.into())?;
        candidates.extend(self.select_queued(
            sql::DUE_MOVES,
            changed_at_cutoff,
            usize::from(limit) - candidates.len(),
        )?);
        let has_more = has_unscanned || candidates.len() == usize::from(limit);
        let (mut leased_seqs, mut byte_count) = (Vec::new(), 0);
        for seq in candidates {
            if byte_count >= MAX_LEASED_BYTES {
                return Ok((leased_seqs, true));
            }
            if self.reads().finished_revision(seq)?.is_none() {
                // The record is no longer finished, so dequeue it. The write that finishes it will queue it again.
                self.conn.prepare_cached(sql::UNQUEUE_MOVE)?.execute([seq])?;
                continue;
            }
            self.conn.prepare_cached(sql::LEASE_MOVE)?.execute([seq, now.plus(lease).0])?;
            byte_count += self.conn.prepare_cached(sql::CONTENT_BYTES)?.query_row([seq], |row| row.get::<_, i64>(0))?;
            leased_seqs.push(seq);
        }
        Ok((leased_seqs, has_more))
    }

    fn select_queued(&self, sql: &str, cutoff_ms: i64, limit: usize) -> Result<Vec<i64>> {
        let mut statement = self.conn.prepare_cached(sql)?;
        let seqs = statement.query_map([cutoff_ms, i64::try_from(limit).unwrap_or(i64::MAX)], |row| row.get(0))?;
        Ok(seqs.collect::<rusqlite::Result<_>>()?)
    }

    /// Scans the next `SCAN_CHUNK` records and queues the finished ones. Returns whether there may be more to scan.
    fn scan_untracked(&self) -> Result<bool> {
        if self.get_meta_int(SCAN_SESSION_KEY)? != Some(self.session) {
            self.put_meta_int(SCAN_SESSION_KEY, self.session)?;
            self.put_meta_int(SCAN_SEQ_KEY, 0)?;
        }
        let after = self.get_meta_int(SCAN_SEQ_KEY)?.unwrap_or(0);
        let rows: Vec<(i64, StateColumn, bool)> = self
            .conn
            .prepare_cached(sql::SCAN_FOR_MOVES)?
            .query_map(params![after, SCAN_CHUNK], |row| Ok((row.get(0)?, row.get(1)?, row.get(2)?)))?
            .collect::<rusqlite::Result<_>>()?;
        for (seq, ..) in rows.iter().filter(|(_, state, is_queued)| !is_queued && !is_in_progress(state.0)) {
            let changed_at = match self.reads().load_deliveries(*seq) {
                // An unreadable record stays until it expires, and does not block the others.
                Err(DbError::Corrupt(_)) => continue,
                deliveries => deliveries?.iter().map(last_changed_at).max(),
            };
            self.queue_for_move(*seq, changed_at.unwrap_or(UnixMs(0)))?;
        }
        if let Some((last_seq, ..)) = rows.last() {
            self.put_meta_int(SCAN_SEQ_KEY, *last_seq)?;
            // Prevent reuse of the keys scanned so far: the scan would miss a new record that got one of them.
            self.raise_seq_floor(*last_seq)?;
        }
        Ok(rows.len() == usize::from(SCAN_CHUNK))
    }
}

impl ReadQueries<'_> {
    /// Returns the record's revision, or `None` if it does not exist or a delivery is waiting or being sent.
    pub(super) fn finished_revision(&self, seq: i64) -> Result<Option<u64>> {
        let duplicate_count: Option<i64> =
            self.conn.prepare_cached(sql::DUPLICATE_COUNT)?.query_row([seq], |row| row.get(0)).optional()?;
        let Some(mut revision) = duplicate_count else { return Ok(None) };
        let mut statement = self.conn.prepare_cached(sql::DELIVERY_REVISIONS)?;
        let mut deliveries = statement.query([seq])?;
        while let Some(row) = deliveries.next()? {
            if is_in_progress(row.get::<_, StateColumn>(0)?.0) {
                return Ok(None);
            }
            revision += row.get::<_, i64>(1)?;
        }
        Ok(Some(unsigned(revision)))
    }
}
