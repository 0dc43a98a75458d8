//! Wakes runs. A wake changes the run even if it is not waiting yet, so that a worker which has read older inputs
//! cannot put it to sleep.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use belfry_core::ports::StoreError;
use belfry_core::ports::clock::Clock;
use belfry_core::ports::records::{CommitResult, Due, WorkQueue};
use belfry_core::records::{Change, Index, MAX_WRITE_ATTEMPTS, Records, Result, Tracked, contention_error};
use belfry_core::timeout::with_store_timeout;
use belfry_core::wake_queue::WakeQueue;
use belfry_core::worker::WorkerContext;
use belfry_domain::Key;
use belfry_domain::workflow::RunId;

use crate::WORK_LEASE;
use crate::runs::record::Run;
use crate::triggers::record::{TriggerRecords, Triggers};

/// How long after a wake a condition is checked again, for a change that was about to be written.
pub(crate) const SECOND_CHECK_DELAY: Duration = Duration::from_secs(15);
const RETRY_DELAY: Duration = Duration::from_secs(1);

pub(crate) async fn run_waker(waker: Arc<RunWaker>, context: WorkerContext) {
    loop {
        match waker.wake_queued().await {
            Ok(true) => context.report_progress(),
            Ok(false) => context.idle(waker.wake_queue.wait_for_runs()).await,
            Err(error) => {
                waker.records.report(error);
                context.sleep(RETRY_DELAY).await;
            }
        }
    }
}

/// Makes waiting runs due.
pub(crate) struct RunWaker {
    pub trigger_records: Arc<TriggerRecords>,
    pub wake_queue: Arc<WakeQueue>,
    pub records: Arc<Records>,
    pub clock: Arc<dyn Clock>,
}

impl RunWaker {
    /// Wakes some of the queued runs, and returns whether there were any.
    pub(crate) async fn wake_queued(&self) -> Result<bool> {
        let queue = &self.wake_queue;
        let mut pending = BTreeSet::from_iter(queue.take().into_iter().map(|run| run.0));
        if pending.is_empty() {
            return Ok(false);
        }
        let result = with_store_timeout(&*self.clock, WORK_LEASE, self.wake_pending(&mut pending)).await;
        queue.add(pending.into_iter().map(RunId));
        result.map(|()| true)
    }

    pub(crate) async fn wake(&self, runs: &[RunId]) -> Result<()> {
        self.wake_pending(&mut runs.iter().map(|run| run.0).collect()).await
    }

    /// Leaves in `pending` the runs that are not known to be woken.
    async fn wake_pending(&self, pending: &mut BTreeSet<Key>) -> Result<()> {
        for _ in 0..MAX_WRITE_ATTEMPTS {
            let keys = Vec::from_iter(pending.iter().copied());
            let mut wakes = Vec::new();
            let mut outage = Ok(());
            let reads = self.records.get_each::<Run>(keys.clone()).await;
            let trigger_ids = reads.iter().flatten().flatten().map(|run| run.value.trigger).collect();
            let triggers = self.trigger_records.load_triggers(trigger_ids).await;
            for (key, read) in keys.iter().zip(reads) {
                match read {
                    Ok(Some(run)) if run.value.runnable_at().is_some() && !run.value.is_tombstone() => {
                        wakes.push((key, self.plan_wake(run, &triggers)))
                    }
                    Err(error @ StoreError::Unavailable(_)) => outage = Err(error),
                    other => {
                        pending.remove(key);
                        other.map(drop).unwrap_or_else(|error| self.records.report(error));
                    }
                }
            }
            let (woken_keys, changes): (Vec<_>, Vec<_>) = wakes.into_iter().unzip();
            for (key, result) in woken_keys.into_iter().zip(self.records.commit(changes).await?) {
                if result == CommitResult::Done {
                    pending.remove(key);
                }
            }
            if outage.is_err() || pending.is_empty() {
                return outage;
            }
        }
        Err(contention_error())
    }

    fn plan_wake(&self, mut run: Tracked<Run>, triggers: &Triggers) -> Change {
        let now = self.clock.now();
        // Always later than the last write, so that the record changes whatever the clocks say.
        let last_write = run.value.woken_at.map_or(run.value.updated_at, |at| at.max(run.value.updated_at));
        run.value.woken_at = Some(now.max(last_write.plus(Duration::from_millis(1))));
        let queue = match triggers.get(&run.value.trigger) {
            Some(Ok(Some(trigger))) => trigger.run_queue(run.value.is_bulk),
            // The wake must not be lost, and any queue reaches a worker.
            _ => WorkQueue::BulkRuns,
        };
        let due = Due { queue, at: now };
        let mut change = Change::default();
        self.records.put(&mut change, &mut run, Some(due), |_| Index::default());
        change
    }
}
