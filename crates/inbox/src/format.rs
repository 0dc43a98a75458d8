//! Decides whether inboxes are documents or records. The switch to records is permanent, and ends rollback to 0.2.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock, Weak};

use belfry_core::ports::installation::InstallationStore;
use belfry_core::ports::markers::Marker;
use belfry_core::ports::rollout::RolloutMonitor;
use belfry_core::records::Result;

pub(crate) struct FormatSwitch {
    installation: Arc<dyn InstallationStore>,
    keep_rollback: bool,
    /// Unset in an application that has no other nodes.
    pub monitor: OnceLock<Weak<dyn RolloutMonitor>>,
    has_switched: AtomicBool,
}

impl FormatSwitch {
    pub fn new(installation: Arc<dyn InstallationStore>, keep_rollback: bool) -> Self {
        Self { installation, keep_rollback, monitor: OnceLock::new(), has_switched: AtomicBool::new(false) }
    }

    /// Whether this node already knows of the switch.
    pub fn is_known(&self) -> bool {
        self.has_switched.load(Ordering::SeqCst)
    }

    /// Whether any node has switched.
    pub async fn has_switched(&self) -> Result<bool> {
        if !self.is_known() {
            let markers = self.installation.get_markers().await?;
            let is_marked =
                markers.contains_key(&Marker::InboxRecords) || markers.contains_key(&Marker::RecordsInHistory);
            self.has_switched.fetch_or(is_marked, Ordering::SeqCst);
        }
        Ok(self.is_known())
    }

    /// Switches unless an older version may still need the documents. Returns whether inboxes are records.
    pub async fn try_switch(&self) -> Result<bool> {
        if !self.has_switched().await? && !self.keep_rollback && !self.has_older_nodes().await? {
            self.installation.set_marker(Marker::InboxRecords, Some("1".into())).await?;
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
