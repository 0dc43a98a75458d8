//! Clocks that tests control.

use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use belfry_core::ports::clock::{Clock, MonotonicTime};
use belfry_core::system::SystemClock;
use belfry_domain::UnixMs;
use tokio::sync::Notify;

/// The system clock plus an offset that tests advance.
#[derive(Default)]
pub struct ShiftedClock {
    offset_ms: AtomicI64,
    /// If the clock is frozen, the base time to which the offset is added.
    frozen_at: Option<(UnixMs, MonotonicTime)>,
    /// Set if an advance ends the sleeps that it passes.
    advanced: Option<Notify>,
}

impl ShiftedClock {
    pub fn frozen() -> Self {
        Self { frozen_at: Some((SystemClock.now(), SystemClock.monotonic())), ..Self::default() }
    }

    /// Advancing this clock also times out the store calls that are in flight.
    pub fn waking_sleepers() -> Self {
        Self { advanced: Some(Notify::new()), ..Self::default() }
    }

    pub fn advance(&self, duration: Duration) {
        self.offset_ms.fetch_add(i64::try_from(duration.as_millis()).unwrap(), Ordering::SeqCst);
        self.advanced.iter().for_each(Notify::notify_waiters);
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
        loop {
            let advanced = self.advanced.as_ref().map(Notify::notified);
            let remaining = deadline.saturating_sub(self.monotonic());
            let sleep = SystemClock.sleep_until(SystemClock.monotonic() + remaining);
            let Some(advanced) = advanced else { return sleep.await };
            tokio::select! {
                () = sleep => return,
                () = advanced => {}
            }
        }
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
