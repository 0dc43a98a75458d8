//! Measures what runs cost while they wait in a delay: Redis memory, and CPU time compared with an empty server.

use std::time::{Duration, Instant};

use anyhow::Result;

use super::node::{DELAYED_WORKFLOW, WorkflowNode};
use crate::plan::BenchPlan;
use crate::report::{Report, ReportRow};
use crate::sampling::per_item;

const TOPIC: &str = "customers";
const IDLE_SAMPLE_MS: usize = 6_000;

pub(super) async fn measure(plan: &BenchPlan, report: &mut Report) -> Result<()> {
    let count = plan.backlog;
    let (empty_node, mut node) = (WorkflowNode::start(plan, "").await?, WorkflowNode::start(plan, "").await?);
    eprintln!("workflows: subscribing {count} recipients");
    node.subscribe(TOPIC, 0..count).await?;
    let bytes_before = node.installation.redis_bytes().await?;
    eprintln!("workflows: starting {count} sleeping runs");
    let trigger = node.trigger(DELAYED_WORKFLOW, TOPIC, "sleep").await?;
    node.wait_for_runs(&trigger, "waiting", count).await?;
    let label = format!("peak memory of a node that fans out to {count} subscribers");
    let peak_mib = node.installation.nodes[0].peak_resident_mib()?;
    report.add([ReportRow::informational(&label, "MiB").with_values([peak_mib])]);
    let bytes_per_run = per_item(node.installation.redis_bytes().await? - bytes_before, count);
    let label = format!("Redis memory per sleeping run, of {count}");
    report.add([ReportRow::lower_is_better(&label, "bytes", 600.0, 500.0).with_values([bytes_per_run])]);

    let unit = "ms per second";
    let label = format!("idle CPU with {count} sleeping runs");
    let mut total_cpu_row = ReportRow::informational(&label, unit).with_baseline("none");
    // CPU time is counted in ticks of 10 ms, too coarse for a ratio on idle servers, so the target is on the
    // difference.
    let mut cpu_difference_row = ReportRow::lower_is_better(&format!("{label}, minus with none"), unit, 5.0, 2.0);
    let (full_installation, empty_installation) = (&node.installation, &empty_node.installation);
    for _ in 0..plan.rounds {
        let (full_before, empty_before, started) =
            (full_installation.cpu_time()?, empty_installation.cpu_time()?, Instant::now());
        tokio::time::sleep(Duration::from_millis(u64::try_from(plan.scaled(IDLE_SAMPLE_MS))?)).await;
        let ms_per_second = |cpu_time: Duration| cpu_time.div_duration_f64(started.elapsed()) * 1e3;
        let full_cpu = ms_per_second(full_installation.cpu_time()? - full_before);
        let empty_cpu = ms_per_second(empty_installation.cpu_time()? - empty_before);
        total_cpu_row.rounds.push((full_cpu, empty_cpu));
        cpu_difference_row.rounds.push((full_cpu - empty_cpu, 1.0));
    }
    report.add([total_cpu_row, cpu_difference_row]);
    empty_node.stop().await?;
    node.stop().await
}
