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

/// Builds a page from `(name, JSON)` pairs sorted by name.
///
/// # Errors
/// [`StoreError::Newer`], because an erasure would miss a schedule that was left out.
pub fn build_page(mut entries: Vec<(String, String)>, limit: usize) -> Result<SchedulePage, StoreError> {
    let has_more = entries.len() > limit;
    entries.truncate(limit);
    let next_cursor = if has_more { entries.last().map(|(name, _)| name.clone()) } else { None };
    let mut schedules = Vec::with_capacity(entries.len());
    for (_, json) in entries {
        match parse_record(json) {
            // A corrupt schedule must not hide the others.
            Err(StoreError::Corrupt(_)) => {}
            record => schedules.push(record?.schedule),
        }
    }
    Ok(SchedulePage { schedules, next_cursor })
}
