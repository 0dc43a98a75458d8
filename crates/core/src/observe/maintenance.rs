//! Telemetry events of archiving, erasure, reconciliation and history.

use super::HistoryEvent;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MaintenanceEvent {
    /// Records were written to the archive and deleted from the store.
    Archived {
        record_count: usize,
    },
    /// An archive run finished. `error` is the failure, if any, that leaves records in the store past their retention.
    ArchiveRunFinished {
        error: Option<String>,
    },
    /// An erasure completed. `actor` is the public id of the API key. The erased person is not identified.
    Erased {
        actor: String,
        notification_count: u32,
        cancelled_count: u32,
    },
    /// A node produced a reconciliation report, with the number of findings of each kind.
    Reconciled {
        report: String,
        findings: Vec<(&'static str, u64)>,
    },
    ReconciliationFailed {
        report: String,
        error: String,
    },
    History(HistoryEvent),
}
