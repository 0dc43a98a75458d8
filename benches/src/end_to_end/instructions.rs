//! Counts the instructions that a node executes per message, with Valgrind. Unlike CPU time, the count hardly depends
//! on what else the machine does, so it shows a change of a few percent.

use std::fs;

use anyhow::{Context, Result};

use super::belfry::{self, Setup};
use super::run::warm_up_count;
use crate::child::target_dir;
use crate::plan::BenchPlan;
use crate::report::{Report, ReportRow};
use crate::sampling::per_item;
use crate::workload::Workload;

/// Messages in the longer of the two runs. The shorter one sends a tenth as many.
const MESSAGE_COUNT: usize = 2_000;
/// Valgrind makes a node so slow that more concurrent requests would time out or be deferred.
const CONNECTIONS: usize = 4;

pub(crate) async fn compare_instructions(plan: &BenchPlan, report: &mut Report) -> Result<()> {
    let baseline_name = if plan.baseline.is_some() { "baseline" } else { "itself" };
    for &workload in &plan.workloads {
        let label = format!("{}: the node's instructions per message", workload.name());
        let mut row = ReportRow::informational(&label, "thousands").at_most(1.02, 1.0).with_baseline(baseline_name);
        for _ in 0..plan.rounds {
            let baseline = thousands_per_message(&plan.for_baseline(), workload).await?;
            let measured = thousands_per_message(plan, workload).await?;
            eprintln!("  {label}: {measured:.0} thousand, {baseline_name}: {baseline:.0} thousand");
            row.rounds.push((measured, baseline));
        }
        report.add([row]);
    }
    Ok(())
}

/// Subtracts a short run from a long one, which removes the cost of starting and stopping.
async fn thousands_per_message(plan: &BenchPlan, workload: Workload) -> Result<f64> {
    let long_count = plan.scaled(MESSAGE_COUNT);
    let short_count = long_count / 10;
    let short_run = count_instructions(plan, workload, short_count).await?;
    let long_run = count_instructions(plan, workload, long_count).await?;
    let with_warm_up = |count: usize| count + warm_up_count(count);
    Ok(per_item((long_run - short_run) / 1e3, with_warm_up(long_count) - with_warm_up(short_count)))
}

/// Returns the instructions of a node's whole life, without its databases and child processes.
async fn count_instructions(plan: &BenchPlan, workload: Workload, count: usize) -> Result<f64> {
    let output = target_dir().join("bench/cachegrind.out");
    let mut plan = plan.clone();
    plan.program.cachegrind_output = Some(output.clone());
    belfry::run(&plan, Setup { connections: CONNECTIONS, ..Setup::of(workload) }, count).await?;
    let profile = fs::read_to_string(&output).with_context(|| format!("cannot read {}", output.display()))?;
    fs::remove_file(&output)?;
    let summary = profile.lines().find_map(|line| line.strip_prefix("summary:"));
    Ok(summary.context("Valgrind wrote no summary")?.trim().parse()?)
}
