//! Counts instructions, allocations and system calls per request, under callgrind. Unlike CPU time, these depend little
//! on what else the machine is doing.
//!
//! Requests arrive in waves of a fixed size, so that batches do not depend on the machine's speed. Start-up and warm-up
//! are not counted, and the instructions and allocations of idle processes are subtracted.

pub(crate) mod callgrind;
mod profile;

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use rustix::process::Signal;
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;

use crate::child::target_dir;
use crate::http_load::read_response;
use crate::installation::Installation;
use crate::metrics::ENDED;
use crate::plan::BenchPlan;
use crate::program::Program;
use crate::redis_server::{Persistence, RedisServer};
use crate::report::{Report, ReportRow};
use crate::sampling::per_item;
use crate::stores::StoreBackend;
use crate::workload::{Sink, Workload};
use callgrind::Callgrind;
use profile::Counts;

const WEBHOOK_WAVE_SIZE: usize = 24;
/// Smaller, so that the slowed node renders a wave before its store calls time out.
const EMAIL_WAVE_SIZE: usize = 6;
const WAVE_COUNT: usize = 16;
const WARM_UP_RETRIES: usize = 5;
/// Lets the node record a wave's outcomes before the next wave.
const WAVE_PAUSE: Duration = Duration::from_millis(50);
/// Covers one period of the node's most costly timer, which reads the queue depths.
const IDLE_SAMPLE_TIME: Duration = Duration::from_secs(5);

#[derive(Default)]
struct Cost {
    node: Counts,
    redis: Counts,
}

impl Cost {
    fn add(&mut self, other: &Self, factor: f64) {
        self.node.add(&other.node, factor);
        self.redis.add(&other.redis, factor);
    }
}

pub(crate) async fn measure(plan: &BenchPlan, report: &mut Report) -> Result<()> {
    for &workload in &plan.workloads {
        let name = workload.name();
        let cost = measure_workload(&plan.program, workload, "program").await.context(name)?;
        let baseline = match &plan.baseline {
            Some(program) => Some(measure_workload(program, workload, "baseline").await.context(name)?),
            None => None,
        };
        let row = |label: &str, value: &dyn Fn(&Cost) -> f64| ReportRow {
            baseline: baseline.as_ref().map(|_| "baseline".to_owned()),
            rounds: vec![(value(&cost), baseline.as_ref().map_or(1.0, value))],
            ..ReportRow::informational(&format!("{name}: {label}"), "per request")
        };
        report.add([
            row("instructions", &|cost| cost.node.instructions() + cost.redis.instructions()),
            row("instructions, Redis", &|cost| cost.redis.instructions()),
            row("instructions, node", &|cost| cost.node.instructions()),
        ]);
        report.add(cost.node.instructions_by_stage.keys().map(|stage| {
            // Subtracting the idle sample can leave a stage that does no work slightly below zero.
            let instructions =
                |cost: &Cost| cost.node.instructions_by_stage.get(stage).map_or(0.0, |count| count.max(0.0));
            row(&format!("instructions, node, {stage}"), &instructions)
        }));
        report.add([
            row("allocations, node", &|cost| cost.node.allocations),
            row("system calls, node", &|cost| cost.node.system_calls),
            row("system calls, Redis", &|cost| cost.redis.system_calls),
        ]);
    }
    Ok(())
}

async fn measure_workload(program: &Program, workload: Workload, side: &str) -> Result<Cost> {
    let binary = program.path.file_name().unwrap_or_default().display();
    let folder = target_dir().join(format!("bench/cost/{side}-{binary}/{}", workload.name()));
    eprintln!("  writing profiles to {}", folder.display());
    let profilers =
        Profilers { node: Callgrind::new(folder.join("node"))?, redis: Callgrind::new(folder.join("redis"))? };
    let mut load = WaveLoad::start(program, workload, &profilers).await?;
    profilers.send("instrumentation on").await?;
    load.warm_up().await?;

    profilers.reset().await?;
    let started = Instant::now();
    for _ in 0..WAVE_COUNT {
        load.send_wave(load.wave_size, 0).await?;
    }
    tokio::time::sleep(10 * WAVE_PAUSE).await;
    let load_time = started.elapsed();
    let mut total = profilers.dump("load").await?;
    ensure!(total.node.allocations > 0.0, "the profile has no calls of mimalloc: the binary needs its symbol table");
    ensure!(total.redis.instructions() > 0.0, "the profile of Redis is empty");

    load.installation.wait_for_counter(ENDED, load.sent_count * workload.deliveries_per_request()).await?;
    profilers.reset().await?;
    tokio::time::sleep(IDLE_SAMPLE_TIME).await;
    let mut idle = profilers.dump("idle").await?;
    // Under load, timers share the system calls of requests, so subtracting theirs would remove too many.
    idle.node.system_calls = 0.0;
    idle.redis.system_calls = 0.0;
    total.add(&idle, -load_time.div_duration_f64(IDLE_SAMPLE_TIME));
    load.installation.stop().await?;
    let mut cost = Cost::default();
    cost.add(&total, per_item(1.0, WAVE_COUNT * load.wave_size));
    Ok(cost)
}

struct Profilers {
    node: Callgrind,
    redis: Callgrind,
}

impl Profilers {
    async fn send(&self, command: &str) -> Result<()> {
        tokio::try_join!(self.node.send(command), self.redis.send(command)).map(drop)
    }

    /// Callgrind's `zero` command would keep the counts of system calls.
    async fn reset(&self) -> Result<()> {
        self.send("dump").await?;
        self.node.rename_dumps("discarded")?;
        self.redis.rename_dumps("discarded").map(drop)
    }

    async fn dump(&self, name: &str) -> Result<Cost> {
        self.send("dump").await?;
        Ok(Cost { node: self.node.collect(name)?, redis: self.redis.collect(name)? })
    }
}

struct WaveLoad {
    workload: Workload,
    installation: Installation,
    sink: Sink,
    connections: Vec<TcpStream>,
    wave_size: usize,
    sent_count: usize,
}

impl WaveLoad {
    async fn start(program: &Program, workload: Workload, profilers: &Profilers) -> Result<Self> {
        let sink = workload.start_sink().await?;
        let is_webhook = matches!(sink, Sink::Webhook(_));
        let wave_size = if is_webhook { WEBHOOK_WAVE_SIZE } else { EMAIL_WAVE_SIZE };
        // A wave must fit in the provider's call slots. Otherwise the slowed node would queue deliveries that it claims
        // at accept at full speed.
        let limit = if is_webhook { "per_endpoint" } else { "connections" };
        let config = format!("{}{limit} = {}\n", workload.config(&sink), 2 * wave_size);
        let mut redis_command = profilers.redis.command("redis-server");
        // Less housekeeping to subtract.
        redis_command.args(["--hz", "1"]);
        let redis = RedisServer::start_with(redis_command, Persistence::EverySecond).await?;
        let store = StoreBackend { folder: tempfile::tempdir_in(target_dir())?, redis: Some(redis) };
        let installation = Installation::start_on(&program.under(&profilers.node), store, &config, &[]).await?;
        workload.set_up(&installation, &sink, (WAVE_COUNT + 3) * wave_size).await?;
        Ok(Self { workload, installation, sink, connections: Vec::new(), wave_size, sent_count: 0 })
    }

    /// Valgrind translates code when it first runs, which can take longer than the node waits for its store.
    async fn warm_up(&mut self) -> Result<()> {
        for size in [1, 1, self.wave_size / 4, self.wave_size, self.wave_size] {
            self.send_wave(size, WARM_UP_RETRIES).await?;
        }
        Ok(())
    }

    async fn send_wave(&mut self, size: usize, max_retries: usize) -> Result<()> {
        while self.connections.len() < size {
            self.connections.push(TcpStream::connect(self.installation.address()).await?);
        }
        let node = &self.installation.nodes[0];
        let requests = self.workload.requests(&self.sink, self.sent_count..self.sent_count + size);
        self.sent_count += size;
        // The node finds the whole wave at once.
        node.signal(Signal::STOP)?;
        for (connection, request) in self.connections.iter_mut().zip(&requests) {
            connection.write_all(request).await?;
        }
        node.signal(Signal::CONT)?;
        for (connection, request) in self.connections.iter_mut().zip(&requests) {
            let mut retries = 0..max_retries;
            while let Err(error) = read_response(connection, &mut Vec::new(), "202").await {
                retries.next().ok_or(error)?;
                connection.write_all(request).await?;
            }
        }
        self.sink.wait_for_count(self.sent_count).await?;
        tokio::time::sleep(WAVE_PAUSE).await;
        Ok(())
    }
}
