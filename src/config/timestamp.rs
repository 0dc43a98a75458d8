//! Instants as written in the configuration: a date, or a date and time with an offset.

use std::fmt;

use belfry_domain::UnixMs;
use jiff::Timestamp;
use jiff::civil::Date;
use jiff::tz::TimeZone;
use serde::de::Visitor;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

const FORMAT_MESSAGE: &str = "expected a date such as \"2026-12-01\" (which starts at midnight UTC) or a date and time such as \
     \"2026-12-01T08:00:00+01:00\"";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ConfigTime(pub UnixMs);

fn parse_time(text: &str) -> Option<UnixMs> {
    let to_utc_midnight = |day: Date| TimeZone::UTC.to_timestamp(day.at(0, 0, 0, 0)).ok();
    let start_of_day = text.parse::<Date>().ok().filter(|day| day.to_string() == text).and_then(to_utc_midnight);
    start_of_day
        .map(|day| UnixMs(day.as_millisecond()))
        .or_else(|| text.parse::<Timestamp>().ok().map(|at| UnixMs(at.as_millisecond())))
}

impl Serialize for ConfigTime {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let timestamp = Timestamp::from_millisecond(self.0.0).map_err(serde::ser::Error::custom)?;
        serializer.collect_str(&timestamp)
    }
}

impl<'de> Deserialize<'de> for ConfigTime {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(ConfigTimeVisitor)
    }
}

struct ConfigTimeVisitor;

impl Visitor<'_> for ConfigTimeVisitor {
    type Value = ConfigTime;

    fn expecting(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(FORMAT_MESSAGE.trim_start_matches("expected "))
    }

    fn visit_str<E: serde::de::Error>(self, text: &str) -> Result<ConfigTime, E> {
        parse_time(text).map(ConfigTime).ok_or_else(|| E::custom(FORMAT_MESSAGE))
    }
}
