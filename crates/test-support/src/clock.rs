//! Clocks that tests control.

use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use belfry_core::ports::clock::{Clock, MonotonicTime};
use belfry_core::system::SystemClock;
use belfry_domain::UnixMs;

/// The system clock plus an offset that tests advance.
#[derive(Default)]
pub struct ShiftedClock {
    offset_ms: AtomicI64,
    /// If the clock is frozen, the base time to which the offset is added.
    frozen_at: Option<(UnixMs, MonotonicTime)>,
}

impl ShiftedClock {
    pub fn frozen() -> Self {
        Self { offset_ms: AtomicI64::new(0), frozen_at: Some((SystemClock.now(), SystemClock.monotonic())) }
    }

    pub fn advance(&self, duration: Duration) {
        self.offset_ms.fetch_add(i64::try_from(duration.as_millis()).unwrap(), Ordering::SeqCst);
    }
}

#[async_trait]
impl Clock for ShiftedClock {
    fn now(&self) -> UnixMs {
        let now = self.frozen_at.map_or_else(|| SystemClock.now(), |(now, _)| now);
        UnixMs(now.0 + self.offset_ms.load(Ordering::SeqCst))
    }

    fn monotonic(&self) -> MonotonicTime {
        let monotonic = self.frozen_at.map_or_else(|| SystemClock.monotonic(), |(_, monotonic)| monotonic);
        monotonic + Duration::from_millis(u64::try_from(self.offset_ms.load(Ordering::SeqCst)).unwrap())
    }

    async fn sleep_until(&self, deadline: MonotonicTime) {
        let remaining = deadline.saturating_sub(self.monotonic());
        SystemClock.sleep_until(SystemClock.monotonic() + remaining).await;
    }
}

/// A clock that follows Tokio's paused time, starting at a fixed date.
pub struct VirtualClock(tokio::time::Instant);

impl Default for VirtualClock {
    fn default() -> Self {
        Self(tokio::time::Instant::now())
    }
}

#[async_trait]
impl Clock for VirtualClock {
    fn now(&self) -> UnixMs {
        UnixMs(1_780_000_000_000).plus(self.monotonic())
    }

    fn monotonic(&self) -> MonotonicTime {
        self.0.elapsed()
    }

    async fn sleep_until(&self, until: MonotonicTime) {
        tokio::time::sleep_until(self.0 + until).await;
    }
}
