//! Log lines and metrics for workflow triggers and runs. Workflow names are chosen by callers, so they are not labels.

use std::time::Duration;

use belfry_core::observe::WorkflowEvent;
use belfry_core::work_queue::Tier;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::registry::Registry;
use tracing::{debug, warn};

use crate::queue_depth::SecondsGauge;

const LOG_TARGET: &str = "belfry::workflows";

type LabelledCounter = Family<[(&'static str, &'static str); 1], Counter>;

#[derive(Default)]
pub(super) struct WorkflowMetrics {
    triggers: LabelledCounter,
    empty_topics: Counter,
    lag: Family<[(&'static str, &'static str); 1], SecondsGauge>,
    lost_sends: LabelledCounter,
    runs_started: Counter,
    runs_ended: LabelledCounter,
}

impl WorkflowMetrics {
    pub fn new(registry: &mut Registry) -> Self {
        let metrics = Self::default();
        registry.register("workflow_triggers", "Workflow triggers, by result", metrics.triggers.clone());
        let help = "Topics that had no subscribers when a trigger named them";
        registry.register("workflow_empty_topics", help, metrics.empty_topics.clone());
        let help = "Time for which the oldest due trigger, run or batch has waited for a worker, by tier";
        registry.register("workflow_lag_seconds", help, metrics.lag.clone());
        for tier in Tier::ALL {
            metrics.observe(&WorkflowEvent::Lag { tier, lag: Duration::ZERO });
        }
        let help = "Workflow steps whose notification the live store lost, by outcome";
        registry.register("workflow_lost_sends", help, metrics.lost_sends.clone());
        registry.register("workflow_runs_started", "Workflow runs started", metrics.runs_started.clone());
        registry.register("workflow_runs_ended", "Workflow runs that ended, by outcome", metrics.runs_ended.clone());
        metrics
    }

    /// Updates the metrics and logs the event.
    pub fn observe(&self, event: &WorkflowEvent) {
        match event {
            WorkflowEvent::Triggered { trigger, result } => {
                self.triggers.get_or_create(&[("result", *result)]).inc();
                debug!(target: LOG_TARGET, fact = "workflow_triggered", %trigger, result, "a workflow was triggered");
            }
            WorkflowEvent::FanOutFinished { trigger, empty_topic_count: empty_topics } => {
                self.empty_topics.inc_by(*empty_topics as u64);
                debug!(target: LOG_TARGET, fact = "trigger_fanned_out", %trigger, empty_topics, "a trigger's fan-out finished");
            }
            WorkflowEvent::Lag { tier, lag } => {
                self.lag.get_or_create(&[("tier", tier.name())]).set(lag.as_secs_f64());
            }
            WorkflowEvent::SendLost { run, notification, outcome } => {
                self.lost_sends.get_or_create(&[("outcome", *outcome)]).inc();
                warn!(target: LOG_TARGET, fact = "workflow_send_lost", %run, %notification, outcome, "the store lost a workflow step's notification");
            }
            WorkflowEvent::RunStarted => {
                self.runs_started.inc();
            }
            WorkflowEvent::RunEnded { trigger, run, outcome } => {
                self.runs_ended.get_or_create(&[("outcome", *outcome)]).inc();
                if *outcome == "failed" {
                    warn!(target: LOG_TARGET, fact = "workflow_run_failed", %trigger, %run, "a workflow run failed; fix the cause and redrive it");
                } else {
                    debug!(target: LOG_TARGET, fact = "workflow_run_ended", %trigger, %run, outcome, "a workflow run ended");
                }
            }
        }
    }
}
