//! Backs up a SQLite store before its format is raised, and deletes the copies beside it after a week.

use std::time::Duration;

use belfry_core::observe::{TelemetryEvent, TelemetrySink as _, UpgradeEvent};
use belfry_store_sqlite::backup::OldStores;

use super::components::AppComponents;
use super::stores::StoreBackend;
use super::{Stores, run_detached};

const RETENTION: Duration = Duration::from_secs(7 * 86_400);
const CHECK_INTERVAL: Duration = Duration::from_secs(600);

impl Stores {
    fn old_stores(&self) -> Option<OldStores> {
        let StoreBackend::Sqlite(store) = &self.backend else { return None };
        store.old_stores.clone()
    }

    /// Returns what happened, unless the store is not a file.
    pub(super) async fn write_upgrade_backup(&self) -> Option<UpgradeEvent> {
        let old_stores = self.old_stores()?;
        let path = old_stores.upgrade_backup.display().to_string();
        let result = run_detached(move || Ok(old_stores.write_upgrade_backup()?)).await;
        Some(UpgradeEvent::BackedUp(result.map_err(|error| format!("{path}: {error}")).map(|()| path)))
    }
}

impl AppComponents {
    pub(super) fn start_old_store_expiry(&self) {
        let Some(old_stores) = self.stores.old_stores() else { return };
        let state = (old_stores, self.clock.clone(), self.recorder.clone());
        self.supervisor.spawn("old store expiry", state, |(old_stores, clock, recorder), context| async move {
            let report = |result| recorder.record(&TelemetryEvent::Upgrade(UpgradeEvent::OldStoreDeleted(result)));
            loop {
                match old_stores.delete(Some(clock.now().minus(RETENTION))) {
                    Ok(paths) => paths.iter().for_each(|path| report(Ok(path.display().to_string()))),
                    Err(error) => report(Err(error.to_string())),
                }
                context.sleep(CHECK_INTERVAL).await;
            }
        });
    }
}
