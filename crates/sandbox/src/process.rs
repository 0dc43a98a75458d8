//! The server's handle to one child: starts it, exchanges frames with it, and explains why it ended.

use std::io;
use std::os::unix::process::ExitStatusExt as _;
use std::process::Stdio;
use std::time::Duration;

use rustix::process::Signal;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::process::{Child, ChildStdin, ChildStdout, Command};
use tokio::time::timeout;

use crate::job::{EncodedJob, JobError, protocol_error};
use crate::{Settings, child, frame};

/// The variables that a child inherits. It needs them to start, and to use the same time zones as the server.
const INHERITED_VARIABLES: [&str; 2] = ["LD_LIBRARY_PATH", "TZDIR"];
/// A child that neither replies nor uses up its CPU time is replaced after this long, in addition to that CPU time.
const STALL_TIMEOUT: Duration = Duration::from_secs(60);

pub enum Reply {
    Item(Vec<u8>),
    Output { json: Vec<u8>, cpu_time: Duration },
    Yield,
}

/// Dropping it kills the child. It must be dropped after any error.
pub struct ChildProcess {
    child: Child,
    input: ChildStdin,
    output: BufReader<ChildStdout>,
    memory_mib: u32,
    /// Whether no earlier job can have left anything in the child's memory.
    pub is_fresh: bool,
}

impl ChildProcess {
    pub async fn start(settings: &Settings) -> Result<Self, JobError> {
        let mut child = Command::new(&settings.program)
            .arg0("belfry")
            .args([child::SUBCOMMAND, &settings.memory_mib.to_string()])
            .env_clear()
            .envs(std::env::vars_os().filter(|(name, _)| INHERITED_VARIABLES.iter().any(|inherited| name == inherited)))
            // By default the allocator maps 1 GiB before the child can set its limit.
            .env("MIMALLOC_ARENA_RESERVE", "32MiB")
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            // A panic message can quote a value.
            .stderr(Stdio::null())
            // Ctrl-C must reach only the server, which still needs its children while it drains.
            .process_group(0)
            .kill_on_drop(true)
            .spawn()
            .map_err(|error| JobError::Unavailable(format!("cannot be started: {error}")))?;
        let (input, output) = child.stdin.take().zip(child.stdout.take()).ok_or_else(protocol_error)?;
        let output = BufReader::with_capacity(64 * 1024, output);
        let mut process = Self { child, input, output, memory_mib: settings.memory_mib, is_fresh: true };
        match timeout(STALL_TIMEOUT, process.read_frame()).await {
            Ok(Ok((frame::READY, _))) => Ok(process),
            _ => Err(JobError::Unavailable("did not start, or cannot set its limits".into())),
        }
    }

    /// Whether earlier jobs have left so little in the child's memory that it cannot be why the next one fails.
    pub fn uses_little_memory(&self) -> bool {
        let status = self.child.id().and_then(|id| std::fs::read_to_string(format!("/proc/{id}/status")).ok());
        let used_kib =
            status.and_then(|status| status.split_once("RssAnon:")?.1.split_whitespace().next()?.parse().ok());
        used_kib.is_some_and(|kib: u32| kib / 1024 < self.memory_mib / 8)
    }

    pub async fn send(&mut self, jobs: &[&EncodedJob]) -> Result<(), JobError> {
        let mut batch = Vec::new();
        jobs.iter().for_each(|job| batch.extend_from_slice(&job.frame));
        batch.extend(frame::header(frame::RUN, 0));
        match timeout(STALL_TIMEOUT, self.input.write_all(&batch)).await {
            Ok(Ok(())) => Ok(()),
            _ => Err(JobError::Unavailable("has stopped".into())),
        }
    }

    /// Waits for the next reply about `job`, which is the first job that has no output yet.
    pub async fn receive(&mut self, job: &EncodedJob) -> Result<Reply, JobError> {
        let reply = async {
            match self.read_reply(job).await {
                Ok(reply) => Ok(reply),
                Err(error) if error.kind() == io::ErrorKind::InvalidData => Err(protocol_error()),
                Err(error) if error.kind() == io::ErrorKind::FileTooLarge => {
                    Err(JobError::MemoryLimit((frame::MAX_OUTPUT_BYTES >> 20) as u32))
                }
                Err(_) => Err(self.exit_reason(job).await),
            }
        };
        let reply = timeout(STALL_TIMEOUT + job.cpu_limit, reply).await;
        reply.unwrap_or_else(|_| Err(JobError::Unavailable("does not respond".into())))
    }

    async fn read_reply(&mut self, job: &EncodedJob) -> io::Result<Reply> {
        loop {
            match self.read_frame().await? {
                (frame::ATTACHMENT, _) => {
                    let bytes = job.attachment.as_ref().map(|attachment| attachment()).unwrap_or_default();
                    self.input.write_all(&frame::header(frame::ATTACHMENT, bytes.len())).await?;
                    self.input.write_all(&bytes).await?;
                }
                (frame::OUTPUT, mut json) => {
                    let cpu_time = frame::decode_duration(*json.last_chunk().ok_or(io::ErrorKind::InvalidData)?);
                    json.truncate(json.len() - frame::DURATION_BYTES);
                    self.is_fresh = false;
                    return Ok(Reply::Output { json, cpu_time });
                }
                (frame::ITEM, json) => return Ok(Reply::Item(json)),
                (frame::YIELD, _) => return Ok(Reply::Yield),
                _ => return Err(io::ErrorKind::InvalidData.into()),
            }
        }
    }

    async fn read_frame(&mut self) -> io::Result<(u8, Vec<u8>)> {
        let mut header = [0; frame::HEADER_BYTES];
        self.output.read_exact(&mut header).await?;
        let (tag, payload_bytes) = frame::parse_header(header);
        if payload_bytes > frame::MAX_OUTPUT_BYTES {
            return Err(io::ErrorKind::FileTooLarge.into());
        }
        let mut payload = vec![0; payload_bytes];
        self.output.read_exact(&mut payload).await?;
        Ok((tag, payload))
    }

    async fn exit_reason(&mut self, job: &EncodedJob) -> JobError {
        match self.child.wait().await {
            Ok(status) if status.code() == Some(frame::CPU_LIMIT_EXIT_CODE) => JobError::CpuLimit(job.cpu_limit),
            Ok(status) if status.code() == Some(frame::PANIC_EXIT_CODE) => JobError::Panicked,
            // Rust aborts when an allocation fails or the stack overflows.
            Ok(status) if status.signal() == Some(Signal::ABORT.as_raw()) => JobError::MemoryLimit(self.memory_mib),
            Ok(status) => JobError::Unavailable(format!("ended with {status}")),
            Err(error) => JobError::Unavailable(format!("ended: {error}")),
        }
    }
}
