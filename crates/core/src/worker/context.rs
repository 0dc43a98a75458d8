//! The handle through which a worker reports progress and learns of shutdown.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;

use super::registry::WorkerState;
use super::wake::{Findings, Wake};
use crate::ports::clock::{Clock, MonotonicTime};
use crate::ports::due::Work;

/// A worker counts as busy except while it waits through this context. One that stays busy for
/// [`STALL_TIMEOUT`](super::STALL_TIMEOUT) without reporting progress is stalled.
#[derive(Clone)]
pub struct WorkerContext {
    pub(super) state: Arc<WorkerState>,
    pub(super) clock: Arc<dyn Clock>,
    pub(super) stopping: watch::Sender<bool>,
    pub(super) findings: Arc<Findings>,
}

impl WorkerContext {
    /// Reports that a unit of work has ended. Needed only in a loop that can run for long without waiting.
    pub fn report_progress(&self) {
        self.state.record_progress(Some(self.clock.monotonic()));
    }

    /// Waits for more work. However long that takes, it is not a stall.
    pub async fn idle<T>(&self, wait: impl Future<Output = T>) -> T {
        self.state.record_progress(None);
        let _guard = IdleGuard(self);
        wait.await
    }

    pub async fn sleep(&self, duration: Duration) {
        self.sleep_until(self.clock.monotonic() + duration).await;
    }

    pub async fn sleep_until(&self, until: MonotonicTime) {
        self.idle(self.clock.sleep_until(until)).await;
    }

    /// Returns what a worker waits on between its polls of a store.
    #[must_use]
    pub fn wake_on(&self, work: Work) -> Wake {
        self.wake_on_any([work])
    }

    /// Like [`Self::wake_on`], for a worker whose poll covers several kinds of work.
    #[must_use]
    pub fn wake_on_any(&self, works: impl IntoIterator<Item = Work>) -> Wake {
        Wake::new(self.clone(), works.into_iter().collect())
    }

    #[must_use]
    pub fn is_stopping(&self) -> bool {
        *self.stopping.borrow()
    }

    /// Returns once the node is shutting down.
    pub async fn wait_for_stop(&self) {
        // Cannot fail: this context holds a sender.
        self.stopping.subscribe().wait_for(|is_stopping| *is_stopping).await.ok();
    }
}

/// Marks the worker as busy when its wait ends, also if another branch of a `select!` ends it.
struct IdleGuard<'a>(&'a WorkerContext);

impl Drop for IdleGuard<'_> {
    fn drop(&mut self) {
        self.0.state.mark_busy(self.0.clock.monotonic());
    }
}
