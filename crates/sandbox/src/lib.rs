//! Runs work whose cost a tenant controls in child processes, which are killed when they exceed their CPU time or
//! memory. The design is in `docs/decisions/templates.md#untrusted-jobs-run-in-child-processes`.
//!
//! A [`Job`] is a pure function with serializable input and output. [`Sandbox`] is the server's side, and
//! [`child::run`] is the child's `main`.

pub mod child;
mod frame;
mod job;
mod pool;
mod process;
mod queue;
mod stream;

use std::collections::HashMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use belfry_core::observe::TelemetrySink;
use belfry_core::ports::clock::Clock;
use belfry_core::store_deadline;
use belfry_core::worker::Supervisor;

pub use job::{Attachment, Job, JobError, JobIo, Purpose, Requester};
use job::{EncodedJob, LocalIo, decode};
use pool::Pool;
pub use stream::JobStream;

/// The interval at which [`Sandbox::wait_until_occupied_for`] samples a tenant's jobs.
const SAMPLE_INTERVAL: Duration = Duration::from_millis(25);

#[derive(Clone, Debug)]
pub struct Settings {
    /// A program that calls [`child::run`] when started with [`child::SUBCOMMAND`] and the memory limit.
    pub program: PathBuf,
    /// Number of children, apart from the one that is reserved for urgent jobs. At least two.
    pub processes: usize,
    /// The CPU time that [`Job::cpu_limit`] scales.
    pub cpu_limit: Duration,
    /// The memory limit of each child.
    pub memory_mib: u32,
}

/// A handle to a node's child processes.
#[derive(Clone)]
pub struct Sandbox(Option<Arc<Pool>>);

impl Sandbox {
    /// Creates the pool. A child starts when the first job needs it.
    #[must_use]
    pub fn start(
        settings: Settings,
        supervisor: &Supervisor,
        clock: Arc<dyn Clock>,
        telemetry: Arc<dyn TelemetrySink>,
    ) -> Self {
        Self(Some(Pool::start(settings, supervisor, clock, telemetry)))
    }

    /// Runs jobs on the calling thread, without limits. For simulations, and commands that read only the operator's
    /// own input.
    #[must_use]
    pub const fn in_process() -> Self {
        Self(None)
    }

    /// Runs a job when it is the tenant's turn.
    ///
    /// # Errors
    /// [`JobError`].
    pub async fn run<J: Job>(
        &self,
        requester: Requester<'_>,
        job: J,
        attachment: Option<Attachment>,
    ) -> Result<J::Output, JobError> {
        let Some(pool) = &self.0 else { return LocalIo::new(attachment).run(&job) };
        let mut cpu_limit = J::cpu_limit(pool.settings.cpu_limit);
        if matches!(requester.purpose, Purpose::Background | Purpose::Delivery) {
            // Work that barely passed when it was accepted must also pass on a slower or busier node.
            cpu_limit *= 2;
        }
        let job = EncodedJob::new(job, cpu_limit, attachment)?;
        let json = store_deadline::excluding(pool.run(requester, job)).await?;
        decode(&json)
    }

    /// Runs a long job in a child of its own, which ends when the stream is dropped. The caller limits how many such
    /// jobs run at once.
    ///
    /// # Errors
    /// [`JobError`].
    pub async fn stream<J: Job>(&self, tenant: &str, job: J, attachment: Attachment) -> Result<JobStream, JobError> {
        JobStream::start(self.0.clone(), tenant, job, attachment).await
    }

    /// Estimates how many of the tenant's jobs fit in `cpu_time`, from its recent ones. At least one.
    #[must_use]
    pub fn jobs_within(&self, tenant: &str, cpu_time: Duration) -> u16 {
        let cost = self.0.as_ref().map_or(Duration::ZERO, |pool| pool.recent_cost(tenant));
        let count = cpu_time.as_nanos().checked_div(cost.as_nanos());
        count.and_then(|count| u16::try_from(count).ok()).unwrap_or(u16::MAX).max(1)
    }

    /// Returns a filter for one round of a worker that all tenants share. Given each item's tenant, it admits as many
    /// of that tenant's items as fit in `cpu_time`, assuming one job per item.
    pub fn round_budget(&self, cpu_time: Duration) -> impl FnMut(&str) -> bool + Send {
        let mut item_counts: HashMap<String, usize> = HashMap::new();
        move |tenant| {
            let count = item_counts.entry(tenant.to_owned()).or_default();
            *count += 1;
            *count <= self.jobs_within(tenant, cpu_time).into()
        }
    }

    /// Returns once the tenant has had jobs queued or running for about `duration` in total.
    pub async fn wait_until_occupied_for(&self, tenant: &str, mut duration: Duration) {
        let Some(pool) = &self.0 else { return std::future::pending().await };
        while !duration.is_zero() {
            tokio::time::sleep(SAMPLE_INTERVAL).await;
            if pool.has_jobs(tenant) {
                duration = duration.saturating_sub(SAMPLE_INTERVAL);
            }
        }
    }
}

/// Starts and ends one child, to find out whether the host allows that.
///
/// # Errors
/// Why the child did not start.
pub async fn check(settings: &Settings) -> Result<(), JobError> {
    process::ChildProcess::start(settings).await.map(drop)
}
