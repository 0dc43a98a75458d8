//! Benchmarks delivery through each email API against a bare HTTP loop. Both post bodies of the same
//! size, with the same number of concurrent requests, to a sink that takes 20 ms to respond.

use std::time::Instant;

use anyhow::{Context, Result, ensure};
use serde_json::Value;

use crate::api_client::accept_in_batches;
use crate::email_api_sink::{CONNECTIONS, EMAIL_APIS, EmailApi, EmailApiSink, SLOW_RESPONSE_DELAY};
use crate::http_load::{HttpLoad, build_request};
use crate::installation::Installation;
use crate::plan::BenchPlan;
use crate::report::{Report, ReportRow};
use crate::requests::receipt_request;
use crate::sampling::{per_second, wait_for_count};

const MESSAGES_PER_SAMPLE: usize = 2_560;

pub(crate) async fn measure(plan: &BenchPlan, report: &mut Report) -> Result<()> {
    for api in EMAIL_APIS {
        report.add([measure_provider(plan, api).await.context(api.kind)?]);
    }
    Ok(())
}

fn receipt(number: usize) -> Value {
    receipt_request("receipt", number)
}

async fn measure_provider(plan: &BenchPlan, api: EmailApi) -> Result<ReportRow> {
    eprintln!("provider: {}", api.kind);
    let sink = EmailApiSink::start(api, SLOW_RESPONSE_DELAY).await?;
    let node = Installation::start(&plan.program, plan.store, &sink.config(), &[]).await?;
    send_first_message(&node, &sink).await?;
    measure_delivery(&node, &sink, "warm-up", CONNECTIONS).await?;
    let body = sink.first_body().context("no message has arrived")?;
    let request = build_request("POST", "/", None, std::str::from_utf8(&body)?);
    let message_count = plan.scaled_steeply(MESSAGES_PER_SAMPLE);
    let bare_loop = HttpLoad {
        addresses: vec![sink.address.clone()],
        connections: CONNECTIONS,
        requests: vec![request; message_count].into(),
        expected_status: "2",
    };
    let label = format!("delivered through {}, 20 ms sink, {}", api.kind, plan.store.name());
    let mut row = ReportRow::higher_is_better(&label, "emails/s", 0.9, 0.95).with_baseline("bare loop");
    for round in 0..plan.rounds {
        let bare_rate = bare_loop.run().await?.rate;
        row.rounds.push((measure_delivery(&node, &sink, &format!("round{round}"), message_count).await?, bare_rate));
    }
    let concurrency = sink.peak_concurrency();
    ensure!(concurrency <= CONNECTIONS, "the server made {concurrency} requests at once, more than the bare loop");
    node.stop().await?;
    Ok(row.with_note(format!("{} bytes each", body.len())))
}

/// Sends one message, and checks that the server understands the sink's response.
async fn send_first_message(node: &Installation, sink: &EmailApiSink) -> Result<()> {
    let mut client = node.connect().await?;
    let response = client.post_with_key("/v1/notifications", "first", &receipt(0)).await?;
    let path = format!("/v1/notifications/{}", response["id"].as_str().context("the response has no id")?);
    let count_accepted = async || Ok(usize::from(client.get(&path).await?["state"] == "accepted"));
    wait_for_count("messages accepted by the provider", 1, count_accepted).await?;
    sink.wait_for_count(1).await
}

/// Returns messages per second. The sink withholds its responses until all messages are queued, so that only sending
/// is timed.
async fn measure_delivery(node: &Installation, sink: &EmailApiSink, key_prefix: &str, count: usize) -> Result<f64> {
    let expected_count = sink.answered_count() + count;
    let response_guard = sink.hold_responses().await;
    accept_in_batches(node.address(), key_prefix, count, receipt).await?;
    let started = Instant::now();
    drop(response_guard);
    sink.wait_for_count(expected_count).await?;
    Ok(per_second(count, started))
}
