//! Measures the bytes that inbox messages and triggers leave once their notifications have moved to history.

use anyhow::{Context, Result};
use serde_json::json;

use super::record_node::{RecordNode, Storage};
use crate::plan::BenchPlan;
use crate::report::{Report, ReportRow};
use crate::sampling::per_item;

const RECIPIENTS: usize = 4_000;
const TOPIC_SIZE: usize = 5;

/// Reports how much the stores have grown since the previous reading.
struct GrowthMeter {
    storage: Storage,
    redis_bytes: f64,
    postgres_bytes: f64,
}

impl GrowthMeter {
    /// Returns the rows for Redis and Postgres.
    async fn read(&mut self, node: &RecordNode, item: &str, count: usize) -> Result<[ReportRow; 2]> {
        let postgres = node.postgres.as_ref().context("the node has no Postgres")?;
        let redis_bytes = node.node.installation.redis_bytes().await?;
        // Whether autovacuum has run yet must not decide the result.
        postgres.query("VACUUM FULL").await?;
        let postgres_bytes = postgres.table_bytes().await?;
        let growths = [("Redis", redis_bytes - self.redis_bytes), ("Postgres", postgres_bytes - self.postgres_bytes)];
        *self = Self { redis_bytes, postgres_bytes, ..*self };
        Ok(growths.map(|(store, bytes)| {
            let label = format!("{store} per {item}, {}", self.storage.name());
            ReportRow::informational(&label, "bytes").with_values([per_item(bytes, count)])
        }))
    }
}

pub(crate) async fn measure(plan: &BenchPlan, report: &mut Report) -> Result<()> {
    let count = plan.scaled(RECIPIENTS);
    let topic_count = count / TOPIC_SIZE;
    for storage in [Storage::History, Storage::RecordsInPostgres] {
        eprintln!("  {}", storage.name());
        let mut node = RecordNode::start(plan, storage, count).await?;
        for topic in 0..topic_count {
            node.node.subscribe(&format!("doc-{topic}"), topic * TOPIC_SIZE..(topic + 1) * TOPIC_SIZE).await?;
        }
        // Creates the inboxes, and the keys that records share.
        node.trigger_each(count).await?;
        let mut meter = GrowthMeter { storage, redis_bytes: 0.0, postgres_bytes: 0.0 };
        meter.read(&node, "warm-up", count).await?;

        node.trigger_each(count).await?;
        let [redis_row, postgres_row] = meter.read(&node, "trigger", count).await?;
        report.add(match storage {
            Storage::RecordsInPostgres => [redis_row.at_most(200.0, 100.0), postgres_row.at_most(6_000.0, 3_000.0)],
            Storage::History | Storage::RedisAlone => [redis_row, postgres_row],
        });
        node.trigger((0..topic_count).map(|topic| json!({"topics": [format!("doc-{topic}")]})).collect(), count)
            .await?;
        report.add(meter.read(&node, &format!("trigger for {TOPIC_SIZE}"), topic_count).await?);
        node.send_to_inboxes(count, |number| number).await?;
        report.add(meter.read(&node, "inbox message", count).await?);
        node.send_to_inboxes(count, |number| count + number).await?;
        report.add(meter.read(&node, "new inbox with a message", count).await?);
        node.stop().await?;
    }
    Ok(())
}
