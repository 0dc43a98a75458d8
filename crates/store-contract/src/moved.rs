//! A harness with a history store, to which every record moves as soon as it is finished.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use async_trait::async_trait;
use belfry_core::crypto::vault::Vault;
use belfry_core::observe::NoopTelemetry;
use belfry_core::ports::clock::{Clock, MonotonicTime};
use belfry_core::ports::deliveries::{Owner, PurgeCounts, PurgeRequest, WriteResult};
use belfry_core::ports::history::HistoryStore;
use belfry_core::ports::retention::RetentionStore;
use belfry_core::ports::search::SearchQuery;
use belfry_domain::{Notification, NotificationId, State, UnixMs};
use belfry_history::{ArchiveView, CombinedStore, CombinedStoreDeps, LiveStore, Mover, Pairing, RecordHashes};

use crate::fixture::{ended, weak_hash};
use crate::harness::{AllStores, BackendAccess, Harness, ManualClock, RecordStores};

/// The retention of records that move, unless a test calls [`Harness::with_retention`].
pub const RECORD_RETENTION: Duration = Duration::from_secs(5 * 86_400);

/// A clock that returns the harness's time but whose sleeps never end, so that no call times out.
struct NoTimeoutClock(Arc<ManualClock>);

#[async_trait]
impl Clock for NoTimeoutClock {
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

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Archive {
    On,
    Off,
}

/// How much of a notification can still be read. The variants are in the order in which the data expires.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum RetentionStage {
    Content,
    Record,
    Tombstone,
    Nothing,
}

pub struct HistoryParts {
    pub combined: Arc<CombinedStore>,
    pub history: Arc<dyn HistoryStore>,
    pub mover: Mover,
    archive: ArchiveView,
    live: Arc<dyn LiveStore>,
    /// Every notification that was created, with what remained of it after the last purge.
    notifications: Mutex<BTreeMap<NotificationId, (Owner, RetentionStage)>>,
}

impl Harness {
    /// Combines a live store that uses `clock` with a history store.
    pub fn with_history<S: AllStores + LiveStore>(
        live: Arc<S>,
        history: Arc<dyn HistoryStore>,
        clock: &Arc<ManualClock>,
    ) -> Self {
        let mut harness = Self::with_store(live.clone(), clock);
        let parts = harness.build_history_parts(live, history, RECORD_RETENTION, Archive::Off);
        harness.backend = BackendAccess::WithHistory(Box::new(parts));
        harness
    }

    /// Sets the retention and archive mode of the history store, if there is one. A live store gets both as arguments
    /// of each purge call.
    #[must_use]
    pub fn with_retention(mut self, retention: Duration, archive: Archive) -> Self {
        if let Some(old_parts) = self.history_parts() {
            let mut parts =
                self.build_history_parts(old_parts.live.clone(), old_parts.history.clone(), retention, archive);
            parts.notifications = Mutex::new(old_parts.notifications.lock().unwrap().clone());
            self.backend = BackendAccess::WithHistory(Box::new(parts));
        }
        self
    }

    fn build_history_parts(
        &self,
        live: Arc<dyn LiveStore>,
        history: Arc<dyn HistoryStore>,
        retention: Duration,
        archive: Archive,
    ) -> HistoryParts {
        let combined = CombinedStore::new(CombinedStoreDeps {
            live: live.clone(),
            history: history.clone(),
            pairing: Pairing::new(self.store.clone(), self.clock.clone(), &[7; 32], None),
            hash_record: Box::new(|record| RecordHashes {
                recipient_hash: record.notification.recipient.as_deref().map(weak_hash),
                collapse_groups: vec![None; record.deliveries.len()],
            }),
            has_archive: archive == Archive::On,
            clock: Arc::new(NoTimeoutClock(self.clock.clone())),
            telemetry: Arc::new(NoopTelemetry),
        });
        let vault = Vault::new(self.store.clone(), self.clock.clone(), "", &[7; 32]);
        let mover = Mover::new(combined.clone(), vault, Duration::ZERO, move || retention);
        let archive = ArchiveView::new(combined.clone());
        HistoryParts { combined, history, mover, archive, live, notifications: Mutex::default() }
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

    /// Returns the store that an archiver would use.
    pub fn archive_source(&self) -> &dyn RetentionStore {
        match self.history_parts() {
            Some(parts) => &parts.archive,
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
            let waiting = deliveries.filter(|delivery| delivery.state.is_waiting());
            let cancelled: Vec<_> = waiting.map(|delivery| ended(self, delivery, State::Cancelled)).collect();
            for batch in cancelled.chunks(100) {
                assert_eq!(self.store.apply(batch.to_vec()).await.unwrap(), vec![WriteResult::Done; batch.len()]);
            }
            query.after = page.next_cursor;
            if query.after.is_none() {
                break;
            }
        }
        self.move_finished().await;
    }

    /// Tracks a new notification, so that `purge_all` can count what a purge removes.
    pub(crate) fn note_created(&self, notification: &Notification) {
        if let Some(parts) = self.history_parts() {
            let owner_and_stage = (Owner::from_notification(notification), RetentionStage::Content);
            parts.notifications.lock().unwrap().insert(notification.id, owner_and_stage);
        }
    }

    /// Purges every store. A history store reports no counts, so if there is one, they are computed from what has
    /// become unreadable since the last purge.
    pub async fn purge_all(&self, request: PurgeRequest) -> PurgeCounts {
        let live_counts = self.records().purge(request).await.unwrap();
        let Some(parts) = self.history_parts() else { return live_counts };
        parts.combined.expire_once().await.unwrap();
        let mut counts = PurgeCounts::default();
        let notifications = parts.notifications.lock().unwrap().clone();
        for (id, (owner, stage_before)) in notifications {
            let stage_after = self.retention_stage_of(&owner, id).await;
            assert!(stage_before <= stage_after, "{id} has come back");
            counts.contents +=
                u32::from(stage_before == RetentionStage::Content && stage_after > RetentionStage::Content);
            counts.records += u32::from(stage_before <= RetentionStage::Record && stage_after > RetentionStage::Record);
            counts.tombstones +=
                u32::from(stage_before == RetentionStage::Tombstone && stage_after == RetentionStage::Nothing);
            parts.notifications.lock().unwrap().insert(id, (owner, stage_after));
        }
        counts
    }

    async fn retention_stage_of(&self, owner: &Owner, id: NotificationId) -> RetentionStage {
        let store = self.records();
        if store.get_inputs(id).await.unwrap().is_some() {
            RetentionStage::Content
        } else if store.read(owner, id).await.unwrap().is_some() {
            RetentionStage::Record
        } else if store.get_tombstone(id).await.unwrap().is_some() {
            RetentionStage::Tombstone
        } else {
            RetentionStage::Nothing
        }
    }
}
