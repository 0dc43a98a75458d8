//! Sets the format of a new store, and raises that of an existing one.

use std::sync::Arc;

use belfry_admin::heartbeat::{oldest_node_format, running_nodes};
use belfry_core::crypto::vault::Vault;
use belfry_core::observe::{NoopTelemetry, TelemetrySink};
use belfry_core::ports::StoreError;
use belfry_core::store_format::{FormatBlocker, FormatGate, StoreFormat};

use super::Stores;
use super::components::open_vault;
use crate::config::Config;

impl Stores {
    /// A new installation has no version to roll back to. Must run before this node stores its templates.
    pub(super) async fn init_format(
        &self,
        config: &Config,
        vault: &Vault,
        telemetry: Arc<dyn TelemetrySink>,
    ) -> Result<Arc<FormatGate>, StoreError> {
        if !config.store.keep_rollback
            && self.is_empty().await?
            && running_nodes(vault, self.clock.now()).await?.is_empty()
        {
            StoreFormat::initialize(&*self.installation).await?;
        }
        let format = FormatGate::new(self.installation.clone(), config.store.keep_rollback, telemetry);
        if let Some(history) = &self.postgres_history {
            history.follow_format(format.clone());
        }
        // Receipts use what this node knows of the format, without reading the store. A full Redis must not stop the start.
        match format.allows(StoreFormat::CURRENT).await {
            Ok(_) | Err(StoreError::Unavailable(_)) => Ok(format),
            Err(error) => Err(error),
        }
    }

    /// Gives the store the current format, or returns what blocks that.
    ///
    /// # Errors
    /// The store is unavailable.
    pub async fn upgrade_format(&self, config: &Config) -> Result<Result<(), FormatBlocker>, StoreError> {
        let format = FormatGate::new(self.installation.clone(), config.store.keep_rollback, Arc::new(NoopTelemetry));
        let vault = open_vault(config, self).await?;
        if !format.allows(StoreFormat::CURRENT).await?
            && oldest_node_format(&vault, self.clock.now()).await? < StoreFormat::CURRENT
        {
            return Ok(Err(FormatBlocker::OlderNode));
        }
        format.raise(StoreFormat::CURRENT).await
    }
}
