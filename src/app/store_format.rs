//! Sets the format of a new store, and raises that of an older one.

use belfry_admin::heartbeat::{find_older_nodes, running_nodes};
use belfry_core::crypto::vault::Vault;
use belfry_core::observe::{TelemetryEvent, TelemetrySink as _, UpgradeEvent};
use belfry_core::ports::StoreError;
use belfry_core::ports::markers::Markers;
use belfry_core::store_format::StoreFormat;

use super::components::open_vault;
use super::frontend::StartupMonitor;
use super::hand_over::HandOver;
use super::stores::StoreBackend;
use super::{StartOptions, Stores};
use crate::config::Config;

impl Stores {
    /// Gives a new store the current format, and returns the store's markers. Must run after any restore.
    pub(super) async fn init_format(&self, vault: &Vault) -> Result<Markers, StoreError> {
        if self.is_empty().await? && running_nodes(vault, self.clock.now()).await?.is_empty() {
            StoreFormat::initialize(&*self.installation).await?;
        }
        self.installation.get_markers().await
    }

    /// Raises an older store's format, and returns whether it had to. There is no way back, so this must follow every
    /// check that could refuse the start.
    pub(super) async fn raise_format(
        &self,
        config: &Config,
        options: StartOptions,
        vault: &Vault,
        monitor: &StartupMonitor,
    ) -> Result<bool, StoreError> {
        let report = |event| monitor.record(&TelemetryEvent::Upgrade(event));
        let raise = || async {
            if StoreFormat::is_raised(&self.installation.get_markers().await?) {
                return Ok(false);
            }
            if let StoreBackend::Redis(redis) = &self.backend {
                let grace_period = options.hand_over.then_some(config.engine.shutdown_grace.0);
                HandOver { stores: self, redis, vault, monitor, grace_period }.stop_older_nodes().await?;
            } else if !options.after_restore {
                // After a restore the operator has a backup, and a copy would keep what the replay erases.
                self.write_upgrade_backup().await.map(report);
            }
            self.installation.set_marker(StoreFormat::MARKER, Some("1".into())).await?;
            report(UpgradeEvent::FormatRaised(StoreFormat::CURRENT));
            Ok(true)
        };
        self.retry_while_unavailable(monitor, raise).await
    }

    /// Call this before a command writes to the store. The release that wrote an older store may still be using it.
    ///
    /// # Errors
    /// The store has an older format, or is unavailable.
    pub async fn refuse_older_format(&self) -> anyhow::Result<()> {
        let format = StoreFormat::from_markers(&self.installation.get_markers().await?);
        anyhow::ensure!(
            format == StoreFormat::CURRENT,
            "the store has format {}, and this command writes only to format {}. Use the release that runs on the store, \
             or upgrade it with `belfry serve` first (see docs/upgrades.md)",
            format.name(),
            StoreFormat::CURRENT.name()
        );
        Ok(())
    }

    /// Describes a running node that cannot read `format`, if there is one.
    ///
    /// # Errors
    /// The store is unavailable.
    pub async fn find_older_node(&self, config: &Config, format: StoreFormat) -> Result<Option<String>, StoreError> {
        let nodes = find_older_nodes(&*open_vault(config, self).await?, format, self.clock.now()).await?;
        Ok(nodes.into_iter().next().map(|node| node.description))
    }
}
