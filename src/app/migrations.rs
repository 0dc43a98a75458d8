//! Runs the [migrations](belfry_core::migrations) that the store still needs.

use std::sync::Arc;
use std::time::Duration;

use belfry_admin::Admin;
use belfry_core::migrations::Migration;
use belfry_core::observe::TelemetryEvent;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::markers::Marker;
use belfry_core::worker::WorkerContext;
use belfry_history::catch_up::run_behind_gate;
use belfry_service::Services;

use super::Stores;
use super::components::AppComponents;

const OUTAGE_RETRY_DELAY: Duration = Duration::from_secs(30);
/// Each attempt reads every record again, and an unreadable one needs an operator.
const CORRUPTION_RETRY_DELAY: Duration = Duration::from_secs(600);
const PROGRESS_INTERVAL: Duration = Duration::from_secs(30);

impl Stores {
    /// Call this after a restore, which can bring back old forms.
    pub(super) async fn reset_migrations(&self) -> Result<(), StoreError> {
        for marker in self.installation.get_markers().await?.into_keys() {
            if matches!(marker, Marker::Migrated(_)) {
                self.installation.set_marker(marker, None).await?;
            }
        }
        Ok(())
    }
}

impl AppComponents {
    pub(super) fn start_migrations(&self, services: Arc<Services>, admin: Arc<Admin>) {
        let migrator = Arc::new(Migrator { stores: self.stores.clone(), services, admin });
        self.supervisor.spawn("migrations", migrator, |migrator, context| {
            run_behind_gate(migrator.stores.loss_gate.clone(), context, move |context| migrator.clone().run(context))
        });
    }
}

struct Migrator {
    stores: Stores,
    services: Arc<Services>,
    admin: Arc<Admin>,
}

impl Migrator {
    /// Returns once every migration has finished. One that fails does not hold up the others.
    async fn run(self: Arc<Self>, context: WorkerContext) {
        loop {
            let mut retry_delay = None;
            for migration in Migration::ALL {
                let Err(error) = self.run_if_pending(migration, &context).await else { continue };
                let is_outage = matches!(error, StoreError::Unavailable(_));
                retry_delay = Some(if is_outage { OUTAGE_RETRY_DELAY } else { CORRUPTION_RETRY_DELAY });
                let event = TelemetryEvent::StoreUnavailable { operation: "migration", error };
                self.services.platform.telemetry.record(&event);
            }
            let Some(delay) = retry_delay else { return };
            context.sleep(delay).await;
        }
    }

    async fn run_if_pending(&self, migration: Migration, context: &WorkerContext) -> Result<(), StoreError> {
        if !self.services.platform.migrations.is_pending(migration).await? {
            return Ok(());
        }
        let directory = &self.services.directory;
        match migration {
            Migration::PhoneIndex => self.index_phones(context).await?,
            Migration::AddressIndex => directory.index_addresses(&self.list_owners().await?, context).await?,
            Migration::DuplicateDevices => {
                directory.remove_duplicate_devices(&self.list_owners().await?, context).await?
            }
            Migration::AuditedRecipients => self.admin.conceal_older_entries(|| context.report_progress()).await?,
        }
        self.stores.installation.set_marker(Marker::Migrated(migration), Some("1".into())).await
    }

    /// The call can take minutes and keeps its progress, so it is interrupted to show that the worker is alive.
    async fn index_phones(&self, context: &WorkerContext) -> Result<(), StoreError> {
        loop {
            tokio::select! {
                biased;
                result = self.stores.deliveries.update_phone_index() => return result,
                () = context.sleep(PROGRESS_INTERVAL) => {}
            }
        }
    }

    async fn list_owners(&self) -> Result<Vec<Owner>, StoreError> {
        let key_owners = self.stores.api_keys.list_owners().await?;
        let platform = &self.services.platform;
        let mut owners = Vec::new();
        for (tenant, environment) in (platform.policy)().owners(key_owners) {
            owners.push(Owner { tenant, environment }.current(&platform.vault).await?);
        }
        Ok(owners)
    }
}
