//! Decides whose jobs run next. Each tenant has a queue for urgent jobs and one for the rest, and the queues take turns.

use std::collections::{HashMap, VecDeque};
use std::time::Duration;

use belfry_core::ports::clock::MonotonicTime;
use tokio::sync::oneshot;

use crate::job::{EncodedJob, JobError, Purpose};

const MAX_BATCH_JOBS: usize = 32;
/// A batch takes no further job once it has this size.
const MAX_BATCH_BYTES: usize = 32 * 1024;
/// Limits of one queue. Further jobs are refused at once.
const MAX_QUEUED_JOBS: usize = 4_096;
const MAX_QUEUED_BYTES: usize = 32 * 1024 * 1024;
/// If a queue's jobs take this long on average, its deliveries are rescheduled instead of waiting for each other.
const SLOW_JOB_COST: Duration = Duration::from_millis(10);
/// How long a queue's average cost counts after its last job.
const COST_LIFETIME: Duration = Duration::from_secs(30);
const MIN_RETRY_DELAY: Duration = Duration::from_millis(500);
const MAX_RETRY_DELAY: Duration = Duration::from_secs(60);

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct QueueKey {
    pub tenant: String,
    pub is_urgent: bool,
}

pub struct QueuedJob {
    pub id: u64,
    pub purpose: Purpose,
    pub job: EncodedJob,
    pub reply: oneshot::Sender<Result<Vec<u8>, JobError>>,
}

#[derive(Default)]
struct TenantQueue {
    deliveries: VecDeque<QueuedJob>,
    other_jobs: VecDeque<QueuedJob>,
    /// Whether the next job is taken from `other_jobs`.
    prefers_other_job: bool,
    queued_bytes: usize,
    running_batches: usize,
    /// A moving average of the jobs' CPU time, and when it was last updated.
    cost: Duration,
    cost_updated_at: MonotonicTime,
    /// The latest time that a refused job was told to come back at.
    last_retry_at: MonotonicTime,
}

impl TenantQueue {
    fn len(&self) -> usize {
        self.deliveries.len() + self.other_jobs.len()
    }

    fn has_jobs(&self) -> bool {
        self.len() + self.running_batches > 0
    }

    fn jobs_for(&mut self, purpose: Purpose) -> &mut VecDeque<QueuedJob> {
        if purpose == Purpose::Delivery { &mut self.deliveries } else { &mut self.other_jobs }
    }

    fn recent_cost(&self, now: MonotonicTime) -> Duration {
        if now < self.cost_updated_at + COST_LIFETIME { self.cost } else { Duration::ZERO }
    }

    fn set_cost(&mut self, cost: Duration, now: MonotonicTime) {
        self.cost = cost;
        self.cost_updated_at = now;
    }

    /// Spreads the retries of refused deliveries at the rate at which `children` can render them.
    fn busy_error(&mut self, purpose: Purpose, children: usize, now: MonotonicTime) -> JobError {
        if purpose != Purpose::Delivery {
            return JobError::Busy { retry_after: MIN_RETRY_DELAY };
        }
        let retry_at = self.last_retry_at + self.recent_cost(now) / children as u32;
        self.last_retry_at = retry_at.clamp(now + MIN_RETRY_DELAY, now + MAX_RETRY_DELAY);
        JobError::Busy { retry_after: self.last_retry_at.saturating_sub(now) }
    }

    /// Takes deliveries and other jobs in turn, so that neither starves. Drops jobs that nobody waits for.
    fn take_batch(&mut self) -> VecDeque<QueuedJob> {
        let mut batch = VecDeque::new();
        let mut batch_bytes = 0;
        // A job cannot time out while it is in a batch, so slow jobs are sent one by one.
        let max_jobs = if self.cost >= SLOW_JOB_COST { 1 } else { MAX_BATCH_JOBS };
        while batch.len() < max_jobs && batch_bytes < MAX_BATCH_BYTES {
            let (preferred, fallback) = match self.prefers_other_job {
                true => (&mut self.other_jobs, &mut self.deliveries),
                false => (&mut self.deliveries, &mut self.other_jobs),
            };
            let Some(queued) = preferred.pop_front().or_else(|| fallback.pop_front()) else { break };
            self.queued_bytes -= queued.job.frame.len();
            if !queued.reply.is_closed() {
                self.prefers_other_job = queued.purpose == Purpose::Delivery;
                batch_bytes += queued.job.frame.len();
                batch.push_back(queued);
            }
        }
        batch
    }
}

pub struct FairQueue {
    /// Number of children that jobs which are not urgent may use together.
    shared_children: usize,
    busy_shared_children: usize,
    queues: HashMap<QueueKey, TenantQueue>,
    /// Every queue that has waiting jobs, in the order of their turns.
    turns: VecDeque<QueueKey>,
}

impl FairQueue {
    pub fn new(shared_children: usize) -> Self {
        Self { shared_children, busy_shared_children: 0, queues: HashMap::new(), turns: VecDeque::new() }
    }

    /// Returns how many children one queue may use. A tenant's two queues together always leave one to the others.
    fn max_children(&self, key: &QueueKey) -> usize {
        if key.is_urgent { 1 } else { self.shared_children.div_ceil(2) }
    }

    fn may_start(&self, key: &QueueKey) -> bool {
        (key.is_urgent || self.busy_shared_children < self.shared_children)
            && self.queues.get(key).is_some_and(|queue| queue.running_batches < self.max_children(key))
    }

    pub fn has_runnable_jobs(&self) -> bool {
        self.turns.iter().any(|key| self.may_start(key))
    }

    pub fn push(&mut self, key: &QueueKey, queued: QueuedJob, now: MonotonicTime) -> Result<(), JobError> {
        let children = self.max_children(key);
        let queue = self.queues.entry(key.clone()).or_default();
        let would_hold_call_slot = queued.purpose == Purpose::Delivery
            && !queue.deliveries.is_empty()
            && queue.recent_cost(now) >= SLOW_JOB_COST;
        if would_hold_call_slot || queue.len() >= MAX_QUEUED_JOBS || queue.queued_bytes >= MAX_QUEUED_BYTES {
            return Err(queue.busy_error(queued.purpose, children, now));
        }
        if queue.len() == 0 {
            self.turns.push_back(key.clone());
        }
        queue.queued_bytes += queued.job.frame.len();
        queue.jobs_for(queued.purpose).push_back(queued);
        Ok(())
    }

    /// Removes a job that has waited for too long, and returns its error. `None` if a child has the job.
    pub fn withdraw(&mut self, key: &QueueKey, id: u64, purpose: Purpose, now: MonotonicTime) -> Option<JobError> {
        let children = self.max_children(key);
        let queue = self.queues.get_mut(key)?;
        let jobs = queue.jobs_for(purpose);
        let queued = jobs.remove(jobs.iter().position(|queued| queued.id == id)?)?;
        queue.queued_bytes -= queued.job.frame.len();
        // The job that causes the wait may not have finished, and so is not in the average yet.
        queue.set_cost(queue.recent_cost(now).max(SLOW_JOB_COST), now);
        if queue.len() == 0 {
            self.turns.retain(|waiting| waiting != key);
        }
        Some(queue.busy_error(purpose, children, now))
    }

    /// Starts the next turn, which must be ended with [`Self::end_turn`].
    pub fn start_turn(&mut self) -> Option<(QueueKey, VecDeque<QueuedJob>)> {
        let key = self.turns.remove(self.turns.iter().position(|key| self.may_start(key))?)?;
        let queue = self.queues.get_mut(&key)?;
        let batch = queue.take_batch();
        queue.running_batches += 1;
        self.busy_shared_children += usize::from(!key.is_urgent);
        if queue.len() > 0 {
            self.turns.push_back(key.clone());
        }
        Some((key, batch))
    }

    /// Puts back the jobs that were not run, and moves their queue behind those that have waited meanwhile.
    pub fn end_turn(&mut self, key: &QueueKey, unfinished: VecDeque<QueuedJob>) {
        self.busy_shared_children -= usize::from(!key.is_urgent);
        let Some(queue) = self.queues.get_mut(key) else { return };
        queue.running_batches -= 1;
        for queued in unfinished.into_iter().rev() {
            queue.prefers_other_job = queued.purpose != Purpose::Delivery;
            queue.queued_bytes += queued.job.frame.len();
            queue.jobs_for(queued.purpose).push_front(queued);
        }
        if queue.len() > 0 {
            self.turns.retain(|waiting| waiting != key);
            self.turns.push_back(key.clone());
        }
    }

    pub fn record_cost(&mut self, key: &QueueKey, cpu_time: Duration, now: MonotonicTime) {
        if let Some(queue) = self.queues.get_mut(key) {
            queue.set_cost((queue.recent_cost(now) * 3 + cpu_time) / 4, now);
        }
    }

    fn queues_of(&self, tenant: &str) -> impl Iterator<Item = &TenantQueue> {
        let keys = [false, true].map(|is_urgent| QueueKey { tenant: tenant.to_owned(), is_urgent });
        keys.into_iter().filter_map(|key| self.queues.get(&key))
    }

    pub fn recent_cost(&self, tenant: &str, now: MonotonicTime) -> Duration {
        self.queues_of(tenant).map(|queue| queue.recent_cost(now)).max().unwrap_or_default()
    }

    pub fn has_jobs(&self, tenant: &str) -> bool {
        self.queues_of(tenant).any(TenantQueue::has_jobs)
    }

    pub fn remove_unused_queues(&mut self, now: MonotonicTime) {
        self.queues.retain(|_, queue| queue.has_jobs() || !queue.recent_cost(now).is_zero());
    }
}

#[cfg(test)]
mod tests;
