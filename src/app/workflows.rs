//! Builds the workflow service and starts its worker.

use std::sync::Arc;

use belfry_core::ports::StoreError;
use belfry_core::system::SystemClock;
use belfry_service::accept::Intake;
use belfry_workflows::definitions::{Definitions, WorkflowFolder};
use belfry_workflows::{WorkflowDeps, WorkflowService, worker};

use super::components::{AppComponents, open_vault};
use super::{Role, Stores};
use crate::config::Config;

impl AppComponents {
    pub(super) fn workflow_service(&self, intake: &Arc<Intake>, config: &Config) -> Arc<WorkflowService> {
        WorkflowService::new(WorkflowDeps {
            intake: intake.clone(),
            definitions: self.workflow_definitions.clone(),
            workflows: self.stores.records.clone(),
            topics: self.stores.topics.clone(),
            caps: self.stores.caps.clone(),
            holds: self.stores.holds.clone(),
            throttle_after_urgent: config.workflows.throttle_after_urgent.0,
        })
    }

    pub(super) fn start_workflow_worker(&self, service: Arc<WorkflowService>) {
        if self.roles.has(Role::Worker) {
            worker::start(service, &self.supervisor);
        }
    }
}

impl Stores {
    /// Opens the stored workflows, without those of the folder.
    pub async fn stored_workflows(&self, config: &Config) -> Result<Definitions, StoreError> {
        Ok(Definitions::new(open_vault(config, self).await?, Arc::new(SystemClock), WorkflowFolder::default()))
    }
}
