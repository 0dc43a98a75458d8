//! The pool of long-lived children, and the workers that pass jobs to them.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use belfry_core::observe::{TelemetryEvent, TelemetrySink};
use belfry_core::ports::clock::{Clock, MonotonicTime};
use belfry_core::worker::{Supervisor, WorkerContext};
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::{Notify, oneshot};
use tokio::time::timeout;

use crate::Settings;
use crate::job::{EncodedJob, JobError, Purpose, Requester, protocol_error};
use crate::process::{ChildProcess, Reply};
use crate::queue::{FairQueue, QueueKey, QueuedJob};

/// A child that has been idle for this long is ended at the next check, which releases its memory.
const IDLE_TIMEOUT: Duration = Duration::from_secs(120);

pub struct Pool {
    pub settings: Settings,
    clock: Arc<dyn Clock>,
    telemetry: Arc<dyn TelemetrySink>,
    queue: Mutex<FairQueue>,
    next_job_id: AtomicU64,
    job_runnable: Notify,
    /// Each with the time of its last job. The last one is used first, so that unneeded children time out.
    idle_children: Mutex<Vec<(ChildProcess, MonotonicTime)>>,
}

impl Pool {
    pub fn start(
        settings: Settings,
        supervisor: &Supervisor,
        clock: Arc<dyn Clock>,
        telemetry: Arc<dyn TelemetrySink>,
    ) -> Arc<Self> {
        let pool = Arc::new(Self {
            queue: Mutex::new(FairQueue::new(settings.processes)),
            settings,
            clock,
            telemetry,
            next_job_id: AtomicU64::new(0),
            job_runnable: Notify::new(),
            idle_children: Mutex::default(),
        });
        for _ in 0..=pool.settings.processes {
            supervisor.spawn("sandbox", pool.clone(), Self::dispatch);
        }
        supervisor.spawn("sandbox", pool.clone(), Self::release_unused);
        pool
    }

    pub async fn run(&self, requester: Requester<'_>, job: EncodedJob) -> Result<Vec<u8>, JobError> {
        let name = job.name;
        self.queue_and_wait(requester, job).await.inspect_err(|error| self.report(requester.tenant, name, error))
    }

    async fn queue_and_wait(&self, requester: Requester<'_>, job: EncodedJob) -> Result<Vec<u8>, JobError> {
        let Requester { tenant, purpose, is_urgent } = requester;
        let key = QueueKey { tenant: tenant.to_owned(), is_urgent };
        let id = self.next_job_id.fetch_add(1, Ordering::Relaxed);
        let (reply, mut receiver) = oneshot::channel();
        self.update_queue(|queue| queue.push(&key, QueuedJob { id, purpose, job, reply }, self.clock.monotonic()))?;
        loop {
            if let Ok(reply) = timeout(purpose.queue_timeout(), &mut receiver).await {
                return reply.unwrap_or_else(|_| Err(JobError::Unavailable("has stopped".into())));
            }
            if let Some(error) = lock(&self.queue).withdraw(&key, id, purpose, self.clock.monotonic()) {
                return Err(error);
            }
        }
    }

    /// Changes the queue, and wakes a worker if it can then start a turn.
    fn update_queue<T>(&self, update: impl FnOnce(&mut FairQueue) -> T) -> T {
        let mut queue = lock(&self.queue);
        let result = update(&mut queue);
        if queue.has_runnable_jobs() {
            self.job_runnable.notify_one();
        }
        result
    }

    pub fn recent_cost(&self, tenant: &str) -> Duration {
        lock(&self.queue).recent_cost(tenant, self.clock.monotonic())
    }

    pub fn has_jobs(&self, tenant: &str) -> bool {
        lock(&self.queue).has_jobs(tenant)
    }

    pub fn report(&self, tenant: &str, job: &'static str, error: &JobError) {
        self.telemetry.record(&TelemetryEvent::SandboxJobFailed {
            tenant: tenant.to_owned(),
            job,
            reason: error.reason(),
            detail: error.to_string(),
        });
    }

    async fn dispatch(self: Arc<Self>, context: WorkerContext) {
        loop {
            match self.update_queue(FairQueue::start_turn) {
                Some((key, jobs)) => Turn { pool: &self, key, jobs }.run().await,
                None => context.idle(self.job_runnable.notified()).await,
            }
            context.report_progress();
        }
    }

    async fn release_unused(self: Arc<Self>, context: WorkerContext) {
        loop {
            context.sleep(IDLE_TIMEOUT).await;
            let now = self.clock.monotonic();
            lock(&self.idle_children).retain(|(_, last_used_at)| now < *last_used_at + IDLE_TIMEOUT);
            lock(&self.queue).remove_unused_queues(now);
        }
    }
}

/// One queue's use of one child. Dropping it returns the unfinished jobs to the queue.
struct Turn<'a> {
    pool: &'a Pool,
    key: QueueKey,
    jobs: VecDeque<QueuedJob>,
}

impl Turn<'_> {
    async fn run(mut self) {
        let pool = self.pool;
        let mut needs_fresh_child = false;
        while !self.jobs.is_empty() {
            let idle_child = if needs_fresh_child { None } else { lock(&pool.idle_children).pop() };
            let mut child = match idle_child {
                Some((child, _)) => child,
                None => match ChildProcess::start(&pool.settings).await {
                    Ok(child) => child,
                    Err(error) => return self.finish_job(Err(error), Duration::ZERO),
                },
            };
            // Filling the memory can take seconds, so avoid compiling a draft twice only to refuse it.
            let has_memory_to_itself =
                self.jobs.len() == 1 && self.jobs[0].purpose == Purpose::Authoring && child.uses_little_memory();
            match self.run_batch(&mut child).await {
                Ok(()) => return lock(&pool.idle_children).push((child, pool.clock.monotonic())),
                Err(error @ JobError::MemoryLimit(_)) if has_memory_to_itself => {
                    return self.finish_job(Err(error), Duration::ZERO);
                }
                // Earlier jobs may have filled the child's memory, or it may have been killed while it was idle.
                Err(JobError::MemoryLimit(_) | JobError::Unavailable(_)) if !child.is_fresh => {
                    needs_fresh_child = true;
                }
                Err(error) => {
                    let cpu_time = if error.is_limit() { self.jobs[0].job.cpu_limit } else { Duration::ZERO };
                    return self.finish_job(Err(error), cpu_time);
                }
            }
        }
    }

    /// Runs jobs until none is left or the time slice is over. An error is about the first remaining job.
    async fn run_batch(&mut self, child: &mut ChildProcess) -> Result<(), JobError> {
        let batch: Vec<&EncodedJob> = self.jobs.iter().map(|queued| &queued.job).collect();
        child.send(&batch).await?;
        while let Some(queued) = self.jobs.front() {
            match child.receive(&queued.job).await? {
                Reply::Output { json, cpu_time } => self.finish_job(Ok(json), cpu_time),
                Reply::Yield => break,
                Reply::Item(_) => return Err(protocol_error()),
            }
        }
        Ok(())
    }

    fn finish_job(&mut self, result: Result<Vec<u8>, JobError>, cpu_time: Duration) {
        let Some(queued) = self.jobs.pop_front() else { return };
        // Saving a template says nothing about the cost of the tenant's messages.
        if queued.purpose != Purpose::Authoring {
            lock(&self.pool.queue).record_cost(&self.key, cpu_time, self.pool.clock.monotonic());
        }
        // Fails only if the caller has gone.
        drop(queued.reply.send(result));
    }
}

impl Drop for Turn<'_> {
    fn drop(&mut self) {
        lock(&self.pool.queue).end_turn(&self.key, std::mem::take(&mut self.jobs));
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock()
}
