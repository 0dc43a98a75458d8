//! Benchmarks a broadcast of a million templated emails on two real servers and Redis. Measures login code latency
//! during the broadcast and, with ten nodes killed along the way, how many emails each recipient got and the peak
//! memory per node.

pub(crate) mod cost;
mod nodes;
mod relay;
pub(crate) mod selection;

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use serde_json::json;
use tokio::io::AsyncWriteExt;
use tokio::net::TcpListener;
use tokio::sync::mpsc;
use tokio::time::{sleep, timeout};

use crate::http_load::{build_post_request, read_response};
use crate::plan::BenchPlan;
use crate::report::{Report, ReportRow};
use crate::sampling::per_second;
use crate::stores::StoreKind;
use nodes::Nodes;
use relay::Relay;

const CODES_PER_SAMPLE: usize = 500;
const KILL_COUNT: usize = 10;
/// One in this many audience rows is repeated at the end of the file.
const DUPLICATE_ROW_INTERVAL: usize = 100;
/// Delay between one code's arrival and the next request.
const CODE_INTERVAL: Duration = Duration::from_millis(5);
/// Maximum time without progress: longer than two leases.
const PROGRESS_TIMEOUT: Duration = Duration::from_secs(90);

struct BroadcastBench {
    relay: Arc<Relay>,
    code_arrivals: mpsc::Receiver<Instant>,
    /// Counter that gives each code request a unique key.
    last_code_number: usize,
}

pub(crate) async fn measure(plan: &BenchPlan, report: &mut Report) -> Result<()> {
    let (arrival_sender, code_arrivals) = mpsc::channel(16);
    let mut bench =
        BroadcastBench { relay: Relay::new(plan.backlog, arrival_sender), code_arrivals, last_code_number: 0 };
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let address = listener.local_addr()?.to_string();
    let relay_task = tokio::spawn(bench.relay.clone().listen(listener));
    let mut nodes = Nodes::start(&plan.program, StoreKind::Redis, &address).await?;
    nodes.installation.add_node().await?;
    let broadcast_path = create_broadcast(&nodes, plan.backlog).await?;
    report.add(bench.measure_code_latency(plan, &nodes, &broadcast_path).await?);
    report.add(bench.finish_with_kills(plan.backlog, &mut nodes, &broadcast_path).await?);
    relay_task.abort();
    nodes.stop().await
}

/// Creates a broadcast, uploads its audience and returns its API path.
async fn create_broadcast(nodes: &Nodes, row_count: usize) -> Result<String> {
    let notification = json!({"class": "marketing", "channels": ["email"], "template": "order_shipped"});
    let response = nodes.post("/v1/broadcasts", &json!({"name": "sale", "notification": notification}), "201").await?;
    let broadcast_path =
        format!("/v1/broadcasts/{}", response["id"].as_str().context("the response has no broadcast id")?);
    let mut audience_csv = "id,email,order\n".to_owned();
    audience_csv.extend(
        (0..row_count)
            .chain((0..row_count).step_by(DUPLICATE_ROW_INTERVAL))
            .map(|index| format!("{index},row{index}@example.com,A-{index}\n")),
    );
    nodes.put_csv(&format!("{broadcast_path}/audience"), &audience_csv).await?;
    Ok(broadcast_path)
}

impl BroadcastBench {
    /// Measures code latency in each round: while idle, during a broadcast throttled by a slow relay, and during a
    /// broadcast at full speed.
    async fn measure_code_latency(
        &mut self,
        plan: &BenchPlan,
        nodes: &Nodes,
        broadcast_path: &str,
    ) -> Result<[ReportRow; 3]> {
        let mut idle_row = ReportRow::lower_is_better("login code by email, two nodes, idle: p99", "ms", 20.0, 10.0);
        let mut throttled_row =
            ReportRow::lower_is_better("login code during a broadcast, 20 ms relay: p99", "ms", 10.0, 2.0)
                .with_baseline("idle");
        let mut full_speed_row =
            ReportRow::lower_is_better("login code during a broadcast, instant relay: p99", "ms", 10.0, 2.0)
                .with_baseline("idle");
        let code_count = plan.scaled(CODES_PER_SAMPLE);
        for round in 0..plan.rounds {
            let idle_p99 = self.code_latency_p99(nodes, code_count).await?;
            idle_row.rounds.push((idle_p99, 1.0));
            self.relay.is_slow.store(true, Ordering::Relaxed);
            let delivered_before = self.relay.count_rows_with_emails(1);
            nodes
                .post(&format!("{broadcast_path}/{}", if round == 0 { "start" } else { "resume" }), &json!({}), "200")
                .await?;
            self.wait_until(async || Ok(self.relay.count_rows_with_emails(1) > delivered_before)).await?;
            throttled_row.rounds.push((self.code_latency_p99(nodes, code_count).await?, idle_p99));
            self.relay.is_slow.store(false, Ordering::Relaxed);
            full_speed_row.rounds.push((self.code_latency_p99(nodes, code_count).await?, idle_p99));
            let pause_result = nodes.post(&format!("{broadcast_path}/pause"), &json!({}), "200").await;
            pause_result.context("the broadcast finished before all codes were sent; use a larger --backlog")?;
            nodes.installation.wait_until_drained().await?;
        }
        Ok([idle_row, throttled_row, full_speed_row])
    }

    /// Returns the p99 latency from the request to the end of the email at the relay, in milliseconds.
    async fn code_latency_p99(&mut self, nodes: &Nodes, code_count: usize) -> Result<f64> {
        let (mut stream, mut buffer, mut latencies) = (nodes.connect().await?, Vec::new(), Vec::new());
        for _ in 0..code_count {
            self.last_code_number += 1;
            let key = format!("code{}", self.last_code_number);
            let body = json!({"class": "code", "channels": ["email"], "to": {"email": format!("{key}@example.com")},
                "template": "login_code", "data": {"code": "482913", "valid_until": "14:35 UTC"}});
            let request = build_post_request("/v1/notifications", &key, &body.to_string());
            let started = Instant::now();
            stream.write_all(&request).await?;
            read_response(&mut stream, &mut buffer, "202").await?;
            let arrived_at =
                timeout(PROGRESS_TIMEOUT, self.code_arrivals.recv()).await.context("timed out waiting for a code")?;
            latencies.push(arrived_at.context("the relay stopped")?.duration_since(started));
            sleep(CODE_INTERVAL).await;
        }
        latencies.sort_unstable();
        Ok(latencies[code_count * 99 / 100].as_secs_f64() * 1e3)
    }

    /// Runs the rest of the broadcast while killing nodes. Fails if any recipient got two emails, or if more recipients
    /// got none than there are `unknown` deliveries.
    async fn finish_with_kills(
        &self,
        row_count: usize,
        nodes: &mut Nodes,
        broadcast_path: &str,
    ) -> Result<[ReportRow; 2]> {
        let (delivered_before, started) = (self.relay.count_rows_with_emails(1), Instant::now());
        nodes.post(&format!("{broadcast_path}/resume"), &json!({}), "200").await?;
        for kill_number in 1..=KILL_COUNT {
            let threshold = delivered_before + (row_count - delivered_before) * kill_number / (KILL_COUNT + 2);
            self.wait_until(async || Ok(self.relay.count_rows_with_emails(1) >= threshold)).await?;
            nodes.kill_and_replace_oldest().await?;
            eprintln!("broadcast: {threshold} of {row_count} delivered, {kill_number} of {KILL_COUNT} nodes killed");
        }
        self.wait_until(async || {
            Ok(nodes.get(broadcast_path).await?["state"] == "done" && nodes.installation.open_count().await? == 0)
        })
        .await?;
        let rate = per_second(self.relay.count_rows_with_emails(1) - delivered_before, started);
        nodes.installation.wait_until_drained().await?;
        let (delivered_count, duplicated_count) =
            (self.relay.count_rows_with_emails(1), self.relay.count_rows_with_emails(2));
        let unknown_count = nodes.installation.unknown_count().await?;
        let summary = format!(
            "{delivered_count} of {row_count} distinct rows delivered, {duplicated_count} twice, {unknown_count} recorded as unknown"
        );
        ensure!(duplicated_count == 0 && delivered_count + unknown_count >= row_count, "{summary}");
        let throughput_row =
            ReportRow::informational(&format!("a broadcast while {KILL_COUNT} nodes are killed"), "emails/s");
        let memory_row =
            ReportRow::lower_is_better("peak resident memory per node during a broadcast", "MiB", 100.0, 64.0);
        Ok([
            throughput_row.with_values([rate]).with_note(summary),
            memory_row.with_values([nodes.peak_resident_mib()?]),
        ])
    }

    /// Waits until `condition` holds. Fails if emails stop arriving first.
    async fn wait_until(&self, condition: impl AsyncFn() -> Result<bool>) -> Result<()> {
        let mut last_progress = (self.relay.count_rows_with_emails(1), Instant::now());
        while !condition().await? {
            let delivered_count = self.relay.count_rows_with_emails(1);
            if delivered_count > last_progress.0 {
                last_progress = (delivered_count, Instant::now());
            }
            ensure!(
                last_progress.1.elapsed() < PROGRESS_TIMEOUT,
                "the broadcast stalled at {delivered_count} delivered"
            );
            sleep(Duration::from_millis(200)).await;
        }
        Ok(())
    }
}
