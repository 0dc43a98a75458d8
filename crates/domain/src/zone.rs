//! Time zones and local times.
//!
//! Zones come from the IANA database bundled in this crate, never the system's, so all nodes agree. One rule resolves a
//! local time, whether it occurs once, never or twice: **it is the first instant at which a clock in that zone shows
//! that time or a later one**. So a skipped time resolves to the instant of the jump, and a repeated time to its first
//! occurrence.

use std::fmt;
use std::str::FromStr;

use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::{AmbiguousOffset, TimeZone, TimeZoneDatabase};

use crate::time::UnixMs;

/// An IANA time zone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Zone(TimeZone);

/// The text is not a zone in the bundled IANA database.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ParseZoneError;

impl fmt::Display for ParseZoneError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("expected an IANA time zone such as Europe/Stockholm")
    }
}

impl std::error::Error for ParseZoneError {}

impl FromStr for Zone {
    type Err = ParseZoneError;

    /// Case-insensitive.
    fn from_str(name: &str) -> Result<Self, ParseZoneError> {
        match TimeZoneDatabase::bundled().get(name) {
            // Devices that do not know their zone send "Etc/Unknown", and "Factory" is the database's placeholder for
            // unconfigured machines.
            Ok(zone) if !zone.is_unknown() && zone.iana_name() != Some("Factory") => Ok(Self(zone)),
            _ => Err(ParseZoneError),
        }
    }
}

impl Zone {
    pub const UTC: Self = Self(TimeZone::UTC);

    /// Returns the names of the form `Area/Location`, sorted.
    #[must_use]
    pub fn names() -> Vec<String> {
        let mut names: Vec<String> = TimeZoneDatabase::bundled().available().map(|name| name.to_string()).collect();
        names.retain(|name| name.contains('/') && !name.starts_with("Etc/"));
        names.sort();
        names
    }

    /// Resolves a local time to an instant. `None` outside the supported range of years.
    #[must_use]
    pub fn to_instant(&self, local: LocalTime) -> Option<UnixMs> {
        self.first_instant(local.0)
    }

    /// Returns the local time at `at`, truncated to the second.
    #[must_use]
    pub fn to_local_time(&self, at: UnixMs) -> Option<LocalTime> {
        let local = self.to_datetime(at)?;
        Some(LocalTime(local.date().at(local.hour(), local.minute(), local.second(), 0)))
    }

    /// Returns the UTC offset at `at` in milliseconds, and when it next changes.
    pub(crate) fn offset_and_next_transition(&self, at: UnixMs) -> Option<(i64, Option<UnixMs>)> {
        let at = Timestamp::from_millisecond(at.0).ok()?;
        let transition = self.0.following(at).next().map(|transition| UnixMs(transition.timestamp().as_millisecond()));
        Some((i64::from(self.0.to_offset(at).seconds()) * 1_000, transition))
    }

    /// Returns the local date and time at `at`.
    pub(crate) fn to_datetime(&self, at: UnixMs) -> Option<DateTime> {
        Some(self.0.to_datetime(Timestamp::from_millisecond(at.0).ok()?))
    }

    /// Returns the first instant at which the zone's clocks show `local` or later.
    pub(crate) fn first_instant(&self, local: DateTime) -> Option<UnixMs> {
        let at = match self.0.to_ambiguous_timestamp(local).offset() {
            AmbiguousOffset::Unambiguous { offset } => offset.to_timestamp(local).ok()?,
            // The offset before clocks are set back is the larger one, so it gives the earlier instant.
            AmbiguousOffset::Fold { before, .. } => before.to_timestamp(local).ok()?,
            // Applying the offset from after the gap gives an instant just before the clocks jump, so the next
            // transition is that jump.
            AmbiguousOffset::Gap { after, .. } => {
                let before_jump = after.to_timestamp(local).ok()?;
                self.0.following(before_jump).next()?.timestamp()
            }
        };
        Some(UnixMs(at.as_millisecond()))
    }
}

/// A date and time of day without a zone: `2026-12-24T09:00:00`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct LocalTime(DateTime);

/// The text is not a valid local time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ParseLocalTimeError;

impl fmt::Display for ParseLocalTimeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("expected a date and time without a UTC offset, such as 2026-12-24T09:00:00")
    }
}

impl std::error::Error for ParseLocalTimeError {}

impl FromStr for LocalTime {
    type Err = ParseLocalTimeError;

    /// Accepts exactly `YYYY-MM-DDTHH:MM:SS`. Leap seconds are rejected.
    fn from_str(text: &str) -> Result<Self, ParseLocalTimeError> {
        let pattern = b"dddd-dd-ddTdd:dd:dd";
        let matches_pattern =
            |(byte, pattern): (u8, &u8)| if *pattern == b'd' { byte.is_ascii_digit() } else { byte == *pattern };
        if text.len() != pattern.len() || !text.bytes().zip(pattern).all(matches_pattern) || text.ends_with("60") {
            return Err(ParseLocalTimeError);
        }
        text.parse().map(Self).map_err(|_| ParseLocalTimeError)
    }
}

impl fmt::Display for LocalTime {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn placeholder_and_unknown_zones_are_rejected() {
        for name in ["Etc/Unknown", "Factory", "factory", "Asia/Tokio", ""] {
            assert_eq!(name.parse::<Zone>(), Err(ParseZoneError), "{name}");
        }
        assert!("europe/stockholm".parse::<Zone>().is_ok() && "UTC".parse::<Zone>().is_ok());
    }
}
