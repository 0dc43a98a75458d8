//! A harness with a history store, in which every record moves as soon as it is finished.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use belfry_core::crypto::vault::Vault;
use belfry_core::observe::{TelemetryEvent, TelemetrySink};
use belfry_core::ports::clock::{Clock, MonotonicTime};
use belfry_core::ports::deliveries::WriteResult;
use belfry_core::ports::history::HistoryStore;
use belfry_core::ports::search::SearchQuery;
use belfry_domain::{State, UnixMs};
use belfry_history::{CombinedStore, CombinedStoreDeps, LiveStore, Mover, RecordHashes};

use crate::fixture::{ended, weak_hash};
use crate::harness::{AllStores, BackendAccess, Harness, ManualClock, RecordStores};

/// How long the harness's moved records are retained.
pub const RECORD_RETENTION: Duration = Duration::from_secs(20 * 86_400);

/// Follows the harness's clock, and never ends a sleep, so that no call times out.
struct NoTimeouts(Arc<ManualClock>);

#[async_trait]
impl Clock for NoTimeouts {
    fn now(&self) -> UnixMs {
        self.0.now()
    }

    fn monotonic(&self) -> MonotonicTime {
        self.0.monotonic()
    }

    async fn sleep_until(&self, _until: MonotonicTime) {
        std::future::pending::<()>().await;
    }
}

struct NoopTelemetry;

impl TelemetrySink for NoopTelemetry {
    fn record(&self, _event: &TelemetryEvent) {}
}

pub struct HistoryParts {
    pub combined: Arc<CombinedStore>,
    pub history: Arc<dyn HistoryStore>,
    pub mover: Mover,
}

impl Harness {
    /// Combines a live store that uses `clock` with a history store.
    pub fn with_history<S: AllStores + LiveStore>(
        live: Arc<S>,
        history: Arc<dyn HistoryStore>,
        clock: &Arc<ManualClock>,
        has_archive: bool,
    ) -> Self {
        let combined = CombinedStore::new(CombinedStoreDeps {
            live: live.clone(),
            history: history.clone(),
            hash_record: Box::new(|record| RecordHashes {
                recipient_hash: record.notification.recipient.as_deref().map(weak_hash),
                collapse_groups: vec![None; record.deliveries.len()],
            }),
            has_archive,
            clock: Arc::new(NoTimeouts(clock.clone())),
            telemetry: Arc::new(NoopTelemetry),
        });
        let vault = Vault::new(live.clone(), clock.clone(), "", &[7; 32]);
        let mover = Mover::new(combined.clone(), vault, Duration::ZERO, || RECORD_RETENTION);
        let mut harness = Self::with_store(live, clock);
        harness.backend = BackendAccess::WithHistory(Box::new(HistoryParts { combined, history, mover }));
        harness
    }

    pub fn history_parts(&self) -> Option<&HistoryParts> {
        match &self.backend {
            BackendAccess::WithHistory(parts) => Some(&**parts),
            _ => None,
        }
    }

    /// Returns the store that has all records: the live store, combined with the history store if there is one.
    pub fn records(&self) -> &dyn RecordStores {
        match self.history_parts() {
            Some(parts) => &*parts.combined,
            None => &*self.store,
        }
    }

    /// Moves every finished record, if there is a history store.
    pub async fn move_finished(&self) {
        let Some(parts) = self.history_parts() else { return };
        while parts.mover.move_once().await.unwrap().has_more {}
    }

    /// If there is a history store, cancels and moves the records that match `query`.
    pub async fn finish_and_move(&self, query: &SearchQuery) {
        let mut query = SearchQuery { after: None, limit: 100, ..query.clone() };
        while self.history_parts().is_some() {
            let page = self.store.search(query.clone()).await.unwrap();
            let deliveries = page.records.iter().flat_map(|record| &record.deliveries);
            for delivery in deliveries.filter(|delivery| delivery.state.is_waiting()) {
                let results = self.store.apply(vec![ended(self, delivery, State::Cancelled)]).await.unwrap();
                assert_eq!(results, [WriteResult::Done]);
            }
            query.after = page.next_cursor;
            if query.after.is_none() {
                break;
            }
        }
        self.move_finished().await;
    }
}
