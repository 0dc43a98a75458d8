//! Measures how CPU time per message and Redis memory grow with the number of tombstones and pending deliveries.
//! Records are kept for a second, so that every message soon becomes a tombstone.

use anyhow::Result;

use crate::api_client::{accept_in_chunks, deliver_webhooks};
use crate::installation::Installation;
use crate::metrics::PURGED_RECORDS;
use crate::plan::BenchPlan;
use crate::redis_server::Persistence;
use crate::report::{Report, ReportRow};
use crate::requests::{email_request, scheduled};
use crate::sampling::per_item;
use crate::stores::{StoreBackend, StoreKind};
use crate::webhook_sink::{WebhookSink, provider_config};

/// Purges records after a second. Uses the configuration keys of version 0.1.0, which every version accepts.
const SHORT_RETENTION_CONFIG: &str =
    "[engine]\npurge_interval = \"1s\"\n[retention]\nrecord = \"1s\"\n[classes.receipt]\ncontent_retention = \"0s\"\n";
const MESSAGES_PER_SAMPLE: usize = 20_000;

struct GrowingStore {
    installation: Installation,
    tombstone_count: usize,
}

pub(crate) async fn measure(plan: &BenchPlan, report: &mut Report) -> Result<()> {
    let sink = WebhookSink::start()?;
    let mut store = GrowingStore::start(plan).await?;
    let is_redis = plan.store == StoreKind::Redis;
    let empty_bytes = if is_redis { store.installation.redis_bytes().await? } else { 0.0 };
    for (index, size) in plan.growth_sizes.iter().enumerate() {
        store.add_tombstones(&sink, size.saturating_sub(store.tombstone_count)).await?;
        let count = store.tombstone_count;
        if is_redis {
            let label = format!("Redis memory per tombstone, of {count}");
            // Only the largest size has a target, because a small store's memory is mostly fixed overhead.
            let row = if index + 1 == plan.growth_sizes.len() {
                ReportRow::lower_is_better(&label, "bytes", 64.0, 48.0)
            } else {
                ReportRow::informational(&label, "bytes")
            };
            report.add([row.with_values([per_item(store.installation.redis_bytes().await? - empty_bytes, count)])]);
        }
        report.add([compare_with_empty(plan, &sink, &mut store, &format!("{count} tombstones")).await?]);
    }
    accept_in_chunks(store.installation.address(), "pending", 0..plan.backlog, |number| {
        scheduled(email_request(number))
    })
    .await?;
    let contents_label = format!("{} tombstones, {} pending", store.tombstone_count, plan.backlog);
    report.add([compare_with_empty(plan, &sink, &mut store, &contents_label).await?]);
    store.installation.stop().await
}

/// Compares the CPU time per message on `store` with that on a new, empty store.
async fn compare_with_empty(
    plan: &BenchPlan,
    sink: &WebhookSink,
    store: &mut GrowingStore,
    contents_label: &str,
) -> Result<ReportRow> {
    let label = format!("CPU per message, {contents_label}, {}", plan.store.name());
    let mut row = ReportRow::lower_is_better(&label, "µs", 1.5, 1.3).with_baseline("empty store");
    let count = plan.scaled(MESSAGES_PER_SAMPLE);
    for _ in 0..plan.rounds {
        let mut empty_store = GrowingStore::start(plan).await?;
        let empty_micros = empty_store.cpu_micros_per_message(sink, count).await?;
        empty_store.installation.stop().await?;
        row.rounds.push((store.cpu_micros_per_message(sink, count).await?, empty_micros));
    }
    Ok(row)
}

impl GrowingStore {
    async fn start(plan: &BenchPlan) -> Result<Self> {
        // Disable persistence: the append-only file is never rewritten, so millions of messages would fill the disk.
        let backend = StoreBackend::new(plan.store, Persistence::Disabled).await?;
        let config = format!("{}{SHORT_RETENTION_CONFIG}", provider_config());
        Ok(Self {
            installation: Installation::start_on(&plan.program, backend, &config, &[]).await?,
            tombstone_count: 0,
        })
    }

    async fn add_tombstones(&mut self, sink: &WebhookSink, count: usize) -> Result<()> {
        let numbers = self.tombstone_count..self.tombstone_count + count;
        self.tombstone_count = numbers.end;
        deliver_webhooks(&self.installation, sink, numbers).await?;
        self.installation.wait_for_counter(PURGED_RECORDS, self.tombstone_count).await
    }

    /// Returns the CPU time that the node and Redis take to accept, send and purge a message.
    async fn cpu_micros_per_message(&mut self, sink: &WebhookSink, count: usize) -> Result<f64> {
        let cpu_before = self.installation.cpu_time()?;
        self.add_tombstones(sink, count).await?;
        Ok(per_item((self.installation.cpu_time()? - cpu_before).as_secs_f64() * 1e6, count))
    }
}
