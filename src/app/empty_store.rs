//! Keeps a node from starting on an empty store beside a history database that is in use, and warns of one
//! beside a SQLite file.

use belfry_core::history_status::EMPTY_STORE_MESSAGE;
use belfry_core::observe::store_health::{StoreHealthEvent, StoreHealthListener};
use belfry_core::ports::StoreError;
use belfry_core::ports::raw::{Collection, ScanCursor};

use super::Stores;
use crate::config::{Config, ConfigWarning, StoreKind};

impl Stores {
    /// Returns once the store is known not to be lost. If it is, never returns, not even when its data comes back,
    /// because a backup needs `--after-restore`.
    pub(super) async fn refuse_lost_store(&self, listener: &dyn StoreHealthListener) {
        let mut verdict = self.is_lost().await;
        loop {
            let reason = match &verdict {
                Ok(false) => return,
                Ok(true) => EMPTY_STORE_MESSAGE.to_owned(),
                Err(error) => format!("cannot tell whether the store is new or has lost its data: {error}"),
            };
            listener.report(StoreHealthEvent::WaitingForServers { reason });
            self.sleep_before_retry().await;
            if verdict.is_err() {
                verdict = self.is_lost().await;
            }
        }
    }

    /// Whether the store is empty although its history database is in use.
    ///
    /// # Errors
    /// The store is unavailable, or it is empty and the history database is unavailable.
    pub async fn is_lost(&self) -> Result<bool, StoreError> {
        let Some(history) = &self.history else { return Ok(false) };
        if !self.is_empty().await? || !history.is_database_in_use().await? {
            return Ok(false);
        }
        // Another node of a new installation may have started in the meantime.
        self.is_empty().await
    }

    /// Warns about the data that a new Redis store leaves behind in a SQLite file.
    pub(super) async fn unused_sqlite_file_warning(
        &self,
        config: &Config,
    ) -> Result<Option<ConfigWarning>, StoreError> {
        let path = &config.store.sqlite.path;
        // Only a server creates the file, so it has been used.
        let is_unused =
            config.store.kind == StoreKind::Redis && !self.is_in_memory() && path.exists() && self.is_empty().await?;
        let message = format!(
            "names a Redis that was empty, and the keys, unsubscribes and waiting messages in {} are not used. To keep \
             them, stop this node and run `belfry store copy` to another prefix; see docs/store-copy.md",
            path.display()
        );
        Ok(is_unused.then(|| ConfigWarning { key: "store.kind".into(), message, is_serious: false }))
    }

    /// Whether no node has completed a start. Each stores its templates before it first uses the history database.
    pub(crate) async fn is_empty(&self) -> Result<bool, StoreError> {
        self.has_none(Collection::Snapshots).await
    }

    /// Whether the live store has nothing in this collection.
    pub(super) async fn has_none(&self, collection: Collection) -> Result<bool, StoreError> {
        let mut next = Some(ScanCursor::default());
        while let Some(cursor) = next {
            let page = self.live_installation.scan(collection, cursor, 1).await?;
            if !page.entries.is_empty() {
                return Ok(false);
            }
            next = page.next;
        }
        Ok(true)
    }
}
