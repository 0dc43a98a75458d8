//! Measures what one email of a broadcast or to a topic costs, with a stored HTML template, against the same email sent over HTTP.

use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use serde_json::json;
use tokio::net::TcpListener;
use tokio::sync::mpsc;

use super::nodes::Nodes;
use super::relay::Relay;
use crate::http_load::{CONNECTIONS, HttpLoad, build_post_request};
use crate::installation::Installation;
use crate::people::import;
use crate::plan::BenchPlan;
use crate::report::{Report, ReportRow};
use crate::requests::receipt_request;
use crate::sampling::{per_item, per_second, wait_for_count};
use crate::stores::StoreKind;
use crate::templates::{RECEIPT_COPY_NAME, publish_receipt_copy};
use crate::workflows::node::subscribe;

const MAX_EMAILS: usize = 30_000;
/// The slow relay gets this many times fewer emails.
const SLOW_RELAY_DIVISOR: usize = 15;
/// Wait after the last email, so that recording its outcome is counted too.
const COOLDOWN_DELAY: Duration = Duration::from_millis(300);

#[derive(Clone, Copy)]
enum Source {
    Http,
    Broadcast,
    Topic,
}

#[derive(Clone, Copy)]
struct Sample {
    count: usize,
    class: &'static str,
    source: Source,
    is_relay_slow: bool,
}

/// CPU time and scripts are per email.
struct Cost {
    rate: f64,
    cpu_micros: f64,
    script_calls: f64,
}

pub(crate) async fn measure(plan: &BenchPlan, report: &mut Report) -> Result<()> {
    let count = plan.backlog.min(MAX_EMAILS);
    let broadcast = Sample { count, class: "marketing", source: Source::Broadcast, is_relay_slow: false };
    let label = |subject: &str| format!("email of a broadcast, {}: {subject}", plan.store.name());
    let mut rate = ReportRow::informational(&label("rate"), "emails/s").with_baseline("HTTP");
    let mut cpu = ReportRow::lower_is_better(&label("CPU time"), "µs", 0.7, 0.5).with_baseline("HTTP");
    let mut slow_rate = ReportRow::informational(&label("rate, 20 ms relay"), "emails/s");
    let mut scripts = ReportRow::lower_is_better(&label("scripts"), "calls", 0.5, 0.3);
    let mut slow_scripts = ReportRow::lower_is_better(&label("scripts, 20 ms relay"), "calls", 2.0, 1.5);
    let mut required_scripts = ReportRow::informational(&label("scripts, at least once"), "calls");
    let topic_label = |subject: &str| format!("email to a topic, {}: {subject}", plan.store.name());
    let mut topic_cpu = ReportRow::informational(&topic_label("CPU time"), "µs").with_baseline("HTTP");
    let mut topic_scripts = ReportRow::informational(&topic_label("scripts"), "calls");
    for _ in 0..plan.rounds {
        let over_http = run(plan, Sample { source: Source::Http, ..broadcast }).await?;
        let instant = run(plan, broadcast).await?;
        let slow = Sample { count: count.div_ceil(SLOW_RELAY_DIVISOR), is_relay_slow: true, ..broadcast };
        let slow = run(plan, slow).await?;
        rate.rounds.push((instant.rate, over_http.rate));
        cpu.rounds.push((instant.cpu_micros, over_http.cpu_micros));
        slow_rate.rounds.push((slow.rate, 1.0));
        scripts.rounds.push((instant.script_calls, 1.0));
        slow_scripts.rounds.push((slow.script_calls, 1.0));
        required_scripts.rounds.push((run(plan, Sample { class: "receipt", ..broadcast }).await?.script_calls, 1.0));
        let topic = run(plan, Sample { source: Source::Topic, ..broadcast }).await?;
        topic_cpu.rounds.push((topic.cpu_micros, over_http.cpu_micros));
        topic_scripts.rounds.push((topic.script_calls, 1.0));
    }
    report.add([rate, cpu, slow_rate, topic_cpu]);
    if matches!(plan.store, StoreKind::Redis) {
        report.add([scripts, slow_scripts, required_scripts, topic_scripts]);
    }
    Ok(())
}

async fn run(plan: &BenchPlan, sample: Sample) -> Result<Cost> {
    let Sample { count, .. } = sample;
    let relay = Relay::new(count, mpsc::channel(1).0);
    relay.is_slow.store(sample.is_relay_slow, Ordering::Relaxed);
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let nodes = Nodes::start(&plan.program, plan.store, &listener.local_addr()?.to_string()).await?;
    let relay_task = tokio::spawn(relay.clone().listen(listener));
    let installation = &nodes.installation;
    publish_receipt_copy(&mut installation.connect().await?).await?;
    let load = match sample.source {
        Source::Http => requests(&nodes, sample),
        Source::Broadcast => upload_broadcast(&nodes, sample).await?,
        Source::Topic => fill_topic(&nodes, sample).await?,
    };

    let scripts_before = script_calls(installation).await?;
    let cpu_before = installation.cpu_time()?;
    let started = Instant::now();
    load.run().await?;
    wait_for_count("emails", count, async || Ok(relay.count_rows_with_emails(1))).await?;
    let rate = per_second(count, started);
    tokio::time::sleep(COOLDOWN_DELAY).await;
    let cpu_micros = per_item(installation.cpu_time()?.saturating_sub(cpu_before).as_secs_f64() * 1e6, count);
    let script_calls = per_item(script_calls(installation).await? - scripts_before, count);
    ensure!(relay.count_rows_with_emails(2) == 0, "someone got two emails");
    nodes.stop().await?;
    relay_task.abort();
    Ok(Cost { rate, cpu_micros, script_calls })
}

async fn script_calls(installation: &Installation) -> Result<f64> {
    match &installation.store.redis {
        Some(redis) => redis.script_calls().await,
        None => Ok(0.0),
    }
}

fn load_of(nodes: &Nodes, requests: Vec<Vec<u8>>) -> HttpLoad {
    HttpLoad {
        addresses: vec![nodes.installation.address().to_owned()],
        connections: CONNECTIONS.min(requests.len()),
        requests: requests.into(),
        expected_status: "2",
    }
}

/// Returns one request for each email.
fn requests(nodes: &Nodes, sample: Sample) -> HttpLoad {
    let build = |number| {
        let mut body = receipt_request(RECEIPT_COPY_NAME, number);
        body["class"] = sample.class.into();
        body["to"]["email"] = format!("row{number}@example.com").into();
        build_post_request("/v1/notifications", &number.to_string(), &body.to_string())
    };
    load_of(nodes, (0..sample.count).map(build).collect())
}

/// Returns the request that starts the broadcast.
async fn upload_broadcast(nodes: &Nodes, sample: Sample) -> Result<HttpLoad> {
    let data = receipt_request(RECEIPT_COPY_NAME, 0)["data"].take();
    let notification =
        json!({"class": sample.class, "channels": ["email"], "template": RECEIPT_COPY_NAME, "data": data});
    let created = nodes.post("/v1/broadcasts", &json!({"name": "sale", "notification": notification}), "201").await?;
    let path = format!("/v1/broadcasts/{}", created["id"].as_str().context("the response has no broadcast id")?);
    let mut csv = "email,order\n".to_owned();
    csv.extend((0..sample.count).map(|number| format!("row{number}@example.com,A-{number}\n")));
    nodes.put_csv(&format!("{path}/audience"), &csv).await?;
    Ok(load_of(nodes, vec![build_post_request(&format!("{path}/start"), "sale", "{}")]))
}

/// Returns the request that notifies the topic.
async fn fill_topic(nodes: &Nodes, sample: Sample) -> Result<HttpLoad> {
    let profile = |number| json!({"email": format!("row{number}@example.com")});
    import(nodes.installation.address(), sample.count, profile).await?;
    subscribe(&mut nodes.installation.connect().await?, "customers", 0..sample.count).await?;
    let data = receipt_request(RECEIPT_COPY_NAME, 0)["data"].take();
    let body = json!({"class": sample.class, "channels": ["email"], "template": RECEIPT_COPY_NAME, "data": data});
    Ok(load_of(nodes, vec![build_post_request("/v1/topics/customers/notifications", "sale", &body.to_string())]))
}
