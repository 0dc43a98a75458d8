//! Measures what one node with Redis and Postgres costs when it is idle, and at ten requests a second. The other
//! benchmarks saturate the node, and then batching hides these fixed costs.

mod costs;
mod load;

use anyhow::{Context, Result, ensure};

use crate::end_to_end::bullmq::{BullMq, Tuning};
use crate::installation::Installation;
use crate::metrics::{ENDED, MOVED};
use crate::plan::BenchPlan;
use crate::postgres_server::PostgresServer;
use crate::program::Program;
use crate::report::{Report, ReportRow};
use crate::stores::StoreKind;
use crate::workflows::node::recipient_id;
use crate::workload::Workload;
use costs::{Cost, Processes, Usage};
use load::{REQUESTS_PER_SECOND, Timing};

/// Enough for this load. More workers would only poll more.
const BULLMQ_TUNING: Tuning = Tuning { workers: 1, concurrency: 50 };

#[derive(Clone, Copy, PartialEq, Eq)]
enum Phase {
    Idle,
    Emails,
    Triggers,
}

impl Phase {
    const ALL: [Self; 3] = [Self::Idle, Self::Emails, Self::Triggers];

    const fn name(self) -> &'static str {
        match self {
            Self::Idle => "idle",
            Self::Emails => "ten emails a second",
            Self::Triggers => "ten triggers a second",
        }
    }
}

/// The usage in each phase that a system has run, in the order of [`Phase::ALL`].
type Round = Vec<Usage>;

/// One cost in one phase.
#[derive(Clone, Copy)]
struct Figure {
    phase: Phase,
    cost: Cost,
    /// If so, it includes the request's share of the idle cost.
    is_per_request: bool,
}

impl Figure {
    fn value(self, round: &[Usage]) -> f64 {
        let divisor = if self.is_per_request { REQUESTS_PER_SECOND } else { 1 };
        round[self.phase as usize].per_second(self.cost) / f64::from(divisor)
    }

    fn empty_row(self) -> ReportRow {
        let per = if self.is_per_request { "request" } else { "second" };
        ReportRow::informational(&format!("{}: {} per {per}", self.phase.name(), self.cost.name()), self.cost.unit())
    }

    fn row(self, rounds: &[Round]) -> ReportRow {
        self.empty_row().with_values(rounds.iter().map(|round| self.value(round)))
    }

    fn compared_row(self, rounds: &[Round], other_name: &str, other_rounds: &[Round]) -> ReportRow {
        let mut row = self.empty_row().with_baseline(other_name);
        row.rounds.extend(rounds.iter().zip(other_rounds).map(|(own, other)| (self.value(own), self.value(other))));
        row
    }
}

pub(crate) async fn measure(plan: &BenchPlan, report: &mut Report) -> Result<()> {
    let timing = Timing::of(plan);
    let mut rounds = Vec::new();
    let mut baseline_rounds = Vec::new();
    let mut bullmq_rounds = Vec::new();
    for _ in 0..plan.rounds {
        if let Some(baseline) = &plan.baseline {
            baseline_rounds.push(run_belfry(baseline, timing).await.context("the baseline failed")?);
        }
        rounds.push(run_belfry(&plan.program, timing).await?);
        bullmq_rounds.push(run_bullmq(timing).await.context("BullMQ failed")?);
    }
    report.add(cost_rows(&rounds, &baseline_rounds));
    for phase in [Phase::Idle, Phase::Emails] {
        let costs = [Cost::RedisCommands, Cost::ScriptCalls, Cost::ServerCpu, Cost::RedisCpu, Cost::TotalCpu];
        let figures = costs.map(|cost| Figure { phase, cost, is_per_request: false });
        report.add(figures.map(|figure| figure.compared_row(&rounds, "BullMQ", &bullmq_rounds)));
    }
    report.add(target_rows(&rounds));
    Ok(())
}

fn cost_rows(rounds: &[Round], baseline_rounds: &[Round]) -> Vec<ReportRow> {
    let mut rows = Vec::new();
    for phase in Phase::ALL {
        for is_per_request in [false, true].into_iter().filter(|is_per_request| phase != Phase::Idle || !is_per_request)
        {
            for figure in Cost::ALL.map(|cost| Figure { phase, cost, is_per_request }) {
                rows.push(match baseline_rounds {
                    [] => figure.row(rounds),
                    _ => figure.compared_row(rounds, "baseline", baseline_rounds),
                });
            }
        }
    }
    rows
}

fn target_rows(rounds: &[Round]) -> [ReportRow; 3] {
    let idle = |cost| Figure { phase: Phase::Idle, cost, is_per_request: false };
    let trigger = |cost| Figure { phase: Phase::Triggers, cost, is_per_request: true };
    [
        idle(Cost::RedisCommands).row(rounds).at_most(60.0, 15.0),
        idle(Cost::Statements).row(rounds).at_most(5.0, 1.0),
        trigger(Cost::Statements).row(rounds).at_most(13.0, 5.0),
    ]
}

async fn run_belfry(program: &Program, timing: Timing) -> Result<Round> {
    let postgres = PostgresServer::start_counting().await?;
    let sink = Workload::Trigger.start_sink().await?;
    let config = Workload::Trigger.config(&sink) + &postgres.records_config();
    let installation = Installation::start(program, StoreKind::Redis, &config, &[]).await?;
    let count = timing.request_count();
    // The triggers' numbers, and so their recipients, follow those of the emails.
    Workload::Trigger.set_up(&installation, 2 * count).await?;
    installation.wait_until_copied().await?;
    timing.wait_for_first_check().await;
    let redis = installation.store.redis.as_ref().context("the store is not Redis")?;
    let system = Processes { servers: &installation.nodes, redis, postgres: Some(&postgres) };
    let mut round = vec![timing.measure_idle(system).await?];
    let mut notification_count = 0;
    for workload in [Workload::HtmlEmail, Workload::Trigger] {
        round.push(timing.measure_load(system, workload, &sink).await?);
        notification_count += count * workload.notifications_per_request();
        installation.wait_for_counter(ENDED, notification_count).await?;
        installation.wait_for_counter(MOVED, notification_count).await?;
    }
    let mut client = installation.connect().await?;
    for recipient in (count..2 * count).map(recipient_id) {
        let inbox = client.get(&format!("/v1/inbox/{recipient}")).await?;
        ensure!(inbox["data"].as_array().map(Vec::len) == Some(1), "expected one inbox message: {inbox}");
    }
    ensure!(sink.received_count() == 2 * count, "some emails arrived twice");
    installation.stop().await?;
    postgres.stop().await?;
    Ok(round)
}

async fn run_bullmq(timing: Timing) -> Result<Round> {
    let sink = Workload::HtmlEmail.start_sink().await?;
    let bullmq = BullMq::start(&sink, BULLMQ_TUNING).await?;
    let system = Processes { servers: &bullmq.servers, redis: &bullmq.redis, postgres: None };
    let round =
        vec![timing.measure_idle(system).await?, timing.measure_load(system, Workload::HtmlEmail, &sink).await?];
    bullmq.stop().await?;
    Ok(round)
}
