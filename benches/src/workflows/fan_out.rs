//! Benchmarks the fan-out of a trigger against batches of the same notifications to the same recipients.
//!
//! A fan-out creates notifications only as fast as they are sent, whereas batches queue them without limit. So the two
//! are compared once with notifications that are not yet due, and once timed until the last delivery ends.

use std::time::Instant;

use anyhow::{Result, ensure};
use serde_json::{Value, json};

use super::node::{INBOX_WORKFLOW, WorkflowNode, inbox_notification, recipient_id};
use crate::api_client::accept_in_batches;
use crate::plan::BenchPlan;
use crate::report::{Report, ReportRow};
use crate::requests::due_in_a_month;
use crate::sampling::per_second;

const TOPIC: &str = "watchers";
const SCHEDULED_RECIPIENTS: usize = 40_000;
const DELIVERED_RECIPIENTS: usize = 20_000;

pub(super) async fn measure(plan: &BenchPlan, report: &mut Report) -> Result<()> {
    measure_scheduled(plan, report).await?;
    measure_delivered(plan, report).await
}

/// Sends `notification` to `count` recipients in batches, and returns accepts per second.
async fn send_batches(node: &WorkflowNode, key: &str, count: usize, notification: &Value) -> Result<f64> {
    let build_notification = |number| {
        let mut notification = notification.clone();
        notification["to"] = json!({"recipient": recipient_id(number)});
        notification
    };
    accept_in_batches(node.installation.address(), key, count, build_notification).await
}

/// Report rows for a fan-out's steady and overall rates. A fan-out starts slowly and doubles its rate while the queue
/// stays short. That ramp-up takes a few seconds for any audience size, so the target applies to the rate after the
/// first third of the runs.
struct FanOutRows {
    steady: ReportRow,
    overall: ReportRow,
}

impl FanOutRows {
    fn new(label: &str, count: usize, baseline: &str) -> Self {
        let unit = "notifications/s";
        Self {
            steady: ReportRow::higher_is_better(&format!("{label}, after the first third"), unit, 0.6, 0.8)
                .with_baseline(baseline),
            overall: ReportRow::informational(&format!("{label}, all {count}"), unit).with_baseline(baseline),
        }
    }
}

async fn measure_scheduled(plan: &BenchPlan, report: &mut Report) -> Result<()> {
    let count = plan.scaled_steeply(SCHEDULED_RECIPIENTS);
    let mut node = WorkflowNode::start(plan, "").await?;
    node.subscribe(TOPIC, 0..count).await?;
    let mut notification = inbox_notification();
    notification["send_at"] = due_in_a_month().into();
    let mut rows = FanOutRows::new("fan-out, due later", count, "batch accept");
    for round in 0..plan.rounds {
        eprintln!("workflows: fan-out to {count} recipients, due later, round {}", round + 1);
        let key = format!("round{round}");
        let batch_rate = send_batches(&node, &key, count, &notification).await?;
        node.reconnect().await?;
        let started = Instant::now();
        let trigger = node.post_trigger(&format!("/v1/topics/{TOPIC}/notifications"), &key, &notification).await?;
        let (remaining_count, steady_since) = wait_for_first_third(&mut node, &trigger, count).await?;
        node.wait_for_runs(&trigger, "completed", count).await?;
        rows.steady.rounds.push((per_second(remaining_count, steady_since), batch_rate));
        rows.overall.rounds.push((per_second(count, started), batch_rate));
    }
    report.add([rows.steady, rows.overall]);
    node.stop().await
}

async fn measure_delivered(plan: &BenchPlan, report: &mut Report) -> Result<()> {
    let count = plan.scaled_steeply(DELIVERED_RECIPIENTS);
    let mut node = WorkflowNode::start(plan, "").await?;
    node.subscribe(TOPIC, 0..count).await?;
    let mut rows = FanOutRows::new("fan-out, delivered to inboxes", count, "batches, delivered");
    for round in 0..plan.rounds {
        eprintln!("workflows: fan-out to {count} inboxes, round {}", round + 1);
        let key = format!("round{round}");
        let accept_rate = send_batches(&node, &key, count, &inbox_notification()).await?;
        let accepted_at = Instant::now();
        node.wait_until_delivered().await?;
        let batch_rate = 1.0 / (1.0 / accept_rate + 1.0 / per_second(count, accepted_at));
        node.reconnect().await?;
        let started = Instant::now();
        let trigger = node.trigger(INBOX_WORKFLOW, TOPIC, &key).await?;
        let (remaining_count, steady_since) = wait_for_first_third(&mut node, &trigger, count).await?;
        node.wait_for_runs(&trigger, "completed", count).await?;
        node.wait_until_delivered().await?;
        rows.steady.rounds.push((per_second(remaining_count, steady_since), batch_rate));
        rows.overall.rounds.push((per_second(count, started), batch_rate));
        let inbox = node.client.get(&format!("/v1/inbox/{}", recipient_id(count - 1))).await?;
        ensure!(inbox["unread"] == 2 * (round + 1), "expected one message per batch and trigger: {inbox}");
    }
    report.add([rows.steady, rows.overall]);
    node.stop().await
}

/// Waits until a third of the `count` runs have completed. Returns how many are left, and the current time.
async fn wait_for_first_third(node: &mut WorkflowNode, trigger_id: &str, count: usize) -> Result<(usize, Instant)> {
    let completed_count = node.wait_for_runs(trigger_id, "completed", count / 3).await?;
    Ok((count.saturating_sub(completed_count), Instant::now()))
}
