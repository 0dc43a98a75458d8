//! A node's clock, which does not follow a sudden step of the machine's. A minute with a wrong date would otherwise
//! expire waiting messages, send scheduled ones early and delete the records by which a repeat is recognised.

use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};
use std::time::Duration;

use belfry_domain::{UnixMs, plural};
use parking_lot::Mutex;

use crate::ports::clock::{Clock, MonotonicTime};

/// The two clocks are not read at the same instant, so a smaller difference is no step.
const TOLERANCE_MS: i64 = 1_000;
const MIN_IGNORED_STEP_MS: i64 = 3_600_000 - TOLERANCE_MS;
/// A new time that has lasted this long is taken to be right.
const CONFIRMATION_PERIOD: Duration = Duration::from_secs(24 * 3_600);

/// Ignores a step of an hour or more for a day, and counts on by the monotonic clock. After a smaller step back, it runs
/// at half speed until the machine's clock has caught up, so that whatever was due stays due.
pub struct SteadyClock<C> {
    machine: C,
    /// The trusted time minus the monotonic time.
    offset_ms: AtomicI64,
    /// Whether `stepped_at` is set, without its lock.
    has_stepped: AtomicBool,
    stepped_at: Mutex<Option<MonotonicTime>>,
}

/// Tells an operator about a step that is being ignored.
#[must_use]
pub fn describe_clock_step(step_ms: i64) -> String {
    let hours = plural((step_ms.unsigned_abs() + 1_800_000) / 3_600_000, "hour", "hours");
    let direction = if step_ms > 0 { "forward" } else { "back" };
    format!(
        "A node's clock has jumped {direction} by {hours}. The node keeps its previous time for a day. If the new time \
         is right, restart the node; otherwise correct the clock."
    )
}

fn millis(time: Duration) -> i64 {
    i64::try_from(time.as_millis()).unwrap_or(i64::MAX)
}

impl<C: Clock> SteadyClock<C> {
    pub fn new(machine: C) -> Self {
        let offset_ms = AtomicI64::new(machine.now().0 - millis(machine.monotonic()));
        Self { machine, offset_ms, has_stepped: AtomicBool::new(false), stepped_at: Mutex::default() }
    }

    #[cold]
    fn time_after_step(&self) -> UnixMs {
        let mut stepped_at = self.stepped_at.lock();
        let wall = self.machine.now();
        let monotonic = self.machine.monotonic();
        let steady = UnixMs(millis(monotonic) + self.offset_ms.load(Ordering::Relaxed));
        let elapsed = monotonic.saturating_sub(*stepped_at.get_or_insert(monotonic));
        let now = match (wall.0 - steady.0).abs() {
            ..=TOLERANCE_MS => wall,
            step_ms if step_ms < MIN_IGNORED_STEP_MS => wall.max(steady.minus(elapsed / 2)),
            _ if elapsed < CONFIRMATION_PERIOD => steady,
            _ => wall,
        };
        self.has_stepped.store(now != wall, Ordering::Relaxed);
        if now == wall {
            *stepped_at = None;
            self.offset_ms.store(wall.0 - millis(monotonic), Ordering::Relaxed);
        }
        now
    }
}

#[async_trait::async_trait]
impl<C: Clock> Clock for SteadyClock<C> {
    fn now(&self) -> UnixMs {
        let wall = self.machine.now();
        let step_ms = wall.0 - millis(self.machine.monotonic()) - self.offset_ms.load(Ordering::Relaxed);
        let is_steady = step_ms.abs() <= TOLERANCE_MS && !self.has_stepped.load(Ordering::Relaxed);
        if is_steady { wall } else { self.time_after_step() }
    }

    fn monotonic(&self) -> MonotonicTime {
        self.machine.monotonic()
    }

    async fn sleep_until(&self, until: MonotonicTime) {
        self.machine.sleep_until(until).await;
    }

    fn ignored_step_ms(&self) -> Option<i64> {
        let step_ms = self.machine.now().0 - self.now().0;
        (self.has_stepped.load(Ordering::Relaxed) && step_ms.abs() >= MIN_IGNORED_STEP_MS).then_some(step_ms)
    }

    fn accept_step(&self) {
        let mut stepped_at = self.stepped_at.lock();
        *stepped_at = None;
        self.offset_ms.store(self.machine.now().0 - millis(self.machine.monotonic()), Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MINUTE: i64 = 60_000;
    const DAY: i64 = 24 * 60 * MINUTE;

    #[derive(Default)]
    struct Machine {
        elapsed_ms: AtomicI64,
        step_ms: AtomicI64,
    }

    #[async_trait::async_trait]
    impl Clock for Machine {
        fn now(&self) -> UnixMs {
            UnixMs(100 * DAY + self.elapsed_ms.load(Ordering::SeqCst) + self.step_ms.load(Ordering::SeqCst))
        }

        fn monotonic(&self) -> MonotonicTime {
            Duration::from_millis(self.elapsed_ms.load(Ordering::SeqCst).unsigned_abs())
        }

        async fn sleep_until(&self, _: MonotonicTime) {}
    }

    /// Sets the machine's clocks, and returns the time that has passed on the steady one.
    fn read(clock: &SteadyClock<Machine>, elapsed_ms: i64, step_ms: i64) -> i64 {
        clock.machine.elapsed_ms.store(elapsed_ms, Ordering::SeqCst);
        clock.machine.step_ms.store(step_ms, Ordering::SeqCst);
        clock.now().0 - 100 * DAY
    }

    #[test]
    fn a_large_step_is_ignored_until_it_is_corrected() {
        for step_ms in [30 * DAY, 60 * MINUTE, -60 * MINUTE] {
            let clock = SteadyClock::new(Machine::default());
            assert_eq!([read(&clock, 0, step_ms), read(&clock, MINUTE, step_ms)], [0, MINUTE]);
            assert_eq!(clock.ignored_step_ms(), Some(step_ms));
            assert_eq!(read(&clock, 2 * MINUTE, 0), 2 * MINUTE);
            assert_eq!(clock.ignored_step_ms(), None);
            assert_eq!(read(&clock, 2 * DAY, step_ms), 2 * DAY, "a second step has a day of its own");
        }
    }

    #[test]
    fn a_step_is_followed_after_a_day_or_once_it_is_accepted() {
        let clock = SteadyClock::new(Machine::default());
        assert_eq!([0, DAY - 1, DAY].map(|elapsed_ms| read(&clock, elapsed_ms, 5 * DAY)), [0, DAY - 1, 6 * DAY]);
        assert_eq!(read(&clock, DAY, 0), 6 * DAY);
        clock.accept_step();
        assert_eq!((read(&clock, DAY, 0), clock.ignored_step_ms()), (DAY, None));
    }

    #[test]
    fn a_small_step_is_followed_without_going_back() {
        let clock = SteadyClock::new(Machine::default());
        let minutes = [0, 10, 20, 30].map(|minute| read(&clock, minute * MINUTE, -10 * MINUTE) / MINUTE);
        assert_eq!(minutes, [0, 5, 10, 20]);
        assert_eq!(read(&clock, 30 * MINUTE, 0), 30 * MINUTE);
    }
}
