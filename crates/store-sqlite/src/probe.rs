//! Finds the work that is due, with one index lookup per kind.

use belfry_core::ports::documents::DocumentPart;
use belfry_core::ports::due::{ProbeReport, ProbeRequest, Work};
use belfry_domain::{Lane, UnixMs};
use rusqlite::{OptionalExtension as _, Params, params};

use crate::database::Result;
use crate::read::ReadQueries;
use crate::sql;

/// Earlier than any stored time.
const START_OF_TIME: i64 = i64::MIN;

impl ReadQueries<'_> {
    /// Reports everything except the record queues.
    pub(crate) fn find_work(&self, request: &ProbeRequest) -> Result<ProbeReport> {
        let mut report = ProbeReport::default();
        report.add_due(Work::Deliveries, None);
        for lane in &request.lanes {
            report.add_due(Work::Deliveries, self.lane_head(lane)?);
        }
        report.add_due(Work::Digests, self.first_time(sql::NEXT_SLOT_DUE_AT, [START_OF_TIME])?);
        report.add_due(Work::Schedules, self.first_time(sql::NEXT_SCHEDULE_CHECK, [START_OF_TIME])?);
        report.add_present(Work::Broadcasts, self.has_rows(sql::ACTIVE_BROADCASTS, [0, 1])?);
        report.add_present(Work::Pauses, self.has_rows(sql::PAUSES, [])?);
        report.add_present(Work::Changes, self.has_rows(sql::LOG_ENTRIES, [1])?);
        for journal in &request.journals {
            report.add_present(Work::Journals, self.has_rows(sql::CHANGES, [journal])?);
        }
        if let Some(move_after) = request.move_after {
            let changed_at = self.first_time(sql::FIRST_MOVE_CHANGE, [START_OF_TIME])?;
            report.add_due(Work::Moves, changed_at.map(|changed_at| changed_at.plus(move_after)));
            report.add_due(Work::Moves, self.first_time(sql::FIRST_MOVE_LEASE_END, [START_OF_TIME])?);
        }
        for key in &request.documents {
            report.add_version(Work::Document(*key), &self.document(*key, DocumentPart::Stamp)?);
        }
        for key in &request.lists {
            let is_present = self.has_rows(sql::LISTED_DOCUMENTS, params![key.as_bytes(), Vec::<u8>::new(), 1])?;
            report.add_present(Work::List(*key), is_present);
        }
        Ok(report)
    }

    fn lane_head(&self, lane: &Lane) -> Result<Option<UnixMs>> {
        let lane_id = self.conn.prepare_cached(sql::LANE_ID)?.query_row([lane.to_string()], |row| row.get(0));
        let Some::<i64>(lane_id) = lane_id.optional()? else { return Ok(None) };
        let ordinary = self.first_time(sql::LANE_HEAD, params![lane_id, false])?;
        let isolated = self.first_time(sql::LANE_HEAD, params![lane_id, true])?;
        Ok(ordinary.into_iter().chain(isolated).min())
    }

    fn first_time(&self, sql: &str, params: impl Params) -> Result<Option<UnixMs>> {
        let time: Option<i64> = self.conn.prepare_cached(sql)?.query_row(params, |row| row.get(0)).optional()?;
        Ok(time.map(UnixMs))
    }

    fn has_rows(&self, sql: &str, params: impl Params) -> Result<bool> {
        let has_rows = self.conn.prepare_cached(sql)?.exists(params)?;
        Ok(has_rows)
    }
}
