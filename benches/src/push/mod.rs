//! Compares a personalised push campaign to stored people with BullMQ and with a bare HTTP/2 loop, while login codes go
//! through the same provider. The clock runs from the selection of the audience to the last push.

mod apns_sink;
mod bare_loop;
mod campaign;
mod systems;

use anyhow::Result;

use self::campaign::CampaignResult;
use self::systems::{run_belfry, run_bullmq};
use crate::end_to_end::bullmq::choose_tuning_by;
use crate::end_to_end::ensure_bullmq_is_installed;
use crate::plan::BenchPlan;
use crate::report::{Report, ReportRow};

const MAX_AUDIENCE: usize = 200_000;

pub(crate) async fn measure(plan: &BenchPlan, report: &mut Report) -> Result<()> {
    ensure_bullmq_is_installed()?;
    let count = plan.backlog.min(MAX_AUDIENCE);
    let tenth = count.div_ceil(10);
    let tuning = choose_tuning_by(plan, "push", async |tuning| Ok(run_bullmq(tuning, tenth).await?.rate)).await?;
    let label = format!("push campaign to {count} people");
    let row = |suffix: &str, unit, baseline| {
        ReportRow::informational(&format!("{label}{suffix}"), unit).with_baseline(baseline)
    };
    let mut rate = row("", "pushes/s", "BullMQ").at_least(1.6, 3.0).with_note(format!("--bullmq {tuning}"));
    let mut bare_rate = row("", "pushes/s", "bare HTTP/2");
    let mut cpu = row(": CPU per push", "µs", "BullMQ");
    let mut redis_cpu = row(": of that in Redis", "µs", "BullMQ");
    let mut script_calls = row(": Redis scripts per push", "calls", "BullMQ");
    let mut code_latency = row(": login code p99", "ms", "BullMQ");
    let mut memory = row(": peak memory", "MiB", "a tenth").at_most(1.5, 1.1);
    let mut idle = ReportRow::lower_is_better(&format!("{label}: idle share of the cores"), "%", 10.0, 5.0);
    for _ in 0..plan.rounds {
        let bullmq = run_bullmq(tuning, count).await?;
        let belfry = run_belfry(plan, count).await?;
        eprintln!("  Belfry: {:.0} pushes/s, BullMQ: {:.0}", belfry.rate, bullmq.rate);
        let compare = |value: fn(&CampaignResult) -> f64| (value(&belfry), value(&bullmq));
        rate.rounds.push(compare(|result| result.rate));
        cpu.rounds.push(compare(|result| result.total_micros));
        redis_cpu.rounds.push(compare(|result| result.redis_micros));
        script_calls.rounds.push(compare(|result| result.script_calls));
        code_latency.rounds.push(compare(|result| result.code_p99_ms));
        idle.rounds.push((belfry.idle_percent, 1.0));
        bare_rate.rounds.push((belfry.rate, bare_loop::measure_rate(count).await?));
        memory.rounds.push((belfry.peak_mib, run_belfry(plan, tenth).await?.peak_mib));
    }
    report.add([rate, bare_rate, cpu, redis_cpu, script_calls, code_latency, idle, memory]);
    Ok(())
}
