//! Dates and times as spreadsheets, databases and people write them.

use std::fmt;

pub use belfry_domain::written::time::DateOrder;
use belfry_domain::written::time::{WrittenTime, parse_unix_time};
use jiff::Timestamp;
use jiff::civil::{Date, DateTime};

use super::{Interpretation, to_half_width, unwrap_cell};

/// Longer text is not treated as a date.
const MAX_DATE_BYTES: usize = 64;

/// A date or time, with only as much detail as the cell contains. `Display` writes it in ISO 8601 form.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CellTime {
    Day(Date),
    /// A date and time without a zone.
    Local(DateTime),
    Instant(Timestamp),
}

impl fmt::Display for CellTime {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Day(day) => write!(formatter, "{day}"),
            Self::Local(date_time) => write!(formatter, "{date_time}"),
            Self::Instant(timestamp) => write!(formatter, "{timestamp}"),
        }
    }
}

/// Reads a date with an optional time and offset, or a Unix timestamp of 10 or 13 digits.
#[must_use]
pub fn read(text: &str) -> Option<Interpretation<CellTime, DateOrder>> {
    if text.len() > MAX_DATE_BYTES || !text.contains(char::is_numeric) {
        return None;
    }
    let text = to_half_width(unwrap_cell(text)).to_ascii_lowercase();
    if let Some(instant) = parse_unix_time(&text) {
        return Some(Interpretation::Unambiguous(CellTime::Instant(instant)));
    }
    Interpretation::from_conventions([DateOrder::DayFirst, DateOrder::MonthFirst], |order| {
        let written = WrittenTime::parse(&text, order)?;
        Some(match (written.time, written.offset) {
            (None, _) => CellTime::Day(written.date),
            (Some(time), None) => CellTime::Local(written.date.to_datetime(time)),
            (Some(_), Some(_)) => CellTime::Instant(written.instant()?),
        })
    })
}

/// Whether the text starts like a date whose day and month could be swapped. Much cheaper than [`read`].
#[must_use]
pub fn may_be_ambiguous(text: &str) -> bool {
    matches!(text.as_bytes(), [b'0'..=b'9', b'/' | b'-', ..] | [b'0'..=b'9', b'0'..=b'9', b'/' | b'-', ..])
}
