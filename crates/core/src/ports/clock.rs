//! Traits for time, randomness and task spawning. Production uses the system's; the simulation supplies its own.

use std::future::Future;
use std::pin::Pin;
use std::time::Duration;

use belfry_domain::UnixMs;

pub type BoxFuture = Pin<Box<dyn Future<Output = ()> + Send + 'static>>;

/// An instant on a monotonic clock that keeps running while the machine is suspended (Linux: `CLOCK_BOOTTIME`), counted
/// from an arbitrary start. Leases use it, so a worker notices if its lease expired during a suspend.
pub type MonotonicTime = Duration;

#[async_trait::async_trait]
pub trait Clock: Send + Sync + 'static {
    /// Wall clock.
    fn now(&self) -> UnixMs;
    fn monotonic(&self) -> MonotonicTime;
    /// Returns at or after `until`; immediately if it has passed.
    async fn sleep_until(&self, until: MonotonicTime);

    /// How far the machine's clock is ahead of [`Self::now`], while a step of it [is ignored](crate::steady_clock).
    fn ignored_step_ms(&self) -> Option<i64> {
        None
    }

    /// Follows the machine's clock again.
    fn accept_step(&self) {}
}

pub trait Rng: Send + Sync + 'static {
    /// Returns a value uniform over all of `u64`.
    fn next_u64(&self) -> u64;

    /// Returns a uniform value for jitter, which need not be unpredictable.
    fn jitter(&self) -> u64 {
        self.next_u64()
    }
}

/// Spawns tasks. Production uses tokio; the simulation counts their polls and drops them all at a crash.
pub trait TaskSpawner: Send + Sync + 'static {
    fn spawn(&self, name: &'static str, task: BoxFuture);
}
