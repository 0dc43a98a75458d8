//! Leases due records.
//!
//! Finished work leaves dead index entries at the head of its queue until the next vacuum, which a long transaction,
//! such as a backup, can delay for hours. So a poll starts where the previous one ended, and only an occasional poll
//! starts at the head, to find what another node has queued further in the past.
//!
//! The probe also reads each queue from its own start, because a single scan from one queue to the next would read the
//! dead entries at their heads.

use std::collections::BTreeMap;
use std::time::Duration;

use belfry_core::ports::records::{Due, DueRecords, StoredRecord, TakeDueRequest, WorkQueue};
use belfry_domain::UnixMs;
use parking_lot::{Mutex, MutexGuard};
use tokio_postgres::types::Type;

use super::{Database, decode_key};
use crate::error::Result;
use crate::pool::Param;

/// How far back every poll looks, for the commits that other nodes had in flight during the previous one.
const OVERLAP: Duration = Duration::from_secs(1);
const FULL_SCAN_INTERVAL: Duration = Duration::from_secs(10);
const HEAD: UnixMs = UnixMs(i64::MIN);

struct ScanStart {
    at: UnixMs,
    /// The earliest due time that this node has written since the last poll began.
    earliest_written: Option<UnixMs>,
    full_scan_at: UnixMs,
}

#[derive(Default)]
pub(super) struct ScanStarts(Mutex<BTreeMap<WorkQueue, ScanStart>>);

impl ScanStarts {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<WorkQueue, ScanStart>> {
        self.0.lock()
    }

    /// Makes the next poll find these queue entries.
    pub fn include(&self, written: impl Iterator<Item = Due>) {
        let mut starts = self.lock();
        for due in written {
            if let Some(start) = starts.get_mut(&due.queue) {
                start.earliest_written = Some(start.earliest_written.map_or(due.at, |at| at.min(due.at)));
            }
        }
    }

    fn begin_poll(&self, queue: WorkQueue, now: UnixMs) -> UnixMs {
        let mut starts = self.lock();
        let is_stale =
            |start: &ScanStart| u128::from(now.0.abs_diff(start.full_scan_at.0)) >= FULL_SCAN_INTERVAL.as_millis();
        if starts.get(&queue).is_some_and(is_stale) {
            starts.remove(&queue);
        }
        let start = starts.entry(queue).or_insert(ScanStart { at: HEAD, earliest_written: None, full_scan_at: now });
        start.at = start.earliest_written.take().map_or(start.at, |at| at.min(start.at));
        start.at
    }

    fn end_poll(&self, queue: WorkQueue, started_at: UnixMs, now: UnixMs, next_due: Option<UnixMs>) {
        if let Some(start) = self.lock().get_mut(&queue) {
            let next_start = next_due.unwrap_or(now).min(now.minus(OVERLAP));
            // The probe and a worker poll concurrently. This poll has not seen the range of a start that moved back.
            start.at = if start.at < started_at { start.at.min(next_start) } else { next_start };
        }
    }
}

impl Database {
    pub(super) async fn take_due(
        &self,
        requests: &[TakeDueRequest],
        now: UnixMs,
        retry_at: UnixMs,
    ) -> Result<DueRecords> {
        let queues: Vec<i16> = requests.iter().map(|request| request.queue.number().into()).collect();
        let limits: Vec<i32> = requests.iter().map(|request| request.limit.into()).collect();
        let starts: Vec<i64> =
            requests.iter().map(|request| self.scan_starts.begin_poll(request.queue, now).0).collect();
        let params: [Param<'_>; 5] = [
            (&queues, Type::INT2_ARRAY),
            (&limits, Type::INT4_ARRAY),
            (&starts, Type::INT8_ARRAY),
            (&now.0, Type::INT8),
            (&retry_at.0, Type::INT8),
        ];
        let mut due = DueRecords::default();
        let rows = self.call("belfry_take_due_items", &params).await?;
        for ((row, request), start) in rows.iter().zip(requests).zip(&starts) {
            let keys: Vec<&[u8]> = row.try_get(0)?;
            let bodies: Vec<Vec<u8>> = row.try_get(1)?;
            let next_due = row.try_get::<_, Option<i64>>(2)?.map(UnixMs);
            for (key, body) in keys.into_iter().zip(bodies) {
                due.records.push(StoredRecord { key: decode_key(key)?, body });
            }
            self.scan_starts.end_poll(request.queue, UnixMs(*start), now, next_due);
            due.heads.extend(next_due.map(|at| (request.queue, at)));
        }
        Ok(due)
    }
}
