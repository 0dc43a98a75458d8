//! Benchmarks workflows and inboxes on the real server with Redis.

pub(crate) mod fairness;
mod fan_out;
pub(crate) mod fan_out_regression;
mod fill;
pub(crate) mod latency;
pub(crate) mod node;
mod record_node;
pub(crate) mod record_sizes;
pub(crate) mod records;
mod sleeping;
pub(crate) mod streams;

use anyhow::Result;

use crate::plan::BenchPlan;
use crate::report::Report;

pub(crate) async fn measure(plan: &BenchPlan, report: &mut Report) -> Result<()> {
    latency::measure_small_trigger(plan, report).await?;
    fan_out::measure(plan, report).await?;
    latency::measure_login_codes(plan, report).await?;
    sleeping::measure(plan, report).await
}
