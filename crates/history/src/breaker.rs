//! Timeouts and a circuit breaker for calls to the history store.
//!
//! One failed or slow call may be just a slow query, so it only stops the calls that have a fallback, and triggers a
//! probe. If the probe fails too, every call fails at once until a probe succeeds. Only probes test for recovery, never
//! a client's request.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use belfry_core::history_status::{HistoryFault, HistoryStatus};
use belfry_core::ports::StoreError;
use belfry_core::ports::clock::{Clock, MonotonicTime};
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::Notify;

use crate::Result;

const RETRY_INTERVAL: Duration = Duration::from_secs(1);
/// Interval between probes while the history store is healthy. It bounds how long a node takes to notice that the live
/// store has been paired with another database.
const IDLE_PROBE_INTERVAL: Duration = Duration::from_secs(30);
/// A [`CallKind::Required`] call triggers a probe after this long. The call's own timeout is too late for that: the API
/// cancels the call much sooner, and a cancelled call reports no failure.
const SLOW_CALL_THRESHOLD: Duration = Duration::from_secs(1);

/// How important a call to the history store is. Determines its timeout, and whether it is skipped while the store is
/// suspected to be down.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CallKind {
    /// The caller has a fallback, and accepting or sending may be waiting for it.
    Optional,
    /// A request fails without the answer.
    Required,
    /// Background work, which may take long.
    Background,
}

impl CallKind {
    const fn timeout(self) -> Duration {
        Duration::from_secs(match self {
            Self::Optional => 1,
            Self::Required => 10,
            Self::Background => 60,
        })
    }
}

pub(crate) struct Breaker {
    clock: Arc<dyn Clock>,
    status: Mutex<HistoryStatus>,
    probe_requested: Notify,
}

fn timed_out<T>() -> Result<T> {
    Err(HistoryFault::Outage.error("the call timed out"))
}

impl Breaker {
    pub fn new(clock: Arc<dyn Clock>) -> Self {
        Self { clock, status: Mutex::new(HistoryStatus::Unchecked), probe_requested: Notify::new() }
    }

    fn lock_status(&self) -> MutexGuard<'_, HistoryStatus> {
        self.status.lock()
    }

    pub fn status(&self) -> HistoryStatus {
        self.lock_status().clone()
    }

    pub fn is_down(&self) -> bool {
        matches!(self.status(), HistoryStatus::Unusable { .. })
    }

    fn mark_suspect(&self) {
        let mut status = self.lock_status();
        if matches!(*status, HistoryStatus::Unchecked | HistoryStatus::Available) {
            *status = HistoryStatus::Suspect;
        }
        drop(status);
        self.probe_requested.notify_one();
    }

    /// Runs a call to the history store, unless the circuit is open for this kind of call. Only a [`HistoryFault`]
    /// counts as a failure of the history store.
    pub async fn call<T>(&self, call_kind: CallKind, call: impl Future<Output = Result<T>>) -> Result<T> {
        match self.status() {
            HistoryStatus::Unusable { reason } => return Err(StoreError::Unavailable(reason)),
            HistoryStatus::Suspect if call_kind == CallKind::Optional => {
                return Err(HistoryFault::Outage.error("a recent call failed or was slow"));
            }
            _ => {}
        }
        let started_at = self.clock.monotonic();
        let mut call = pin!(call);
        if call_kind == CallKind::Required {
            match self.run_until(started_at + SLOW_CALL_THRESHOLD, call.as_mut()).await {
                Some(result) => return result.inspect_err(|error| self.record_failure(error)),
                None => self.mark_suspect(),
            }
        }
        let result = self.run_until(started_at + call_kind.timeout(), call).await;
        result.unwrap_or_else(timed_out).inspect_err(|error| self.record_failure(error))
    }

    fn record_failure(&self, error: &StoreError) {
        if HistoryFault::from_error(error).is_some() {
            self.mark_suspect();
        }
    }

    async fn run_until<T>(&self, deadline: MonotonicTime, call: impl Future<Output = T>) -> Option<T> {
        tokio::select! {
            biased;
            result = call => Some(result),
            () = self.clock.sleep_until(deadline) => None,
        }
    }

    /// Runs the probe, and opens or closes the circuit accordingly. A failure of the live store changes nothing.
    pub async fn probe(&self, probe: impl Future<Output = Result<()>>) -> Result<()> {
        let deadline = self.clock.monotonic() + CallKind::Required.timeout();
        let result = self.run_until(deadline, probe).await.unwrap_or_else(timed_out);
        match result.as_ref().map_err(HistoryFault::from_error) {
            Ok(()) => *self.lock_status() = HistoryStatus::Available,
            Err(Some((_, reason))) => *self.lock_status() = HistoryStatus::Unusable { reason: reason.clone() },
            Err(None) => {}
        }
        result
    }

    /// Waits until the next probe is due: soon after a failed one, and otherwise when a call fails or is slow.
    pub async fn wait_for_next_probe(&self, has_probe_failed: bool) {
        let now = self.clock.monotonic();
        if has_probe_failed {
            self.clock.sleep_until(now + RETRY_INTERVAL).await;
        } else {
            self.run_until(now + IDLE_PROBE_INTERVAL, self.probe_requested.notified()).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::future::{pending, poll_fn, ready};
    use std::task::Poll;

    use belfry_domain::UnixMs;
    use futures::FutureExt as _;

    use super::*;

    /// A clock that the tests advance manually. It wakes no task, so they poll their futures after each step.
    #[derive(Default)]
    struct ManualClock(Mutex<Duration>);

    impl ManualClock {
        fn advance(&self, duration: Duration) {
            *self.0.lock() += duration;
        }
    }

    #[async_trait::async_trait]
    impl Clock for ManualClock {
        fn now(&self) -> UnixMs {
            UnixMs(0)
        }

        fn monotonic(&self) -> MonotonicTime {
            *self.0.lock()
        }

        async fn sleep_until(&self, until: MonotonicTime) {
            poll_fn(|_| if self.monotonic() >= until { Poll::Ready(()) } else { Poll::Pending }).await;
        }
    }

    fn available_breaker() -> (Breaker, Arc<ManualClock>) {
        let clock = Arc::new(ManualClock::default());
        let breaker = Breaker::new(clock.clone());
        assert_eq!(breaker.probe(ready(Ok(()))).now_or_never(), Some(Ok(())));
        (breaker, clock)
    }

    #[test]
    fn a_hung_store_opens_the_circuit_even_if_the_call_is_cancelled() {
        let (breaker, clock) = available_breaker();
        let mut next_probe = Box::pin(breaker.wait_for_next_probe(false));
        let mut call = Box::pin(breaker.call(CallKind::Required, pending::<Result<()>>()));
        assert_eq!((call.as_mut().now_or_never(), next_probe.as_mut().now_or_never()), (None, None));
        clock.advance(Duration::from_millis(1_800));
        assert_eq!(call.now_or_never(), None);
        assert_eq!((breaker.status(), next_probe.now_or_never()), (HistoryStatus::Suspect, Some(())));

        let mut probe = Box::pin(breaker.probe(pending::<Result<()>>()));
        assert_eq!(probe.as_mut().now_or_never(), None);
        clock.advance(CallKind::Required.timeout());
        assert_eq!(probe.now_or_never(), Some(timed_out()));
        assert_eq!(breaker.call(CallKind::Required, pending::<Result<()>>()).now_or_never(), Some(timed_out()));

        assert_eq!(breaker.probe(ready(Ok(()))).now_or_never(), Some(Ok(())));
        assert_eq!(breaker.call(CallKind::Optional, ready(Ok(7))).now_or_never(), Some(Ok(7)));
    }

    #[test]
    fn a_failure_of_the_live_store_leaves_the_circuit_closed() {
        let (breaker, _) = available_breaker();
        let failure: Result<()> = Err(StoreError::Unavailable("Redis is down".into()));
        assert_eq!(breaker.call(CallKind::Required, ready(failure.clone())).now_or_never(), Some(failure.clone()));
        assert_eq!(breaker.probe(ready(failure.clone())).now_or_never(), Some(failure));
        assert_eq!(breaker.status(), HistoryStatus::Available);
    }
}
