//! Copies the [change log](belfry_core::ports::changes) to the history store, and reads it back after a restore.

mod conflicts;
mod replay;

use std::sync::Arc;
use std::time::Duration;

use belfry_core::crypto::links::SealingKey;
use belfry_core::observe::HistoryEvent;
use belfry_core::ports::changes::{CHANGE_PAGE_SIZE, ChangeEntry, ChangePosition};
use belfry_core::ports::due::Work;
use belfry_core::worker::WorkerContext;
use futures::future::join_all;
pub use replay::{LostChange, MirroredPeriod, Replay};

use crate::breaker::CallKind;
use crate::{CombinedStore, Result};

const COPY_INTERVAL: Duration = Duration::from_millis(500);
const CHECK_RETRY_DELAY: Duration = Duration::from_secs(30);

/// Every fallible method fails if a store is unavailable, and is safe to retry.
pub struct ChangeLog {
    store: Arc<CombinedStore>,
    /// Derived from the installation secret, which is in every backup and is never rotated.
    key: SealingKey,
    retention: Duration,
}

impl ChangeLog {
    #[must_use]
    pub fn new(store: Arc<CombinedStore>, installation_secret: &[u8; 32], retention: Duration) -> Self {
        Self { store, key: SealingKey::new(&[b"change log".as_slice(), installation_secret].concat()), retention }
    }

    /// Copies new entries within about a second. Never returns.
    pub async fn run(self: Arc<Self>, context: WorkerContext) {
        let mut wake = context.wake_on(Work::Changes);
        loop {
            // The monitor reports an outage.
            let result = if self.store.breaker.is_down() { Ok(false) } else { self.copy_pages().await };
            if let Err(error) = &result {
                self.store.report(HistoryEvent::Failed { operation: "copy", error: error.to_string() });
            }
            if result != Ok(false) {
                wake.poll_again();
            }
            wake.sleep(if result == Ok(true) { Duration::ZERO } else { COPY_INTERVAL }).await;
        }
    }

    /// Reports lost changes once, in case a backup was restored without a replay.
    pub async fn report_lost_changes(self: Arc<Self>, context: WorkerContext) {
        loop {
            match self.has_lost_changes().await {
                Ok(true) => return self.store.report(HistoryEvent::ChangesLost),
                Ok(false) => return,
                Err(_) => context.sleep(CHECK_RETRY_DELAY).await,
            }
        }
    }

    /// Copies all pending entries.
    pub async fn flush(&self) -> Result<()> {
        while self.copy_pages().await? {}
        Ok(())
    }

    /// Copies a page of every partition that is available. Returns whether more entries may be pending.
    async fn copy_pages(&self) -> Result<bool> {
        let copies = (0..self.store.live.change_partition_count()).map(|partition| self.copy_page(partition));
        join_all(copies).await.into_iter().try_fold(false, |has_more, result| Ok(result? || has_more))
    }

    async fn copy_page(&self, partition: u16) -> Result<bool> {
        let store = &self.store;
        let seal = |entry: ChangeEntry| ChangeEntry { body: self.key.seal_bytes(entry.body), ..entry };
        let entries: Vec<_> = store.live.pending_changes(partition).await?.into_iter().map(seal).collect();
        let Some(last) = entries.last() else { return Ok(false) };
        let expires_at = store.clock.now().plus(self.retention);
        store.call_history(CallKind::Background, store.history.insert_changes(&entries, expires_at)).await?;
        store.live.remove_changes(last.position).await?;
        Ok(entries.len() == usize::from(CHANGE_PAGE_SIZE))
    }

    /// Decrypts the page after `cursor`, and advances the cursor. Leaves out the entries of an installation whose
    /// database this one has adopted.
    async fn read_page(&self, cursor: &mut ChangePosition) -> Result<Option<Vec<ChangeEntry>>> {
        let entries = self.store.call_history(CallKind::Background, self.store.history.list_changes(*cursor)).await?;
        let Some(last) = entries.last() else { return Ok(None) };
        *cursor = last.position;
        let open = |entry: ChangeEntry| Some(ChangeEntry { body: self.key.open_bytes(&entry.body)?, ..entry });
        Ok(Some(entries.into_iter().filter_map(open).collect()))
    }
}
