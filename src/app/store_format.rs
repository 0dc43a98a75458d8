//! Sets the format of a new store, and raises that of an older one.

use belfry_admin::heartbeat::{find_older_node, running_nodes};
use belfry_core::crypto::vault::Vault;
use belfry_core::observe::TelemetryEvent;
use belfry_core::observe::store_health::StoreHealthListener;
use belfry_core::ports::StoreError;
use belfry_core::ports::markers::Markers;
use belfry_core::store_format::StoreFormat;

use super::Stores;
use super::components::open_vault;
use crate::config::Config;

impl Stores {
    /// Gives a new store the current format, and returns the store's markers. Must run after any restore.
    pub(super) async fn init_format(&self, vault: &Vault) -> Result<Markers, StoreError> {
        if self.is_empty().await? && running_nodes(vault, self.clock.now()).await?.is_empty() {
            StoreFormat::initialize(&*self.installation).await?;
        }
        self.installation.get_markers().await
    }

    /// Raises an older store's format, once no older node runs. There is no way back, so this must follow every check
    /// that could refuse the start.
    pub(super) async fn raise_format(
        &self,
        vault: &Vault,
        listener: &dyn StoreHealthListener,
    ) -> Result<(), StoreError> {
        let raise = || async {
            if self.installation.get_markers().await?.contains_key(&StoreFormat::MARKER) {
                return Ok(());
            }
            if let Some(node) = find_older_node(vault, StoreFormat::CURRENT, self.clock.now()).await? {
                return Err(StoreError::Unavailable(
                    format!("{node} runs an older release; stop every such node").into(),
                ));
            }
            self.installation.set_marker(StoreFormat::MARKER, Some("1".into())).await?;
            listener.telemetry().record(&TelemetryEvent::FormatRaised(StoreFormat::CURRENT));
            Ok(())
        };
        self.retry_while_unavailable(listener, raise).await
    }

    /// Describes a running node that cannot read `format`, if there is one.
    ///
    /// # Errors
    /// The store is unavailable.
    pub async fn find_older_node(&self, config: &Config, format: StoreFormat) -> Result<Option<String>, StoreError> {
        find_older_node(&*open_vault(config, self).await?, format, self.clock.now()).await
    }
}
