//! The health of a node's workers. It is evaluated by whoever asks, so it also shows a worker that blocks its thread.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use tokio::sync::Notify;

use crate::ports::clock::MonotonicTime;

/// A worker that is busy for this long without progress is stalled.
pub const STALL_TIMEOUT: Duration = Duration::from_secs(5 * 60);
/// So is a worker that panics this many times without completing a round of work.
const STALL_PANICS: u32 = 3;

/// Why a worker makes no progress.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stall {
    Hanging,
    Panicking,
}

/// The running workers of one node.
#[derive(Default)]
pub struct WorkerRegistry(Mutex<Vec<Weak<WorkerState>>>);

impl WorkerRegistry {
    /// Returns the name of every running worker, and whether a worker of that name is stalled.
    #[must_use]
    pub fn health(&self, now: MonotonicTime) -> BTreeMap<&'static str, Option<Stall>> {
        let mut health = BTreeMap::new();
        for worker in self.running() {
            let stall: &mut Option<Stall> = health.entry(worker.name).or_default();
            *stall = stall.or(worker.stall(now));
        }
        health
    }

    /// Makes the workers of this name panic at their next await point, and returns their number. For tests: no route,
    /// command or setting calls it.
    pub fn inject_panic(&self, name: &str) -> usize {
        let mut workers = self.running();
        workers.retain(|worker| worker.name == name);
        workers.iter().for_each(|worker| worker.injected_panic.notify_one());
        workers.len()
    }

    pub(super) fn register(&self, worker: &Arc<WorkerState>) {
        let mut workers = self.0.lock();
        workers.retain(|worker| worker.strong_count() > 0);
        workers.push(Arc::downgrade(worker));
    }

    fn running(&self) -> Vec<Arc<WorkerState>> {
        self.0.lock().iter().filter_map(Weak::upgrade).collect()
    }
}

pub(super) struct WorkerState {
    pub name: &'static str,
    pub injected_panic: Notify,
    progress: Mutex<Progress>,
}

struct Progress {
    /// `None` while the worker is idle.
    busy_since: Option<MonotonicTime>,
    has_reported_since_restart: bool,
    consecutive_panics: u32,
}

impl WorkerState {
    pub fn new(name: &'static str, now: MonotonicTime) -> Self {
        let progress = Progress { busy_since: Some(now), has_reported_since_restart: false, consecutive_panics: 0 };
        Self { name, injected_panic: Notify::new(), progress: Mutex::new(progress) }
    }

    pub fn record_progress(&self, busy_since: Option<MonotonicTime>) {
        let mut progress = self.lock_progress();
        progress.busy_since = busy_since;
        // A loop may wait before it works, so only the second report shows that a whole round has succeeded.
        if std::mem::replace(&mut progress.has_reported_since_restart, true) {
            progress.consecutive_panics = 0;
        }
    }

    pub fn mark_busy(&self, now: MonotonicTime) {
        self.lock_progress().busy_since = Some(now);
    }

    /// Returns the number of consecutive panics, including this one.
    pub fn record_panic(&self, now: MonotonicTime) -> u32 {
        let mut progress = self.lock_progress();
        let consecutive_panics = progress.consecutive_panics.saturating_add(1);
        *progress = Progress { busy_since: Some(now), has_reported_since_restart: false, consecutive_panics };
        consecutive_panics
    }

    fn stall(&self, now: MonotonicTime) -> Option<Stall> {
        let progress = self.lock_progress();
        if progress.consecutive_panics >= STALL_PANICS {
            return Some(Stall::Panicking);
        }
        (now.saturating_sub(progress.busy_since?) >= STALL_TIMEOUT).then_some(Stall::Hanging)
    }

    fn lock_progress(&self) -> MutexGuard<'_, Progress> {
        self.progress.lock()
    }
}
