//! Compares a topic's fan-out by email with that of the `--baseline` program.

use std::time::Instant;

use anyhow::Result;

use super::node::{EMAIL_WORKFLOW, WorkflowNode, store_recipients};
use crate::email_api_sink::{EmailApiSink, RESEND, SLOW_RESPONSE_DELAY};
use crate::plan::BenchPlan;
use crate::report::{Report, ReportRow};
use crate::sampling::{per_item, per_second};

const TOPIC: &str = "readers";
const SUBSCRIBER_COUNT: usize = 20_000;

struct FanOutResult {
    people_per_second: f64,
    /// CPU time of the node and Redis.
    micros_per_person: f64,
}

pub(crate) async fn measure(plan: &BenchPlan, report: &mut Report) -> Result<()> {
    let other = if plan.baseline.is_some() { "baseline" } else { "itself" };
    let mut rate_row = ReportRow::informational("fan-out by email", "people/s").with_baseline(other);
    let mut cpu_row = ReportRow::informational("fan-out by email: CPU per person", "µs").with_baseline(other);
    for round in 0..plan.rounds {
        eprintln!("fan-out-regression: round {}", round + 1);
        let baseline = run_fan_out(&plan.for_baseline()).await?;
        let result = run_fan_out(plan).await?;
        rate_row.rounds.push((result.people_per_second, baseline.people_per_second));
        cpu_row.rounds.push((result.micros_per_person, baseline.micros_per_person));
    }
    report.add([rate_row, cpu_row]);
    Ok(())
}

/// Measures one fan-out on a new installation, from the trigger until the last delivery has ended.
async fn run_fan_out(plan: &BenchPlan) -> Result<FanOutResult> {
    let count = plan.scaled_steeply(SUBSCRIBER_COUNT);
    let sink = EmailApiSink::start(RESEND, SLOW_RESPONSE_DELAY).await?;
    let mut node = WorkflowNode::start(plan, &sink.config()).await?;
    store_recipients(node.installation.address(), count).await?;
    node.reconnect().await?;
    node.subscribe(TOPIC, 0..count).await?;

    let cpu_before = node.installation.cpu_time()?;
    let started = Instant::now();
    let trigger = node.trigger(EMAIL_WORKFLOW, TOPIC, "fan-out").await?;
    node.wait_for_runs(&trigger, "completed", count).await?;
    node.wait_until_delivered().await?;
    let people_per_second = per_second(count, started);
    let cpu_time = node.installation.cpu_time()?.saturating_sub(cpu_before);

    node.stop().await?;
    Ok(FanOutResult { people_per_second, micros_per_person: per_item(cpu_time.as_secs_f64() * 1e6, count) })
}
