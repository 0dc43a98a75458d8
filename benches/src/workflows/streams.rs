//! Measures the CPU time of idle inbox streams, and the time from a request on one node to the event on another.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};

use super::node::{inbox_request, recipient_id};
use super::record_node::{RecordNode, Storage};
use crate::http_load::build_request;
use crate::plan::BenchPlan;
use crate::report::{Report, ReportRow};
use crate::sampling::percentile_ms;

const STREAMS: usize = 5_000;
/// A multiple of the intervals of the keep-alives and of the fallback poll.
const IDLE_SECONDS: usize = 100;
const MESSAGES_PER_SAMPLE: usize = 100;
const REQUEST_INTERVAL: Duration = Duration::from_millis(10);
/// Time for the node to close the streams and move the last notifications.
const SETTLE_TIME: Duration = Duration::from_secs(5);
const EVENT_TIMEOUT: Duration = Duration::from_secs(60);

pub(crate) async fn measure(plan: &BenchPlan, report: &mut Report) -> Result<()> {
    let maximum = getrlimit(Resource::Nofile).maximum;
    setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum })?;
    // Both are idle for most of the time, so they run side by side.
    let (redis_rows, postgres_rows) =
        tokio::try_join!(measure_on(plan, Storage::RedisAlone), measure_on(plan, Storage::RecordsInPostgres))?;
    report.add(redis_rows.into_iter().chain(postgres_rows));
    Ok(())
}

async fn measure_on(plan: &BenchPlan, storage: Storage) -> Result<[ReportRow; 2]> {
    let count = plan.scaled(STREAMS);
    let mut node = RecordNode::start(plan, storage, 0).await?;
    node.send_to_inboxes(count, |number| number).await?;
    node.node.installation.add_node().await?;
    if let Some(postgres) = &node.postgres {
        // Otherwise autovacuum would add to the baseline.
        postgres.query("VACUUM ANALYZE").await?;
    }
    let baseline_ms = idle_cpu_ms_per_second(plan, &node).await?;
    let mut streams = Vec::with_capacity(count);
    for number in 0..count {
        streams.push(open_stream(&node.node.installation.nodes[1].address, number).await?);
    }
    let with_streams_ms = idle_cpu_ms_per_second(plan, &node).await?;

    let latency_label = format!("request → stream on another node, {}: p50", storage.name());
    let mut latency_row = ReportRow::lower_is_better(&latency_label, "ms", 30.0, 10.0);
    let mut client = node.node.installation.connect().await?;
    for round in 0..plan.rounds {
        let mut latencies = Vec::new();
        for (number, stream) in streams.iter_mut().enumerate().take(MESSAGES_PER_SAMPLE) {
            sleep(REQUEST_INTERVAL).await;
            let started = Instant::now();
            client
                .post_with_key("/v1/notifications", &format!("live-{round}-{number}"), &inbox_request(number))
                .await?;
            wait_for_line(stream, "event: message").await?;
            latencies.push(started.elapsed());
        }
        latency_row.rounds.push((percentile_ms(&mut latencies, 50), 1.0));
    }
    drop(streams);
    sleep(SETTLE_TIME).await;
    // The first baseline can include work that filling the inboxes has left, which would hide the streams' cost.
    let added_ms = with_streams_ms - baseline_ms.min(idle_cpu_ms_per_second(plan, &node).await?);
    let cpu_label = format!("added CPU per second, {count} idle streams, {}", storage.name());
    let cpu_row = ReportRow::lower_is_better(&cpu_label, "ms", 10.0, 1.0).with_values([added_ms]);
    node.stop().await?;
    Ok([cpu_row, latency_row])
}

async fn idle_cpu_ms_per_second(plan: &BenchPlan, node: &RecordNode) -> Result<f64> {
    let duration = Duration::from_secs(plan.scaled(IDLE_SECONDS) as u64);
    eprintln!("  idle for {duration:?}");
    let cpu_before = node.cpu_time()?;
    sleep(duration).await;
    let cpu_ms = node.cpu_time()?.saturating_sub(cpu_before).div_duration_f64(duration) * 1e3;
    eprintln!("  {cpu_ms:.1} ms of CPU time a second");
    Ok(cpu_ms)
}

async fn open_stream(address: &str, recipient: usize) -> Result<BufReader<TcpStream>> {
    let mut stream = BufReader::new(TcpStream::connect(address).await?);
    let path = format!("/v1/inbox/{}/stream", recipient_id(recipient));
    stream.write_all(&build_request("GET", &path, None, "")).await?;
    wait_for_line(&mut stream, "event: unread").await?;
    Ok(stream)
}

async fn wait_for_line(stream: &mut BufReader<TcpStream>, expected: &str) -> Result<()> {
    let read_lines = async {
        let mut line = String::new();
        while line.trim_end() != expected {
            line.clear();
            ensure!(stream.read_line(&mut line).await? > 0, "the stream ended before `{expected}`");
        }
        Ok(())
    };
    timeout(EVENT_TIMEOUT, read_lines).await.with_context(|| format!("the stream sent no `{expected}`"))?
}
