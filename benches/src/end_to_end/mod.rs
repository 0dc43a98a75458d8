//! End-to-end benchmarks: each HTTP request creates one notification, which is sent as a signed webhook or an email.
//!
//! Belfry is the shipped binary with default settings. It is compared with what a team would build itself: BullMQ
//! behind fastify, and Celery fed directly by a producer (Celery's fastest setup). Every system gets the same
//! requests, a new Redis server with the same settings, and the same receiver, and signs its webhooks in the same way.
//!
//! The comparison favours BullMQ and Celery, which do less: requests are not authenticated or validated, an idempotency
//! key is dropped after a thousand more jobs (BullMQ) or never recorded (Celery), and nothing is searchable.

mod belfry;
mod bullmq;
mod celery;
mod run;

use anyhow::{Result, ensure};

use crate::child::target_dir;
use crate::plan::BenchPlan;
use crate::report::{Report, ReportRow};
use crate::stores::StoreKind;
use belfry::Setup;
pub(crate) use bullmq::TuningChoice;
use run::{RunResult, Sink};

/// Messages sent per round, after a warm-up of a quarter as many.
const MESSAGE_COUNT: usize = 24_000;
/// Messages per round for Celery: fewer, because it is slower per message.
const CELERY_MESSAGE_COUNT: usize = 8_000;
/// Messages per round with a history store: more, because the measured time includes the one second that the last
/// record waits before it moves to Postgres.
const HISTORY_MESSAGE_COUNT: usize = 100_000;

/// The results of one system's rounds, each with its baseline's result if there is a baseline.
struct Rounds {
    label: String,
    baseline: Option<&'static str>,
    results: Vec<(RunResult, Option<RunResult>)>,
}

impl Rounds {
    fn new(label: impl Into<String>, baseline: Option<&'static str>) -> Self {
        Self { label: label.into(), baseline, results: Vec::new() }
    }

    fn push(&mut self, result: RunResult, baseline_result: Option<RunResult>) {
        eprintln!("  {}: {result}", self.label);
        if let Some((name, result)) = self.baseline.zip(baseline_result) {
            eprintln!("  {name}: {result}");
        }
        self.results.push((result, baseline_result));
    }

    /// Builds a row that compares `metric` with the baseline's.
    fn row(&self, name: &str, unit: &'static str, metric: fn(RunResult) -> f64) -> ReportRow {
        let mut row = ReportRow::informational(&format!("{}: {name}", self.label), unit);
        row.baseline = self.baseline.map(str::to_owned);
        row.rounds =
            self.results.iter().map(|(result, baseline)| (metric(*result), baseline.map_or(1.0, metric))).collect();
        row
    }

    /// Builds a row of `metric` without the baseline.
    fn absolute_row(&self, name: &str, unit: &'static str, metric: fn(RunResult) -> f64) -> ReportRow {
        ReportRow::informational(&format!("{}: {name}", self.label), unit)
            .with_values(self.results.iter().map(|(result, _)| metric(*result)))
    }

    fn rate_row(&self) -> ReportRow {
        self.row("throughput", "messages/s", |result| result.rate)
    }

    fn cpu_row(&self) -> ReportRow {
        self.row("CPU per message", "µs", RunResult::total_micros)
    }

    fn redis_cpu_row(&self) -> ReportRow {
        self.row("Redis CPU per message", "µs", |result| result.redis_micros)
    }

    fn claimed_at_accept_row(&self) -> ReportRow {
        self.absolute_row("claimed at accept", "%", |result| result.claimed_at_accept_percent)
    }
}

fn ensure_baselines_are_installed() -> Result<()> {
    let is_installed =
        ["bench/node/api.js", "bench/celery/tasks.py"].iter().all(|file| target_dir().join(file).exists());
    ensure!(is_installed, "BullMQ and Celery are not installed; run scripts/prepare-bench");
    Ok(())
}

/// Returns the rounds of Belfry against BullMQ, and a description of BullMQ's configuration.
async fn run_against_bullmq(plan: &BenchPlan, sink: &Sink, label: &str) -> Result<(Rounds, String)> {
    ensure_baselines_are_installed()?;
    let count = plan.scaled(MESSAGE_COUNT);
    let tuning = bullmq::choose_tuning(plan, sink, count / 2).await?;
    let mut rounds = Rounds::new(label, Some("BullMQ"));
    for _ in 0..plan.rounds {
        let bullmq_result = bullmq::run(sink, tuning, count).await?;
        rounds.push(belfry::run(plan, sink, Setup::DEFAULT, count).await?, Some(bullmq_result));
    }
    Ok((rounds, format!("--bullmq {tuning}")))
}

pub(crate) async fn compare_with_bullmq(plan: &BenchPlan, report: &mut Report) -> Result<()> {
    let (rounds, tuning_note) = run_against_bullmq(plan, &Sink::for_webhooks()?, "webhooks").await?;
    report.add([
        rounds.rate_row().at_least(3.0, 5.0).with_note(tuning_note),
        rounds.cpu_row().at_most(0.30, 0.20),
        rounds.redis_cpu_row().at_most(0.30, 0.20),
        rounds.claimed_at_accept_row(),
        rounds.row("load generator and receiver CPU", "µs", |result| result.benchmark_micros),
    ]);
    Ok(())
}

pub(crate) async fn compare_email_with_bullmq(plan: &BenchPlan, report: &mut Report) -> Result<()> {
    let (rounds, tuning_note) = run_against_bullmq(plan, &Sink::for_email().await?, "email over SMTP").await?;
    report.add([rounds.rate_row().with_note(tuning_note), rounds.cpu_row(), rounds.redis_cpu_row()]);
    Ok(())
}

pub(crate) async fn compare_with_celery(plan: &BenchPlan, report: &mut Report) -> Result<()> {
    ensure_baselines_are_installed()?;
    let (sink, celery_count) = (Sink::for_webhooks()?, plan.scaled(CELERY_MESSAGE_COUNT));
    let tuning = celery::choose_tuning(plan, &sink, celery_count / 2).await?;
    let mut rounds = Rounds::new("webhooks", Some("Celery"));
    for _ in 0..plan.rounds {
        let celery_result = celery::run(&sink, tuning, celery_count).await?;
        rounds.push(belfry::run(plan, &sink, Setup::DEFAULT, plan.scaled(MESSAGE_COUNT)).await?, Some(celery_result));
    }
    report.add([rounds.rate_row().with_note(tuning.to_string()), rounds.cpu_row(), rounds.redis_cpu_row()]);
    Ok(())
}

/// Compares plain sends with those of the `--baseline` program. Without that option, the result is the machine's noise.
pub(crate) async fn compare_with_baseline(plan: &BenchPlan, report: &mut Report) -> Result<()> {
    let count = plan.scaled(MESSAGE_COUNT);
    let sink = Sink::for_webhooks()?;
    let mut rounds = Rounds::new("webhooks", Some("baseline"));
    for _ in 0..plan.rounds {
        let baseline_result = belfry::run(&plan.for_baseline(), &sink, Setup::DEFAULT, count).await?;
        rounds.push(belfry::run(plan, &sink, Setup::DEFAULT, count).await?, Some(baseline_result));
    }
    report.add([rounds.rate_row(), rounds.cpu_row().at_most(1.05, 1.0)]);
    Ok(())
}

/// Alternates between runs of the default setup and of `setup`.
async fn run_against_default(plan: &BenchPlan, mut rounds: Rounds, setup: Setup, count: usize) -> Result<Rounds> {
    let sink = Sink::for_webhooks()?;
    for _ in 0..plan.rounds {
        let default_result = belfry::run(plan, &sink, Setup::DEFAULT, count).await?;
        rounds.push(belfry::run(plan, &sink, setup, count).await?, Some(default_result));
    }
    Ok(rounds)
}

pub(crate) async fn measure_history(plan: &BenchPlan, report: &mut Report) -> Result<()> {
    let (rounds, setup) = (Rounds::new("history", Some("no history")), Setup { has_history: true, ..Setup::DEFAULT });
    let rounds = run_against_default(plan, rounds, setup, plan.scaled(HISTORY_MESSAGE_COUNT)).await?;
    report.add([
        rounds.rate_row().with_note("until every record has moved"),
        rounds.cpu_row().with_note("node, Redis and Postgres"),
        rounds.redis_cpu_row(),
        rounds.absolute_row("Postgres CPU per message", "µs", |result| result.postgres_micros),
    ]);
    Ok(())
}

pub(crate) async fn measure_sqlite(plan: &BenchPlan, report: &mut Report) -> Result<()> {
    let (rounds, setup) = (Rounds::new("SQLite", Some("Redis")), Setup { store: StoreKind::Sqlite, ..Setup::DEFAULT });
    let rounds = run_against_default(plan, rounds, setup, plan.scaled(MESSAGE_COUNT)).await?;
    report.add([rounds.rate_row(), rounds.cpu_row(), rounds.claimed_at_accept_row()]);
    Ok(())
}

pub(crate) async fn measure_endpoint(plan: &BenchPlan, report: &mut Report) -> Result<()> {
    let rounds = Rounds::new("registered endpoint", Some("plain URL"));
    let setup = Setup { has_endpoint: true, ..Setup::DEFAULT };
    let rounds = run_against_default(plan, rounds, setup, plan.scaled(MESSAGE_COUNT)).await?;
    report.add([rounds.rate_row(), rounds.cpu_row(), rounds.claimed_at_accept_row()]);
    Ok(())
}

pub(crate) async fn measure_nodes(plan: &BenchPlan, report: &mut Report) -> Result<()> {
    let (sink, count) = (Sink::for_webhooks()?, plan.scaled(MESSAGE_COUNT));
    let mut single_node_rounds = Rounds::new("1 node", None);
    let mut multi_node_rounds =
        [2, 3].map(|node_count| (node_count, Rounds::new(format!("{node_count} nodes"), Some("1 node"))));
    for _ in 0..plan.rounds {
        let single_result = belfry::run(plan, &sink, Setup::DEFAULT, count).await?;
        single_node_rounds.push(single_result, None);
        for (node_count, rounds) in &mut multi_node_rounds {
            let setup = Setup { node_count: *node_count, ..Setup::DEFAULT };
            rounds.push(belfry::run(plan, &sink, setup, count).await?, Some(single_result));
        }
    }
    for rounds in std::iter::once(single_node_rounds).chain(multi_node_rounds.map(|(_, rounds)| rounds)) {
        report.add([rounds.rate_row(), rounds.cpu_row(), rounds.redis_cpu_row(), rounds.claimed_at_accept_row()]);
    }
    Ok(())
}
