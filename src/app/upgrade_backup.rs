//! Backs up a SQLite store before its format is raised, and deletes that backup after a week.

use std::time::Duration;

use belfry_core::observe::{TelemetryEvent, TelemetrySink as _, UpgradeEvent};
use belfry_core::ports::clock::Clock;
use belfry_domain::UnixMs;
use belfry_store_sqlite::backup::UpgradeBackup;

use super::components::AppComponents;
use super::stores::StoreBackend;
use super::{Stores, run_detached};

const RETENTION: Duration = Duration::from_secs(7 * 86_400);
const CHECK_INTERVAL: Duration = Duration::from_secs(600);

impl Stores {
    fn upgrade_backup(&self) -> Option<UpgradeBackup> {
        let StoreBackend::Sqlite(store) = &self.backend else { return None };
        store.upgrade_backup.clone()
    }

    /// Returns what happened, unless the store is not a file.
    pub(super) async fn write_upgrade_backup(&self) -> Option<UpgradeEvent> {
        let backup = self.upgrade_backup()?;
        let path = backup.path.display().to_string();
        let result = run_detached(move || Ok(backup.write()?)).await;
        Some(UpgradeEvent::BackedUp(result.map_err(|error| format!("{path}: {error}")).map(|()| path)))
    }
}

impl AppComponents {
    pub(super) fn start_upgrade_backup_expiry(&self) {
        let Some(backup) = self.stores.upgrade_backup().filter(|backup| backup.path.exists()) else { return };
        let state = (backup, self.clock.clone(), self.recorder.clone());
        self.supervisor.spawn("upgrade backup", state, |(backup, clock, recorder), context| async move {
            while let Some(age) = age_of(&backup, &*clock) {
                if age >= RETENTION {
                    let path = backup.path.display().to_string();
                    let result = backup.delete().map_err(|error| format!("{path}: {error}")).map(|()| path);
                    recorder.record(&TelemetryEvent::Upgrade(UpgradeEvent::BackupDeleted(result)));
                }
                context.sleep(CHECK_INTERVAL).await;
            }
        });
    }
}

/// Returns `None` once the backup is gone.
fn age_of(backup: &UpgradeBackup, clock: &dyn Clock) -> Option<Duration> {
    let written_at = jiff::Timestamp::try_from(backup.path.metadata().ok()?.modified().ok()?).ok()?;
    Some(clock.now().since(UnixMs(written_at.as_millisecond())))
}
