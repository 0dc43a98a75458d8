//! The live store and the history store, presented as one.

mod access;
mod duplicates;
mod erasure;
mod reads;
mod search;
mod traits;
mod writes;

use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock};

use belfry_core::facts::FactLog;
use belfry_core::observe::{HistoryEvent, MaintenanceEvent, TelemetryEvent, TelemetrySink};
use belfry_core::ports::Unavailability;
use belfry_core::ports::clock::Clock;
use belfry_core::ports::deliveries::{CollapseGroup, DeliveryStore, MAX_BATCH_ITEMS};
use belfry_core::ports::history::{AttentionCounts, HistoryRow, HistoryStore, LiveRecordStore, LiveState};
use belfry_core::ports::journal::JournalStore;
use belfry_core::ports::retention::RetentionStore;
use belfry_core::ports::support::SupportStore;
use belfry_domain::notification::NotificationRecord;
use belfry_domain::{NotificationId, UnixMs};
use parking_lot::Mutex;

pub use self::reads::is_overdue;
use crate::breaker::Breaker;
use crate::{Pairing, Result};

/// The traits of the live store that deal with records.
pub trait LiveStore: DeliveryStore + RetentionStore + SupportStore + JournalStore + LiveRecordStore {}

impl<S: DeliveryStore + RetentionStore + SupportStore + JournalStore + LiveRecordStore> LiveStore for S {}

/// The keyed hashes that a record was accepted with; see
/// [`PlannedNotification`](belfry_core::ports::deliveries::PlannedNotification). They are recomputed when the record
/// is restored to the live store.
pub struct RecordHashes {
    pub recipient_hash: Option<String>,
    pub collapse_groups: Vec<Option<CollapseGroup>>,
}

pub type RecordHasher = Box<dyn Fn(&NotificationRecord) -> RecordHashes + Send + Sync>;

pub struct CombinedStoreDeps {
    pub live: Arc<dyn LiveStore>,
    pub history: Arc<dyn HistoryStore>,
    pub pairing: Pairing,
    pub hash_record: RecordHasher,
    /// Whether expired records stay, and stay searchable, until they are archived.
    pub has_archive: bool,
    pub clock: Arc<dyn Clock>,
    pub telemetry: Arc<dyn TelemetrySink>,
}

/// Implements the record traits for records in either store. Accepting new ids, claiming and settling only delegate to
/// the live store.
///
/// Its [`RetentionStore`] erases records. The archiver uses [`ArchiveView`](crate::ArchiveView) instead.
pub struct CombinedStore {
    pub(crate) live: Arc<dyn LiveStore>,
    pub(crate) history: Arc<dyn HistoryStore>,
    pub(crate) breaker: Breaker,
    pub(crate) has_archive: bool,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) pairing: Pairing,
    /// Whether the history store is confirmed to be the database that the live store is paired with.
    is_paired: AtomicBool,
    /// Why the history store refuses writes. The circuit stays closed, so that reads work and expiry frees space.
    write_fault: Mutex<Option<Unavailability>>,
    hash_record: RecordHasher,
    telemetry: Arc<dyn TelemetrySink>,
    /// The history store's last counts of unknown and parked deliveries, reported while it is unavailable.
    last_counts: Mutex<AttentionCounts>,
    facts: OnceLock<Arc<FactLog>>,
}

impl CombinedStore {
    /// Creates the combined store without calling either backend. A server must also run [`Self::monitor`].
    #[must_use]
    pub fn new(deps: CombinedStoreDeps) -> Arc<Self> {
        let CombinedStoreDeps { live, history, pairing, hash_record, has_archive, clock, telemetry } = deps;
        Arc::new(Self {
            live,
            history,
            breaker: Breaker::new(clock.clone()),
            has_archive,
            clock,
            pairing,
            is_paired: AtomicBool::new(false),
            write_fault: Mutex::default(),
            hash_record,
            telemetry,
            last_counts: Mutex::default(),
            facts: OnceLock::new(),
        })
    }

    pub fn report(&self, event: HistoryEvent) {
        self.telemetry.record(&TelemetryEvent::Maintenance(MaintenanceEvent::History(event)));
    }

    /// Returns what the live store has for each id (a record, a tombstone or nothing), in order.
    pub(crate) async fn live_states(&self, ids: &[NotificationId]) -> Result<Vec<LiveState>> {
        let mut states = Vec::with_capacity(ids.len());
        for batch in ids.chunks(MAX_BATCH_ITEMS) {
            states.extend(self.live.look_up(batch.to_vec()).await?);
        }
        Ok(states)
    }

    /// Pairs each row with the live state of its id.
    pub(crate) async fn with_live_states(&self, rows: Vec<HistoryRow>) -> Result<Vec<(HistoryRow, LiveState)>> {
        let ids: Vec<NotificationId> = rows.iter().map(|row| row.record.notification.id).collect();
        let states = self.live_states(&ids).await?;
        Ok(rows.into_iter().zip(states).collect())
    }

    /// Rows that expire at or before this time are treated as deleted. The history store may delete them a day later.
    pub(crate) fn expiry_cutoff(&self) -> UnixMs {
        if self.has_archive { UnixMs(0) } else { self.clock.now() }
    }

    /// Whether the row has not expired, and is the record that the moved tombstone in `state` represents.
    fn is_moved_record(&self, row: &HistoryRow, state: &LiveState) -> bool {
        let fingerprint = row.record.notification.fingerprint.short_hash();
        matches!(state, LiveState::Moved(moved) if moved.tombstone.fingerprint == fingerprint)
            && row.expires_at > self.expiry_cutoff()
    }
}

/// Returns the ids whose state is a moved tombstone.
fn moved_ids(states: &[LiveState]) -> Vec<NotificationId> {
    let moved_id = |state: &LiveState| match state {
        LiveState::Moved(moved) => Some(moved.tombstone.id),
        _ => None,
    };
    states.iter().filter_map(moved_id).collect()
}
