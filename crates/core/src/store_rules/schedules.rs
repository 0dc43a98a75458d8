//! Schedule decoding and paging shared by both stores, which store each schedule as one JSON string.

use crate::ports::StoreError;
use crate::ports::schedules::{SchedulePage, ScheduleRecord};
use crate::stored;

/// Parses a stored schedule, retaining its JSON for a later compare-and-set.
///
/// # Errors
/// As [`stored::decode`].
pub fn parse_record(json: String) -> Result<ScheduleRecord, StoreError> {
    Ok(ScheduleRecord { schedule: stored::decode("a schedule", json.as_bytes())?, raw: json })
}

/// Builds a page from `(name, JSON)` pairs sorted by name. A corrupt schedule is left out, so that it does not hide the
/// others.
#[must_use]
pub fn build_page(mut entries: Vec<(String, String)>, limit: usize) -> SchedulePage {
    let has_more = entries.len() > limit;
    entries.truncate(limit);
    let next_cursor = if has_more { entries.last().map(|(name, _)| name.clone()) } else { None };
    let schedules = entries.into_iter().flat_map(|(_, json)| parse_record(json)).map(|record| record.schedule);
    SchedulePage { schedules: schedules.collect(), next_cursor }
}
