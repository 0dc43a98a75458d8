//! Log lines and metrics for archiving, erasure and reconciliation.

use belfry_core::observe::MaintenanceEvent;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;
use tracing::{debug, error, info, warn};

use crate::history::HistoryMetrics;

const LOG_TARGET: &str = "belfry::upkeep";

type LabelledCounter = Family<[(&'static str, &'static str); 1], Counter>;

#[derive(Default)]
pub(super) struct MaintenanceMetrics {
    archived_records: Counter,
    archive_failing: Gauge,
    erasures: Counter,
    reconciliation_runs: LabelledCounter,
    reconciliation_findings: LabelledCounter,
    history: HistoryMetrics,
}

impl MaintenanceMetrics {
    pub fn new(registry: &mut Registry) -> Self {
        let metrics = Self::default();
        registry.register(
            "archived_records",
            "Records that were archived, and then purged",
            metrics.archived_records.clone(),
        );
        let help = "1 while the archive cannot be written: records stay in the store";
        registry.register("archive_failing", help, metrics.archive_failing.clone());
        registry.register("erasures", "Recipients whose records were erased", metrics.erasures.clone());
        registry.register(
            "reconcile_runs",
            "Reconciliation runs on this node, by result",
            metrics.reconciliation_runs.clone(),
        );
        registry.register(
            "reconcile_findings",
            "Reconciliation findings, by kind",
            metrics.reconciliation_findings.clone(),
        );
        metrics.history.register(registry);
        metrics
    }

    /// Updates the metrics and logs the event. The archive's status is logged only when it changes.
    pub fn observe(&self, event: &MaintenanceEvent) {
        match event {
            MaintenanceEvent::Archived { record_count: records } => {
                self.archived_records.inc_by(*records as u64);
                debug!(target: LOG_TARGET, fact = "archived", records, "archived expired records");
            }
            MaintenanceEvent::ArchiveRunFinished { error: why } => {
                match (self.archive_failing.set(why.is_some().into()), why) {
                    (0, Some(why)) => {
                        error!(target: LOG_TARGET, fact = "archive_failing", why, "archiving is failing; records stay in the store until they can be archived");
                    }
                    (1, None) => info!(target: LOG_TARGET, fact = "archive_recovered", "archiving has recovered"),
                    _ => {}
                }
            }
            MaintenanceEvent::Erased { actor: by, notification_count: notifications, cancelled_count: cancelled } => {
                self.erasures.inc();
                info!(target: LOG_TARGET, fact = "erased", by, notifications, cancelled, "a recipient's records were erased");
            }
            MaintenanceEvent::History(event) => self.history.observe(event),
            MaintenanceEvent::Reconciled { report, findings } => self.record_reconciliation(report, findings),
            MaintenanceEvent::ReconciliationFailed { report, error: why } => {
                self.reconciliation_runs.get_or_create(&[("end", "failed")]).inc();
                error!(target: LOG_TARGET, fact = "reconcile_failed", report, why, "a reconciliation run failed");
            }
        }
    }

    fn record_reconciliation(&self, report: &str, counts_by_kind: &[(&'static str, u64)]) {
        for (kind, count) in counts_by_kind {
            self.reconciliation_findings.get_or_create(&[("kind", kind)]).inc_by(*count);
        }
        let findings: u64 = counts_by_kind.iter().map(|(_, count)| count).sum();
        self.reconciliation_runs.get_or_create(&[("end", if findings == 0 { "clean" } else { "findings" })]).inc();
        if findings == 0 {
            info!(target: LOG_TARGET, fact = "reconciled", report, findings, "reconciliation found no discrepancies");
        } else {
            warn!(target: LOG_TARGET, fact = "reconciled", report, findings, "reconciliation found discrepancies: see belfry reconcile --reports");
        }
    }
}
