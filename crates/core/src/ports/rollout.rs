//! Compares the configurations of the nodes that share a store.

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

    /// Whether a node of a release before 0.3 was running at the last check.
    fn has_older_nodes(&self) -> bool;
}
