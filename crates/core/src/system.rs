//! The system clock, random number generator and task spawner. No other module accesses these directly.

use std::cell::Cell;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use belfry_domain::UnixMs;
use parking_lot::Mutex;
use rustix::time::{ClockId, clock_gettime};
use tokio::task::JoinSet;

use crate::ports::clock::{BoxFuture, Clock, MonotonicTime, Rng, TaskSpawner};

pub struct SystemClock;

#[async_trait::async_trait]
impl Clock for SystemClock {
    #[expect(clippy::disallowed_methods, reason = "this is the real clock behind the port")]
    fn now(&self) -> UnixMs {
        let since_epoch = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        UnixMs(i64::try_from(since_epoch.as_millis()).unwrap_or(i64::MAX))
    }

    fn monotonic(&self) -> MonotonicTime {
        let now = clock_gettime(ClockId::Boottime);
        Duration::new(u64::try_from(now.tv_sec).unwrap_or(0), u32::try_from(now.tv_nsec).unwrap_or(0))
    }

    async fn sleep_until(&self, until: MonotonicTime) {
        // tokio's timers pause while the machine is suspended; the boot clock keeps running.
        loop {
            let remaining = until.saturating_sub(self.monotonic());
            if remaining.is_zero() {
                return;
            }
            tokio::time::sleep(remaining).await;
        }
    }
}

pub struct SystemRng;

impl Rng for SystemRng {
    #[expect(clippy::disallowed_methods, reason = "this is the real random source behind the port")]
    fn next_u64(&self) -> u64 {
        // Panic on failure: without OS randomness, neither nonces nor keys can be trusted.
        getrandom::u64().expect("the system random source failed")
    }

    /// Uses SplitMix64 (Steele, Lea and Flood, 2014): OS randomness costs a system call, and every delivery needs
    /// jitter.
    fn jitter(&self) -> u64 {
        thread_local!(static STATE: Cell<u64> = Cell::new(SystemRng.next_u64()));
        let state = STATE.get().wrapping_add(0x9e37_79b9_7f4a_7c15);
        STATE.set(state);
        let mixed = (state ^ (state >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ (mixed >> 31)
    }
}

/// Spawns tasks on the current tokio runtime. Dropping this value aborts them all.
#[derive(Default)]
pub struct SystemTasks {
    running: Mutex<JoinSet<()>>,
}

impl SystemTasks {
    /// Aborts all tasks and waits until they have stopped.
    pub async fn shutdown(&self) {
        let mut running = std::mem::take(&mut *self.running.lock());
        running.shutdown().await;
    }
}

impl TaskSpawner for SystemTasks {
    fn spawn(&self, _name: &'static str, task: BoxFuture) {
        let mut running = self.running.lock();
        // Reap finished tasks on each spawn, so that the set holds only running ones.
        while running.try_join_next().is_some() {}
        running.spawn(task);
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    /// The mixing function is a bijection, so no value repeats. Threads get different seeds; otherwise all nodes would
    /// retry in lockstep.
    #[test]
    fn jitter_values_are_distinct_within_and_across_threads() {
        let sample = || (0..1_000).map(|_| SystemRng.jitter()).collect::<BTreeSet<_>>();
        let (this_thread, other_thread) = (sample(), std::thread::spawn(sample).join().unwrap());
        assert_eq!(this_thread.union(&other_thread).count(), 2_000);
    }
}
