//! BullMQ with fastify as its front end and undici or nodemailer as its sender, with the front end and the workers in
//! separate processes.

use std::num::NonZeroUsize;
use std::str::FromStr;
use std::time::Duration;
use std::{fmt, fs};

use anyhow::{Context, Result};
use tokio::process::Command;

use super::run::{CpuTimes, RunResult, System, measure};
use crate::child::{ChildServer, target_dir};
use crate::plan::BenchPlan;
use crate::redis_server::{Persistence, RedisServer};
use crate::webhook_sink::SIGNING_KEY;
use crate::workload::{Sink, Workload};

/// Connections to the mail server, summed over all workers.
const SMTP_CONNECTIONS: usize = 32;

/// The number of workers and of concurrent jobs per worker, written as `1x200`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Tuning {
    pub workers: usize,
    pub concurrency: usize,
}

/// The configurations to try. A quick run uses the first, unless an earlier run saved a fastest configuration.
const TUNINGS: [Tuning; 5] = [
    Tuning { workers: 1, concurrency: 200 },
    Tuning { workers: 1, concurrency: 100 },
    Tuning { workers: 1, concurrency: 50 },
    Tuning { workers: 1, concurrency: 400 },
    Tuning { workers: 2, concurrency: 100 },
];

impl fmt::Display for Tuning {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}x{}", self.workers, self.concurrency)
    }
}

impl FromStr for Tuning {
    type Err = anyhow::Error;

    fn from_str(text: &str) -> Result<Self> {
        let parse_count = |part: &str| part.parse().ok().map(NonZeroUsize::get);
        text.split_once('x')
            .and_then(|(workers, concurrency)| {
                Some(Self { workers: parse_count(workers)?, concurrency: parse_count(concurrency)? })
            })
            .with_context(|| format!("expected WORKERSxCONCURRENCY, such as 1x200, found {text}"))
    }
}

/// How BullMQ's configuration is chosen.
#[derive(Clone, Copy, Debug)]
pub(crate) enum TuningChoice {
    /// The fastest configuration that an earlier run saved. If there is none, the same as [`Self::Tune`].
    Saved,
    /// Tries each configuration, and saves the fastest.
    Tune,
    /// The configuration named on the command line.
    Explicit(Tuning),
}

impl FromStr for TuningChoice {
    type Err = anyhow::Error;

    fn from_str(text: &str) -> Result<Self> {
        if text == "tune" { Ok(Self::Tune) } else { text.parse().map(Self::Explicit) }
    }
}

/// Chooses the configuration. Each trial run sends `count` messages.
pub(super) async fn choose_tuning(plan: &BenchPlan, workload: Workload, count: usize) -> Result<Tuning> {
    choose_tuning_by(plan, workload.name(), async |tuning| Ok(run(workload, tuning, count).await?.rate)).await
}

/// Chooses the configuration for the workload `name`, by the rates that `trial` returns.
pub(crate) async fn choose_tuning_by(
    plan: &BenchPlan,
    name: &str,
    trial: impl AsyncFn(Tuning) -> Result<f64>,
) -> Result<Tuning> {
    let path = target_dir().join(format!("bench/bullmq-{name}.txt"));
    let saved_tuning = fs::read_to_string(&path).ok().and_then(|text| text.trim().parse::<Tuning>().ok());
    match (plan.bullmq, saved_tuning) {
        (TuningChoice::Explicit(tuning), _) | (TuningChoice::Saved, Some(tuning)) => Ok(tuning),
        (TuningChoice::Saved, None) if plan.is_quick => Ok(TUNINGS[0]),
        (TuningChoice::Saved | TuningChoice::Tune, _) => {
            let fastest = find_fastest(trial).await?;
            // A quick run's result is not saved, because its trials are too short to be reliable.
            if !plan.is_quick {
                fs::write(path, fastest.to_string())?;
            }
            Ok(fastest)
        }
    }
}

async fn find_fastest(trial: impl AsyncFn(Tuning) -> Result<f64>) -> Result<Tuning> {
    let mut fastest = TUNINGS[0];
    let mut highest_rate = 0.0;
    for tuning in TUNINGS {
        let rate = trial(tuning).await?;
        eprintln!("  tried BullMQ, {tuning}: {rate:.0} messages/s");
        if rate > highest_rate {
            fastest = tuning;
            highest_rate = rate;
        }
    }
    Ok(fastest)
}

pub(crate) struct BullMq {
    /// The front end, followed by the workers.
    pub servers: Vec<ChildServer>,
    pub redis: RedisServer,
}

impl BullMq {
    pub(crate) async fn start(sink: &Sink, tuning: Tuning) -> Result<Self> {
        let redis = RedisServer::start(Persistence::EverySecond).await?;
        let port = redis.port().to_string();
        let mut servers = vec![ChildServer::start("bullmq-api", node_command("api.js").arg(&port)).await?];
        for _ in 0..tuning.workers {
            let mut worker = node_command("worker.js");
            worker.arg(&port).arg(tuning.concurrency.to_string());
            let smtp_connections = SMTP_CONNECTIONS.div_ceil(tuning.workers).to_string();
            match sink {
                Sink::Webhook(_) => worker.args(["http", sink.address()]).env("SIGNING_KEY", SIGNING_KEY),
                Sink::Smtp(_) => worker.args(["smtp", sink.address(), &smtp_connections]),
            };
            servers.push(ChildServer::start("bullmq-worker", &mut worker).await?);
        }
        Ok(Self { servers, redis })
    }

    pub(crate) async fn stop(self) -> Result<()> {
        for server in self.servers {
            server.stop().await?;
        }
        self.redis.stop().await
    }
}

pub(super) async fn run(workload: Workload, tuning: Tuning, count: usize) -> Result<RunResult> {
    let sink = workload.start_sink().await?;
    let bullmq = BullMq::start(&sink, tuning).await?;
    let result = measure(&bullmq, workload, &sink, count).await?;
    bullmq.stop().await?;
    Ok(result)
}

pub(crate) fn node_command(script: &str) -> Command {
    let mut command = Command::new("node");
    command.current_dir(target_dir().join("bench/node")).env("NODE_ENV", "production").arg(script);
    command
}

impl System for BullMq {
    fn addresses(&self) -> Vec<String> {
        vec![self.servers[0].address.clone()]
    }

    fn cpu_times(&self) -> Result<CpuTimes> {
        let server = self.servers.iter().map(ChildServer::cpu_time).sum::<Result<_>>()?;
        Ok(CpuTimes { server, redis: self.redis.cpu_time()?, postgres: Duration::ZERO })
    }
}
