//! Quiet hours: a daily period in the recipient's local time during which nothing is sent.
//!
//! The recipient's wall clock decides. If clocks jump past the end of quiet hours, they end at the jump; if clocks are
//! set back into them, they apply again; and a skipped calendar day does not end them early.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::time::UnixMs;
use crate::zone::Zone;

const MINUTE_MS: i64 = 60_000;
const DAY_MS: i64 = 24 * 60 * MINUTE_MS;

/// A quiet period from one local time (inclusive) to another (exclusive). It spans midnight if the end is earlier than
/// the start.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QuietHours {
    /// Milliseconds into the local day.
    start_ms: i64,
    end_ms: i64,
    fallback_zone: Zone,
}

/// The quiet hours that a recipient has chosen.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OwnQuietHours {
    pub start: String,
    pub end: String,
    /// Overrides the recipient's time zone.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time_zone: Option<String>,
}

impl OwnQuietHours {
    /// # Errors
    /// The first invalid value.
    pub fn parse(&self) -> Result<QuietHours, QuietHoursError> {
        QuietHours::new(&self.start, &self.end, self.time_zone.as_deref().unwrap_or("UTC"))
    }

    /// Returns the first instant from `now` that is outside these hours and the class's. `None` if together they cover
    /// the whole day.
    #[must_use]
    pub fn next_allowed_at(&self, now: UnixMs, zone: Option<&str>, class_hours: Option<&QuietHours>) -> Option<UnixMs> {
        let own_hours = self.parse().ok()?;
        let own_zone = self.time_zone.as_deref().or(zone);
        let mut at = now;
        // Two daily periods can be met in the order class, own, class, unless they leave no gap.
        for _ in 0..3 {
            let after_class = class_hours.map_or(at, |hours| hours.next_allowed_at(at, zone));
            at = own_hours.next_allowed_at(after_class, own_zone);
            if at == after_class {
                return Some(at);
            }
        }
        None
    }
}

/// Invalid quiet hours: the offending key and what it must be.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct QuietHoursError {
    pub key: &'static str,
    pub problem: &'static str,
}

impl QuietHours {
    /// Parses quiet hours. `from` and `to` look like `22:00`. `fallback` is the time zone for recipients whose own is
    /// missing or unknown.
    ///
    /// # Errors
    /// All problems with the arguments.
    pub fn parse(from: &str, to: &str, fallback: &str) -> Result<Self, Vec<QuietHoursError>> {
        let mut errors = Vec::new();
        let mut add_error = |key, problem| errors.push(QuietHoursError { key, problem });
        let times = [("from", from), ("to", to)].map(|(key, text)| {
            let time = parse_time_of_day(text);
            if time.is_none() {
                add_error(key, "must be a time as HH:MM, from 00:00 to 23:59");
            }
            time
        });
        if times[0].is_some() && times[0] == times[1] {
            add_error("to", "must differ from `from`: quiet hours would otherwise apply always or never");
        }
        let zone = fallback.parse();
        if zone.is_err() {
            add_error("zone", "must be an IANA time zone such as Europe/Stockholm");
        }
        match (times, zone) {
            ([Some(start_ms), Some(end_ms)], Ok(fallback_zone)) if errors.is_empty() => {
                Ok(Self { start_ms, end_ms, fallback_zone })
            }
            _ => Err(errors),
        }
    }

    /// Like [`Self::parse`], but returns a single error.
    ///
    /// # Errors
    /// The first problem with the arguments.
    pub fn new(from: &str, to: &str, fallback: &str) -> Result<Self, QuietHoursError> {
        let default_error = QuietHoursError { key: "from", problem: "must be a time as HH:MM, from 00:00 to 23:59" };
        Self::parse(from, to, fallback).map_err(|errors| errors.first().copied().unwrap_or(default_error))
    }

    /// Returns the length of the quiet hours on a day without a clock change.
    #[must_use]
    pub fn duration(&self) -> Duration {
        Duration::from_millis((self.end_ms - self.start_ms).rem_euclid(DAY_MS).unsigned_abs())
    }

    /// Returns when a message may be sent to a recipient in `zone`: `now`, or the first later instant outside quiet
    /// hours.
    #[must_use]
    pub fn next_allowed_at(&self, now: UnixMs, zone: Option<&str>) -> UnixMs {
        let recipient_zone = zone.and_then(|name| name.parse().ok());
        let zone = recipient_zone.as_ref().unwrap_or(&self.fallback_zone);
        let mut search_from = now;
        // Past the year 9999 there are no zones and no quiet hours.
        while let Some((offset_ms, transition)) = zone.offset_and_next_transition(search_from) {
            let remaining_ms = self.remaining_ms((search_from.0 + offset_ms).rem_euclid(DAY_MS));
            let quiet_ends_at = UnixMs(search_from.0 + remaining_ms);
            match transition {
                // The UTC offset changes first, so evaluate again from the transition.
                Some(transition) if remaining_ms > 0 && transition <= quiet_ends_at => search_from = transition,
                _ => return quiet_ends_at,
            }
        }
        search_from
    }

    /// Returns the milliseconds of quiet hours remaining at a time of day; 0 outside them.
    fn remaining_ms(&self, time_of_day_ms: i64) -> i64 {
        let length_ms = (self.end_ms - self.start_ms).rem_euclid(DAY_MS);
        let elapsed_ms = (time_of_day_ms - self.start_ms).rem_euclid(DAY_MS);
        (length_ms - elapsed_ms).max(0)
    }
}

/// Parses `HH:MM` into milliseconds since midnight.
#[must_use]
pub fn parse_time_of_day(text: &str) -> Option<i64> {
    let (hours, minutes) = text.split_once(':')?;
    let parse_two_digits = |digits: &str| {
        (digits.len() == 2 && digits.bytes().all(|byte| byte.is_ascii_digit())).then(|| digits.parse::<i64>().ok())?
    };
    let (hours, minutes) = (parse_two_digits(hours)?, parse_two_digits(minutes)?);
    (hours < 24 && minutes < 60).then_some((hours * 60 + minutes) * MINUTE_MS)
}
