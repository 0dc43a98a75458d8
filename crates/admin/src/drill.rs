//! Runs the drill (a fault-injection test) for the dashboard. The drill itself runs in a separate process on its own
//! files; this module only starts it, one at a time per installation, and stores its output where every node can read
//! it.

use std::sync::Arc;
use std::time::Duration;

use belfry_core::crypto::vault::Document;
use belfry_core::timeout::with_store_timeout;
use belfry_domain::UnixMs;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use tokio::sync::mpsc;

use crate::{Admin, Result, STORE_TIMEOUT, document_key};

/// The stages of the delivery path that a drill can test. Duplicated here because server code must not depend on the
/// drill module.
pub const HOPS: [&str; 8] = ["app", "balancer", "api", "queue", "worker", "provider", "device", "callback"];
/// A run with no heartbeat for this long is assumed to have died with its node.
const LEASE_DURATION: Duration = Duration::from_secs(20);
const RENEW_INTERVAL: Duration = Duration::from_secs(4);
const MAX_DRILL_DURATION: Duration = Duration::from_secs(600);
const MAX_ROWS: usize = 200;

/// A running drill process. Dropping this stops it.
pub struct DrillProcess {
    /// The output of `belfry drill --follow`, line by line.
    pub lines: mpsc::Receiver<String>,
    pub stop_guard: Box<dyn Send + Sync>,
}

/// The most recent drill run.
#[derive(Clone, Serialize, Deserialize)]
pub struct DrillRun {
    /// A random id that distinguishes this run from a later one.
    nonce: u32,
    #[serde(rename = "by")]
    started_by: String,
    node: String,
    started_at: UnixMs,
    #[serde(rename = "heard_at")]
    heartbeat_at: UnixMs,
    /// The drill's random seed and the scenarios to run.
    plan: Value,
    /// The result lines that the drill has printed so far.
    rows: Vec<Value>,
    #[serde(rename = "end")]
    outcome: Option<DrillOutcome>,
}

#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum DrillOutcome {
    /// Whether every guarantee held with all safeguards enabled.
    #[serde(rename = "kept")]
    Completed(bool),
    #[serde(rename = "broken_off")]
    Aborted(String),
}

impl Document for DrillRun {
    fn retain_until(&self) -> Option<UnixMs> {
        Some(self.heartbeat_at.plus(Duration::from_secs(90 * 86_400)))
    }
}

impl DrillRun {
    fn is_running(&self, now: UnixMs) -> bool {
        self.outcome.is_none() && now < self.heartbeat_at.plus(LEASE_DURATION)
    }

    fn apply_output_line(&mut self, line: &str) {
        let Ok(output) = serde_json::from_str::<Value>(line) else { return };
        if let Some(passed) = output["ok"].as_bool() {
            self.outcome = Some(DrillOutcome::Completed(passed));
        } else if let Some(detail) = output["detail"].as_str() {
            self.outcome = Some(DrillOutcome::Aborted(detail.into()));
        } else if output["scenes"].is_array() {
            self.plan = output;
        } else if self.rows.len() < MAX_ROWS {
            self.rows.push(output);
        }
    }
}

impl Admin {
    pub async fn latest_drill(&self) -> Result<Option<DrillRun>> {
        let mut run = self.deps.vault.get::<DrillRun>(document_key("drill", "")).await?;
        if let Some(run) = run.as_mut().filter(|run| !run.is_running(self.deps.clock.now())) {
            run.outcome.get_or_insert(DrillOutcome::Aborted(
                "the node running it stopped or lost its connection to the store".into(),
            ));
        }
        Ok(run)
    }

    /// Starts a drill unless another is running. Returns whether it was started.
    pub async fn start_drill(self: &Arc<Self>, started_by: &str, hop: Option<&'static str>) -> Result<bool> {
        let now = self.deps.clock.now();
        let run = DrillRun {
            nonce: self.deps.rng.next_u64() as u32,
            started_by: started_by.into(),
            node: self.deps.node.clone(),
            started_at: now,
            heartbeat_at: now,
            plan: Value::Null,
            rows: Vec::new(),
            outcome: None,
        };
        let acquire_lease = |stored: &mut Option<DrillRun>| {
            stored.take_if(|previous| !previous.is_running(now));
            stored.get_or_insert_with(|| run.clone()).nonce == run.nonce
        };
        let was_acquired = self.deps.vault.update(document_key("drill", "").into(), acquire_lease).await?;
        if was_acquired {
            self.deps.tasks.spawn("drill", Box::pin(Arc::clone(self).monitor_drill(run, hop)));
        }
        Ok(was_acquired)
    }

    async fn monitor_drill(self: Arc<Self>, mut run: DrillRun, hop: Option<&'static str>) {
        let (clock, aborted_outcome) = (&self.deps.clock, |reason: &str| Some(DrillOutcome::Aborted(reason.into())));
        let deadline = clock.monotonic() + MAX_DRILL_DURATION;
        let mut process = match self.deps.node_services.spawn_drill(hop) {
            Ok(process) => process,
            Err(reason) => {
                run.outcome = aborted_outcome(&format!("the process could not be started: {reason}"));
                self.save_drill_run(&mut run).await;
                return;
            }
        };
        while run.outcome.is_none() {
            match tokio::time::timeout(RENEW_INTERVAL, process.lines.recv()).await {
                Ok(Some(line)) => run.apply_output_line(&line),
                Ok(None) => run.outcome = aborted_outcome("the process exited without a result"),
                Err(_) if clock.monotonic() > deadline => {
                    run.outcome = aborted_outcome("it timed out after ten minutes")
                }
                Err(_) => {}
            }
            if !self.save_drill_run(&mut run).await {
                return;
            }
        }
    }

    /// Saves the run and renews its lease. Returns whether the run may continue: another run may have started once
    /// the lease expired.
    async fn save_drill_run(&self, run: &mut DrillRun) -> bool {
        let now = self.deps.clock.now();
        let renewed_run = DrillRun { heartbeat_at: now, ..run.clone() };
        let update = |stored: &mut Option<DrillRun>| {
            stored
                .as_mut()
                .filter(|current| current.nonce == renewed_run.nonce)
                .map(|current| current.clone_from(&renewed_run))
                .is_some()
        };
        let Ok(is_still_owner) = with_store_timeout(
            &*self.deps.clock,
            STORE_TIMEOUT,
            self.deps.vault.update(document_key("drill", "").into(), update),
        )
        .await
        else {
            return run.is_running(now.plus(RENEW_INTERVAL * 2));
        };
        run.heartbeat_at = now;
        is_still_owner
    }
}
