//! Celery with Redis as its broker and late acknowledgement. Each task makes one signed POST.

use std::fmt;
use std::ops::Range;
use std::process::Stdio;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader, Lines};
use tokio::process::{ChildStdin, ChildStdout, Command};

use super::run::{CpuTimes, RunResult, Sink, System, find_fastest, measure};
use crate::child::{ChildServer, target_dir};
use crate::plan::BenchPlan;
use crate::redis_server::{Persistence, RedisServer};
use crate::webhook_sink::SIGNING_KEY;

/// The Celery worker's configuration.
#[derive(Clone, Copy, Debug)]
pub(super) struct Tuning {
    pool: &'static str,
    concurrency: usize,
    /// Tasks prefetched per concurrency slot.
    prefetch: usize,
}

/// The configurations to try. A quick run uses the first.
const TUNINGS: [Tuning; 5] = [
    Tuning { pool: "prefork", concurrency: 2, prefetch: 32 },
    Tuning { pool: "prefork", concurrency: 2, prefetch: 1 },
    Tuning { pool: "prefork", concurrency: 4, prefetch: 32 },
    Tuning { pool: "threads", concurrency: 16, prefetch: 4 },
    Tuning { pool: "gevent", concurrency: 100, prefetch: 1 },
];

impl fmt::Display for Tuning {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} pool of {}, prefetching {} per slot", self.pool, self.concurrency, self.prefetch)
    }
}

/// Chooses the configuration. Each trial run sends `count` messages.
pub(super) async fn choose_tuning(plan: &BenchPlan, sink: &Sink, count: usize) -> Result<Tuning> {
    if plan.is_quick {
        return Ok(TUNINGS[0]);
    }
    find_fastest("Celery", &TUNINGS, async |tuning| run(sink, tuning, count).await).await
}

struct Celery {
    worker: ChildServer,
    producer: ChildServer,
    redis: RedisServer,
    producer_stdin: ChildStdin,
    producer_stdout: Lines<BufReader<ChildStdout>>,
}

pub(super) async fn run(sink: &Sink, tuning: Tuning, count: usize) -> Result<RunResult> {
    let redis = RedisServer::start(Persistence::EverySecond).await?;
    let mut worker = python_command(&redis, sink, tuning);
    worker.args(["-m", "celery", "-A", "tasks", "worker", "--loglevel", "CRITICAL"]);
    worker.args(["--pool", tuning.pool, "--concurrency", &tuning.concurrency.to_string()]);
    worker.args(["--without-gossip", "--without-mingle", "--without-heartbeat"]);
    let worker = ChildServer::spawn("celery-worker", worker.stdin(Stdio::null()).stdout(Stdio::null()))?;
    let mut producer = python_command(&redis, sink, tuning);
    producer.arg("produce.py").stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut producer = ChildServer::spawn("celery-producer", &mut producer)?;
    let (producer_stdin, producer_stdout) =
        producer.take_pipes().context("the producer's stdin and stdout are not piped")?;
    let mut celery =
        Celery { worker, producer, redis, producer_stdin, producer_stdout: BufReader::new(producer_stdout).lines() };
    celery.expect_reply("ready").await?;
    let result = measure(&mut celery, sink, count).await?;
    celery.producer.stop().await?;
    celery.worker.stop().await?;
    celery.redis.stop().await?;
    Ok(result)
}

fn python_command(redis: &RedisServer, sink: &Sink, tuning: Tuning) -> Command {
    let bench_dir = target_dir().join("bench");
    let mut command = Command::new(bench_dir.join("venv/bin/python"));
    command.current_dir(bench_dir.join("celery")).env("BROKER", format!("{}/0", redis.url()));
    command.env("SINK", sink.address()).env("SIGNING_KEY", SIGNING_KEY).env("PREFETCH", tuning.prefetch.to_string());
    command.env("POOL", tuning.concurrency.to_string()).env("C_FORCE_ROOT", "1").env("PYTHONDONTWRITEBYTECODE", "1");
    command
}

impl Celery {
    async fn expect_reply(&mut self, expected: &str) -> Result<()> {
        let line = self
            .producer_stdout
            .next_line()
            .await?
            .context("the producer exited; see target/bench/celery-producer.log")?;
        ensure!(line == expected, "unexpected reply from the producer: {line}");
        Ok(())
    }
}

impl System for Celery {
    /// A command for the producer process: the first message's number and the message count.
    type Messages = String;

    fn prepare(&self, _sink: &Sink, numbers: Range<usize>) -> String {
        format!("{} {}\n", numbers.start, numbers.len())
    }

    async fn submit(&mut self, line: &Self::Messages) -> Result<Instant> {
        let started = Instant::now();
        self.producer_stdin.write_all(line.as_bytes()).await?;
        self.expect_reply("queued").await?;
        Ok(started)
    }

    fn cpu_times(&self) -> Result<CpuTimes> {
        let server = self.worker.cpu_time()? + self.producer.cpu_time()?;
        Ok(CpuTimes { server, redis: self.redis.cpu_time()?, postgres: Duration::ZERO })
    }
}
