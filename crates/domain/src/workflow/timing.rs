//! When delays end and batches close.
//!
//! A duration is exact: `1d` is 24 hours, also when clocks change. A local time follows the recipient's clock, by the
//! rules of [`crate::schedule`], and so do the days that are added to a local time or to a date.

use std::collections::BTreeMap;
use std::time::Duration;

use jiff::Timestamp;
use jiff::civil::{Date, DateTime, Time};

use super::evaluator::{EvaluationError, Evaluator};
use super::run::RunError;
use super::timetable::PlannedTime;
use crate::duration::ConfigDuration;
use crate::frequency::Frequency;
use crate::schedule::{Cron, Recurrence};
use crate::time::UnixMs;
use crate::zone::Zone;

pub(super) const DAY: Duration = Duration::from_secs(24 * 3_600);
/// How far ahead a trigger can start, and a delay or a wait can end if its time comes from the data.
pub const MAX_TIME_AHEAD: Duration = Duration::from_secs(3 * 366 * 24 * 3_600);
const MILLISECOND: Duration = Duration::from_millis(1);

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Delay {
    For(Duration),
    /// The first cron match in the recipient's zone once `after` has passed.
    LocalTime {
        after: Duration,
        cron: Cron,
    },
    /// The time that the template `time` gives, moved by `before` or `after`.
    Until {
        time: String,
        before: Duration,
        after: Duration,
        /// Replaces the time of day: the delay ends at the first match from the start of that day.
        local_time: Option<Cron>,
        /// Whether the next step is skipped if that time has passed.
        skips_if_past: bool,
    },
}

/// How long a batch stays open.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Window {
    /// A fixed duration, counted from the batch's first item.
    Fixed(Duration),
    /// Until the next cron match in the recipient's zone.
    LocalTime(Cron),
}

/// The windows of a batch step.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Windows {
    Single(Window),
    /// Selected by the recipient's frequency for `category`.
    ByFrequency {
        category: String,
        daily: Window,
        weekly: Window,
    },
}

impl Windows {
    pub(super) const fn has_local_time(&self) -> bool {
        matches!(
            self,
            Self::Single(Window::LocalTime(_))
                | Self::ByFrequency { daily: Window::LocalTime(_), .. }
                | Self::ByFrequency { weekly: Window::LocalTime(_), .. }
        )
    }

    /// Returns the recipient's window, with the frequency that selected it, if any. `None` if they want no batch.
    #[must_use]
    pub fn select(&self, frequencies: &BTreeMap<String, Frequency>) -> Option<(&Window, Option<Frequency>)> {
        match self {
            Self::Single(window) => Some((window, None)),
            Self::ByFrequency { category, daily, weekly } => match frequencies.get(category)? {
                Frequency::Instant => None,
                Frequency::Weekly if weekly != daily => Some((weekly, Some(Frequency::Weekly))),
                Frequency::Daily | Frequency::Weekly => Some((daily, Some(Frequency::Daily))),
            },
        }
    }
}

impl Delay {
    /// Returns the end of a delay that starts at `now` and was planned to start at `planned`. It may be in the past.
    pub(super) fn ends_at(
        &self,
        zone: &Zone,
        evaluator: &dyn Evaluator,
        now: UnixMs,
        planned: impl FnOnce() -> PlannedTime,
    ) -> Result<UnixMs, EvaluationError> {
        match self {
            Self::For(duration) => Ok(now.plus(*duration)),
            Self::LocalTime { after, cron } => {
                let planned = planned();
                if after.is_zero() && planned.is_used {
                    return next_cron_match(cron, zone, planned.at);
                }
                let earliest = add_calendar_duration(planned.at, *after, zone).ok_or_else(out_of_range)?;
                // A match lasts its whole minute, because no trigger arrives exactly at 09:00:00.000.
                let minute_start = UnixMs(earliest.0 - earliest.0.rem_euclid(60_000));
                Ok(next_cron_match(cron, zone, minute_start.minus(MILLISECOND))?.max(earliest))
            }
            Self::Until { time, before, after, local_time, .. } => {
                let time = render_time(time, zone, evaluator)?;
                let shift = |local: DateTime| local.checked_sub(*before).ok()?.checked_add(*after).ok();
                let end = match (local_time, time.date) {
                    (Some(cron), _) => {
                        let day = zone.to_datetime(time.at).and_then(shift);
                        let day_start = day.and_then(|day| start_of(day.date(), zone)).ok_or_else(out_of_range)?;
                        next_cron_match(cron, zone, day_start.minus(MILLISECOND))?
                    }
                    (None, Some(date)) => shift(date.to_datetime(Time::midnight()))
                        .and_then(|local| zone.first_instant(local))
                        .ok_or_else(out_of_range)?,
                    (None, None) => time.at.minus(*before).plus(*after),
                };
                check_not_too_far(end, now)
            }
        }
    }

    /// Whether the delay ends at midnight only because the data has a date without a time of day.
    pub(super) fn defaults_to_midnight(&self, zone: &Zone, evaluator: &dyn Evaluator) -> bool {
        let Self::Until { time, before, after, local_time: None, .. } = self else { return false };
        (*before + *after).as_secs().is_multiple_of(DAY.as_secs())
            && render_time(time, zone, evaluator).is_ok_and(|time| time.date.is_some())
    }

    pub(super) const fn has_local_time(&self) -> bool {
        matches!(self, Self::LocalTime { .. } | Self::Until { local_time: Some(_), .. })
    }
}

/// Adds the whole days of `duration` on the zone's calendar, and the rest exactly.
fn add_calendar_duration(at: UnixMs, duration: Duration, zone: &Zone) -> Option<UnixMs> {
    let days = DAY * u32::try_from(duration.as_secs() / DAY.as_secs()).ok()?;
    if days.is_zero() {
        return Some(at.plus(duration));
    }
    // When clocks jump from 02:00 to 03:00, a delay until 02:30 ends at the jump. Reading the clock just before it keeps
    // the next day's 02:30 ahead.
    let local = zone.to_datetime(at.minus(MILLISECOND))?.checked_add(days + MILLISECOND).ok()?;
    Some(zone.first_instant(local)?.plus(duration.saturating_sub(days)))
}

fn start_of(date: Date, zone: &Zone) -> Option<UnixMs> {
    zone.first_instant(date.to_datetime(Time::midnight()))
}

impl Window {
    /// Returns the closing time of a batch that opens at `now`.
    pub(super) fn closes_at(&self, zone: &Zone, now: UnixMs) -> Result<UnixMs, EvaluationError> {
        match self {
            Self::Fixed(duration) => Ok(now.plus(*duration)),
            Self::LocalTime(cron) => next_cron_match(cron, zone, now),
        }
    }
}

/// A time from the trigger's data.
pub(super) struct RenderedTime {
    pub at: UnixMs,
    /// Set if the data has no time of day. `at` is then the start of this day.
    date: Option<Date>,
}

impl RenderedTime {
    /// Returns the time or, for a date, the end of that day.
    pub fn end(&self, zone: &Zone) -> Result<UnixMs, EvaluationError> {
        let Some(date) = self.date else { return Ok(self.at) };
        date.tomorrow().ok().and_then(|next_day| start_of(next_day, zone)).ok_or_else(out_of_range)
    }
}

/// Renders a template such as `{{ data.starts_at }}` as a time.
pub(super) fn render_time(
    template: &str,
    zone: &Zone,
    evaluator: &dyn Evaluator,
) -> Result<RenderedTime, EvaluationError> {
    let text = evaluator.text(template)?;
    let text = text.trim();
    let at = parse_time(text, zone).ok_or_else(|| {
        invalid_time(
            "expected a time such as 2026-12-24T09:00:00Z, with or without a UTC offset, a date, or a Unix time",
        )
    })?;
    // The parser of dates would ignore a time of day.
    let date = text.parse::<Date>().ok().filter(|_| text.len() <= "2026-12-24".len());
    Ok(RenderedTime { at, date })
}

pub(super) fn check_not_too_far(time: UnixMs, now: UnixMs) -> Result<UnixMs, EvaluationError> {
    if time.since(now) > MAX_TIME_AHEAD {
        return Err(invalid_time(&format!("the time is more than {} ahead", ConfigDuration(MAX_TIME_AHEAD))));
    }
    Ok(time)
}

fn next_cron_match(cron: &Cron, zone: &Zone, after: UnixMs) -> Result<UnixMs, EvaluationError> {
    let recurrence = Recurrence { cron: cron.clone(), zone: zone.clone(), until: None };
    recurrence.next_after(after).ok_or_else(|| invalid_time("the local time does not occur again"))
}

/// A time without an offset is in `zone`, and a date is the start of that day there.
fn parse_time(text: &str, zone: &Zone) -> Option<UnixMs> {
    if let Ok(timestamp) = text.parse::<Timestamp>() {
        return Some(UnixMs(timestamp.as_millisecond()));
    }
    // The parser would ignore a zone in brackets.
    let local_time = text.parse::<DateTime>().ok().filter(|_| !text.contains('['));
    parse_unix_time(text).or_else(|| zone.first_instant(local_time?))
}

/// Parses seconds (10 digits) or milliseconds (13 digits), ignoring a fraction. Other numbers are refused: a duration
/// such as `3600` would be a time in 1970, and so would not wait at all.
fn parse_unix_time(text: &str) -> Option<UnixMs> {
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    let is_number = whole.bytes().chain(fraction.bytes()).all(|byte| byte.is_ascii_digit());
    let number: i64 = whole.parse().ok().filter(|_| is_number)?;
    match whole.len() {
        10 => Some(UnixMs(number * 1_000)),
        13 => Some(UnixMs(number)),
        _ => None,
    }
}

fn out_of_range() -> EvaluationError {
    invalid_time("the time is outside the supported range of years")
}

fn invalid_time(problem: &str) -> EvaluationError {
    EvaluationError::new(RunError::InvalidTime, problem)
}

/// Whether `text` is meant as a cron expression, valid or not.
fn resembles_cron(text: &str) -> bool {
    text.contains(['*', '@']) || text.split_whitespace().count() >= 5
}

/// Parses a time of day such as `09:00`, or a cron expression.
pub(super) fn parse_local_time(text: &str) -> Result<Cron, String> {
    const EXPECTED: &str = "expected a time of day as HH:MM, from \"00:00\" to \"23:59\", or a cron expression";
    let Some((hour, minute)) = text.trim().split_once(':') else {
        if !resembles_cron(text) {
            return Err(EXPECTED.to_owned());
        }
        return text.parse::<Cron>().map_err(|error| format!("invalid cron expression: {error}"));
    };
    let is_well_formed = (1..=2).contains(&hour.len())
        && minute.len() == 2
        && hour.bytes().chain(minute.bytes()).all(|byte| byte.is_ascii_digit());
    let cron = format!("{minute} {hour} * * *").parse::<Cron>().ok().filter(|_| is_well_formed);
    cron.ok_or_else(|| EXPECTED.to_owned())
}
