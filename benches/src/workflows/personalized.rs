//! Benchmarks a fan-out that names its actor and each recipient, against one without names on the `--baseline` program.

use std::time::Instant;

use anyhow::{Result, ensure};
use serde_json::{Value, json};

use super::node::{INBOX_AND_EMAIL_WORKFLOW, WorkflowNode, comment_data, email_profile, recipient_id, store_profiles};
use crate::plan::BenchPlan;
use crate::report::{Report, ReportRow};
use crate::sampling::{per_item, per_second};
use crate::smtp_sink::{SmtpSink, provider_config};

const TOPIC: &str = "watchers";
const RECIPIENTS: usize = 8_000;

struct FanOutResult {
    runs_per_second: f64,
    cpu_micros_per_run: f64,
}

pub(crate) async fn measure(plan: &BenchPlan, report: &mut Report) -> Result<()> {
    let plain_trigger = json!({"to": {"topics": [TOPIC]}, "actor": "bob", "data": comment_data()});
    let mut named_trigger = plain_trigger.clone();
    named_trigger["actor"] = json!({"id": "bob", "name": "Bob", "avatar_url": "https://app.example/avatars/bob.png"});
    if let Some(data) = named_trigger["data"].as_object_mut() {
        data.remove("author");
    }
    let mut rate_row = ReportRow::higher_is_better("personalized fan-out", "runs/s", 0.8, 1.0);
    let mut cpu_row = ReportRow::informational("personalized fan-out: CPU per run", "µs");
    for round in 1..=plan.rounds {
        eprintln!("personalized: round {round}");
        let plain = fan_out(&plan.for_baseline(), email_profile, &plain_trigger).await?;
        let named = fan_out(plan, named_profile, &named_trigger).await?;
        rate_row.rounds.push((named.runs_per_second, plain.runs_per_second));
        cpu_row.rounds.push((named.cpu_micros_per_run, plain.cpu_micros_per_run));
    }
    report.add([rate_row, cpu_row].map(|row| row.with_baseline("without names")));
    Ok(())
}

fn named_profile(number: usize) -> Value {
    let mut profile = email_profile(number);
    profile["name"] = format!("Customer {number}").into();
    profile["avatar_url"] = format!("https://app.example/avatars/{number}.png").into();
    profile
}

/// Sends an inbox message and an email to each recipient, timed up to the last delivery.
async fn fan_out(plan: &BenchPlan, profile: fn(usize) -> Value, trigger: &Value) -> Result<FanOutResult> {
    let count = plan.scaled_steeply(RECIPIENTS);
    let sink = SmtpSink::start().await?;
    let mut node = WorkflowNode::start(plan, &provider_config(sink.address())).await?;
    node.subscribe(TOPIC, 0..count).await?;
    store_profiles(node.installation.address(), count, profile).await?;
    node.reconnect().await?;
    let cpu_before = node.installation.cpu_time()?;
    let started = Instant::now();
    let path = format!("/v1/workflows/{INBOX_AND_EMAIL_WORKFLOW}/trigger");
    let trigger_id = node.post_trigger(&path, "fan-out", trigger).await?;
    node.wait_for_runs(&trigger_id, "completed", count).await?;
    node.wait_until_delivered().await?;
    let runs_per_second = per_second(count, started);
    let cpu_time = node.installation.cpu_time()?.saturating_sub(cpu_before);
    let inbox = node.client.get(&format!("/v1/inbox/{}", recipient_id(count - 1))).await?;
    ensure!(inbox.to_string().contains("Bob commented"), "the message does not name the actor: {inbox}");
    ensure!(sink.received_count() == count, "expected one email per recipient");
    node.stop().await?;
    Ok(FanOutResult { runs_per_second, cpu_micros_per_run: per_item(cpu_time.as_secs_f64() * 1e6, count) })
}
