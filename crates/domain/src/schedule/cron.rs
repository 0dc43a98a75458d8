//! Cron expressions: five fields, as in the crontab of cronie and Vixie, and `L` for the last day of the month.

use std::fmt;
use std::str::FromStr;

use jiff::civil::{Date, DateTime};

/// Maximum length of an expression, in characters.
pub const MAX_CRON_LENGTH: usize = 200;
/// How far ahead to search. The rarest date, 29 February on a given weekday, recurs within 40 years.
const MAX_SEARCH_YEARS: i16 = 41;
const ALL_HOURS: u64 = (1 << 24) - 1;
/// The bit of the day field that stands for `L`. No month has a day 0.
const LAST_DAY: u32 = 0;

/// A parsed cron expression, in local time with minute precision. Each field is a bit set.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Cron {
    text: String,
    minutes: u64,
    hours: u64,
    days: u64,
    months: u64,
    weekdays: u64,
    /// Whether matching either the day or the weekday is enough. True if neither field starts with `*`.
    day_or_weekday: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CronField {
    Minute,
    Hour,
    Day,
    Month,
    Weekday,
}

impl CronField {
    const ALL: [Self; 5] = [Self::Minute, Self::Hour, Self::Day, Self::Month, Self::Weekday];

    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Minute => "minute",
            Self::Hour => "hour",
            Self::Day => "day of the month",
            Self::Month => "month",
            Self::Weekday => "day of the week",
        }
    }

    /// Returns the field's minimum and maximum value.
    const fn bounds(self) -> (u32, u32) {
        match self {
            Self::Minute => (0, 59),
            Self::Hour => (0, 23),
            Self::Day => (1, 31),
            Self::Month => (1, 12),
            Self::Weekday => (0, 7),
        }
    }

    /// Returns the names accepted for values, starting at the minimum of [`Self::bounds`].
    const fn value_names(self) -> &'static [&'static str] {
        match self {
            Self::Minute | Self::Hour | Self::Day => &[],
            Self::Month => &["jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"],
            Self::Weekday => &["sun", "mon", "tue", "wed", "thu", "fri", "sat"],
        }
    }
}

/// Why a text is not a valid cron expression, and in which field.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ParseCronError {
    /// `None` if the problem concerns the whole expression.
    pub field: Option<CronField>,
    pub problem: String,
}

impl fmt::Display for ParseCronError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.field {
            Some(field) => write!(f, "{} (field {}): {}", field.name(), field as u8 + 1, self.problem),
            None => f.write_str(&self.problem),
        }
    }
}

impl std::error::Error for ParseCronError {}

fn expression_error(problem: impl Into<String>) -> ParseCronError {
    ParseCronError { field: None, problem: problem.into() }
}

/// Shorthands and the expressions that they expand to.
const SHORTHANDS: &[(&str, &str)] = &[
    ("@hourly", "0 * * * *"),
    ("@daily", "0 0 * * *"),
    ("@midnight", "0 0 * * *"),
    ("@weekly", "0 0 * * 0"),
    ("@monthly", "0 0 1 * *"),
    ("@yearly", "0 0 1 1 *"),
    ("@annually", "0 0 1 1 *"),
];

impl FromStr for Cron {
    type Err = ParseCronError;

    fn from_str(text: &str) -> Result<Self, ParseCronError> {
        if text.chars().count() > MAX_CRON_LENGTH {
            return Err(expression_error(format!("must have at most {MAX_CRON_LENGTH} characters")));
        }
        let tokens: Vec<&str> = text.split_ascii_whitespace().collect();
        let fields = match tokens[..] {
            [shorthand] if shorthand.starts_with('@') => {
                let shorthand_entry = SHORTHANDS.iter().find(|(name, _)| name.eq_ignore_ascii_case(shorthand));
                let known_shorthands = || SHORTHANDS.iter().map(|(name, _)| *name).collect::<Vec<_>>().join(", ");
                let (_, expansion) = shorthand_entry.ok_or_else(|| {
                    expression_error(format!("unknown shorthand; must be one of {}", known_shorthands()))
                })?;
                expansion.split_ascii_whitespace().collect()
            }
            _ => tokens.clone(),
        };
        let [minute, hour, day, month, weekday] = fields[..] else {
            let names = CronField::ALL.map(CronField::name).join(", ");
            let hint =
                if fields.len() == 6 || fields.len() == 7 { "; seconds and years are not supported" } else { "" };
            return Err(expression_error(format!("must have 5 fields ({names}), but has {}{hint}", fields.len())));
        };
        let field_texts = [minute, hour, day, month, weekday];
        let mut bits = [0; 5];
        for ((bits, field), text) in bits.iter_mut().zip(CronField::ALL).zip(field_texts) {
            *bits = parse_field(field, text).map_err(|problem| ParseCronError { field: Some(field), problem })?;
        }
        let [minutes, hours, days, months, weekdays] = bits;
        let day_or_weekday = !day.starts_with('*') && !weekday.starts_with('*');
        let cron = Self { text: tokens.join(" "), minutes, hours, days, months, weekdays, day_or_weekday };
        if cron.has_possible_day() {
            Ok(cron)
        } else {
            Err(ParseCronError { field: Some(CronField::Day), problem: IMPOSSIBLE_DAY_MESSAGE.into() })
        }
    }
}

const IMPOSSIBLE_DAY_MESSAGE: &str = "this day does not occur in any of the specified months";

/// Parses a field into a bit set of its values.
fn parse_field(field: CronField, text: &str) -> Result<u64, String> {
    text.split(',').try_fold(0, |bits, item| Ok(bits | parse_list_item(field, item)?))
}

fn parse_list_item(field: CronField, item: &str) -> Result<u64, String> {
    if field == CronField::Day && item.eq_ignore_ascii_case("L") {
        return Ok(1 << LAST_DAY);
    }
    let (min, max) = field.bounds();
    let (range, step) = match item.split_once('/') {
        Some((range, step)) => (range, Some(step)),
        None => (item, None),
    };
    let (from, to) = match range.split_once('-') {
        _ if range == "*" => (min, if field == CronField::Weekday { 6 } else { max }),
        Some((from, to)) => parse_range(field, from, to)?,
        None if step.is_some() => {
            return Err(format!("a step must follow `*` or a range, as in `*/5` or `{min}-{max}/5`"));
        }
        None => {
            let value = parse_value(field, range)?;
            (value, value)
        }
    };
    let step = step.map_or(Ok(1), |step| parse_step(step, to - from))?;
    let bits = (from..=to).step_by(step as usize).fold(0, |bits, number| bits | 1 << number);
    // Sunday is 0 and 7.
    Ok(if field == CronField::Weekday { (bits | bits >> 7) & 0x7f } else { bits })
}

fn parse_range(field: CronField, from: &str, to: &str) -> Result<(u32, u32), String> {
    let (first, mut last) = (parse_value(field, from)?, parse_value(field, to)?);
    if field == CronField::Weekday && last == 0 && first > 0 {
        last = 7;
    }
    if last < first {
        let (min, max) = field.bounds();
        let suggestion = format!("`{first}-{max},{min}-{last}`");
        return Err(format!("a range must be in ascending order; to wrap around, use {suggestion}"));
    }
    Ok((first, last))
}

/// Parses a step. `max_step` is the distance from the first to the last value of the range.
fn parse_step(text: &str, max_step: u32) -> Result<u32, String> {
    let step = parse_digits(text).ok_or("a step must be a number, as in `*/5`")?;
    if step == 0 {
        return Err("a step must not be 0".into());
    }
    if step > max_step {
        return Err(format!("a step of {step} matches only the first value; the maximum here is {max_step}"));
    }
    Ok(step)
}

fn parse_value(field: CronField, text: &str) -> Result<u32, String> {
    let (min, max) = field.bounds();
    let name_index = field.value_names().iter().position(|value_name| value_name.eq_ignore_ascii_case(text));
    let value =
        name_index.and_then(|index| u32::try_from(index).ok()).map(|index| index + min).or_else(|| parse_digits(text));
    if let Some(value) = value.filter(|value| (min..=max).contains(value)) {
        return Ok(value);
    }
    if value.is_some() {
        return Err(format!("must be from {min} to {max}"));
    }
    let names_hint = match field.value_names() {
        [first, .., last] => format!(" or a name from {first} to {last}"),
        _ if field == CronField::Day => " or `L` for the last day".to_owned(),
        _ => String::new(),
    };
    Err(format!(
        "must be `*`, or numbers from {min} to {max}{names_hint}, using `,` for lists, `-` for ranges and `/` for \
         steps"
    ))
}

/// Parses one to three decimal digits.
fn parse_digits(text: &str) -> Option<u32> {
    let is_valid = (1..=3).contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_digit());
    is_valid.then(|| text.parse().ok())?
}

impl fmt::Display for Cron {
    /// Writes the expression as given, with single spaces.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl Cron {
    /// Whether the day field has `L`.
    const fn has_last_day(&self) -> bool {
        has_bit(self.days, LAST_DAY)
    }

    /// Returns a day that the expression lists, or starts a range with, although one of its months can be too short for
    /// it. `None` with `L`, which gives such a month a run.
    #[must_use]
    pub fn day_missing_from_some_months(&self) -> Option<u32> {
        let months = (1..=12).filter(|month| has_bit(self.months, *month));
        let shortest_month = months.map(|month| if month == 2 { 28 } else { max_days_in_month(month) }).min()?;
        let items = self.text.split(' ').nth(2).filter(|_| !self.has_last_day())?.split(',');
        items.filter_map(|item| parse_digits(item.split('-').next()?)).find(|day| *day > shortest_month)
    }

    /// Whether the hour field matches all 24 hours.
    pub(super) const fn matches_every_hour(&self) -> bool {
        self.hours == ALL_HOURS
    }

    /// Returns the first matching time after `local`.
    pub(super) fn next_after(&self, local: DateTime) -> Option<DateTime> {
        let mut date = local.date();
        let last_year = date.year().saturating_add(MAX_SEARCH_YEARS);
        let mut after_time = Some((to_bit_index(local.hour()), to_bit_index(local.minute())));
        while date.year() <= last_year {
            if !has_bit(self.months, to_bit_index(date.month())) {
                date = date.last_of_month().tomorrow().ok()?;
                after_time = None;
                continue;
            }
            if self.matches_day(date)
                && let Some((hour, minute)) = self.next_time_of_day(after_time)
            {
                return Some(date.at(hour, minute, 0, 0));
            }
            date = date.tomorrow().ok()?;
            after_time = None;
        }
        None
    }

    fn matches_day(&self, date: Date) -> bool {
        let day_matches =
            has_bit(self.days, to_bit_index(date.day())) || self.has_last_day() && date.day() == date.days_in_month();
        let weekday_matches = has_bit(self.weekdays, to_bit_index(date.weekday().to_sunday_zero_offset()));
        if self.day_or_weekday { day_matches || weekday_matches } else { day_matches && weekday_matches }
    }

    /// Returns the first matching hour and minute of a day, after `after_time` if given.
    fn next_time_of_day(&self, after_time: Option<(u32, u32)>) -> Option<(i8, i8)> {
        let Some((hour, minute)) = after_time else { return self.first_time_from_hour(0) };
        match next_set_bit(self.minutes, minute + 1) {
            Some(minute) if has_bit(self.hours, hour) => Some((to_i8(hour)?, to_i8(minute)?)),
            _ => self.first_time_from_hour(hour + 1),
        }
    }

    fn first_time_from_hour(&self, hour: u32) -> Option<(i8, i8)> {
        Some((to_i8(next_set_bit(self.hours, hour)?)?, to_i8(next_set_bit(self.minutes, 0)?)?))
    }

    /// Whether any date can match, unlike 31 February.
    fn has_possible_day(&self) -> bool {
        let is_possible_in = |month: u32| {
            has_bit(self.months, month) && next_set_bit(self.days, 1).is_some_and(|day| day <= max_days_in_month(month))
        };
        self.day_or_weekday || self.has_last_day() || (1..=12).any(is_possible_in)
    }
}

const fn max_days_in_month(month: u32) -> u32 {
    match month {
        2 => 29,
        4 | 6 | 9 | 11 => 30,
        _ => 31,
    }
}

const fn has_bit(bits: u64, index: u32) -> bool {
    bits >> index & 1 == 1
}

/// Returns the lowest set bit at or above `from`, which must be below 64.
const fn next_set_bit(bits: u64, from: u32) -> Option<u32> {
    let remaining_bits = bits >> from << from;
    if remaining_bits == 0 { None } else { Some(remaining_bits.trailing_zeros()) }
}

/// Converts a date or time component, which is never negative, to a bit index.
fn to_bit_index(component: i8) -> u32 {
    u32::try_from(component).unwrap_or_default()
}

fn to_i8(number: u32) -> Option<i8> {
    i8::try_from(number).ok()
}
