//! Cron expressions: five fields, as in the crontab of cronie and Vixie, and `L` for the last day of the month.

use std::fmt;
use std::str::FromStr;

use croner::parser::{CronParser, Seconds};
use jiff::civil::{DateTime, date};

/// Maximum length of an expression, in characters.
pub const MAX_CRON_LENGTH: usize = 200;
/// Where the search for any match starts. croner gives up in the year 5000, and the rarest date, 29 February on a given
/// weekday, recurs within 40 years.
const PROBE_START: DateTime = date(4959, 1, 1).at(0, 0, 0, 0);
const DAY: usize = 2;
const WEEKDAY: usize = 4;
/// Each field's name and values.
const FIELDS: [(&str, &str); 5] = [
    ("minute", "0 to 59"),
    ("hour", "0 to 23"),
    ("day of the month", "1 to 31, or `L` for the last day"),
    ("month", "1 to 12, or a name from jan to dec"),
    ("day of the week", "0 to 7, or a name from sun to sat"),
];

/// A parsed cron expression, in local time with minute precision.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Cron {
    text: String,
    schedule: Box<croner::Cron>,
}

/// Why a text is not a valid cron expression, and in which field.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ParseCronError(String);

impl ParseCronError {
    fn in_field(index: usize, problem: &str) -> Self {
        Self(format!("{} (field {}): {problem}", FIELDS[index].0, index + 1))
    }
}

impl fmt::Display for ParseCronError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for ParseCronError {}

impl FromStr for Cron {
    type Err = ParseCronError;

    fn from_str(text: &str) -> Result<Self, ParseCronError> {
        if text.chars().count() > MAX_CRON_LENGTH {
            return Err(ParseCronError(format!("must have at most {MAX_CRON_LENGTH} characters")));
        }
        let mut fields = Vec::from_iter(text.split_whitespace().map(str::to_ascii_uppercase));
        let mut needs_both_days = false;
        if fields.len() == FIELDS.len() {
            fields[WEEKDAY] = Vec::from_iter(fields[WEEKDAY].split(',').map(normalize_weekday_range)).join(",");
            for (index, field) in fields.iter().enumerate() {
                field.split(',').try_for_each(|item| check_list_item(index, item))?;
            }
            // In cronie, a step such as `*/2` also counts as a star. In croner it does not.
            needs_both_days = fields[DAY].starts_with('*') || fields[WEEKDAY].starts_with('*');
        }
        let parser = CronParser::builder().seconds(Seconds::Disallowed).dom_and_dow(needs_both_days).build();
        let schedule = parser.parse(&fields.join(" ")).map_err(|_| shape_error(&fields))?;
        let cron = Self { text: Vec::from_iter(text.split_whitespace()).join(" "), schedule: Box::new(schedule) };
        if cron.next_after(PROBE_START).is_none() {
            return Err(ParseCronError::in_field(DAY, "this day does not occur in any of the specified months"));
        }
        Ok(cron)
    }
}

/// Explains an expression that does not have five fields.
fn shape_error(fields: &[String]) -> ParseCronError {
    if matches!(fields, [shorthand] if shorthand.starts_with('@')) {
        let known = "@hourly, @daily, @midnight, @weekly, @monthly, @yearly, @annually";
        return ParseCronError(format!("unknown shorthand; must be one of {known}"));
    }
    let names = FIELDS.map(|(name, _)| name).join(", ");
    let hint = if matches!(fields.len(), 6 | 7) { "; seconds and years are not supported" } else { "" };
    ParseCronError(format!("must have 5 fields ({names}), but has {}{hint}", fields.len()))
}

/// Rewrites a range that ends on Sunday. croner rejects `5-0`, and reads `0-SUN` as the whole week.
fn normalize_weekday_range(item: &str) -> String {
    let is_sunday = |day| matches!(day, "0" | "00" | "000" | "SUN");
    let (range, step) = item.split_at(item.find('/').unwrap_or(item.len()));
    match range.split_once('-') {
        Some((from, to)) if is_sunday(to) => format!("{from}-{}{step}", if is_sunday(from) { 0 } else { 7 }),
        _ => item.to_owned(),
    }
}

/// Parses one item of a field on its own, because croner's errors do not name the field.
fn check_list_item(index: usize, item: &str) -> Result<(), ParseCronError> {
    // Stored expressions must stay readable, so croner's own syntax (`15W`, `5L`, `5#2`, `?`, `+5`) is not offered.
    let is_extension =
        item.contains(['#', '?', '+']) || index == DAY && item.contains('W') || index == WEEKDAY && item.contains('L');
    let mut fields = ["*"; 5];
    fields[index] = item;
    let Some(croner::Cron { pattern }) = fields.join(" ").parse().ok().filter(|_| !is_extension) else {
        let syntax = "using `*`, `,` for lists, `-` for ascending ranges, and `/` for a step after `*` or a range";
        return Err(ParseCronError::in_field(index, &format!("must be from {}, {syntax}", FIELDS[index].1)));
    };
    let field = [&pattern.minutes, &pattern.hours, &pattern.days, &pattern.months, &pattern.days_of_week][index];
    // Whoever writes `*/90` does not mean every hour. The weekdays `0-7/7` are two values, although both are Sunday.
    if field.step > 1 && field.values().len() == 1 && (index, field.step) != (WEEKDAY, 7) {
        return Err(ParseCronError::in_field(index, &format!("a step of {} matches only the first value", field.step)));
    }
    Ok(())
}

impl fmt::Display for Cron {
    /// Writes the expression as given, with single spaces.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl Cron {
    /// Returns a day that the expression lists, or starts a range with, although one of its months can be too short for
    /// it. `None` with `L`, which gives such a month a run.
    #[must_use]
    pub fn day_missing_from_some_months(&self) -> Option<u32> {
        let pattern = &self.schedule.pattern;
        let days_in_common_year = |month| Some(date(2001, i8::try_from(month).ok()?, 1).days_in_month().unsigned_abs());
        let shortest_month = pattern.months.values().into_iter().filter_map(days_in_common_year).min()?;
        let items = self.text.split(' ').nth(DAY).filter(|_| !pattern.days.has_modifiers())?.split(',');
        items.filter_map(|item| item.split('-').next()?.parse().ok()).find(|day| *day > u32::from(shortest_month))
    }

    /// Whether the hour field matches all 24 hours.
    pub(super) fn matches_every_hour(&self) -> bool {
        self.schedule.pattern.hours.values().len() == 24
    }

    /// Returns the first matching time after `local`.
    pub(super) fn next_after(&self, local: DateTime) -> Option<DateTime> {
        self.schedule.find_next_occurrence(&local, false).ok()
    }
}
