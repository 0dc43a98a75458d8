//! A small, dedicated thread pool for compiling and rendering templates. Its stacks are deep enough for anything the
//! [grammar](crate::grammar) accepts. Callers wait for a bounded time. A job that is not done by then is abandoned: the
//! caller gets an error, the thread is replaced, and the job runs until its work budget (fuel) is exhausted, without
//! blocking other work.

use std::collections::VecDeque;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicBool, AtomicU8, AtomicUsize, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, sync_channel};
use std::sync::{Arc, LazyLock};
use std::thread::{self, Thread};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::runtime::{Handle, RuntimeFlavor};

/// Time limit for a running job. Rendering normally takes a few milliseconds, and the fuel limit alone bounds most jobs
/// to a few hundred milliseconds.
pub const JOB_TIMEOUT: Duration = Duration::from_secs(2);
/// The timeout is split into this many waits, so that suspending the process uses up only one of them.
const WAIT_STEPS: u32 = 10;
/// Maximum wait for a free thread.
const QUEUE_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a caller blocks its runtime thread before it switches to `block_in_place`. That call costs more than most
/// renders, and leaves behind a thread and its memory for each concurrent waiter.
const INLINE_WAIT: Duration = Duration::from_millis(10);
const WORKER_COUNT: usize = 4;
/// Maximum extra threads that run abandoned jobs. Beyond this, threads are not replaced and callers may find that none
/// is free.
const MAX_ABANDONED_THREADS: usize = 8;
/// Maximum number of queued jobs. Further jobs are rejected immediately.
const MAX_QUEUED_JOBS: usize = 256;
/// Stack size. This is address space; only the used part takes memory. A test compiles and renders the deepest nesting
/// that the grammar accepts.
const STACK_SIZE: usize = 64 * 1024 * 1024;

/// Why a job produced no result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TemplateJobError {
    /// No thread became free in time.
    NoFreeThread,
    /// The job started but did not finish in time.
    TimedOut,
    /// The job panicked.
    Panicked,
}

/// Counts the abandoned jobs that are still running, for one group of jobs such as a template's renders.
pub type AbandonedJobCount = Arc<AtomicUsize>;

type JobFn = Box<dyn FnOnce() + Send>;

struct Job {
    work: JobFn,
    state: Arc<JobState>,
}

/// Job state shared between the caller and the worker thread.
struct JobState {
    phase: AtomicU8,
    abandoned_count: AbandonedJobCount,
}

// The values of `JobState::phase`.
const WAITING: u8 = 0;
const RUNNING: u8 = 1;
const DONE: u8 = 2;
/// The caller gave up before the job started.
const WITHDRAWN: u8 = 3;
/// The caller gave up while the job was running.
const ABANDONED: u8 = 4;

impl JobState {
    fn transition(&self, from: u8, to: u8) -> bool {
        self.phase.compare_exchange(from, to, Ordering::AcqRel, Ordering::Acquire).is_ok()
    }
}

/// Hands each job to the worker that became idle last, whose stack and heap are still in the CPU's caches.
#[derive(Default)]
struct JobQueue(Mutex<JobQueueState>);

#[derive(Default)]
struct JobQueueState {
    jobs: VecDeque<Job>,
    idle_workers: Vec<Thread>,
}

impl JobQueue {
    /// Adds a job. Returns `false` if the queue is full.
    fn push(&self, job: Job) -> bool {
        let mut state = self.0.lock();
        if state.jobs.len() >= MAX_QUEUED_JOBS {
            return false;
        }
        state.jobs.push_back(job);
        let idle_worker = state.idle_workers.pop();
        drop(state);
        idle_worker.inspect(Thread::unpark);
        true
    }

    /// Blocks until there is a job for `worker`, the current thread.
    fn pop(&self, worker: &Thread) -> Job {
        loop {
            let mut state = self.0.lock();
            // Remove this worker from the idle list, where it remains after a spurious wake-up.
            state.idle_workers.retain(|idle_worker| idle_worker.id() != worker.id());
            if let Some(job) = state.jobs.pop_front() {
                return job;
            }
            state.idle_workers.push(worker.clone());
            drop(state);
            thread::park();
        }
    }
}

struct Pool {
    queue: JobQueue,
    abandoned_threads: Mutex<AbandonedThreads>,
    /// Whether the last job took longer than [`INLINE_WAIT`]. If so, the next caller does not block its runtime thread
    /// directly.
    last_job_was_slow: AtomicBool,
}

/// Counts of threads that are still running abandoned jobs.
#[derive(Default)]
struct AbandonedThreads {
    total_count: usize,
    /// How many of these threads were not replaced. That many of them rejoin the pool when their jobs end.
    unreplaced_count: usize,
}

static POOL: LazyLock<Pool> = LazyLock::new(|| {
    for _ in 0..WORKER_COUNT {
        spawn_worker();
    }
    Pool { queue: JobQueue::default(), abandoned_threads: Mutex::default(), last_job_was_slow: AtomicBool::new(false) }
});

/// Spawns a worker thread, which exits once it finishes an abandoned job for which it was replaced. If the OS cannot
/// spawn a thread, callers find that none is free.
fn spawn_worker() {
    let worker_loop = || {
        let worker = thread::current();
        loop {
            let Job { work, state } = POOL.queue.pop(&worker);
            if !state.transition(WAITING, RUNNING) {
                continue;
            }
            work();
            if !POOL.finish_job(&state) {
                return;
            }
        }
    };
    thread::Builder::new()
        .name("templates".into())
        .stack_size(STACK_SIZE)
        .spawn(worker_loop)
        .map(drop)
        .unwrap_or_default();
}

impl Pool {
    /// Marks the job as abandoned and tries to replace its thread. Returns `false` if the job is no longer running.
    fn abandon(&self, state: &JobState) -> bool {
        let mut abandoned_threads = self.abandoned_threads.lock();
        if !state.transition(RUNNING, ABANDONED) {
            return false;
        }
        state.abandoned_count.fetch_add(1, Ordering::AcqRel);
        if abandoned_threads.total_count < MAX_ABANDONED_THREADS {
            spawn_worker();
        } else {
            abandoned_threads.unreplaced_count += 1;
        }
        abandoned_threads.total_count += 1;
        true
    }

    /// Records the end of a job. Returns `true` if the thread stays in the pool, `false` if it has been replaced.
    fn finish_job(&self, state: &JobState) -> bool {
        let mut abandoned_threads = self.abandoned_threads.lock();
        if state.transition(RUNNING, DONE) {
            return true;
        }
        state.abandoned_count.fetch_sub(1, Ordering::AcqRel);
        abandoned_threads.total_count -= 1;
        let rejoins_pool = abandoned_threads.unreplaced_count > 0;
        abandoned_threads.unreplaced_count -= usize::from(rejoins_pool);
        rejoins_pool
    }
}

/// Runs `work` on the pool and waits at most [`JOB_TIMEOUT`] from its start. If it times out, it is counted in
/// `abandoned_count` for as long as it keeps running.
///
/// # Errors
/// See [`TemplateJobError`].
pub fn run<T: Send + 'static>(
    abandoned_count: &AbandonedJobCount,
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, TemplateJobError> {
    run_with_timeout(JOB_TIMEOUT, abandoned_count, work)
}

fn run_with_timeout<T: Send + 'static>(
    timeout: Duration,
    abandoned_count: &AbandonedJobCount,
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, TemplateJobError> {
    let state = Arc::new(JobState { phase: AtomicU8::new(WAITING), abandoned_count: Arc::clone(abandoned_count) });
    let (started_tx, started_rx) = sync_channel::<()>(1);
    let (result_tx, result_rx) = sync_channel(1);
    let work = Box::new(move || {
        // The caller may have given up, so send failures are ignored.
        started_tx.try_send(()).unwrap_or_default();
        result_tx.try_send(catch_unwind(AssertUnwindSafe(work))).unwrap_or_default();
    });
    if !POOL.queue.push(Job { work, state: Arc::clone(&state) }) {
        return Err(TemplateJobError::NoFreeThread);
    }
    let wait_briefly = || result_rx.recv_timeout(INLINE_WAIT);
    let result =
        if POOL.last_job_was_slow.load(Ordering::Relaxed) { run_blocking(wait_briefly) } else { wait_briefly() };
    POOL.last_job_was_slow.store(result.is_err(), Ordering::Relaxed);
    match result {
        Ok(result) => result.map_err(|_| TemplateJobError::Panicked),
        Err(_) => run_blocking(|| wait_for_result(timeout, &state, &started_rx, &result_rx)),
    }
}

/// Runs a blocking wait without stalling the other tasks on this runtime thread.
fn run_blocking<T>(blocking_fn: impl FnOnce() -> T) -> T {
    match Handle::try_current() {
        Ok(runtime) if runtime.runtime_flavor() == RuntimeFlavor::MultiThread => {
            tokio::task::block_in_place(blocking_fn)
        }
        _ => blocking_fn(),
    }
}

fn wait_for_result<T>(
    timeout: Duration,
    state: &JobState,
    started_rx: &Receiver<()>,
    result_rx: &Receiver<thread::Result<T>>,
) -> Result<T, TemplateJobError> {
    if started_rx.recv_timeout(QUEUE_TIMEOUT).is_err() && state.transition(WAITING, WITHDRAWN) {
        return Err(TemplateJobError::NoFreeThread);
    }
    let mut waits = (0..WAIT_STEPS).map(|_| result_rx.recv_timeout(timeout / WAIT_STEPS));
    match waits.find(|wait| !matches!(wait, Err(RecvTimeoutError::Timeout))).unwrap_or(Err(RecvTimeoutError::Timeout)) {
        Ok(result) => result.map_err(|_| TemplateJobError::Panicked),
        Err(RecvTimeoutError::Disconnected) => Err(TemplateJobError::Panicked),
        // The job may have finished just as the timeout fired.
        Err(RecvTimeoutError::Timeout) if !POOL.abandon(state) => {
            result_rx.recv().ok().and_then(Result::ok).ok_or(TemplateJobError::Panicked)
        }
        Err(RecvTimeoutError::Timeout) => Err(TemplateJobError::TimedOut),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_timed_out_job_is_abandoned_and_counted_until_it_ends() {
        let abandoned_count = AbandonedJobCount::default();
        let (release_tx, release_rx) = sync_channel::<()>(1);
        let (ended_tx, ended_rx) = sync_channel::<()>(1);
        let stuck_result = run_with_timeout(Duration::from_millis(1), &abandoned_count, move || {
            release_rx.recv().ok();
            ended_tx.send(()).ok();
        });
        assert_eq!(stuck_result, Err(TemplateJobError::TimedOut));
        assert_eq!(abandoned_count.load(Ordering::Acquire), 1);
        // Run one job per thread: the stuck thread has been replaced.
        let results: Vec<_> =
            (0..WORKER_COUNT).map(|index| run(&AbandonedJobCount::default(), move || index)).collect();
        assert!(results.into_iter().eq((0..WORKER_COUNT).map(Ok)));
        release_tx.send(()).unwrap();
        ended_rx.recv().unwrap();
        while abandoned_count.load(Ordering::Acquire) > 0 {
            thread::yield_now();
        }
    }

    #[test]
    fn a_panicking_job_does_not_kill_its_worker() {
        for _ in 0..=WORKER_COUNT {
            let result = run(&AbandonedJobCount::default(), || std::panic::resume_unwind(Box::new("scripted")));
            assert_eq!(result, Err::<(), _>(TemplateJobError::Panicked));
        }
        assert_eq!(run(&AbandonedJobCount::default(), || 1), Ok(1));
    }
}
