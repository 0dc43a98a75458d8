//! Human-readable formatting of durations and timestamps, with only as much precision as is useful, in aligned widths.

use std::time::Duration;

use jiff::Timestamp;

/// Parses a time in an API response, which is always in RFC 3339 format.
#[must_use]
pub fn api_time(text: &str) -> Timestamp {
    text.parse().unwrap_or_default()
}

/// Formats a timestamp as `2026-11-29T12:00:00.000Z`, always with three decimals so that timestamps line up.
#[must_use]
pub fn format_timestamp(at: Timestamp) -> String {
    format!("{at:.3}")
}

/// Formats a time with its offset from `start`: `12:01:05.000Z (+1m 5s)`. The date is included only if it differs from
/// that of `start`.
#[must_use]
pub fn format_time_with_offset(start: Timestamp, at: Timestamp) -> String {
    let timestamp = format_timestamp(at);
    let (day, time) = timestamp.split_once('T').unwrap_or((&timestamp, ""));
    let time_text = if format_timestamp(start).starts_with(day) { time } else { &timestamp };
    format!("{time_text} ({})", format_offset(start, at))
}

/// Formats the offset from `start` as `+1m 5s`. A time before `start` (the clock stepped back) is shown as `+0 ms`.
#[must_use]
pub fn format_offset(start: Timestamp, at: Timestamp) -> String {
    format!("+{}", format_duration(Duration::try_from(at.duration_since(start)).unwrap_or_default()))
}

/// Formats a duration compactly: `12 ms`, `1.5 s`, `2m 0s`, `3h 5m`, `2d 1h`.
#[must_use]
pub fn format_duration(duration: Duration) -> String {
    let seconds = duration.as_secs();
    let format_two_units = |major_secs: u64, major_suffix: &str, minor_secs: u64, minor_suffix: &str| {
        format!("{}{major_suffix} {}{minor_suffix}", seconds / major_secs, seconds % major_secs / minor_secs)
    };
    match seconds {
        0 => format!("{} ms", duration.subsec_millis()),
        1..60 => {
            let tenths = (duration.as_millis() + 50) / 100;
            format!("{}.{} s", tenths / 10, tenths % 10)
        }
        60..3_600 => format_two_units(60, "m", 1, "s"),
        3_600..86_400 => format_two_units(3_600, "h", 60, "m"),
        _ => format_two_units(86_400, "d", 3_600, "h"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_are_formatted_compactly() {
        for (millis, expected) in [
            (0, "0 ms"),
            (999, "999 ms"),
            (1_397, "1.4 s"),
            (5_008, "5.0 s"),
            (59_999, "60.0 s"),
            (65_000, "1m 5s"),
            (7_500_000, "2h 5m"),
            (176_523_000, "2d 1h"),
        ] {
            assert_eq!(format_duration(Duration::from_millis(millis)), expected);
        }
    }

    #[test]
    fn time_on_another_day_includes_its_date() {
        let parse_time = |text: &str| text.parse::<Timestamp>().unwrap();
        let start = parse_time("2026-11-29T23:59:58Z");
        assert_eq!(format_time_with_offset(start, parse_time("2026-11-29T23:59:59.5Z")), "23:59:59.500Z (+1.5 s)");
        assert_eq!(
            format_time_with_offset(start, parse_time("2026-11-30T00:00:01Z")),
            "2026-11-30T00:00:01.000Z (+3.0 s)"
        );
        assert_eq!(format_offset(start, parse_time("2026-11-29T00:00:00Z")), "+0 ms");
    }
}
