//! Rate limit of a broadcast: a number of rows per period, spread evenly. Idle time builds up at most one second of
//! capacity.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::time::duration_ms;

/// A limit of `rows` rows in each period of length `per`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rate {
    rows: u32,
    #[serde(with = "duration_ms")]
    per: Duration,
}

/// An invalid rate: the offending key and what it must be.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct InvalidRateError {
    pub key: &'static str,
    pub problem: &'static str,
}

impl Rate {
    pub const MAX_ROWS: u32 = 1_000_000;
    pub const MIN_PERIOD: Duration = Duration::from_secs(1);
    pub const MAX_PERIOD: Duration = Duration::from_secs(24 * 3600);

    /// # Errors
    /// [`InvalidRateError`] if `rows` or `per` is out of range.
    pub fn new(rows: u32, per: Duration) -> Result<Self, InvalidRateError> {
        if rows == 0 || rows > Self::MAX_ROWS {
            return Err(InvalidRateError { key: "rows", problem: "must be from 1 to 1000000" });
        }
        if per < Self::MIN_PERIOD || per > Self::MAX_PERIOD || !per.subsec_nanos().is_multiple_of(1_000_000) {
            return Err(InvalidRateError { key: "per", problem: "must be from 1s to 1d, in whole milliseconds" });
        }
        Ok(Self { rows, per })
    }

    #[must_use]
    pub const fn rows(&self) -> u32 {
        self.rows
    }

    #[must_use]
    pub const fn per(&self) -> Duration {
        self.per
    }
}

/// Maximum idle time that builds up capacity. This limits the burst of rows after a node has stalled.
const MAX_ACCRUED_IDLE_TIME: Duration = Duration::from_secs(1);

/// Limits how many rows a fan-out worker may send, using the worker's monotonic clock. A new limiter initially allows
/// one row.
#[derive(Clone, Copy, Debug)]
pub struct RowRateLimiter {
    rate: Rate,
    /// When the next row may be sent.
    next_at: Duration,
}

impl RowRateLimiter {
    #[must_use]
    pub const fn new(rate: Rate, now: Duration) -> Self {
        Self { rate, next_at: now }
    }

    #[must_use]
    pub const fn rate(&self) -> Rate {
        self.rate
    }

    /// Returns how many rows may be sent at `now`.
    #[must_use]
    pub fn available_rows(&self, now: Duration) -> u64 {
        let Some(idle) = now.checked_sub(self.next_at) else { return 0 };
        let idle = idle.min(MAX_ACCRUED_IDLE_TIME).as_nanos();
        let accrued_rows = idle * u128::from(self.rate.rows) / self.rate.per.as_nanos();
        u64::try_from(accrued_rows).unwrap_or(u64::MAX).saturating_add(1)
    }

    /// Records that `row_count` rows were sent at `now`.
    pub fn consume(&mut self, row_count: u64, now: Duration) {
        let start = self.next_at.max(now.saturating_sub(MAX_ACCRUED_IDLE_TIME));
        let cost_nanos = u128::from(row_count) * self.rate.per.as_nanos() / u128::from(self.rate.rows);
        self.next_at = start + Duration::from_nanos(u64::try_from(cost_nanos).unwrap_or(u64::MAX));
    }

    /// Returns when at least one more row may be sent.
    #[must_use]
    pub const fn next_available_at(&self) -> Duration {
        self.next_at
    }
}
