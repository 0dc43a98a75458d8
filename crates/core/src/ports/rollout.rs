//! Compares the configurations of the nodes that share a store.

use std::sync::{Arc, OnceLock, Weak};

use async_trait::async_trait;

use super::StoreError;
use crate::store_format::StoreFormat;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RolloutStatus {
    /// The sections, such as `classes`, that are not the same on every running node.
    pub differing_sections: Vec<String>,
    /// Whether a recent change may not have reached every node yet.
    pub is_in_progress: bool,
}

#[async_trait]
pub trait RolloutMonitor: Send + Sync + 'static {
    async fn rollout_status(&self) -> Result<RolloutStatus, StoreError>;

    /// Returns the newest format that every node running at the last check supports.
    fn oldest_node_format(&self) -> StoreFormat;
}

/// The monitor, which is attached after the services are built. An application without one has no other nodes.
#[derive(Default)]
pub struct RolloutHandle(OnceLock<Weak<dyn RolloutMonitor>>);

impl RolloutHandle {
    /// Must be called before the first use on a shared store. Only the first call has an effect.
    pub fn attach(&self, monitor: Weak<dyn RolloutMonitor>) {
        self.0.get_or_init(|| monitor);
    }

    fn monitor(&self) -> Option<Arc<dyn RolloutMonitor>> {
        self.0.get().and_then(Weak::upgrade)
    }

    pub async fn status(&self) -> Result<RolloutStatus, StoreError> {
        match self.monitor() {
            Some(monitor) => monitor.rollout_status().await,
            None => Ok(RolloutStatus::default()),
        }
    }

    /// Whether every node supports `format` right now. A node that is shutting down cannot confirm it.
    pub(crate) async fn confirm_support(&self, format: StoreFormat) -> Result<bool, StoreError> {
        let Some(monitor) = self.monitor() else { return Ok(self.0.get().is_none()) };
        if monitor.oldest_node_format() >= format {
            // The monitor's last check may have failed, or be a minute old.
            monitor.rollout_status().await?;
        }
        Ok(monitor.oldest_node_format() >= format)
    }
}
