//! The items of a long job that has a child to itself.

use std::collections::VecDeque;
use std::sync::Arc;

use serde::de::DeserializeOwned;

use crate::job::{Attachment, EncodedJob, Job, JobError, LocalIo, decode};
use crate::pool::Pool;
use crate::process::{ChildProcess, Reply};

/// The items that a job passes to [`JobIo::emit`](crate::JobIo::emit). Dropping the stream ends the job.
pub struct JobStream {
    /// `None` once the job has ended.
    running: Option<RunningJob>,
    /// The items of a job that ran in the server's process.
    buffered_items: VecDeque<Vec<u8>>,
}

struct RunningJob {
    pool: Arc<Pool>,
    tenant: String,
    job: EncodedJob,
    child: ChildProcess,
}

impl JobStream {
    pub(crate) async fn start<J: Job>(
        pool: Option<Arc<Pool>>,
        tenant: &str,
        job: J,
        attachment: Attachment,
    ) -> Result<Self, JobError> {
        let Some(pool) = pool else {
            let mut io = LocalIo::new(Some(attachment));
            io.run(&job)?;
            return Ok(Self { running: None, buffered_items: io.items });
        };
        let job = EncodedJob::new(job, J::cpu_limit(pool.settings.cpu_limit), Some(attachment))?;
        let report = |error: &JobError| pool.report(tenant, J::NAME, error);
        let mut child = ChildProcess::start(&pool.settings).await.inspect_err(report)?;
        child.send(&[&job]).await.inspect_err(report)?;
        let running = RunningJob { pool, tenant: tenant.to_owned(), job, child };
        Ok(Self { running: Some(running), buffered_items: VecDeque::new() })
    }

    /// Returns the next item, or `None` once the job has finished.
    ///
    /// # Errors
    /// [`JobError`]. The stream must then be dropped, as it must if this call is cancelled.
    pub async fn next<T: DeserializeOwned>(&mut self) -> Result<Option<T>, JobError> {
        if let Some(RunningJob { pool, tenant, job, child }) = &mut self.running {
            match child.receive(job).await.inspect_err(|error| pool.report(tenant, job.name, error))? {
                Reply::Item(json) => return decode(&json).map(Some),
                Reply::Output { .. } | Reply::Yield => self.running = None,
            }
        }
        self.buffered_items.pop_front().map(|json| decode(&json)).transpose()
    }
}
