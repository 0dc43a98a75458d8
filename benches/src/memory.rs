//! Measures the Redis memory of a webhook notification at each stage of its life, with and without history, and
//! projects the memory that a steady rate needs with the default retention.

use anyhow::Result;

use crate::api_client::{accept_in_chunks, deliver_webhooks};
use crate::installation::Installation;
use crate::metrics::{ENDED, MOVED, Metric, PURGED_CONTENTS};
use crate::plan::BenchPlan;
use crate::postgres_server::PostgresServer;
use crate::redis_server::Persistence;
use crate::report::{Report, ReportRow};
use crate::requests::{scheduled, webhook_request};
use crate::sampling::per_item;
use crate::stores::{StoreBackend, StoreKind};
use crate::webhook_sink::{INSTANT_PATH, WebhookSink, provider_config};

const SAMPLE_SIZE: usize = 100_000;
/// Number of notifications sent before the first memory reading, so that scripts and shared keys are not counted.
const WARM_UP_COUNT: usize = 200;
/// Purges content right after sending. Uses the configuration keys of version 0.1.0, which every version accepts.
const NO_CONTENT_CONFIG: &str = "[engine]\npurge_interval = \"1s\"\n[classes.receipt]\ncontent_retention = \"0s\"\n";

const PROJECTED_RATE_PER_SECOND: f64 = 10.0;
// The defaults in config/default.toml, in seconds. Tombstones last as long as records.
const CONTENT_RETENTION: f64 = 3.0 * 86_400.0;
const RECORD_RETENTION: f64 = 15.0 * 86_400.0;
const MOVE_AFTER: f64 = 60.0;

pub(crate) async fn measure(plan: &BenchPlan, report: &mut Report) -> Result<()> {
    let count = plan.scaled(SAMPLE_SIZE);
    let pending_bytes = bytes_per_pending_webhook(plan, count).await?;
    let finished_bytes = bytes_per_sent_webhook(plan, "", ENDED, count).await?;
    let record_bytes = bytes_per_sent_webhook(plan, NO_CONTENT_CONFIG, PURGED_CONTENTS, count).await?;
    report.add([
        ReportRow::lower_is_better("Redis memory per pending notification", "bytes", 2_000.0, 1_400.0)
            .with_values([pending_bytes]),
        ReportRow::informational("Redis memory per finished notification, no history", "bytes")
            .with_values([finished_bytes]),
        ReportRow::informational("Redis memory per record without content", "bytes").with_values([record_bytes]),
        projection_row(
            "no history",
            [(finished_bytes, CONTENT_RETENTION), (record_bytes, RECORD_RETENTION - CONTENT_RETENTION)],
        ),
    ]);
    Ok(())
}

pub(crate) async fn measure_with_history(plan: &BenchPlan, report: &mut Report) -> Result<()> {
    let finished_bytes = bytes_per_sent_webhook(plan, "", ENDED, plan.scaled(SAMPLE_SIZE)).await?;
    let postgres = PostgresServer::start().await?;
    let count = plan.backlog;
    let moved_bytes = bytes_per_sent_webhook(plan, &postgres.history_config(), MOVED, count).await?;
    let postgres_bytes = per_item(postgres.table_bytes().await?, WARM_UP_COUNT + count);
    let label = format!("Redis memory per finished notification, with history, of {count}");
    report.add([
        ReportRow::lower_is_better(&label, "bytes", 100.0, 64.0).with_values([moved_bytes]),
        projection_row("with history", [(finished_bytes, MOVE_AFTER), (moved_bytes, RECORD_RETENTION - MOVE_AFTER)]),
        ReportRow::informational("Postgres disk space per notification, with content", "bytes")
            .with_values([postgres_bytes]),
    ]);
    postgres.stop().await
}

/// Projects Redis memory at a steady send rate. Each stage is a notification's (size in bytes, seconds at that size).
fn projection_row(setup_label: &str, stages: [(f64, f64); 2]) -> ReportRow {
    let bytes: f64 = stages.iter().map(|(bytes, seconds)| bytes * seconds * PROJECTED_RATE_PER_SECOND).sum();
    let label = format!("Redis memory projected at {PROJECTED_RATE_PER_SECOND} a second, {setup_label}");
    ReportRow::informational(&label, "GB").with_values([bytes / 1e9])
}

async fn start_node(plan: &BenchPlan, config: &str) -> Result<Installation> {
    let store = StoreBackend::new(StoreKind::Redis, Persistence::Disabled).await?;
    Installation::start_on(&plan.program, store, &format!("{}{config}", provider_config()), &[]).await
}

async fn bytes_per_pending_webhook(plan: &BenchPlan, count: usize) -> Result<f64> {
    let (sink, node) = (WebhookSink::start()?, start_node(plan, "").await?);
    let url = sink.url(INSTANT_PATH);
    let build_request = |number: usize| scheduled(webhook_request("receipt", &url, number));
    accept_in_chunks(node.address(), "order", 0..WARM_UP_COUNT, build_request).await?;
    let bytes_before = node.redis_bytes().await?;
    accept_in_chunks(node.address(), "order", WARM_UP_COUNT..WARM_UP_COUNT + count, build_request).await?;
    let added_bytes = node.redis_bytes().await? - bytes_before;
    node.stop().await?;
    Ok(per_item(added_bytes, count))
}

/// Sends `count` webhooks, waits until `stage_counter` has counted them all, and returns Redis's growth in bytes per
/// webhook.
async fn bytes_per_sent_webhook(plan: &BenchPlan, config: &str, stage_counter: Metric, count: usize) -> Result<f64> {
    let (sink, node) = (WebhookSink::start()?, start_node(plan, config).await?);
    let mut readings = Vec::new();
    for numbers in [0..WARM_UP_COUNT, WARM_UP_COUNT..WARM_UP_COUNT + count] {
        let total = numbers.end;
        deliver_webhooks(&node, &sink, numbers).await?;
        node.wait_for_counter(stage_counter, total).await?;
        readings.push(node.redis_bytes().await?);
    }
    node.stop().await?;
    Ok(per_item(readings[1] - readings[0], count))
}
