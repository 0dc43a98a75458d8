//! Reconciliation runs on nodes: one for each time range of the schedule, and those that operators request. A single
//! document, updated by compare-and-swap, lists the open runs. A range is added in the same write that advances the
//! schedule, and removed after its report is stored. If a node dies, another takes over its run and stores the report
//! under the same key.

use std::sync::Arc;
use std::time::Duration;

use belfry_core::crypto::vault::Document;
use belfry_core::observe::{MaintenanceEvent, TelemetryEvent, TelemetrySink};
use belfry_core::ports::StoreError;
use belfry_core::worker::WorkerContext;
use belfry_domain::UnixMs;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use tokio::sync::oneshot;

use super::compare::Comparison;
use super::logs::ProviderLogs;
use super::store::{ReconcileStore, global_key, report_document_key};
use super::{ReconcileReport, TimeRange, to_timestamp};

const POLL_INTERVAL: Duration = Duration::from_secs(3);
/// How long a node's lease on a run lasts after each renewal. A failed run waits as long before it is retried.
const RUN_LEASE: Duration = Duration::from_secs(60);
const MAX_OPEN_RUNS: usize = 8;
const SCHEDULE_REQUESTER: &str = "schedule";

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReconcileRun {
    #[serde(flatten)]
    pub range: TimeRange,
    #[serde(rename = "asked_at")]
    pub requested_at: Timestamp,
    #[serde(rename = "by")]
    pub requested_by: String,
    /// The node that holds the lease on this run, and when the lease expires.
    #[serde(rename = "turn")]
    pub lease: Option<(String, UnixMs)>,
}

impl ReconcileRun {
    fn is_same_run(&self, other: &Self) -> bool {
        (self.range, self.requested_at, &self.requested_by) == (other.range, other.requested_at, &other.requested_by)
    }
}

#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
struct RunQueue {
    /// End of the latest scheduled time range.
    #[serde(rename = "through")]
    scheduled_until: Option<UnixMs>,
    #[serde(rename = "open")]
    open_runs: Vec<ReconcileRun>,
}

impl Document for RunQueue {
    fn retain_until(&self) -> Option<UnixMs> {
        None
    }
}

impl ReconcileStore {
    async fn load_runs(&self) -> Result<RunQueue, StoreError> {
        Ok(self.vault.get(global_key("runs")).await?.unwrap_or_default())
    }

    async fn update_runs<R: Send>(&self, update: impl Fn(&mut RunQueue) -> R + Send) -> Result<R, StoreError> {
        self.vault
            .update(global_key("runs").into(), move |stored: &mut Option<RunQueue>| {
                update(stored.get_or_insert_default())
            })
            .await
    }

    /// Returns the runs that are waiting or in progress.
    pub async fn open_runs(&self) -> Result<Vec<ReconcileRun>, StoreError> {
        Ok(self.load_runs().await?.open_runs)
    }

    /// Queues a comparison of a time range for a node with the `scheduler` role. A request for a range that already has
    /// an open run adds nothing. Returns `false` if too many runs are open.
    pub async fn request_run(&self, range: TimeRange, requested_by: &str) -> Result<bool, StoreError> {
        let run = ReconcileRun {
            range,
            requested_at: to_timestamp(self.clock.now()),
            requested_by: requested_by.into(),
            lease: None,
        };
        self.update_runs(|runs| {
            if !runs.open_runs.iter().any(|existing| existing.range == range) && runs.open_runs.len() < MAX_OPEN_RUNS {
                runs.open_runs.push(run.clone());
            }
            runs.open_runs.iter().any(|existing| existing.range == range)
        })
        .await
    }
}

pub struct Reconciler {
    pub store: ReconcileStore,
    pub logs: ProviderLogs,
    /// Time between scheduled runs. If `None`, reconciliation runs only on request.
    pub interval: Option<Duration>,
    /// Delay between the end of a time range and its comparison, since logs and receipts arrive late.
    pub delay: Duration,
    pub look_back: Duration,
    pub node: String,
    pub telemetry: Arc<dyn TelemetrySink>,
}

impl Reconciler {
    pub async fn run(self: Arc<Self>, context: WorkerContext) {
        let poll_interval = self.interval.map_or(POLL_INTERVAL, |interval| POLL_INTERVAL.min(interval / 2));
        loop {
            context.sleep(poll_interval).await;
            if let Err(error) = self.poll(&context).await {
                self.telemetry.record(&TelemetryEvent::StoreUnavailable { operation: "reconcile", error });
            }
        }
    }

    async fn poll(&self, context: &WorkerContext) -> Result<(), StoreError> {
        let now = self.store.clock.now();
        // Check read-only first: usually there is nothing to do, and nothing is written.
        if self.claim_run(&mut self.store.load_runs().await?, now).is_none() {
            return Ok(());
        }
        let Some(run) = self.store.update_runs(|runs| self.claim_run(runs, now)).await? else { return Ok(()) };
        let empty_report = ReconcileReport::empty(run.range, run.requested_at, &run.requested_by);
        let result = tokio::select! {
            result = self.compare(empty_report.clone(), context) => result,
            () = self.renew_lease_until_lost(&run) => return Ok(()),
        };
        let report = result.unwrap_or_else(|error| ReconcileReport { error: Some(error), ..empty_report });
        let report_id = report_document_key(&report).key.to_string();
        self.store.save_report(&report).await?;
        // The schedule must not skip a time range, so its failed run stays open and is retried when the lease expires.
        if report.error.is_none() || run.requested_by != SCHEDULE_REQUESTER {
            self.store.update_runs(|runs| runs.open_runs.retain(|open_run| !open_run.is_same_run(&run))).await?;
        }
        let findings = report.finding_counts.iter().map(|(kind, count)| (kind.name(), *count)).collect();
        self.telemetry.record(&TelemetryEvent::Maintenance(match report.error {
            Some(error) => MaintenanceEvent::ReconciliationFailed { report: report_id, error },
            None => MaintenanceEvent::Reconciled { report: report_id, findings },
        }));
        Ok(())
    }

    /// Adds the schedule's next time range if it is due, and claims a run that no node holds. Missed ranges are merged
    /// into one.
    fn claim_run(&self, runs: &mut RunQueue, now: UnixMs) -> Option<ReconcileRun> {
        if let Some(interval) =
            self.interval.filter(|_| !runs.open_runs.iter().any(|run| run.requested_by == SCHEDULE_REQUESTER))
        {
            let cutoff = now.minus(self.delay).0;
            let until = UnixMs(cutoff - cutoff % interval.as_millis().max(1) as i64);
            // Start no earlier than the record retention period allows.
            let earliest_start = until.minus(interval.max((self.store.policy)().record_retention));
            let from = runs
                .scheduled_until
                .map_or(until.minus(interval), |scheduled_until| scheduled_until.max(earliest_start));
            if from < until {
                let range = TimeRange::new(from, until);
                runs.open_runs.push(ReconcileRun {
                    range,
                    requested_at: to_timestamp(now),
                    requested_by: SCHEDULE_REQUESTER.into(),
                    lease: None,
                });
                runs.scheduled_until = Some(until);
            }
        }
        let unclaimed_run =
            runs.open_runs.iter_mut().find(|run| run.lease.as_ref().is_none_or(|(_, until)| *until <= now))?;
        unclaimed_run.lease = Some((self.node.clone(), now.plus(RUN_LEASE)));
        Some(unclaimed_run.clone())
    }

    /// Keeps renewing the lease, and returns once it is lost to another node.
    async fn renew_lease_until_lost(&self, run: &ReconcileRun) {
        let clock = &self.store.clock;
        let renew = |runs: &mut RunQueue| {
            let is_leased_by_this_node = |open_run: &&mut ReconcileRun| {
                open_run.is_same_run(run) && open_run.lease.as_ref().is_some_and(|(node, _)| *node == self.node)
            };
            runs.open_runs
                .iter_mut()
                .find(is_leased_by_this_node)
                .map(|open_run| open_run.lease = Some((self.node.clone(), clock.now().plus(RUN_LEASE))))
        };
        loop {
            clock.sleep_until(clock.monotonic() + RUN_LEASE / 3).await;
            if self.store.update_runs(renew).await == Ok(None) {
                return;
            }
        }
    }

    async fn compare(&self, report: ReconcileReport, context: &WorkerContext) -> Result<ReconcileReport, String> {
        let (logs, since, now) =
            (self.logs.clone(), report.range.start().minus(self.look_back), self.store.clock.now());
        let (sender, receiver) = oneshot::channel();
        let reader_context = context.clone();
        // Read on a detached thread, so that an unresponsive disk cannot block the node's shutdown.
        let read_logs = move || {
            let effects = logs.read(since, now, &mut |_, _| {
                let is_wanted = !sender.is_closed();
                if is_wanted {
                    reader_context.report_progress();
                }
                is_wanted
            });
            drop(sender.send(effects));
        };
        std::thread::Builder::new().name("reconcile".into()).spawn(read_logs).map_err(|error| error.to_string())?;
        let effects = receiver.await.map_err(|_| "the log reader stopped unexpectedly")??;
        let scope = self.store.scope().await.map_err(|cause| cause.to_string())?;
        let result = Comparison::new(report, effects)
            .run(&self.store, &scope, self.look_back, &mut |_| context.report_progress())
            .await;
        result.map_err(|cause| cause.to_string())
    }
}
