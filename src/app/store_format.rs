//! Sets the format of a new store, and raises that of an existing one.

use std::sync::Arc;

use belfry_admin::heartbeat::{find_older_node, oldest_node_format, running_nodes};
use belfry_core::crypto::vault::Vault;
use belfry_core::observe::store_health::{StoreHealthEvent, StoreHealthListener};
use belfry_core::observe::{NoopTelemetry, TelemetryEvent};
use belfry_core::ports::StoreError;
use belfry_core::store_format::{FormatBlocker, FormatGate, StoreFormat};

use super::Stores;
use super::components::open_vault;
use crate::config::Config;

impl Stores {
    /// Waits until the store has at least [`StoreFormat::OLDEST_WRITTEN`], and returns the format that it had. Must run
    /// after any restore, and before this node stores anything that an older release could not read.
    pub(super) async fn init_format(
        &self,
        config: &Config,
        vault: &Vault,
        listener: &dyn StoreHealthListener,
    ) -> Result<StoreFormat, StoreError> {
        let mut has_logged_blocker = false;
        loop {
            let reason = match self.try_init_format(config, vault, listener).await {
                Ok(Ok(found)) => return Ok(found),
                Ok(Err(node)) => {
                    if !std::mem::replace(&mut has_logged_blocker, true) {
                        let event =
                            TelemetryEvent::FormatBlocked { feature: "starting", blocker: FormatBlocker::OlderNode };
                        listener.telemetry().record(&event);
                    }
                    format!("{node} runs an older release; stop every such node (see docs/older-versions.md)")
                }
                Err(error @ StoreError::Unavailable(_)) => error.to_string(),
                Err(error) => return Err(error),
            };
            let reason = format!("the store must be raised to format {}: {reason}", StoreFormat::OLDEST_WRITTEN.name());
            listener.report(StoreHealthEvent::WaitingForServers { reason });
            self.sleep_before_retry().await;
        }
    }

    /// The inner error describes a running node that could not read the raised store.
    async fn try_init_format(
        &self,
        config: &Config,
        vault: &Vault,
        listener: &dyn StoreHealthListener,
    ) -> Result<Result<StoreFormat, String>, StoreError> {
        let installation = &*self.installation;
        // A new installation has no version to roll back to.
        if self.is_empty().await? && running_nodes(vault, self.clock.now()).await?.is_empty() {
            let format = if config.store.keep_rollback { StoreFormat::OLDEST_WRITTEN } else { StoreFormat::CURRENT };
            format.initialize(installation).await?;
        }
        let found = StoreFormat::from_markers(&installation.get_markers().await?);
        if found < StoreFormat::OLDEST_WRITTEN {
            if let Some(node) = find_older_node(vault, StoreFormat::OLDEST_WRITTEN, self.clock.now()).await? {
                return Ok(Err(node));
            }
            StoreFormat::OLDEST_WRITTEN.write(installation).await?;
            listener.telemetry().record(&TelemetryEvent::FormatRaised(StoreFormat::OLDEST_WRITTEN));
        }
        Ok(Ok(found))
    }

    /// Describes a running node that cannot read `format`, if there is one.
    ///
    /// # Errors
    /// The store is unavailable.
    pub async fn find_older_node(&self, config: &Config, format: StoreFormat) -> Result<Option<String>, StoreError> {
        find_older_node(&*open_vault(config, self).await?, format, self.clock.now()).await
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
