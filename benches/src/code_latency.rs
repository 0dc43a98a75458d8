//! Measures the latency of a login code from request to provider, both on an idle node and while a backlog of marketing
//! messages is being sent to a receiver that takes 20 ms to respond. Codes are sent one at a time, as webhooks through
//! the same provider. The clock stops when the webhook reaches the receiver.

use std::ops::RangeFrom;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use tokio::time::{sleep, timeout};

use crate::api_client::accept_in_chunks;
use crate::installation::Installation;
use crate::plan::BenchPlan;
use crate::report::{Report, ReportRow};
use crate::requests::webhook_request;
use crate::sampling::percentile_ms;
use crate::webhook_sink::{SLOW_PATH, WATCHED_PATH, WebhookSink, provider_config};

const CODES_PER_SAMPLE: usize = 500;
/// Delay between one code's arrival and the next request.
const CODE_INTERVAL: Duration = Duration::from_millis(5);
const ARRIVAL_TIMEOUT: Duration = Duration::from_secs(10);

pub(crate) async fn measure(plan: &BenchPlan, report: &mut Report) -> Result<()> {
    let sink = WebhookSink::start()?;
    let mut idle = Installation::start(&plan.program, plan.store, &provider_config(), &[]).await?;
    idle.stop_nodes().await?;
    let mut loaded = Installation::start(&plan.program, plan.store, &provider_config(), &[]).await?;
    let slow_url = sink.url(SLOW_PATH);
    accept_in_chunks(loaded.address(), "offer", 0..plan.backlog, |number| {
        webhook_request("marketing", &slow_url, number)
    })
    .await?;
    loaded.stop_nodes().await?;

    let (store, code_count) = (plan.store.name(), plan.scaled(CODES_PER_SAMPLE));
    let mut median_row = ReportRow::informational(&format!("login code, accept → provider: p50, {store}"), "ms");
    let mut idle_row =
        ReportRow::lower_is_better(&format!("login code, accept → provider: p99, {store}"), "ms", 20.0, 10.0);
    let loaded_label = format!("login code, {} marketing messages queued: p99, {store}", plan.backlog);
    let mut loaded_row = ReportRow::lower_is_better(&loaded_label, "ms", 10.0, 2.0).with_baseline("idle");
    let mut code_numbers = 0..;
    for _ in 0..plan.rounds {
        let mut idle_latencies = time_codes(&mut idle, &sink, &mut code_numbers, code_count).await?;
        let mut loaded_latencies = time_codes(&mut loaded, &sink, &mut code_numbers, code_count).await?;
        let idle_p99 = percentile_ms(&mut idle_latencies, 99);
        median_row.rounds.push((percentile_ms(&mut idle_latencies, 50), 1.0));
        idle_row.rounds.push((idle_p99, 1.0));
        loaded_row.rounds.push((percentile_ms(&mut loaded_latencies, 99), idle_p99));
    }
    if sink.received_count() >= plan.backlog {
        loaded_row = loaded_row.with_note("too favourable, because the backlog may have run out");
    }
    report.add([median_row, idle_row, loaded_row]);
    idle.stop().await?;
    loaded.stop().await
}

/// Returns the latencies of `count` codes. The node runs only during this call, so that it takes no CPU time while the
/// other installation is measured.
async fn time_codes(
    installation: &mut Installation,
    sink: &WebhookSink,
    code_numbers: &mut RangeFrom<usize>,
    count: usize,
) -> Result<Vec<Duration>> {
    installation.add_node().await?;
    let (mut client, mut arrivals, mut latencies) = (installation.connect().await?, sink.watch_arrivals(), Vec::new());
    // The first codes open connections and let startup work finish.
    let warm_up_count = count / 10 + 10;
    for number in code_numbers.take(warm_up_count + count) {
        let request = webhook_request("code", &sink.url(WATCHED_PATH), number);
        let started = Instant::now();
        client.post_with_key("/v1/notifications", &format!("code-{number}"), &request).await?;
        timeout(ARRIVAL_TIMEOUT, arrivals.changed()).await.context("timed out waiting for a code")??;
        latencies.push(arrivals.borrow_and_update().duration_since(started));
        sleep(CODE_INTERVAL).await;
    }
    drop(client);
    installation.stop_nodes().await?;
    Ok(latencies.split_off(warm_up_count))
}
