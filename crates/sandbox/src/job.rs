//! What a job is, who asks for it, and how it can fail.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use serde::Serialize;
use serde::de::DeserializeOwned;
use thiserror::Error;

use crate::frame;

/// A unit of work without side effects, which may therefore be run again.
pub trait Job: Serialize + DeserializeOwned + Send {
    /// Identifies the job in the child and in metrics.
    const NAME: &'static str;
    type Output: Serialize + DeserializeOwned;

    /// Returns the CPU time that the job may use, given the configured limit.
    fn cpu_limit(configured: Duration) -> Duration;

    fn run(self, io: &mut dyn JobIo) -> Self::Output;
}

/// Produces a large input that is sent to the child only if the job asks for it, such as a template that the child has
/// not cached.
pub type Attachment = Arc<dyn Fn() -> Arc<[u8]> + Send + Sync>;

/// A running job's connection to the server.
pub trait JobIo {
    /// Fetches the job's [`Attachment`]; empty if it has none.
    fn attachment(&mut self) -> Vec<u8>;

    /// Starts counting the job's CPU time from zero, after work that only fills a cache.
    fn restart_cpu_timer(&mut self);

    /// Sends one JSON item of a [`JobStream`](crate::JobStream). Blocks while the server is behind.
    fn emit(&mut self, json: Vec<u8>);
}

/// Who waits for a job.
#[derive(Clone, Copy, Debug)]
pub struct Requester<'a> {
    pub tenant: &'a str,
    pub purpose: Purpose,
    /// Whether the job may use the reserved child, as that of a login code does.
    pub is_urgent: bool,
}

impl<'a> Requester<'a> {
    #[must_use]
    pub const fn new(tenant: &'a str, purpose: Purpose) -> Self {
        Self { tenant, purpose, is_urgent: false }
    }
}

/// Decides a job's limits, and its place among the jobs of its tenant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    /// Saving or previewing a template.
    Authoring,
    /// Validating a request.
    Accept,
    /// Continuing work that has been accepted.
    Background,
    /// Rendering for a provider call. The caller holds a call slot that other tenants need too, so the job does not
    /// queue behind the tenant's other kinds of job, and is refused instead of waiting for long.
    Delivery,
}

impl Purpose {
    pub(crate) const fn queue_timeout(self) -> Duration {
        match self {
            Self::Authoring => Duration::from_secs(15),
            Self::Accept | Self::Background => Duration::from_secs(5),
            Self::Delivery => Duration::from_millis(500),
        }
    }
}

/// Why a job has no output. The text completes a sentence about the job.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
pub enum JobError {
    #[error("takes too many operations: the limit is {0:?} of CPU time")]
    CpuLimit(Duration),
    #[error("needs too much memory: the limit is {0} MiB")]
    MemoryLimit(u32),
    #[error("timed out waiting for a sandbox process")]
    Busy { retry_after: Duration },
    #[error("panicked; this is a bug in Belfry")]
    Panicked,
    #[error("could not run: the sandbox process {0}")]
    Unavailable(String),
}

impl JobError {
    /// Whether the job's own input is the cause. Otherwise a retry may succeed.
    #[must_use]
    pub const fn is_limit(&self) -> bool {
        matches!(self, Self::CpuLimit(_) | Self::MemoryLimit(_))
    }

    pub(crate) const fn reason(&self) -> &'static str {
        match self {
            Self::CpuLimit(_) => "cpu_limit",
            Self::MemoryLimit(_) => "memory_limit",
            Self::Busy { .. } => "busy",
            Self::Panicked => "panicked",
            Self::Unavailable(_) => "unavailable",
        }
    }
}

/// A job that is ready to be sent to a child.
pub(crate) struct EncodedJob {
    pub name: &'static str,
    pub cpu_limit: Duration,
    pub frame: Vec<u8>,
    pub attachment: Option<Attachment>,
}

impl EncodedJob {
    pub fn new<J: Job>(job: J, cpu_limit: Duration, attachment: Option<Attachment>) -> Result<Self, JobError> {
        let payload: [&[u8]; 4] = [&frame::encode_duration(cpu_limit), J::NAME.as_bytes(), b"\n", &encode(&job)?];
        Ok(Self { name: J::NAME, cpu_limit, frame: frame::encode(frame::JOB, &payload), attachment })
    }
}

// The errors of serde are dropped, because they can quote a value.
pub(crate) fn encode(value: &impl Serialize) -> Result<Vec<u8>, JobError> {
    let mut json = Vec::with_capacity(1024);
    serde_json::to_writer(&mut json, value).map(|()| json).map_err(|_| protocol_error())
}

pub(crate) fn decode<T: DeserializeOwned>(json: &[u8]) -> Result<T, JobError> {
    serde_json::from_slice(json).map_err(|_| protocol_error())
}

pub(crate) fn protocol_error() -> JobError {
    JobError::Unavailable("exchanged an invalid message".into())
}

pub(crate) fn run_encoded<J: Job>(json: &[u8], io: &mut dyn JobIo) -> Result<Vec<u8>, JobError> {
    encode(&decode::<J>(json)?.run(io))
}

/// The [`JobIo`] of a job that runs in the server's process.
pub(crate) struct LocalIo {
    attachment: Option<Attachment>,
    pub items: VecDeque<Vec<u8>>,
}

impl LocalIo {
    pub fn new(attachment: Option<Attachment>) -> Self {
        Self { attachment, items: VecDeque::new() }
    }

    /// Runs the job through its serialized form, so that it behaves as it does in a child.
    pub fn run<J: Job>(&mut self, job: &J) -> Result<J::Output, JobError> {
        decode(&run_encoded::<J>(&encode(job)?, self)?)
    }
}

impl JobIo for LocalIo {
    fn attachment(&mut self) -> Vec<u8> {
        self.attachment.as_ref().map(|attachment| attachment().to_vec()).unwrap_or_default()
    }

    fn restart_cpu_timer(&mut self) {}

    fn emit(&mut self, json: Vec<u8>) {
        self.items.push_back(json);
    }
}
