//! Compares text in conditions as a person means it: as a flag, a date, a time of day or a version.

use std::cmp::Ordering;

use belfry_domain::written::time::{DateOrder, WrittenTime, parse_time, parse_unix_time};
use belfry_domain::written::words::parse_flag;
use jiff::civil::Time;
use jiff::tz::Offset;
use minijinja::Value;
use minijinja::value::ValueKind;

use crate::comparisons::{OrderError, TextRules, to_number};

pub const TEXT_RULES: TextRules = TextRules { are_equal, order };

/// Longer text is only text.
const MAX_BYTES: usize = 64;
const AMBIGUOUS_DATE: OrderError =
    "is compared as a date, but its day and month could be swapped; write dates as 2027-03-04";

/// Returns what a word such as `yes`, `f` or `0` says.
pub fn to_flag(value: &Value) -> Option<bool> {
    parse_flag(value.as_str()?.trim())
}

fn are_equal(left: &Value, right: &Value) -> bool {
    let is_flag_of =
        |text: &Value, flag: &Value| flag.kind() == ValueKind::Bool && to_flag(text) == Some(flag.is_true());
    let texts = left.as_str().zip(right.as_str());
    is_flag_of(left, right) || is_flag_of(right, left) || texts.is_some_and(|(left, right)| is_same_text(left, right))
}

/// Whether `==` is true for two texts: they are identical, or the same date or time.
#[must_use]
pub fn is_same_text(left: &str, right: &str) -> bool {
    left == right || order_times(left, right) == Some(Ok(Ordering::Equal))
}

fn order(left: &Value, right: &Value) -> Option<Result<Ordering, OrderError>> {
    // A version may be compared with a whole number, as in `app >= 3`. A fraction has lost the difference between 2.1
    // and 2.10, and `1.200.000` is an amount.
    let to_text = |value: &Value| (value.as_str().is_some() || value.is_integer()).then(|| value.to_string());
    let is_amount =
        |value: &Value| value.as_str().is_some_and(|text| text.split('.').skip(1).all(|part| part.len() == 3));
    if (left.is_number() && is_amount(right)) || (right.is_number() && is_amount(left)) {
        return None;
    }
    let is_short = |value: &Value| value.as_str().is_none_or(|text| text.len() <= MAX_BYTES);
    if !is_short(left) || !is_short(right) {
        return None;
    }
    order_texts(&to_text(left)?, &to_text(right)?)
}

fn order_texts(left: &str, right: &str) -> Option<Result<Ordering, OrderError>> {
    // Beside a year, `25.11.2025` is not version 25.
    let is_date_and_number = |date: &str, number: &str| is_digits(number) && !read_moment(date).is_empty();
    let may_be_versions = || !is_date_and_number(left, right) && !is_date_and_number(right, left);
    order_times(left, right).or_else(|| order_versions(left, right).filter(|_| may_be_versions()).map(Ok))
}

/// Whether `<` orders two texts letter by letter, because they are not both numbers, dates, times or versions.
#[must_use]
pub fn is_ordered_by_letter(left: &str, right: &str) -> bool {
    [left, right].into_iter().any(|text| to_number(&Value::from(text)).is_none()) && order_texts(left, right).is_none()
}

fn order_times(left: &str, right: &str) -> Option<Result<Ordering, OrderError>> {
    let may_be_time = |text: &str| text.len() <= MAX_BYTES && text.starts_with(|c: char| c.is_ascii_digit());
    // Two numbers are ids or amounts, even if they have the length of a Unix time.
    if !may_be_time(left) || !may_be_time(right) || (is_digits(left) && is_digits(right)) {
        return None;
    }
    if let Some((left, right)) = parse_time_of_day(left).zip(parse_time_of_day(right)) {
        return Some(Ok(left.cmp(&right)));
    }
    let left_readings = read_moment(left);
    let right_readings = read_moment(right);
    let mut orders =
        left_readings.iter().flat_map(|left| right_readings.iter().map(move |right| compare_moments(*left, *right)));
    let first = orders.next()?;
    Some(if orders.all(|other| other == first) { Ok(first) } else { Err(AMBIGUOUS_DATE) })
}

/// Compares by the details that both have, so a date without a time equals every time on that day.
fn compare_moments(left: WrittenTime, right: WrittenTime) -> Ordering {
    match (left.instant().zip(right.instant()), left.time.zip(right.time)) {
        (Some((left, right)), _) => left.cmp(&right),
        (None, Some((left_time, right_time))) => left.date.cmp(&right.date).then(left_time.cmp(&right_time)),
        (None, None) => left.date.cmp(&right.date),
    }
}

/// Returns what the text may mean in each order of day and month: nothing if it is not a date.
fn read_moment(text: &str) -> Vec<WrittenTime> {
    if is_digits(text) {
        let utc = parse_unix_time(text).map(|timestamp| Offset::UTC.to_datetime(timestamp));
        return Vec::from_iter(utc.map(|utc| WrittenTime {
            date: utc.date(),
            time: Some(utc.time()),
            offset: Some(Offset::UTC),
        }));
    }
    // `10.11.12` and `2026.1.2` are versions.
    let is_year = |number: &str| number.len() == 4 && is_digits(number);
    let has_full_year = text.split(|c: char| !c.is_ascii_digit()).any(is_year);
    if !has_full_year || text.split('.').next().is_some_and(is_year) {
        return Vec::new();
    }
    let text = text.to_ascii_lowercase();
    [DateOrder::DayFirst, DateOrder::MonthFirst]
        .into_iter()
        .filter_map(|order| WrittenTime::parse(&text, order))
        .collect()
}

/// Parses `9:30`, `09:30:15` or `9:30 pm`.
fn parse_time_of_day(text: &str) -> Option<Time> {
    let (time, offset) = parse_time(&text.to_ascii_lowercase())?;
    offset.is_none().then_some(time)
}

/// Its fields are in the order of their precedence, as in Semantic Versioning.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Version<'a> {
    /// Without zeros at the end, so that `2.5` is `2.5.0`.
    numbers: Vec<u64>,
    is_release: bool,
    prerelease: Vec<Identifier<'a>>,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Identifier<'a> {
    Number(u64),
    Word(&'a str),
}

/// At least one must be a version beyond doubt, since `2.11` is also a number.
fn order_versions(left: &str, right: &str) -> Option<Ordering> {
    let is_certain = |text: &str| text.starts_with(['v', 'V']) || text.matches('.').count() > 1;
    if !is_certain(left) && !is_certain(right) {
        return None;
    }
    Some(parse_version(left)?.cmp(&parse_version(right)?))
}

/// Parses `2.11.0`, `v2.11` or `2.11.0-beta.1`. A build, as in `2.11.0+7` or `2.11.0 (7)`, is ignored.
fn parse_version(text: &str) -> Option<Version<'_>> {
    let text = text.strip_prefix(['v', 'V']).unwrap_or(text).split(['+', '(']).next()?.trim_end();
    let (core, prerelease) = text.split_once('-').unwrap_or((text, ""));
    // `2026-01-01` is not a prerelease of version 2026.
    if !prerelease.is_empty() && !core.contains('.') {
        return None;
    }
    let mut numbers: Vec<u64> = core.split('.').map(|part| part.parse().ok()).collect::<Option<_>>()?;
    while numbers.last() == Some(&0) {
        numbers.pop();
    }
    let identifiers = prerelease.split('.').map(|part| part.parse().map_or(Identifier::Word(part), Identifier::Number));
    Some(Version { numbers, is_release: prerelease.is_empty(), prerelease: identifiers.collect() })
}

fn is_digits(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_digit())
}
