//! Backs up a SQLite store before its format is raised, and deletes the copies beside it after a week.

use std::time::Duration;

use belfry_core::observe::{TelemetryEvent, TelemetrySink as _, UpgradeEvent};
use belfry_store_sqlite::backup::StoreCopies;

use super::components::AppComponents;
use super::stores::StoreBackend;
use super::{Stores, run_detached};

const RETENTION: Duration = Duration::from_secs(7 * 86_400);
const CHECK_INTERVAL: Duration = Duration::from_secs(600);

impl Stores {
    fn copies(&self) -> Option<StoreCopies> {
        let StoreBackend::Sqlite(store) = &self.backend else { return None };
        store.copies.clone()
    }

    /// Returns what happened, unless the store is not a file.
    pub(super) async fn write_upgrade_backup(&self) -> Option<UpgradeEvent> {
        let copies = self.copies()?;
        let path = copies.upgrade_backup.display().to_string();
        let result = run_detached(move || Ok(copies.write_upgrade_backup()?)).await;
        Some(UpgradeEvent::BackedUp(result.map_err(|error| format!("{path}: {error}")).map(|()| path)))
    }
}

impl AppComponents {
    pub(super) fn start_store_copy_expiry(&self) {
        let Some(copies) = self.stores.copies() else { return };
        let state = (copies, self.clock.clone(), self.recorder.clone());
        self.supervisor.spawn("store copy expiry", state, |(copies, clock, recorder), context| async move {
            let report = |result| recorder.record(&TelemetryEvent::Upgrade(UpgradeEvent::CopyDeleted(result)));
            loop {
                match copies.delete(Some(clock.now().minus(RETENTION))) {
                    Ok(paths) => paths.iter().for_each(|path| report(Ok(path.display().to_string()))),
                    Err(error) => report(Err(error.to_string())),
                }
                context.sleep(CHECK_INTERVAL).await;
            }
        });
    }
}
