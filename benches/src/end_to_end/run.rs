//! Runs one system under test, measuring how soon all messages reach the sink and how much CPU time that takes.

use std::fmt;
use std::ops::Range;
use std::time::Duration;

use anyhow::{Context, Result, ensure};

use crate::child::self_cpu_time;
use crate::http_load::{CONNECTIONS, HttpLoad};
use crate::sampling::{per_item, per_second};
use crate::workload::{Sink, Workload};

/// Wait after the last message, so that the CPU time for recording outcomes is counted too.
const COOLDOWN_DELAY: Duration = Duration::from_millis(500);

/// The throughput of one run, and its CPU time per message in microseconds.
#[derive(Clone, Copy, Debug)]
pub(super) struct RunResult {
    /// Messages per second.
    pub rate: f64,
    /// CPU time of all the system's processes except its databases.
    pub server_micros: f64,
    pub redis_micros: f64,
    pub postgres_micros: f64,
    /// CPU time of the load generator and the webhook receiver, which are not part of the system.
    pub benchmark_micros: f64,
    /// Share of messages that the accepting node sent directly, without queueing them. Zero for other systems.
    pub claimed_at_accept_percent: f64,
}

impl RunResult {
    pub(super) fn total_micros(self) -> f64 {
        self.server_micros + self.redis_micros + self.postgres_micros
    }
}

impl fmt::Display for RunResult {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (rate, total, redis) = (self.rate, self.total_micros(), self.redis_micros);
        write!(formatter, "{rate:.0} messages/s, {total:.0} µs of CPU each, {redis:.0} of that in Redis")
    }
}

/// CPU time used so far by the parts of a system.
pub(super) struct CpuTimes {
    pub server: Duration,
    pub redis: Duration,
    pub postgres: Duration,
}

/// A running system under test.
pub(super) trait System {
    fn addresses(&self) -> Vec<String>;

    fn connections(&self) -> usize {
        CONNECTIONS
    }

    /// Waits for follow-up work, such as moving records to history. `total_messages` counts from startup.
    async fn wait_for_background_work(&self, _total_messages: usize) -> Result<()> {
        Ok(())
    }

    /// Returns how many messages the accepting node sent directly, without queueing them, since startup.
    async fn claimed_at_accept_count(&self) -> Result<usize> {
        Ok(0)
    }

    fn cpu_times(&self) -> Result<CpuTimes>;
}

pub(super) const fn warm_up_count(count: usize) -> usize {
    count / 4
}

/// Warms the system up, then measures the delivery of `count` messages.
pub(super) async fn measure(system: &impl System, workload: Workload, sink: &Sink, count: usize) -> Result<RunResult> {
    let warm_up_count = warm_up_count(count);
    run_once(system, workload, sink, 0..warm_up_count).await.context("warming up")?;
    run_once(system, workload, sink, warm_up_count..warm_up_count + count).await
}

async fn run_once(system: &impl System, workload: Workload, sink: &Sink, numbers: Range<usize>) -> Result<RunResult> {
    let (count, total_messages) = (numbers.len(), numbers.end);
    let requests = workload.requests(sink, numbers).into();
    let connections = system.connections();
    let load = HttpLoad { addresses: system.addresses(), connections, requests, expected_status: "202" };
    let expected_count = sink.received_count() + count;
    let claimed_before = system.claimed_at_accept_count().await?;
    let (cpu_before, benchmark_before) = (system.cpu_times()?, self_cpu_time()?);
    let started = load.run().await?.started;
    sink.wait_for_count(expected_count).await?;
    system.wait_for_background_work(total_messages).await?;
    let rate = per_second(count, started);
    tokio::time::sleep(COOLDOWN_DELAY).await;
    let (benchmark_after, cpu_after) = (self_cpu_time()?, system.cpu_times()?);
    ensure!(sink.received_count() == expected_count, "some messages arrived twice");
    let claimed_count = u32::try_from(system.claimed_at_accept_count().await? - claimed_before)?;
    let micros_per_message =
        |from: Duration, to: Duration| per_item(to.saturating_sub(from).as_secs_f64() * 1e6, count);
    Ok(RunResult {
        rate,
        server_micros: micros_per_message(cpu_before.server, cpu_after.server),
        redis_micros: micros_per_message(cpu_before.redis, cpu_after.redis),
        postgres_micros: micros_per_message(cpu_before.postgres, cpu_after.postgres),
        benchmark_micros: micros_per_message(benchmark_before, benchmark_after),
        claimed_at_accept_percent: per_item(f64::from(claimed_count) * 100.0, count),
    })
}
