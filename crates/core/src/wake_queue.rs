//! The workflow runs that this node has yet to wake because one of their messages has changed. Adding one never waits
//! for a store. A lost entry only delays its run until the check that is already scheduled.

use std::collections::BTreeSet;

use belfry_domain::workflow::RunId;
use parking_lot::Mutex;
use tokio::sync::Notify;

use crate::ports::records::MAX_RECORDS_PER_CALL;

const MAX_QUEUED_RUNS: usize = 100_000;

#[derive(Default)]
pub struct WakeQueue {
    runs: Mutex<BTreeSet<RunId>>,
    added: Notify,
}

impl WakeQueue {
    pub fn add(&self, runs: impl IntoIterator<Item = RunId>) {
        for run in runs {
            let mut queued = self.runs.lock();
            if queued.len() < MAX_QUEUED_RUNS {
                queued.insert(run);
            }
            self.added.notify_one();
        }
    }

    /// Removes as many runs as fit in one store call.
    pub fn take(&self) -> Vec<RunId> {
        let mut queued = self.runs.lock();
        std::iter::from_fn(|| queued.pop_first()).take(MAX_RECORDS_PER_CALL).collect()
    }

    pub async fn wait_for_runs(&self) {
        self.added.notified().await;
    }
}
