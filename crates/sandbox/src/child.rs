//! The child process. One thread runs jobs, and the main thread ends the process when a job exceeds its CPU time or
//! the server is gone. The kernel enforces the memory limit: an allocation fails, and Rust aborts.

use std::fs::File;
use std::io::{self, BufReader, Read as _, Write as _};
use std::os::fd::AsFd as _;
use std::time::Duration;
use std::{process, thread};

use parking_lot::{Mutex, MutexGuard};
use rustix::process::{Resource, Rlimit, getppid, getrlimit, setrlimit};
use rustix::time::{ClockId, clock_gettime};

use crate::frame;
use crate::job::{Job, JobError, JobIo, run_encoded};

/// The child's first argument. The second is its memory limit in MiB.
pub const SUBCOMMAND: &str = "sandbox";
/// Enough for the deepest nesting that templates allow. Only the used part takes memory.
const STACK_BYTES: usize = 64 * 1024 * 1024;
/// A batch ends after the job during which it has used this much CPU time, so that another tenant gets its turn.
const TIME_SLICE: Duration = Duration::from_millis(10);
const WATCHDOG_INTERVAL: Duration = Duration::from_millis(20);

/// The CPU time that the current job has left.
static REMAINING_CPU_TIME: Mutex<Option<Duration>> = Mutex::new(None);

type RunJob = fn(&[u8], &mut dyn JobIo) -> Result<Vec<u8>, JobError>;

/// A kind of job that a child can run.
#[derive(Clone, Copy)]
pub struct Handler {
    name: &'static str,
    run: RunJob,
}

impl Handler {
    #[must_use]
    pub const fn of<J: Job>() -> Self {
        Self { name: J::NAME, run: run_encoded::<J> }
    }
}

/// Limits this process, and runs jobs until the server closes the pipe or ends.
///
/// # Errors
/// If the limits cannot be set, or the server's messages are invalid.
pub fn run(handlers: Vec<Handler>, memory_mib: u32) -> io::Result<()> {
    let parent = getppid();
    restrict_process(memory_mib)?;
    let mut connection = Connection::open()?;
    let worker = thread::Builder::new().stack_size(STACK_BYTES).spawn(move || connection.serve(&handlers))?;
    let mut last_cpu_time = cpu_time();
    while !worker.is_finished() {
        thread::park_timeout(WATCHDOG_INTERVAL);
        if getppid() != parent {
            return Ok(());
        }
        // A paused virtual machine can make the CPU clock jump, which must not count against the job.
        let now = cpu_time();
        let used = now.saturating_sub(last_cpu_time).min(2 * WATCHDOG_INTERVAL);
        last_cpu_time = now;
        if let Some(remaining) = &mut *remaining_cpu_time() {
            // End the job one interval late, because its first interval includes the time of earlier jobs.
            if remaining.is_zero() {
                process::exit(frame::CPU_LIMIT_EXIT_CODE);
            }
            *remaining = remaining.saturating_sub(used);
        }
    }
    match worker.join() {
        Ok(Err(error)) if error.kind() == io::ErrorKind::UnexpectedEof => Ok(()),
        Ok(result) => result,
        Err(_) => process::exit(frame::PANIC_EXIT_CODE),
    }
}

fn restrict_process(memory_mib: u32) -> io::Result<()> {
    lower_limit(Resource::Core, 0)?;
    if cfg!(target_os = "linux") {
        lower_limit(Resource::Data, (u64::from(memory_mib) << 20) + STACK_BYTES as u64)?;
        // Optional: name the process, and make it the first to be killed when the machine runs out of memory.
        drop(std::fs::write("/proc/self/comm", "belfry-sandbox"));
        drop(std::fs::write("/proc/self/oom_score_adj", "1000"));
    }
    // A core dump that is piped to a program ignores the size limit, and would contain messages.
    #[cfg(target_os = "linux")]
    rustix::process::set_dumpable_behavior(rustix::process::DumpableBehavior::NotDumpable)?;
    Ok(())
}

fn lower_limit(resource: Resource, limit: u64) -> io::Result<()> {
    let limit = Some(getrlimit(resource).maximum.map_or(limit, |maximum| maximum.min(limit)));
    Ok(setrlimit(resource, Rlimit { current: limit, maximum: limit })?)
}

fn cpu_time() -> Duration {
    clock_gettime(ClockId::ProcessCPUTime).try_into().unwrap_or_default()
}

fn remaining_cpu_time() -> MutexGuard<'static, Option<Duration>> {
    REMAINING_CPU_TIME.lock()
}

struct Connection {
    input: BufReader<io::Stdin>,
    /// Not `Stdout`, which splits its writes at newlines.
    output: File,
    /// The current job's limit.
    cpu_limit: Duration,
}

impl Connection {
    fn open() -> io::Result<Self> {
        let output = io::stdout().as_fd().try_clone_to_owned()?.into();
        Ok(Self { input: BufReader::with_capacity(64 * 1024, io::stdin()), output, cpu_limit: Duration::ZERO })
    }

    fn serve(&mut self, handlers: &[Handler]) -> io::Result<()> {
        self.write(frame::READY, &[])?;
        loop {
            let mut jobs = Vec::new();
            while let (frame::JOB, job) = self.read()? {
                jobs.push(job);
            }
            let batch_started_at = cpu_time();
            let mut job_started_at = batch_started_at;
            for job in jobs {
                if job_started_at >= batch_started_at + TIME_SLICE {
                    self.write(frame::YIELD, &[])?;
                    break;
                }
                let output = self.run_job(handlers, &job).ok_or(io::ErrorKind::InvalidData)?;
                let now = cpu_time();
                self.write(frame::OUTPUT, &[&output, &frame::encode_duration(now.saturating_sub(job_started_at))])?;
                job_started_at = now;
            }
        }
    }

    fn run_job(&mut self, handlers: &[Handler], job: &[u8]) -> Option<Vec<u8>> {
        let (cpu_limit, job) = job.split_first_chunk()?;
        let (name, json) = job.split_at(job.iter().position(|byte| *byte == b'\n')?);
        let handler = handlers.iter().find(|handler| handler.name.as_bytes() == name)?;
        self.cpu_limit = frame::decode_duration(*cpu_limit);
        self.restart_cpu_timer();
        let output = (handler.run)(json, self).ok();
        *remaining_cpu_time() = None;
        output
    }

    fn read(&mut self) -> io::Result<(u8, Vec<u8>)> {
        let mut header = [0; frame::HEADER_BYTES];
        self.input.read_exact(&mut header)?;
        let (tag, payload_bytes) = frame::parse_header(header);
        let mut payload = vec![0; payload_bytes];
        self.input.read_exact(&mut payload)?;
        Ok((tag, payload))
    }

    fn write(&mut self, tag: u8, payload: &[&[u8]]) -> io::Result<()> {
        self.output.write_all(&frame::encode(tag, payload))
    }
}

// The pipes fail only if the server has abandoned the job, so nobody is left to tell.
impl JobIo for Connection {
    fn attachment(&mut self) -> Vec<u8> {
        self.write(frame::ATTACHMENT, &[]).and_then(|()| self.read()).unwrap_or_else(|_| process::exit(0)).1
    }

    fn restart_cpu_timer(&mut self) {
        *remaining_cpu_time() = Some(self.cpu_limit);
    }

    fn emit(&mut self, json: Vec<u8>) {
        self.write(frame::ITEM, &[&json]).unwrap_or_else(|_| process::exit(0));
    }
}
