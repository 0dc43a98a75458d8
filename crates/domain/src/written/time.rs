//! Dates and times. Every function takes text in lower case.

use jiff::Timestamp;
use jiff::civil::{Date, Time};
use jiff::tz::Offset;

const MONTHS: [&str; 12] = [
    "january",
    "february",
    "march",
    "april",
    "may",
    "june",
    "july",
    "august",
    "september",
    "october",
    "november",
    "december",
];
const WEEKDAYS: [&str; 7] = ["monday", "tuesday", "wednesday", "thursday", "friday", "saturday", "sunday"];
/// Two-digit years from this one on are in the 20th century, as in POSIX.
const TWO_DIGIT_YEAR_PIVOT: i16 = 69;

/// The order of day and month in a date such as `03/04/2027`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DateOrder {
    DayFirst,
    MonthFirst,
}

/// A date, with only as much detail as its text has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WrittenTime {
    pub date: Date,
    pub time: Option<Time>,
    pub offset: Option<Offset>,
}

impl WrittenTime {
    /// Parses a date with an optional time and offset.
    #[must_use]
    pub fn parse(text: &str, order: DateOrder) -> Option<Self> {
        let Some((before_colon, _)) = text.split_once(':') else {
            return Some(Self { date: parse_date(text, order)?, time: None, offset: None });
        };
        let (date, time) = text.split_at(before_colon.trim_end_matches(|c: char| c.is_ascii_digit()).len());
        let (time, offset) = parse_time(time)?;
        Some(Self { date: parse_date(date.strip_suffix('t').unwrap_or(date), order)?, time: Some(time), offset })
    }

    /// Returns `None` unless the text has a time and an offset.
    #[must_use]
    pub fn instant(self) -> Option<Timestamp> {
        self.offset?.to_timestamp(self.date.to_datetime(self.time?)).ok()
    }
}

fn parse_digits<T: std::str::FromStr>(text: &str) -> Option<T> {
    text.bytes().all(|byte| byte.is_ascii_digit()).then(|| text.parse().ok())?
}

/// Parses a Unix timestamp of 10 or 13 digits.
#[must_use]
pub fn parse_unix_time(text: &str) -> Option<Timestamp> {
    let (whole, fraction) = text.split_once('.').unwrap_or((text, "0"));
    match (parse_digits::<i64>(whole)?, parse_digits::<u64>(fraction)?) {
        (seconds @ 1_000_000_000..=9_999_999_999, _) => Timestamp::from_second(seconds).ok(),
        (milliseconds @ 1_000_000_000_000..=9_999_999_999_999, 0) => Timestamp::from_millisecond(milliseconds).ok(),
        _ => None,
    }
}

/// Returns the 1-based position of the name that `word` spells out or abbreviates.
fn find_name_position(names: &[&str], word: &str) -> Option<i8> {
    (1..).zip(names).find(|(_, name)| word.len() >= 3 && name.starts_with(word)).map(|(position, _)| position)
}

fn parse_date(text: &str, order: DateOrder) -> Option<Date> {
    let words = text.split([' ', ',', '-', '/', '.', '\u{a0}']);
    let words: Vec<&str> = words
        .filter(|word| !matches!(*word, "" | "at" | "of") && find_name_position(&WEEKDAYS, word).is_none())
        .collect();
    let [first_word, second_word, third_word] = words[..] else { return None };
    let parse_month = |word: &str| find_name_position(&MONTHS, word).or_else(|| parse_digits(word));
    let is_month_name = |word: &str| find_name_position(&MONTHS, word).is_some();
    let (year, month, day) = if first_word.len() == 4 && parse_digits::<i16>(first_word).is_some() {
        (first_word, parse_month(second_word)?, third_word)
    } else if is_month_name(first_word) {
        (third_word, parse_month(first_word)?, second_word)
    } else if is_month_name(second_word) {
        (third_word, parse_month(second_word)?, first_word)
    } else if text.contains('.') {
        // Dates with dots always start with the day. Short ones such as 1.2.10 are more often version numbers, and are
        // rejected.
        (
            third_word,
            parse_month(second_word).filter(|_| third_word.len() == 4 || first_word.len() + second_word.len() == 4)?,
            first_word,
        )
    } else if !text.contains(['/', '-']) {
        return None;
    } else if order == DateOrder::DayFirst {
        (third_word, parse_month(second_word)?, first_word)
    } else {
        (third_word, parse_month(first_word)?, second_word)
    };
    let year = match (year.len(), parse_digits::<i16>(year)?) {
        (4, year) => year,
        (2, year) => year + if year < TWO_DIGIT_YEAR_PIVOT { 2000 } else { 1900 },
        _ => return None,
    };
    let day = ["st", "nd", "rd", "th"].iter().find_map(|suffix| day.strip_suffix(suffix)).unwrap_or(day);
    Date::new(year, month, parse_digits(day)?).ok()
}

/// Parses `14:40`, `2:40:47.5 pm` or `14:40:47+01:00`, in lower case.
#[must_use]
pub fn parse_time(text: &str) -> Option<(Time, Option<Offset>)> {
    let clock_length = text.find(|c: char| !c.is_ascii_digit() && c != ':' && c != '.').unwrap_or(text.len());
    let (clock, rest) = text.split_at(clock_length);
    let (clock, fraction) = clock.split_once('.').unwrap_or((clock, "0"));
    let (hour, minute, second) = match clock.split(':').collect::<Vec<_>>()[..] {
        [hour, minute] => (hour, minute, "00"),
        [hour, minute, second] => (hour, minute, second),
        _ => return None,
    };
    let (hour, rest): (i8, &str) = (parse_digits(hour)?, rest.trim_start());
    let (hour, zone) = match (rest.strip_prefix("am"), rest.strip_prefix("pm")) {
        (Some(_), _) | (_, Some(_)) if !(1..=12).contains(&hour) => return None,
        (Some(zone), _) => (hour % 12, zone),
        (_, Some(zone)) => (hour % 12 + 12, zone),
        (None, None) => (hour, rest),
    };
    let nanoseconds = parse_digits(&format!("{fraction:0<9.9}"))?;
    let time = Time::new(hour, parse_digits(minute).filter(|_| minute.len() == 2)?, parse_digits(second)?, nanoseconds)
        .ok()?;
    let zone = zone.trim();
    Some((time, if zone.is_empty() { None } else { Some(parse_offset(zone)?) }))
}

/// Parses `z`, `utc`, `+01`, `+0100` or `gmt+01:00`.
fn parse_offset(text: &str) -> Option<Offset> {
    let text = ["z", "utc", "gmt"].iter().find_map(|name| text.strip_prefix(name)).unwrap_or(text);
    if text.is_empty() {
        return Some(Offset::UTC);
    }
    let sign = if text.starts_with('-') { -1 } else { 1 };
    let offset_digits = text.strip_prefix(['+', '-'])?.replace(':', "");
    let (hours, minutes) = match (offset_digits.len(), parse_digits::<i32>(&offset_digits)?) {
        (1 | 2, hours) => (hours, 0),
        (3 | 4, hhmm) if hhmm % 100 < 60 => (hhmm / 100, hhmm % 100),
        _ => return None,
    };
    Offset::from_seconds(sign * (hours * 3600 + minutes * 60)).ok()
}
