//! Compares triggers and inbox pages on a large record store in Postgres with a nearly empty one.

use std::time::Instant;

use anyhow::{Context, Result, ensure};

use super::fill::add_records;
use super::node::recipient_id;
use super::record_node::{MAX_INBOX_MESSAGES, RecordNode, Storage};
use crate::plan::BenchPlan;
use crate::report::{Report, ReportRow};
use crate::sampling::{per_item, percentile_ms};

const TRIGGERS_PER_SAMPLE: usize = 4_000;
const PAGES_PER_SAMPLE: usize = 500;
const PAGE_SIZE: usize = 20;
/// Number of inboxes that are given a full page.
const PAGED_INBOXES: usize = 100;
const STORED_RECORDS: usize = 5_000_000;

pub(crate) async fn measure_growth(plan: &BenchPlan, report: &mut Report) -> Result<()> {
    let mut small = start_warm(plan).await?;
    let mut large = start_warm(plan).await?;
    let record_count = plan.scaled_steeply(STORED_RECORDS);
    add_records(large.postgres.as_ref().context("the node has no Postgres")?, record_count).await?;
    for node in [&mut small, &mut large] {
        node.send_to_inboxes(PAGED_INBOXES * PAGE_SIZE, |number| number % PAGED_INBOXES).await?;
    }
    let full_inbox = PAGED_INBOXES;
    let message_count = plan.scaled(MAX_INBOX_MESSAGES);
    large.send_to_inboxes(message_count, |_| full_inbox).await?;

    let new_row = |subject: &str, unit| {
        ReportRow::lower_is_better(&format!("{subject}, {record_count} records"), unit, 1.5, 1.1)
            .with_baseline("nearly empty")
    };
    let mut time_row = new_row("time per trigger", "µs");
    let mut cpu_row = new_row("CPU per trigger", "µs");
    let mut page_row = new_row("inbox page: p50", "ms");
    let mut full_row = new_row(&format!("page of an inbox of {message_count}: p50"), "ms");
    for _ in 0..plan.rounds {
        let baseline = sample_triggers(plan, &mut small).await?;
        let sample = sample_triggers(plan, &mut large).await?;
        time_row.rounds.push((1e6 / sample.rate, 1e6 / baseline.rate));
        cpu_row.rounds.push((sample.cpu_micros, baseline.cpu_micros));
        let baseline_ms = median_page_ms(plan, &small, |number| number % PAGED_INBOXES).await?;
        page_row.rounds.push((median_page_ms(plan, &large, |number| number % PAGED_INBOXES).await?, baseline_ms));
        full_row.rounds.push((median_page_ms(plan, &large, |_| full_inbox).await?, baseline_ms));
    }
    report.add([time_row, cpu_row, page_row, full_row]);
    small.stop().await?;
    large.stop().await
}

async fn start_warm(plan: &BenchPlan) -> Result<RecordNode> {
    let count = plan.scaled(TRIGGERS_PER_SAMPLE);
    let mut node = RecordNode::start(plan, Storage::RecordsInPostgres, count).await?;
    node.trigger_each(count / 4).await?;
    Ok(node)
}

struct TriggerSample {
    rate: f64,
    cpu_micros: f64,
}

async fn sample_triggers(plan: &BenchPlan, node: &mut RecordNode) -> Result<TriggerSample> {
    let count = plan.scaled(TRIGGERS_PER_SAMPLE);
    let cpu_before = node.cpu_time()?;
    let rate = node.trigger_each(count).await?;
    eprintln!("  {rate:.0} triggers a second");
    Ok(TriggerSample {
        rate,
        cpu_micros: per_item(node.cpu_time()?.saturating_sub(cpu_before).as_secs_f64() * 1e6, count),
    })
}

async fn median_page_ms(plan: &BenchPlan, node: &RecordNode, recipient: impl Fn(usize) -> usize) -> Result<f64> {
    let mut client = node.node.installation.connect().await?;
    let mut latencies = Vec::new();
    for number in 0..plan.scaled(PAGES_PER_SAMPLE) {
        let path = format!("/v1/inbox/{}?limit={PAGE_SIZE}", recipient_id(recipient(number)));
        let started = Instant::now();
        let page = client.get_text(&path).await?;
        latencies.push(started.elapsed());
        ensure!(page.matches("\"notification\":").count() == PAGE_SIZE, "the page is not full: {page:.500}");
    }
    Ok(percentile_ms(&mut latencies, 50))
}
