//! Builds the inboxes and starts their workers.

use std::sync::Arc;

use belfry_core::crypto::vault::Vault;
use belfry_core::observe::TelemetrySink;
use belfry_inbox::{InboxDeps, Inboxes};
use belfry_service::Services;

use super::components::AppComponents;
use super::{Role, Stores};

impl Stores {
    pub(super) fn inboxes(
        &self,
        vault: Arc<Vault>,
        telemetry: Arc<dyn TelemetrySink>,
        may_have_documents: bool,
    ) -> Arc<Inboxes> {
        Inboxes::new(InboxDeps {
            records: self.records.clone(),
            vault,
            clock: self.clock.clone(),
            telemetry,
            may_have_documents,
        })
    }
}

impl AppComponents {
    pub(super) fn start_inbox_workers(&self, services: &Services) {
        self.inboxes.start_watching(&self.supervisor, self.stores.announcer());
        if self.roles.has(Role::Worker) {
            self.inboxes.start_worker(&self.supervisor, Arc::new(services.inbox()));
        }
    }
}
