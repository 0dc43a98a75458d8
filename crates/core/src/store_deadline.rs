//! One deadline for all store calls of a request. Only time spent waiting for the store counts, so a slow upload or
//! template is never reported as a store outage.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use tokio::time::{Instant, timeout};

tokio::task_local! {
    static STOPWATCH: Stopwatch;
}

#[derive(Default)]
struct State {
    elapsed: Duration,
    running_since: Option<Instant>,
    /// The store calls in progress, minus the excluded waits. The stopwatch runs while this is positive.
    waiting_calls: i32,
}

#[derive(Clone, Default)]
struct Stopwatch(Arc<Mutex<State>>);

impl Stopwatch {
    /// Returns the request's stopwatch, or a new one outside a [`scope`].
    fn current() -> Self {
        STOPWATCH.try_with(Self::clone).unwrap_or_default()
    }

    /// Brings `elapsed` up to date, and adds `delta` to the waiting calls.
    fn update(&self, delta: i32) -> MutexGuard<'_, State> {
        let mut state = self.0.lock();
        let now = Instant::now();
        if let Some(since) = state.running_since {
            state.elapsed += now - since;
        }
        state.waiting_calls += delta;
        state.running_since = (state.waiting_calls > 0).then_some(now);
        state
    }

    fn remaining(&self, limit: Duration) -> Duration {
        limit.saturating_sub(self.update(0).elapsed)
    }
}

/// Changes the number of waiting calls until it is dropped.
struct Guard {
    stopwatch: Stopwatch,
    delta: i32,
}

impl Guard {
    fn new(delta: i32) -> Self {
        let stopwatch = Stopwatch::current();
        drop(stopwatch.update(delta));
        Self { stopwatch, delta }
    }
}

impl Drop for Guard {
    fn drop(&mut self) {
        drop(self.stopwatch.update(-self.delta));
    }
}

/// Makes all calls of [`run`] in `request` share one deadline.
pub fn scope<F: Future>(request: F) -> impl Future<Output = F::Output> {
    STOPWATCH.scope(Stopwatch::default(), request)
}

/// Runs a store call until the request has waited `limit` in total. After `None`, the call may still take effect.
pub async fn run<F: Future + Unpin>(limit: Duration, mut call: F) -> Option<F::Output> {
    let guard = Guard::new(1);
    let stopwatch = &guard.stopwatch;
    loop {
        let result = timeout(stopwatch.remaining(limit), STOPWATCH.scope(stopwatch.clone(), &mut call)).await;
        if result.is_ok() || stopwatch.remaining(limit).is_zero() {
            return result.ok();
        }
    }
}

/// Runs a part of a store call that does not wait for the store, and has a time limit of its own.
pub async fn excluding<F: Future>(work: F) -> F::Output {
    let _guard = Guard::new(-1);
    work.await
}

/// Restarts the deadline. A request that works in chunks calls this after the store has answered for one.
pub fn renew() {
    Stopwatch::current().update(0).elapsed = Duration::ZERO;
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIMIT: Duration = Duration::from_secs(10);

    /// Takes this long on the paused clock.
    async fn work(seconds: u64) {
        timeout(Duration::from_secs(seconds), std::future::pending::<()>()).await.unwrap_err();
    }

    async fn call(seconds: u64) -> Option<()> {
        run(LIMIT, Box::pin(work(seconds))).await
    }

    #[tokio::test(start_paused = true)]
    async fn calls_share_a_deadline_until_it_is_renewed() {
        scope(async {
            let started_at = Instant::now();
            assert_eq!(tokio::join!(call(8), call(8)), (Some(()), Some(())));
            assert_eq!(call(8).await, None);
            assert_eq!(started_at.elapsed(), LIMIT);
            renew();
            assert_eq!(call(8).await, Some(()));
        })
        .await;
    }

    #[tokio::test(start_paused = true)]
    async fn only_waiting_for_the_store_counts() {
        let render = || run(LIMIT, Box::pin(excluding(work(60))));
        assert_eq!(render().await, Some(()));
        scope(async {
            assert_eq!(call(4).await, Some(()));
            work(60).await;
            assert_eq!([render().await, call(4).await, call(4).await], [Some(()), Some(()), None]);
        })
        .await;
    }
}
