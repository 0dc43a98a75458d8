//! End-to-end benchmarks: each HTTP request creates one notification, which is sent as a signed webhook or an email.
//!
//! Belfry is the shipped binary with default settings. It is compared with what a team would build itself: BullMQ
//! behind fastify. Both get the same requests, a new Redis server with the same settings, and the same receiver. They
//! sign webhooks in the same way, and render the same template files.
//!
//! The comparison favours BullMQ, which does less: requests are not authenticated or validated, an idempotency key is
//! dropped after a thousand more jobs, and nothing is searchable.

mod belfry;
pub(crate) mod bullmq;
mod instructions;
mod run;

use anyhow::{Result, ensure};

use crate::child::target_dir;
use crate::plan::BenchPlan;
use crate::report::{Report, ReportRow};
use crate::stores::StoreKind;
use crate::workload::Workload;
use belfry::Setup;
pub(crate) use bullmq::TuningChoice;
pub(crate) use instructions::compare_instructions;
use run::RunResult;

/// Messages sent per round, after a warm-up of a quarter as many.
const MESSAGE_COUNT: usize = 24_000;
/// Messages per round for emails and triggers, which take longer.
const EMAIL_COUNT: usize = 6_000;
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

pub(crate) fn ensure_bullmq_is_installed() -> Result<()> {
    ensure!(
        target_dir().join("bench/node/api.js").exists(),
        "BullMQ is not installed; run scripts/support/prepare-bench"
    );
    Ok(())
}

pub(crate) async fn compare_with_bullmq(plan: &BenchPlan, report: &mut Report) -> Result<()> {
    ensure_bullmq_is_installed()?;
    let count = plan.scaled(MESSAGE_COUNT);
    let tuning = bullmq::choose_tuning(plan, Workload::Webhook, count / 2).await?;
    let mut rounds = Rounds::new("webhooks", Some("BullMQ"));
    for _ in 0..plan.rounds {
        let bullmq_result = bullmq::run(Workload::Webhook, tuning, count).await?;
        rounds.push(belfry::run(plan, Setup::DEFAULT, count).await?, Some(bullmq_result));
    }
    report.add([
        rounds.rate_row().with_note(format!("--bullmq {tuning}")),
        rounds.cpu_row().at_most(0.41, 0.20),
        rounds.redis_cpu_row(),
        rounds.claimed_at_accept_row(),
        rounds.row("load generator and receiver CPU", "µs", |result| result.benchmark_micros),
    ]);
    Ok(())
}

pub(crate) async fn compare_email_with_bullmq(plan: &BenchPlan, report: &mut Report) -> Result<()> {
    ensure_bullmq_is_installed()?;
    let count = plan.scaled(EMAIL_COUNT);
    let tuning = bullmq::choose_tuning(plan, Workload::HtmlEmail, count / 4).await?;
    let mut bullmq_rounds = Rounds::new("HTML email over SMTP", Some("BullMQ"));
    let mut text_rounds = Rounds::new("HTML email over SMTP", Some("text email"));
    for _ in 0..plan.rounds {
        let bullmq_result = bullmq::run(Workload::HtmlEmail, tuning, count).await?;
        let result = belfry::run(plan, Setup::of(Workload::HtmlEmail), count).await?;
        bullmq_rounds.push(result, Some(bullmq_result));
        text_rounds.push(result, Some(belfry::run(plan, Setup::of(Workload::TextEmail), count).await?));
    }
    report.add([
        bullmq_rounds.rate_row().with_note(format!("--bullmq {tuning}")),
        bullmq_rounds.cpu_row().at_most(0.18, 0.10),
        bullmq_rounds.redis_cpu_row(),
        text_rounds.rate_row(),
        text_rounds.cpu_row(),
        text_rounds.claimed_at_accept_row(),
    ]);
    Ok(())
}

/// Compares a trigger with the same two messages sent directly.
pub(crate) async fn measure_trigger(plan: &BenchPlan, report: &mut Report) -> Result<()> {
    let count = plan.scaled(EMAIL_COUNT);
    let mut rounds = Rounds::new("trigger, inbox and email", Some("no workflow"));
    for _ in 0..plan.rounds {
        let direct_result = belfry::run(plan, Setup::of(Workload::InboxAndEmail), count).await?;
        rounds.push(belfry::run(plan, Setup::of(Workload::Trigger), count).await?, Some(direct_result));
    }
    report.add([rounds.rate_row(), rounds.cpu_row(), rounds.redis_cpu_row()]);
    Ok(())
}

/// Compares a trigger with its email alone, both with history and records in Postgres, until every record has moved.
pub(crate) async fn measure_trigger_with_postgres(plan: &BenchPlan, report: &mut Report) -> Result<()> {
    let count = plan.scaled(EMAIL_COUNT);
    let setup = |workload| Setup { has_history: true, ..Setup::of(workload) };
    let mut rounds = Rounds::new("trigger with Postgres", Some("its email"));
    for _ in 0..plan.rounds {
        let email_result = belfry::run(plan, setup(Workload::CommentEmail), count).await?;
        rounds.push(belfry::run(plan, setup(Workload::Trigger), count).await?, Some(email_result));
    }
    report.add([
        rounds.rate_row().with_note("until every record has moved"),
        rounds.cpu_row().at_most(2.3, 1.5),
        rounds.redis_cpu_row(),
        rounds.row("Postgres CPU per message", "µs", |result| result.postgres_micros),
    ]);
    Ok(())
}

/// Compares with the `--baseline` program. Without that option, the result is the machine's noise.
pub(crate) async fn compare_with_baseline(plan: &BenchPlan, report: &mut Report) -> Result<()> {
    for &workload in &plan.workloads {
        let count = plan.scaled(if workload == Workload::Webhook { MESSAGE_COUNT } else { EMAIL_COUNT });
        let setup = Setup { has_history: workload == Workload::Trigger, ..Setup::of(workload) };
        let mut rounds =
            Rounds::new(workload.name(), Some(if plan.baseline.is_some() { "baseline" } else { "itself" }));
        for _ in 0..plan.rounds {
            let baseline_result = belfry::run(&plan.for_baseline(), setup, count).await?;
            rounds.push(belfry::run(plan, setup, count).await?, Some(baseline_result));
        }
        report.add([rounds.rate_row(), rounds.cpu_row(), rounds.redis_cpu_row()]);
    }
    Ok(())
}

/// Alternates between runs of the default setup and of `setup`.
async fn run_against_default(plan: &BenchPlan, mut rounds: Rounds, setup: Setup, count: usize) -> Result<Rounds> {
    for _ in 0..plan.rounds {
        let default_result = belfry::run(plan, Setup::DEFAULT, count).await?;
        rounds.push(belfry::run(plan, setup, count).await?, Some(default_result));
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

pub(crate) async fn measure_nodes(plan: &BenchPlan, report: &mut Report) -> Result<()> {
    let count = plan.scaled(MESSAGE_COUNT);
    let mut single_node_rounds = Rounds::new("1 node", None);
    let mut multi_node_rounds =
        [2, 3].map(|node_count| (node_count, Rounds::new(format!("{node_count} nodes"), Some("1 node"))));
    for _ in 0..plan.rounds {
        let single_result = belfry::run(plan, Setup::DEFAULT, count).await?;
        single_node_rounds.push(single_result, None);
        for (node_count, rounds) in &mut multi_node_rounds {
            let setup = Setup { node_count: *node_count, ..Setup::DEFAULT };
            rounds.push(belfry::run(plan, setup, count).await?, Some(single_result));
        }
    }
    for rounds in std::iter::once(single_node_rounds).chain(multi_node_rounds.map(|(_, rounds)| rounds)) {
        report.add([rounds.rate_row(), rounds.cpu_row(), rounds.redis_cpu_row(), rounds.claimed_at_accept_row()]);
    }
    Ok(())
}
