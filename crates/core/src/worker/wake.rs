//! Lets a worker skip its polls while the [probe](super::probe) finds nothing for it.
//!
//! Only a recent finding can make a worker skip a poll. If there is no probe, or it fails or is slow, every worker polls
//! at its own interval and reports the store's errors itself.

use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use tokio::sync::Notify;

use super::WorkerContext;
use crate::ports::clock::MonotonicTime;
use crate::ports::due::{Work, WorkState};

/// A worker polls at least this often, for housekeeping that the probe does not look for.
const MAX_IDLE_TIME: Duration = Duration::from_secs(60);

struct Finding {
    state: WorkState,
    /// When the probe last saw a new version, or answered again after a gap.
    changed_at: MonotonicTime,
    expires_at: MonotonicTime,
}

/// What a node's probes last found.
#[derive(Default)]
pub struct Findings {
    by_work: Mutex<BTreeMap<Work, Finding>>,
    updated: Notify,
}

impl Findings {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<Work, Finding>> {
        self.by_work.lock()
    }

    pub(super) fn publish(&self, states: BTreeMap<Work, WorkState>, now: MonotonicTime, expires_at: MonotonicTime) {
        let mut by_work = self.lock();
        for (work, state) in states {
            let unchanged = by_work.get(&work).filter(|old| old.state.version == state.version && now < old.expires_at);
            let changed_at = unchanged.map_or(now, |old| old.changed_at);
            by_work.insert(work, Finding { state, changed_at, expires_at });
        }
        drop(by_work);
        self.updated.notify_waiters();
    }

    pub(super) fn withdraw(&self, works: &[Work]) {
        self.lock().retain(|work, _| !works.contains(work));
        self.updated.notify_waiters();
    }
}

/// Tells one worker when to poll.
pub struct Wake {
    context: WorkerContext,
    works: Vec<Work>,
    /// When the worker was last told to poll. `None` if its next poll must not be skipped.
    polled_at: Option<MonotonicTime>,
}

impl Wake {
    pub(super) const fn new(context: WorkerContext, works: Vec<Work>) -> Self {
        Self { context, works, polled_at: None }
    }

    /// Keeps the next poll from being skipped. Call it after a failed poll, or one that has left work to do.
    pub const fn poll_again(&mut self) {
        self.polled_at = None;
    }

    /// Whether a poll may find something. For a worker that wakes on a timer for other reasons too.
    pub fn should_poll(&mut self) -> bool {
        self.idle_until().is_none()
    }

    /// Sleeps for `delay`, and then until a poll may find something.
    pub async fn sleep(&mut self, delay: Duration) {
        let until = self.context.clock.monotonic() + delay;
        self.sleep_until(until).await;
    }

    /// Sleeps until `until`, and then until a poll may find something.
    pub async fn sleep_until(&mut self, until: MonotonicTime) {
        let context = self.context.clone();
        context.sleep_until(until).await;
        loop {
            // Subscribe before reading the finding, so that no update is missed.
            let updated = context.findings.updated.notified();
            let Some(idle_until) = self.idle_until() else { return };
            tokio::select! {
                biased;
                () = updated => {}
                () = context.sleep_until(idle_until) => {}
            }
        }
    }

    /// Returns the time until which a poll would find nothing. Otherwise records that the worker polls now.
    fn idle_until(&mut self) -> Option<MonotonicTime> {
        let now = self.context.clock.monotonic();
        let idle_until = self.next_poll_at(now).filter(|next_poll_at| now < *next_poll_at);
        if idle_until.is_none() {
            self.polled_at = Some(now);
        }
        idle_until
    }

    fn next_poll_at(&self, now: MonotonicTime) -> Option<MonotonicTime> {
        let polled_at = self.polled_at?;
        let by_work = self.context.findings.lock();
        let mut poll_at = polled_at + MAX_IDLE_TIME;
        for work in &self.works {
            let finding = by_work.get(work).filter(|finding| finding.changed_at < polled_at)?;
            poll_at = poll_at.min(finding.expires_at);
            if let Some(due_at) = finding.state.due_at {
                poll_at = poll_at.min(now + due_at.since(self.context.clock.now()));
            }
        }
        Some(poll_at)
    }
}
