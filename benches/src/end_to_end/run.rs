//! Runs one system under test, measuring how soon all messages reach the sink and how much CPU time that takes.

use std::fmt;
use std::ops::Range;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use serde_json::Value;

use crate::child::self_cpu_time;
use crate::http_load::{CONNECTIONS, HttpLoad, build_post_request};
use crate::requests::{email_request, webhook_request};
use crate::sampling::{per_item, per_second};
use crate::smtp_sink::SmtpSink;
use crate::webhook_sink::{INSTANT_PATH, WebhookSink};

/// Wait after the last message, so that the CPU time for recording outcomes is counted too.
const COOLDOWN_DELAY: Duration = Duration::from_millis(500);

/// Where the messages go, which also decides what kind of message is sent.
pub(super) enum Sink {
    Webhook(WebhookSink),
    Smtp(Box<SmtpSink>),
}

impl Sink {
    pub(super) fn for_webhooks() -> Result<Self> {
        WebhookSink::start().map(Self::Webhook)
    }

    pub(super) async fn for_email() -> Result<Self> {
        Ok(Self::Smtp(Box::new(SmtpSink::start().await?)))
    }

    pub(super) fn address(&self) -> &str {
        match self {
            Self::Webhook(sink) => &sink.address,
            Self::Smtp(sink) => sink.address(),
        }
    }

    /// Builds the request for a message to this sink.
    pub(super) fn notification(&self, number: usize) -> Value {
        match self {
            Self::Webhook(sink) => webhook_request("receipt", &sink.url(INSTANT_PATH), number),
            Self::Smtp(_) => email_request(number),
        }
    }

    fn received_count(&self) -> usize {
        match self {
            Self::Webhook(sink) => sink.received_count(),
            Self::Smtp(sink) => sink.received_count(),
        }
    }

    async fn wait_for_count(&self, count: usize) -> Result<()> {
        match self {
            Self::Webhook(sink) => sink.wait_for_count(count).await,
            Self::Smtp(sink) => sink.wait_for_count(count).await,
        }
    }
}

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
    /// The messages to submit, which are built before timing starts.
    type Messages;

    fn prepare(&self, sink: &Sink, numbers: Range<usize>) -> Self::Messages;

    /// Submits the messages and waits until all are accepted. Returns the time at which the first was submitted.
    async fn submit(&mut self, messages: &Self::Messages) -> Result<Instant>;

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

/// Warms the system up, then measures the delivery of `count` messages.
pub(super) async fn measure(system: &mut impl System, sink: &Sink, count: usize) -> Result<RunResult> {
    let warm_up_count = count / 4;
    run_once(system, sink, 0..warm_up_count).await.context("warming up")?;
    run_once(system, sink, warm_up_count..warm_up_count + count).await
}

async fn run_once(system: &mut impl System, sink: &Sink, numbers: Range<usize>) -> Result<RunResult> {
    let (count, total_messages) = (numbers.len(), numbers.end);
    let (messages, expected_count) = (system.prepare(sink, numbers), sink.received_count() + count);
    let claimed_before = system.claimed_at_accept_count().await?;
    let (cpu_before, benchmark_before) = (system.cpu_times()?, self_cpu_time()?);
    let started = system.submit(&messages).await?;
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

/// Builds one HTTP request per notification. Belfry and BullMQ get the same bytes.
pub(super) fn http_load(
    addresses: Vec<String>,
    numbers: Range<usize>,
    build_notification: impl Fn(usize) -> Value,
) -> HttpLoad {
    let build_request = |number: usize| {
        build_post_request("/v1/notifications", &format!("order-{number}"), &build_notification(number).to_string())
    };
    let requests = numbers.map(build_request).collect();
    HttpLoad { addresses, connections: CONNECTIONS, requests, expected_status: "202" }
}

/// Tries each configuration once, and returns the fastest.
pub(super) async fn find_fastest<T: Copy + fmt::Display>(
    system_name: &str,
    tunings: &[T],
    try_tuning: impl AsyncFn(T) -> Result<RunResult>,
) -> Result<T> {
    let mut fastest = (tunings[0], 0.0);
    for &tuning in tunings {
        let result = try_tuning(tuning).await?;
        eprintln!("  tried {system_name}, {tuning}: {result}");
        if result.rate > fastest.1 {
            fastest = (tuning, result.rate);
        }
    }
    Ok(fastest.0)
}
