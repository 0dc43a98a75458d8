//! Decides when a store starts to use a format that version 0.2 would ignore or damage. The switch is permanent, and
//! ends rollback to that version.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock, Weak};

use crate::ports::installation::InstallationStore;
use crate::ports::markers::Marker;
use crate::ports::rollout::RolloutMonitor;
use crate::records::Result;

pub struct FormatSwitch {
    marker: Marker,
    /// `None` for a store that no older version can have used.
    installation: Option<Arc<dyn InstallationStore>>,
    keep_rollback: bool,
    /// Unset in an application that has no other nodes.
    monitor: OnceLock<Weak<dyn RolloutMonitor>>,
    has_switched: AtomicBool,
}

impl FormatSwitch {
    /// With `keep_rollback`, this node leaves the switch to others.
    #[must_use]
    pub fn new(marker: Marker, installation: Arc<dyn InstallationStore>, keep_rollback: bool) -> Self {
        Self { installation: Some(installation), keep_rollback, has_switched: false.into(), ..Self::switched(marker) }
    }

    /// Creates the switch of a temporary store, which uses the new format from the start.
    #[must_use]
    pub fn switched(marker: Marker) -> Self {
        Self { marker, installation: None, keep_rollback: false, monitor: OnceLock::new(), has_switched: true.into() }
    }

    /// Must be called before the first use on a shared store. Only the first call has an effect.
    pub fn attach_rollout_monitor(&self, monitor: Weak<dyn RolloutMonitor>) {
        self.monitor.get_or_init(|| monitor);
    }

    /// Whether this node already knows of the switch.
    pub fn is_known(&self) -> bool {
        self.has_switched.load(Ordering::SeqCst)
    }

    /// Whether any node has switched.
    pub async fn has_switched(&self) -> Result<bool> {
        if let Some(installation) = self.installation.as_ref().filter(|_| !self.is_known()) {
            let markers = installation.get_markers().await?;
            let is_implied = self.marker == Marker::InboxRecords && markers.contains_key(&Marker::RecordsInHistory);
            self.has_switched.fetch_or(is_implied || markers.contains_key(&self.marker), Ordering::SeqCst);
        }
        Ok(self.is_known())
    }

    /// Switches unless an older version may still need the store. Returns whether the new format is in use.
    pub async fn try_switch(&self) -> Result<bool> {
        let Some(installation) = &self.installation else { return Ok(true) };
        if !self.has_switched().await? && !self.keep_rollback && !self.has_older_nodes().await? {
            installation.set_marker(self.marker, Some("1".into())).await?;
            self.has_switched.store(true, Ordering::SeqCst);
        }
        Ok(self.is_known())
    }

    async fn has_older_nodes(&self) -> Result<bool> {
        let Some(monitor) = self.monitor.get() else { return Ok(false) };
        let Some(monitor) = monitor.upgrade() else { return Ok(true) };
        if !monitor.has_older_nodes() {
            // The monitor's last check may have failed, or be a minute old.
            monitor.rollout_status().await?;
        }
        Ok(monitor.has_older_nodes())
    }
}
