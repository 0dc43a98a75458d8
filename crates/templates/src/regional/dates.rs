//! Localised formatting of dates and times. Every locale uses the Gregorian calendar.

use icu_calendar::{Date, Gregorian};
use icu_datetime::fieldsets::{T, YMD, YMDE};
use icu_datetime::input::{DateTime, Time};
use icu_datetime::{DateTimeFormatterPreferences, FixedCalendarDateTimeFormatter, NoCalendarFormatter};
use jiff::civil;
use jiff::tz::{Offset, TimeZone, TimeZoneDatabase};

use super::moment::Moment;

/// Level of detail of a formatted date or time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Style {
    Short,
    Medium,
    Long,
    Full,
}

/// Style names, as written in templates.
pub const STYLES: [&str; 4] = ["short", "medium", "long", "full"];
pub const INVALID_STYLE_MESSAGE: &str = "the style must be short, medium, long or full";

impl Style {
    /// Parses a style name. The default is medium.
    ///
    /// # Errors
    /// If the name is not one of [`STYLES`].
    pub fn parse(name: Option<&str>) -> Result<Self, &'static str> {
        Ok(match name {
            Some("short") => Self::Short,
            None | Some("medium") => Self::Medium,
            Some("long") => Self::Long,
            Some("full") => Self::Full,
            Some(_) => return Err(INVALID_STYLE_MESSAGE),
        })
    }

    const fn includes_zone(self) -> bool {
        matches!(self, Self::Long | Self::Full)
    }
}

/// The time zone in which dates and times are displayed.
pub struct DisplayZone {
    zone: TimeZone,
    /// Whether UTC is used because no zone was given. The output then always names the zone.
    is_default_utc: bool,
}

impl DisplayZone {
    /// Looks up the named time zone, or uses UTC if there is no name.
    ///
    /// # Errors
    /// If the time zone is unknown.
    pub fn new(requested: Option<&str>) -> Result<Self, &'static str> {
        let Some(name) = requested else { return Ok(Self { zone: TimeZone::UTC, is_default_utc: true }) };
        // Use the bundled database, not the system's, so that every node renders the same output.
        match TimeZoneDatabase::bundled().get(name) {
            Ok(zone) if !zone.is_unknown() => Ok(Self { zone, is_default_utc: false }),
            _ => Err("unknown time zone; use an IANA name such as Europe/Stockholm"),
        }
    }
}

/// Returns the names of all known time zones.
pub fn time_zone_names() -> impl Iterator<Item = String> {
    TimeZoneDatabase::bundled().available().map(|name| name.as_str().to_owned()).collect::<Vec<_>>().into_iter()
}

type GregorianFormatter<F> = FixedCalendarDateTimeFormatter<Gregorian, F>;

/// A date or instant with the time zone, language and style to format it in.
pub struct LocalizedMoment<'a> {
    pub moment: Moment,
    pub display_zone: &'a DisplayZone,
    pub language: DateTimeFormatterPreferences,
    pub style: Style,
}

const NO_TIME_OF_DAY_MESSAGE: &str = "the value is a date without a time of day";
/// This error is not expected to occur: the calendar's range is wider than the parser accepts, and the locale data is
/// compiled in.
const FORMAT_FAILED_MESSAGE: &str = "the date cannot be formatted";

impl LocalizedMoment<'_> {
    /// Returns the wall-clock time in the display zone, and its UTC offset (`None` for a date without a time).
    fn to_civil(&self) -> (civil::DateTime, Option<Offset>) {
        match self.moment {
            Moment::Date(date) => (date.at(0, 0, 0, 0), None),
            // A `Some` offset signals that the value has a time of day. The placeholder UTC offset is never printed.
            Moment::Local(moment) => (moment, Some(Offset::UTC)),
            Moment::Instant(moment) => {
                let offset = self.display_zone.zone.to_offset(moment);
                (offset.to_datetime(moment), Some(offset))
            }
        }
    }

    /// Formats the date. For an instant whose zone defaulted to UTC, appends the zone.
    ///
    /// # Errors
    /// If the date cannot be formatted.
    pub fn date(&self) -> Result<String, &'static str> {
        let (civil_time, offset) = self.to_civil();
        let zone_suffix = offset.filter(|_| self.has_zone() && self.display_zone.is_default_utc).map(format_utc_offset);
        Ok(append_zone(self.format_date(civil_time)?, zone_suffix))
    }

    /// Formats the time of day as hours and minutes. Adds seconds for the medium and full styles, and the zone for the
    /// long and full styles or if the zone defaulted to UTC.
    ///
    /// # Errors
    /// If the value is a date without a time.
    pub fn time(&self) -> Result<String, &'static str> {
        let (civil_time, offset) = self.to_civil();
        let offset = offset.ok_or(NO_TIME_OF_DAY_MESSAGE)?;
        let time = to_icu_time(civil_time)?;
        let text = match self.style {
            Style::Short | Style::Long => NoCalendarFormatter::try_new(self.language, T::hm())
                .map_err(|_| FORMAT_FAILED_MESSAGE)?
                .format(&time)
                .to_string(),
            Style::Medium | Style::Full => NoCalendarFormatter::try_new(self.language, T::hms())
                .map_err(|_| FORMAT_FAILED_MESSAGE)?
                .format(&time)
                .to_string(),
        };
        Ok(append_zone(text, self.zone_suffix(offset)))
    }

    /// Formats the date with hours and minutes. Adds the zone for the long and full styles, or if the zone defaulted to
    /// UTC.
    ///
    /// # Errors
    /// If the value is a date without a time.
    pub fn date_and_time(&self) -> Result<String, &'static str> {
        let (civil_time, offset) = self.to_civil();
        let offset = offset.ok_or(NO_TIME_OF_DAY_MESSAGE)?;
        let date_time = DateTime { date: to_icu_date(civil_time)?, time: to_icu_time(civil_time)? };
        let format_in = |style: Style| {
            Some(match style {
                Style::Short => GregorianFormatter::try_new(self.language, YMD::short().with_time_hm())
                    .ok()?
                    .format(&date_time)
                    .to_string(),
                Style::Medium => GregorianFormatter::try_new(self.language, YMD::medium().with_time_hm())
                    .ok()?
                    .format(&date_time)
                    .to_string(),
                Style::Long => GregorianFormatter::try_new(self.language, YMD::long().with_time_hm())
                    .ok()?
                    .format(&date_time)
                    .to_string(),
                Style::Full => GregorianFormatter::try_new(self.language, YMDE::long().with_time_hm())
                    .ok()?
                    .format(&date_time)
                    .to_string(),
            })
        };
        Ok(append_zone(format_with_numeric_fallback(format_in, self.style, civil_time)?, self.zone_suffix(offset)))
    }

    fn format_date(&self, civil_time: civil::DateTime) -> Result<String, &'static str> {
        let date = to_icu_date(civil_time)?;
        let format_in = |style: Style| {
            Some(match style {
                Style::Short => {
                    GregorianFormatter::try_new(self.language, YMD::short()).ok()?.format(&date).to_string()
                }
                Style::Medium => {
                    GregorianFormatter::try_new(self.language, YMD::medium()).ok()?.format(&date).to_string()
                }
                Style::Long => GregorianFormatter::try_new(self.language, YMD::long()).ok()?.format(&date).to_string(),
                Style::Full => GregorianFormatter::try_new(self.language, YMDE::long()).ok()?.format(&date).to_string(),
            })
        };
        format_with_numeric_fallback(format_in, self.style, civil_time)
    }

    fn zone_suffix(&self, offset: Offset) -> Option<String> {
        (self.has_zone() && (self.style.includes_zone() || self.display_zone.is_default_utc))
            .then(|| format_utc_offset(offset))
    }

    const fn has_zone(&self) -> bool {
        matches!(self.moment, Moment::Instant(_))
    }
}

/// Formats in `style`, falling back to the numeric short style for a language without month names, which would print
/// "M12".
fn format_with_numeric_fallback(
    format_in: impl Fn(Style) -> Option<String>,
    style: Style,
    civil_time: civil::DateTime,
) -> Result<String, &'static str> {
    let text = format_in(style).ok_or(FORMAT_FAILED_MESSAGE)?;
    if text.contains(&format!("M{:02}", civil_time.month())) {
        format_in(Style::Short).ok_or(FORMAT_FAILED_MESSAGE)
    } else {
        Ok(text)
    }
}

fn to_icu_date(civil_time: civil::DateTime) -> Result<Date<Gregorian>, &'static str> {
    let to_u8 = |part: i8| u8::try_from(part).map_err(|_| FORMAT_FAILED_MESSAGE);
    Date::try_new_gregorian(i32::from(civil_time.year()), to_u8(civil_time.month())?, to_u8(civil_time.day())?)
        .map_err(|_| FORMAT_FAILED_MESSAGE)
}

fn to_icu_time(civil_time: civil::DateTime) -> Result<Time, &'static str> {
    let to_u8 = |part: i8| u8::try_from(part).map_err(|_| FORMAT_FAILED_MESSAGE);
    Time::try_new(to_u8(civil_time.hour())?, to_u8(civil_time.minute())?, to_u8(civil_time.second())?, 0)
        .map_err(|_| FORMAT_FAILED_MESSAGE)
}

fn append_zone(text: String, zone: Option<String>) -> String {
    zone.map_or(text.clone(), |zone| format!("{text} {zone}"))
}

/// Formats an offset as `UTC`, `UTC+1` or `UTC-3:30`, which reads the same in every language.
fn format_utc_offset(offset: Offset) -> String {
    let minutes = offset.seconds() / 60;
    let sign = if minutes < 0 { '-' } else { '+' };
    match (minutes.abs() / 60, minutes.abs() % 60) {
        (0, 0) => "UTC".to_owned(),
        (hours, 0) => format!("UTC{sign}{hours}"),
        (hours, minutes) => format!("UTC{sign}{hours}:{minutes:02}"),
    }
}

#[cfg(test)]
mod tests {
    use icu_locale_core::Locale;
    use minijinja::Value;

    use super::super::moment::parse;
    use super::*;

    fn format_all_styles(value: &str, zone: Option<&str>, language: &str) -> Vec<String> {
        let language: Locale = language.parse().unwrap();
        let display_zone = DisplayZone::new(zone).unwrap();
        let moment = parse(&Value::from(value)).unwrap();
        let mut outputs = Vec::new();
        for style in [Style::Short, Style::Medium, Style::Long, Style::Full] {
            let localized =
                LocalizedMoment { moment, display_zone: &display_zone, language: (&language).into(), style };
            outputs.extend(
                [localized.date(), localized.time(), localized.date_and_time()]
                    .map(|result| result.unwrap_or_else(str::to_owned)),
            );
        }
        outputs
    }

    #[test]
    fn every_style_is_localized() {
        assert_eq!(
            format_all_styles("2026-12-01T13:05:09Z", Some("Europe/Berlin"), "de"),
            [
                "01.12.26",
                "14:05",
                "01.12.26, 14:05",
                "01.12.2026",
                "14:05:09",
                "01.12.2026, 14:05",
                "1. Dezember 2026",
                "14:05 UTC+1",
                "1. Dezember 2026 um 14:05 UTC+1",
                "Dienstag, 1. Dezember 2026",
                "14:05:09 UTC+1",
                "Dienstag, 1. Dezember 2026 um 14:05 UTC+1",
            ]
        );
        assert_eq!(
            format_all_styles("2026-12-01T13:05:09Z", Some("Asia/Kolkata"), "sv")[11],
            "tisdag 1 december 2026 kl. 18:35 UTC+5:30"
        );
        assert_eq!(
            format_all_styles("2026-12-01T13:05:09Z", Some("America/New_York"), "en")[5],
            "Dec 1, 2026, 8:05\u{202f}AM"
        );
    }

    #[test]
    fn daylight_saving_time_follows_the_zone() {
        for (timestamp, expected_time, expected_date) in [
            ("2026-03-29T00:59:59Z", "01:59:59 UTC+1", "29. März 2026"),
            ("2026-03-29T01:00:00Z", "03:00:00 UTC+2", "29. März 2026"),
            ("2026-10-25T00:59:59Z", "02:59:59 UTC+2", "25. Oktober 2026"),
            ("2026-10-25T01:00:00Z", "02:00:00 UTC+1", "25. Oktober 2026"),
            ("2026-12-31T23:00:00Z", "00:00:00 UTC+1", "1. Januar 2027"),
        ] {
            let outputs = format_all_styles(timestamp, Some("Europe/Berlin"), "de");
            assert_eq!((outputs[10].as_str(), outputs[6].as_str()), (expected_time, expected_date));
        }
    }

    #[test]
    fn a_missing_zone_defaults_to_utc_and_is_labelled() {
        let outputs = format_all_styles("2026-12-01T23:30:00+01:00", None, "en-GB");
        assert_eq!((outputs[3].as_str(), outputs[1].as_str()), ("1 Dec 2026 UTC", "22:30 UTC"));
        assert_eq!(format_all_styles("2026-12-01", None, "en-GB")[3], "1 Dec 2026");
        assert_eq!(format_all_styles("2026-12-01", Some("Asia/Tokyo"), "en-GB")[1], NO_TIME_OF_DAY_MESSAGE);
        for invalid_zone in ["Europe/Nowhere", "Etc/Unknown", "", "CEST"] {
            assert!(DisplayZone::new(Some(invalid_zone)).is_err(), "{invalid_zone}");
        }
    }

    #[test]
    fn a_language_without_month_names_gets_a_numeric_date() {
        assert_eq!(format_all_styles("2026-12-01", None, "gsw")[9], "2026-12-01");
    }
}
