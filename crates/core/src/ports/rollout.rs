//! Compares the configurations of the nodes that share a store.

use std::sync::{OnceLock, Weak};

use async_trait::async_trait;

use super::StoreError;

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
}

/// The monitor, which is attached after the services are built. An application without one has no other nodes.
#[derive(Default)]
pub struct RolloutHandle(OnceLock<Weak<dyn RolloutMonitor>>);

impl RolloutHandle {
    /// Must be called before the first use on a shared store. Only the first call has an effect.
    pub fn attach(&self, monitor: Weak<dyn RolloutMonitor>) {
        self.0.get_or_init(|| monitor);
    }

    pub async fn status(&self) -> Result<RolloutStatus, StoreError> {
        match self.0.get().and_then(Weak::upgrade) {
            Some(monitor) => monitor.rollout_status().await,
            None => Ok(RolloutStatus::default()),
        }
    }
}
