//! Durations as written in the configuration: `500ms`, `30s`, `5m`, `72h`, `15d`, `1h30m`.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use jiff::fmt::friendly::SpanParser;
use serde::de::Visitor;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ConfigDuration(pub Duration);

const UNITS: [(&str, u64); 5] = [("d", 86_400_000), ("h", 3_600_000), ("m", 60_000), ("s", 1_000), ("ms", 1)];

impl ConfigDuration {
    #[must_use]
    pub const fn from_secs(seconds: u64) -> Self {
        Self(Duration::from_secs(seconds))
    }
}

impl fmt::Display for ConfigDuration {
    /// Writes the largest units first, each at most once; zero is `0s`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut remaining_ms = u64::try_from(self.0.as_millis()).unwrap_or(u64::MAX);
        if remaining_ms == 0 {
            return f.write_str("0s");
        }
        for (unit, unit_ms) in UNITS {
            if remaining_ms >= unit_ms {
                write!(f, "{}{unit}", remaining_ms / unit_ms)?;
                remaining_ms %= unit_ms;
            }
        }
        Ok(())
    }
}

/// The text is not a valid duration.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ParseDurationError;

impl fmt::Display for ParseDurationError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("expected a duration such as \"500ms\", \"30s\", \"5m\", \"72h\" or \"15d\"")
    }
}

impl std::error::Error for ParseDurationError {}

impl FromStr for ConfigDuration {
    type Err = ParseDurationError;

    fn from_str(text: &str) -> Result<Self, ParseDurationError> {
        let text = text.trim();
        if text.is_empty() {
            return Err(ParseDurationError);
        }
        // Terms may repeat and come in any order (`30m1h`), which jiff rejects, so each is parsed on its own.
        // humantime takes any order, but not `1.333h` or `1500 milliseconds`, which stored workflows may contain.
        let mut terms =
            text.as_bytes().chunk_by(|left, right| !left.is_ascii_alphabetic() || right.is_ascii_alphabetic());
        let total_ms = terms.try_fold(0_u64, |total_ms, term| {
            total_ms.checked_add(parse_term_ms(str::from_utf8(term).ok()?.trim_start())?)
        });
        total_ms.map(|millis| Self(Duration::from_millis(millis))).ok_or(ParseDurationError)
    }
}

/// Parses one term (a number and its unit) into whole milliseconds. A day is 24 hours; longer units are rejected.
fn parse_term_ms(term: &str) -> Option<u64> {
    static PARSER: SpanParser = SpanParser::new();
    let (number, unit) = term.split_at(term.find(|c: char| c.is_ascii_alphabetic())?);
    // jiff also takes signs, clock times and decimal commas, and would read `1,000s` as one second.
    if !number.trim_end().chars().all(|c| c.is_ascii_digit() || c == '.') {
        return None;
    }
    // jiff takes days only in a `Span`, whose range is narrower than a `Duration`'s.
    let (unit, factor) = if matches!(unit, "d" | "day" | "days") { ("h", 24) } else { (unit, 1) };
    let duration = PARSER.parse_unsigned_duration(format!("{number}{unit}")).ok()?.checked_mul(factor)?;
    u64::try_from(duration.as_millis()).ok().filter(|millis| Duration::from_millis(*millis) == duration)
}

impl Serialize for ConfigDuration {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for ConfigDuration {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(ConfigDurationVisitor)
    }
}

struct ConfigDurationVisitor;

impl Visitor<'_> for ConfigDurationVisitor {
    type Value = ConfigDuration;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a duration such as \"500ms\", \"30s\", \"5m\", \"72h\" or \"15d\"")
    }

    fn visit_str<E: serde::de::Error>(self, text: &str) -> Result<ConfigDuration, E> {
        text.parse().map_err(E::custom)
    }

    fn visit_u64<E: serde::de::Error>(self, number: u64) -> Result<ConfigDuration, E> {
        Err(E::custom(format!("expected a quoted duration with a unit, such as \"{number}s\"")))
    }

    fn visit_i64<E: serde::de::Error>(self, number: i64) -> Result<ConfigDuration, E> {
        self.visit_u64(number.unsigned_abs())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_round_trip() {
        for (text, millis) in [("500ms", 500), ("30s", 30_000), ("1h30m", 5_400_000), ("15d", 1_296_000_000), ("0s", 0)]
        {
            let duration: ConfigDuration = text.parse().unwrap();
            assert_eq!((duration.0.as_millis(), duration.to_string().as_str()), (millis, text));
        }
    }

    #[test]
    fn terms_add_up_in_any_order_and_spelling() {
        for (text, millis) in [
            ("30m1h", 5_400_000),
            ("1s1s", 2_000),
            (" 1d12h ", 129_600_000),
            ("007s", 7_000),
            ("5 s", 5_000),
            ("1.5h", 5_400_000),
            ("1.333h", 4_798_800),
            ("1500 milliseconds", 1_500),
            ("2 days 1 second", 172_801_000),
            ("99999999d", 8_639_999_913_600_000),
            ("18446744073709551615ms", u64::MAX),
        ] {
            assert_eq!(text.parse(), Ok(ConfigDuration(Duration::from_millis(millis))), "{text}");
        }
    }

    #[test]
    fn ambiguous_negative_and_oversized_durations_are_rejected() {
        let incomplete = ["", "5", "s", "1h30", "1:30:00", "PT5M"];
        let ambiguous = ["5w", "1mo", "0mo", "1y", "1M", "1,000s"];
        let signed = ["-5s", "+5s", "1h-5m", "5m ago"];
        let out_of_range =
            ["1us", "0.5ms", "99999999999999999999s", "18446744073709551615d", "18446744073709551615ms1ms"];
        for invalid_text in [&incomplete[..], &ambiguous, &signed, &out_of_range].concat() {
            assert_eq!(invalid_text.parse::<ConfigDuration>(), Err(ParseDurationError), "{invalid_text}");
        }
    }
}
