//! `belfry serve --paused`, and the first start after `belfry store restore`.

use belfry_core::ports::pauses::PauseRecord;
use belfry_domain::UnixMs;
use belfry_domain::pause::{Pause, PauseTarget};
use belfry_service::pauses::PauseService;

/// Sets the same pause as `belfry pauses add all --force`. Must run after a restore has taken back the stored pauses,
/// and before any worker starts.
pub(super) async fn pause_everything(pauses: &PauseService, cause: &str, since: UnixMs) -> anyhow::Result<()> {
    let record = PauseRecord {
        pause: Pause { target: PauseTarget::All, tenant: None, since, until: None, forced: true },
        set_by: "serve".into(),
        // With the time, this is a change even to a backup's identical pause, and so wins over that pause's later removal.
        reason: Some(format!("{cause} at {}", since.to_rfc3339())),
    };
    let is_stored = pauses.set_pause(record, None).await?.is_some();
    anyhow::ensure!(is_stored, "cannot start paused: the store already has the maximum number of pauses");
    Ok(())
}
