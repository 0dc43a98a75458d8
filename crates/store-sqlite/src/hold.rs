//! The post-restore hold: deliveries due by a cutoff time cannot be claimed. Each claim checks it in its transaction.

use belfry_core::ports::deliveries::{DueUrgency, MAX_BATCH_ITEMS};
use belfry_core::ports::holds::HeldPage;
use belfry_domain::UnixMs;
use rusqlite::params;

use crate::database::{Result, SqliteCore};
use crate::read::ReadQueries;
use crate::rows::{self, RawDelivery};
use crate::sql;

const HOLD_KEY: &str = "hold";
/// Metadata key for the cutoff of the most recently released hold.
const LAST_RELEASED_HOLD_KEY: &str = "hold_freed";

/// Cursor for listing waiting deliveries: the lane's row id, its partition (isolated deliveries or the rest), and the
/// last delivery read there.
#[derive(Clone, Copy)]
struct WaitingCursor {
    lane: i64,
    alone: bool,
    due_at: i64,
    seq: i64,
}

impl WaitingCursor {
    const START: Self = Self { lane: 0, alone: false, due_at: i64::MIN, seq: i64::MIN };

    fn parse(text: &str) -> Option<Self> {
        let mut parts = text.split('.').map(str::parse::<i64>);
        let mut next_part = || parts.next()?.ok();
        Some(Self { lane: next_part()?, alone: next_part()? != 0, due_at: next_part()?, seq: next_part()? })
    }

    fn encode(self) -> String {
        format!("{}.{}.{}.{}", self.lane, u8::from(self.alone), self.due_at, self.seq)
    }
}

impl SqliteCore {
    /// # Errors
    /// [`crate::errors::DbError`], as for every operation in this module.
    pub fn put_hold(&mut self, at: UnixMs) -> Result<UnixMs> {
        let cutoff =
            self.get_meta_int(LAST_RELEASED_HOLD_KEY)?.map_or(at.0, |last_released| at.0.max(last_released + 1));
        self.conn.prepare_cached(sql::ADD_META)?.execute(params![HOLD_KEY, cutoff])?;
        Ok(self.get_meta_int(HOLD_KEY)?.map_or(at, rows::timestamp))
    }

    /// # Errors
    /// As [`SqliteCore::put_hold`].
    pub fn release_hold(&mut self, at: UnixMs) -> Result<()> {
        if self.conn.prepare_cached(sql::DROP_META)?.execute(params![HOLD_KEY, at.0])? > 0 {
            self.put_meta_int(LAST_RELEASED_HOLD_KEY, at.0)?;
            // Held deliveries can now be claimed at once.
            self.pending_wake = Some(DueUrgency::Urgent);
        }
        Ok(())
    }
}

impl ReadQueries<'_> {
    pub(super) fn last_lifted_hold(&self) -> Result<Option<UnixMs>> {
        Ok(self.get_meta_int(LAST_RELEASED_HOLD_KEY)?.map(rows::timestamp))
    }

    pub(super) fn hold_cutoff_ms(&self) -> Result<Option<i64>> {
        self.get_meta_int(HOLD_KEY)
    }

    /// # Errors
    /// As [`SqliteCore::put_hold`].
    pub fn active_hold(&self) -> Result<Option<UnixMs>> {
        Ok(self.hold_cutoff_ms()?.map(rows::timestamp))
    }

    /// # Errors
    /// As [`SqliteCore::put_hold`].
    pub fn held_deliveries(&self, after: Option<&str>, limit: u16) -> Result<HeldPage> {
        self.hold_cutoff_ms()?
            .map_or_else(|| Ok(HeldPage::default()), |hold_cutoff| self.list_due_by((hold_cutoff, ""), after, limit))
    }

    /// Lists waiting deliveries due at or before `due_by`, in lanes whose names start with `lane_prefix`.
    pub(super) fn list_due_by(
        &self,
        (due_by, lane_prefix): (i64, &str),
        after: Option<&str>,
        limit: u16,
    ) -> Result<HeldPage> {
        let mut page = HeldPage::default();
        let limit = usize::from(limit).clamp(1, MAX_BATCH_ITEMS);
        let mut cursor = after.and_then(WaitingCursor::parse).unwrap_or(WaitingCursor::START);
        let lane_ids: Vec<i64> = self
            .conn
            .prepare_cached(sql::LANE_IDS)?
            .query_map(params![cursor.lane, lane_prefix], |row| row.get(0))?
            .collect::<rusqlite::Result<_>>()?;
        for lane in lane_ids {
            for alone in [false, true] {
                if lane == cursor.lane && cursor.alone && !alone {
                    continue;
                }
                if (lane, alone) != (cursor.lane, cursor.alone) {
                    cursor = WaitingCursor { lane, alone, ..WaitingCursor::START };
                }
                cursor = self.read_partition_page(due_by, cursor, limit, &mut page)?;
                if page.deliveries.len() == limit {
                    page.next_cursor = Some(cursor.encode());
                    return Ok(page);
                }
            }
        }
        Ok(page)
    }

    /// Continues reading one partition of a lane into `page`, and returns the new cursor.
    fn read_partition_page(
        &self,
        due_by: i64,
        cursor: WaitingCursor,
        limit: usize,
        page: &mut HeldPage,
    ) -> Result<WaitingCursor> {
        let WaitingCursor { lane, alone, due_at, seq } = cursor;
        let remaining_count = i64::try_from(limit - page.deliveries.len()).unwrap_or(0);
        let mut statement = self.conn.prepare_cached(sql::WAITING_DUE_BY)?;
        let mut rows = statement.query(params![lane, alone, due_by, due_at, seq, remaining_count])?;
        let mut next_cursor = cursor;
        while let Some(row) = rows.next()? {
            next_cursor = WaitingCursor { due_at: row.get(0)?, seq: row.get(1)?, ..cursor };
            page.deliveries.push(RawDelivery::from_row_at(row, 2)?.decode()?);
        }
        Ok(next_cursor)
    }
}
