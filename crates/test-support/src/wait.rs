//! Polling for something that another process or thread does.
//!
//! Use [`wait_until`] for a single event. Use [`wait_with_progress`] or [`wait_for_count`] when the wait grows with the
//! amount of work: they fail when progress stops, however slow the machine is.

use std::fmt::Debug;
use std::thread;
use std::time::{Duration, Instant};

const MIN_POLL_INTERVAL: Duration = Duration::from_millis(2);
const MAX_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Polls `probe` until it returns a value.
///
/// # Panics
/// After `timeout` has elapsed, with `description` in the message.
#[track_caller]
pub fn wait_until<T>(description: &str, timeout: Duration, mut probe: impl FnMut() -> Option<T>) -> T {
    match poll(timeout, || probe().ok_or(()), real_sleep()) {
        Ok(value) => value,
        Err(()) => panic!("timed out after {timeout:?}: {description}"),
    }
}

/// Polls `probe` until it returns `Ok`. Until then, its `Err` is a measure of progress, such as a count.
///
/// # Panics
/// When the measure has not changed for `stall_timeout`.
#[track_caller]
pub fn wait_with_progress<T, P: PartialEq + Debug>(
    description: &str,
    stall_timeout: Duration,
    probe: impl FnMut() -> Result<T, P>,
) -> T {
    match poll(stall_timeout, probe, real_sleep()) {
        Ok(value) => value,
        Err(progress) => panic!("no progress for {stall_timeout:?}, stuck at {progress:?}: {description}"),
    }
}

/// Polls `count` until it is at least `target`.
///
/// # Panics
/// When the count has not changed for `stall_timeout`.
#[track_caller]
pub fn wait_for_count<N: PartialOrd + Debug>(
    description: &str,
    stall_timeout: Duration,
    target: N,
    mut count: impl FnMut() -> N,
) {
    wait_with_progress(&format!("{description} (target: {target:?})"), stall_timeout, || {
        let current = count();
        if current >= target { Ok(()) } else { Err(current) }
    });
}

/// Sleeps in real time. For tests that must wait for time itself, such as for another process's lease to expire.
pub fn wait_elapsed(duration: Duration) {
    thread::sleep(duration);
}

/// Polls until `probe` succeeds, or returns the progress at which it stalled. `pause` waits for the given interval and
/// returns the time since the wait began.
fn poll<T, P: PartialEq>(
    stall_timeout: Duration,
    mut probe: impl FnMut() -> Result<T, P>,
    mut pause: impl FnMut(Duration) -> Duration,
) -> Result<T, P> {
    let (mut elapsed, mut last_progress_at, mut previous_progress) = (Duration::ZERO, Duration::ZERO, None);
    loop {
        let progress = match probe() {
            Ok(value) => return Ok(value),
            Err(progress) => progress,
        };
        // `elapsed` was read before the probe, so a wait only fails on a probe that began after the timeout.
        if previous_progress.as_ref() != Some(&progress) {
            last_progress_at = elapsed;
        } else if elapsed - last_progress_at >= stall_timeout {
            return Err(progress);
        }
        previous_progress = Some(progress);
        elapsed = pause(poll_interval(elapsed));
    }
}

/// Returns an interval that grows with the length of the wait: short waits react at once, and long ones leave the CPU
/// to the server under test.
fn poll_interval(elapsed: Duration) -> Duration {
    (elapsed / 50).clamp(MIN_POLL_INTERVAL, MAX_POLL_INTERVAL)
}

fn real_sleep() -> impl FnMut(Duration) -> Duration {
    let started = Instant::now();
    move |interval| {
        thread::sleep(interval);
        started.elapsed()
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;

    const STALL_TIMEOUT: Duration = Duration::from_secs(30);

    /// Polls on a simulated clock, whose seconds are passed to `probe`. Returns the result and the seconds it took.
    fn simulate(probe: impl Fn(u64) -> Result<(), u64>) -> (Result<(), u64>, u64) {
        let now = Cell::new(Duration::ZERO);
        let advance = |interval| {
            now.set(now.get() + interval);
            now.get()
        };
        let result = poll(STALL_TIMEOUT, || probe(now.get().as_secs()), advance);
        (result, now.get().as_secs())
    }

    #[test]
    fn steady_progress_outlasts_the_stall_timeout() {
        assert_eq!(simulate(|seconds| if seconds < 600 { Err(seconds / 29) } else { Ok(()) }), (Ok(()), 600));
    }

    #[test]
    fn a_wait_fails_one_stall_timeout_after_the_last_progress() {
        assert_eq!(simulate(|seconds| Err(seconds.min(100))), (Err(100), 130));
        assert_eq!(simulate(|_| Err(0)), (Err(0), 30));
    }

    #[test]
    fn polling_slows_down_as_a_wait_grows() {
        let intervals = [0, 100, 1_000, 5_000, 60_000].map(|ms| poll_interval(Duration::from_millis(ms)).as_millis());
        assert_eq!(intervals, [2, 2, 20, 100, 100]);
    }

    #[test]
    #[should_panic(expected = "stuck at 3: all are sent (target: 5)")]
    fn a_stalled_count_is_reported_with_its_target() {
        wait_for_count("all are sent", Duration::ZERO, 5, || 3);
    }
}
