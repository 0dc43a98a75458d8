//! Benchmarks the `belfry` binary from outside, through its configuration file, HTTP API and metrics. Results are
//! medians over several rounds, and the two sides of a comparison alternate within one run.
//!
//! Everything listens on loopback, every loop is bounded and every child process is stopped.

#![allow(clippy::disallowed_methods, reason = "benchmarks use the real clock")]

mod api_client;
mod broadcast;
mod child;
mod code_latency;
mod dashboard;
mod email_api;
mod email_api_sink;
mod end_to_end;
mod events;
mod everyday;
mod funnels;
mod growth;
mod http_load;
mod idle;
mod installation;
mod memory;
mod metrics;
mod people;
mod plan;
mod postgres_server;
mod program;
mod push;
mod redis_server;
mod report;
mod requests;
mod sampling;
mod search;
mod smtp_sink;
mod stores;
mod templates;
mod webhook_sink;
mod workflows;
mod workload;

use anyhow::{Context, Result, bail};
use tokio::signal::unix::{SignalKind, signal};

use plan::BenchPlan;
use report::Report;

fn main() -> Result<()> {
    let plan = BenchPlan::from_args(std::env::args().skip(1))?;
    // One thread, so that the load generator takes as little CPU time as possible from the system under test.
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let mut report = Report::default();
    let outcome = runtime.block_on(async {
        let mut terminate = signal(SignalKind::terminate())?;
        // On interruption, everything that was started is dropped and therefore killed.
        tokio::select! {
            biased;
            _ = tokio::signal::ctrl_c() => bail!("interrupted"),
            _ = terminate.recv() => bail!("interrupted"),
            result = measure_all(&plan, &mut report) => result,
        }
    });
    // A run that measured nothing keeps the previous results.
    if !report.is_empty() {
        report.print();
        if plan.is_quick {
            println!("\nWith --quick, the sizes are too small for reliable figures.");
        }
        report.write(&plan)?;
    }
    outcome
}

async fn measure_all(plan: &BenchPlan, report: &mut Report) -> Result<()> {
    for name in plan.benchmarks() {
        if plan.program.can_run(name).await? {
            eprintln!("running {name}");
            if plan.ignores_store(name) {
                eprintln!("warning: --store does not apply to {name}");
            }
            Box::pin(measure(name, plan, report)).await.with_context(|| format!("the benchmark {name} failed"))?;
        } else {
            eprintln!("skipping {name}: {} lacks the feature", plan.program.path.display());
        }
    }
    Ok(())
}

async fn measure(name: &str, plan: &BenchPlan, report: &mut Report) -> Result<()> {
    match name {
        "bullmq" => end_to_end::compare_with_bullmq(plan, report).await,
        "regression" => end_to_end::compare_with_baseline(plan, report).await,
        "instructions" => end_to_end::compare_instructions(plan, report).await,
        "history" => end_to_end::measure_history(plan, report).await,
        "nodes" => end_to_end::measure_nodes(plan, report).await,
        "sqlite" => end_to_end::measure_sqlite(plan, report).await,
        "smtp" => end_to_end::compare_email_with_bullmq(plan, report).await,
        "push" => push::measure(plan, report).await,
        "trigger" => end_to_end::measure_trigger(plan, report).await,
        "trigger-postgres" => end_to_end::measure_trigger_with_postgres(plan, report).await,
        "events" => events::measure(plan, report).await,
        "email-api" => email_api::measure(plan, report).await,
        "templates" => templates::measure(plan, report).await,
        "code" => code_latency::measure(plan, report).await,
        "broadcast" => broadcast::measure(plan, report).await,
        "campaign" => broadcast::cost::measure(plan, report).await,
        "workflows" => workflows::measure(plan, report).await,
        "records-growth" => workflows::records::measure_growth(plan, report).await,
        "records-memory" => workflows::record_sizes::measure(plan, report).await,
        "streams" => workflows::streams::measure(plan, report).await,
        "idle" => idle::measure(plan, report).await,
        "everyday" => everyday::measure(plan, report).await,
        "growth" => growth::measure(plan, report).await,
        "memory" => memory::measure(plan, report).await,
        "history-memory" => memory::measure_with_history(plan, report).await,
        "search" => search::measure(plan, report).await,
        "fan-out" => workflows::latency::measure_fan_out_beside_codes(plan, report).await,
        "fan-out-regression" => workflows::fan_out_regression::measure(plan, report).await,
        "fairness" => workflows::fairness::measure(plan, report).await,
        "device-import" => people::measure_device_import(plan, report).await,
        "selection" => broadcast::selection::measure(plan, report).await,
        "restore" => people::measure_restore(plan, report).await,
        other => bail!("unknown benchmark {other}"),
    }
}
