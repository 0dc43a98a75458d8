//! Keeps `history.records` in agreement with where the store's records are.

use anyhow::{bail, ensure};
use belfry_admin::heartbeat::running_nodes;
use belfry_core::observe::store_health::{StoreHealthEvent, StoreHealthListener};
use belfry_core::ports::StoreError;
use belfry_core::ports::history::HistoryStore as _;
use belfry_core::ports::markers::Marker;
use belfry_core::ports::raw::Collection;
use belfry_store_postgres::PostgresHistory;

use super::Stores;
use super::components::open_vault;
use super::stores::StoreBackend;
use crate::config::Config;

const HOW_TO_MOVE: &str = "stop every node and run `belfry store copy --from OLD.toml --to NEW.toml`; see \
    docs/history.md#workflows-and-inboxes";

impl Stores {
    pub(super) async fn are_records_in_history(&self) -> Result<bool, StoreError> {
        Ok(self.installation.get_markers().await?.contains_key(&Marker::RecordsInHistory))
    }

    /// Returns `history.records`. If that is left to the store, a new one takes `true` and any other keeps what it has.
    pub(super) async fn keeps_records_in_history(
        &self,
        config: &Config,
        database: &PostgresHistory,
        is_after_restore: bool,
    ) -> Result<bool, StoreError> {
        if !config.store_decides_record_location() {
            return Ok(config.history.records);
        }
        // The first node sets the marker before the store stops being empty, so they are read in the opposite order.
        let is_new = self.is_empty().await?;
        if self.are_records_in_history().await? {
            return Ok(true);
        }
        if is_new && is_after_restore && matches!(self.backend, StoreBackend::Redis(_)) {
            // The store replaces a lost one, whose markers are in its copy.
            let header = database.mirror_header().await?;
            if header.has_entries() {
                return Ok(header.markers.iter().any(|marker| marker.starts_with(Marker::RecordsInHistory.name())));
            }
        }
        Ok(is_new)
    }

    /// Fails if this configuration would not find the store's records, or a copy has marked the store. Writes nothing.
    pub(super) async fn check_record_location(&self, config: &Config) -> anyhow::Result<()> {
        self.refuse_copied_store().await?;
        match (self.postgres_records.is_some(), self.are_records_in_history().await?) {
            (false, true) if !config.history.abandoned => bail!(
                "history.records is false, but this store keeps its workflow runs and inboxes in the history database. \
                 Set history.url and history.records = true. To move the store, {HOW_TO_MOVE}"
            ),
            (true, false) => ensure!(
                self.has_none(Collection::Records).await?,
                "history.records is true, but workflow runs or inboxes are still in the live store. Set it to false, \
                 or {HOW_TO_MOVE}"
            ),
            _ => {}
        }
        Ok(())
    }

    /// Makes the store take this node's setting, once no node with the other setting is running.
    pub(super) async fn store_record_location(
        &self,
        config: &Config,
        listener: &dyn StoreHealthListener,
    ) -> anyhow::Result<()> {
        let is_in_history = self.postgres_records.is_some();
        while self.are_records_in_history().await? != is_in_history {
            let nodes = running_nodes(&*open_vault(config, self).await?, self.clock.now()).await?;
            self.check_record_location(config).await?;
            let Some(node) = nodes.first() else {
                let value = is_in_history.then(|| true.to_string());
                return Ok(self.installation.set_marker(Marker::RecordsInHistory, value).await?);
            };
            let reason = format!("history.records can change only while every node is stopped, and {node} is running");
            listener.report(StoreHealthEvent::WaitingForServers { reason });
            self.sleep_before_retry().await;
        }
        Ok(())
    }
}
