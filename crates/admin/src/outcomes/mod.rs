//! Stored counts of what happened to messages, in time buckets: the overview's for each environment, and the funnels
//! for each tenant and environment.

mod buckets;
pub mod funnels;
pub mod misses;
mod overview;
mod writer;

use std::ops::Range;
use std::str::FromStr;

use belfry_core::generation::environment_name;
use belfry_core::ports::deliveries::Owner;
use belfry_domain::{Key, UnixMs};

pub use self::writer::OutcomeWriter;
use crate::document_key;

/// A number of consecutive buckets of one width.
#[derive(Clone, Copy)]
pub struct TimeRange {
    step_ms: i64,
    steps: i64,
}

/// The stored resolutions, each with the number of buckets that is retained.
const MINUTES: TimeRange = TimeRange { step_ms: 60_000, steps: 60 };
const HOURS: TimeRange = TimeRange { step_ms: 3_600_000, steps: 7 * 24 };
const DAYS: TimeRange = TimeRange { step_ms: 86_400_000, steps: 90 };

impl FromStr for TimeRange {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text {
            "1h" => Ok(MINUTES),
            "24h" => Ok(Self::DAY),
            "7d" => Ok(HOURS),
            "30d" => Ok(Self { steps: 30, ..DAYS }),
            "90d" => Ok(DAYS),
            _ => Err("must be one of 1h, 24h, 7d, 30d, 90d"),
        }
    }
}

impl TimeRange {
    pub const DAY: Self = Self { steps: 24, ..HOURS };
    pub const WEEK: Self = HOURS;
    pub const ALL: Self = DAYS;

    /// Funnels are not stored by the minute.
    #[must_use]
    pub const fn has_funnels(&self) -> bool {
        self.step_ms >= HOURS.step_ms
    }

    /// Returns the numbers of the buckets that end with the current one.
    const fn indexes(self, now: UnixMs) -> Range<i64> {
        let end = now.0 / self.step_ms + 1;
        end - self.steps..end
    }

    const fn expiry(self, index: i64) -> UnixMs {
        UnixMs((index + 1 + self.steps) * self.step_ms)
    }

    fn bucket_name(self, index: i64) -> String {
        format!("{}/{index}", self.step_ms)
    }

    fn overview_key(self, environment: &str, index: i64) -> Key {
        document_key("outcomes", &format!("{}/{}", self.bucket_name(index), environment_name(environment)))
    }

    /// The broadcasts of each group have buckets of their own, which repeat a part of the owner's.
    fn funnel_key(self, owner: &Owner, broadcast_group: Option<&str>, index: i64) -> Key {
        match broadcast_group {
            Some(group) => owner.document_key("broadcast funnels", &[group, &self.bucket_name(index)]),
            None => owner.document_key("funnels", &[&self.bucket_name(index)]),
        }
    }
}
