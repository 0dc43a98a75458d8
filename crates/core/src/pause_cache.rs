//! Each node's cached copy of the operator pauses.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use belfry_domain::pause::Pause;
use tokio::sync::watch;

use crate::ports::StoreError;
use crate::ports::pauses::{PauseRecord, PauseStore};

/// The pauses as a node last read them.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct PauseSnapshot {
    records: Vec<PauseRecord>,
    rules: Vec<Pause>,
}

impl PauseSnapshot {
    fn new(records: Vec<PauseRecord>) -> Self {
        Self { rules: records.iter().map(|record| record.pause.clone()).collect(), records }
    }

    /// Returns the stored pauses ordered by id, including any that expired since they were read.
    #[must_use]
    pub fn records(&self) -> &[PauseRecord] {
        &self.records
    }

    /// Returns the same pauses in the form that admission checks use.
    #[must_use]
    pub fn rules(&self) -> &[Pause] {
        &self.rules
    }
}

/// A node's cache of the pauses. All modules share it, so a pause set through this node's API is in effect here before
/// the response is sent. While the store is unavailable, the last list read stays in effect.
pub struct PauseCache {
    store: Arc<dyn PauseStore>,
    /// Sequence number of the most recently started refresh.
    refreshes_started: AtomicU64,
    /// The current snapshot, with the sequence number of the refresh that produced it.
    snapshot: watch::Sender<(u64, Option<Arc<PauseSnapshot>>)>,
}

impl PauseCache {
    #[must_use]
    pub fn new(store: Arc<dyn PauseStore>) -> Self {
        Self { store, refreshes_started: AtomicU64::new(0), snapshot: watch::Sender::new((0, None)) }
    }

    #[must_use]
    pub const fn store(&self) -> &Arc<dyn PauseStore> {
        &self.store
    }

    /// Returns the current snapshot. `None` before the first refresh, when it is unknown what is paused.
    #[must_use]
    pub fn snapshot(&self) -> Option<Arc<PauseSnapshot>> {
        self.snapshot.borrow().1.clone()
    }

    /// Returns a receiver that is notified whenever the list changes.
    #[must_use]
    pub fn subscribe(&self) -> watch::Receiver<(u64, Option<Arc<PauseSnapshot>>)> {
        self.snapshot.subscribe()
    }

    /// Reloads the list from the store.
    ///
    /// # Errors
    /// [`StoreError`]; the previous list stays in effect.
    pub async fn refresh(&self) -> Result<(), StoreError> {
        let refresh_sequence = self.refreshes_started.fetch_add(1, Ordering::SeqCst) + 1;
        let new_snapshot = PauseSnapshot::new(self.store.list_pauses().await?);
        self.snapshot.send_if_modified(|(latest_sequence, current_snapshot)| {
            // A slow refresh must not overwrite the result of a later one.
            if *latest_sequence > refresh_sequence {
                return false;
            }
            *latest_sequence = refresh_sequence;
            let has_changed = current_snapshot.as_deref() != Some(&new_snapshot);
            if has_changed {
                *current_snapshot = Some(Arc::new(new_snapshot));
            }
            has_changed
        });
        Ok(())
    }
}
