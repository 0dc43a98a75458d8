//! Connects the replay of lost writes to the stores and features that it repairs.

use std::sync::Arc;

use anyhow::Context as _;
use async_trait::async_trait;
use belfry_core::crypto::vault::Vault;
use belfry_core::history_status::RedisLoss;
use belfry_core::observe::store_health::StoreHealthListener;
use belfry_core::observe::{HistoryEvent, MaintenanceEvent, TelemetryEvent, TelemetrySink as _};
use belfry_core::pause_cache::PauseCache;
use belfry_core::ports::changes::CompletedErasure;
use belfry_core::records::Result;
use belfry_domain::UnixMs;
use belfry_history::MirroredPeriod;
use belfry_history::catch_up::{CatchUp, CatchUpTarget, Replayer};
use belfry_service::privacy::PrivacyService;
use belfry_workflows::WorkflowService;
use belfry_workflows::recovery::outage::record_outage;
use parking_lot::Mutex;

use super::Stores;
use super::components::AppComponents;
use super::reload::LiveConfig;
use super::went_back::MAX_MARK_AGE;
use crate::config::Config;

impl AppComponents {
    pub(super) fn catch_up_target(
        &self,
        live_config: &Arc<LiveConfig>,
        api: &belfry_api::Deps,
    ) -> Arc<dyn CatchUpTarget> {
        Arc::new(Features {
            stores: self.stores.clone(),
            vault: self.vault.clone(),
            privacy: api.privacy.clone(),
            workflows: api.workflows.clone(),
            pauses: self.pauses.clone(),
            live_config: live_config.clone(),
        })
    }

    /// Returns `None` without history.
    fn replayer(&self, target: Arc<dyn CatchUpTarget>) -> Option<Replayer> {
        let Stores { change_log, mirror, suppressions, preferences, topics, recipients, api_keys, .. } =
            self.stores.clone();
        Some(Replayer {
            change_log: change_log?,
            mirror,
            target,
            vault: self.vault.clone(),
            suppressions,
            preferences,
            topics,
            recipients,
            api_keys,
            unfinished: Mutex::default(),
        })
    }

    /// Replays the change log, waiting for unavailable stores. Must end before this node serves or sends.
    pub(super) async fn replay_changes(
        &self,
        target: Arc<dyn CatchUpTarget>,
        mirrored: &MirroredPeriod,
        listener: &dyn StoreHealthListener,
    ) -> anyhow::Result<()> {
        let report = |event| self.recorder.record(&TelemetryEvent::Maintenance(MaintenanceEvent::History(event)));
        let Some(replayer) = self.replayer(target) else {
            report(HistoryEvent::ChangesUndone);
            return Ok(());
        };
        let replay = self.stores.retry_while_unavailable(listener, || replayer.replay(mirrored));
        let count = replay.await.context("failed to replay changes from the history store")?;
        self.stores.live_records.enable_change_log();
        report(HistoryEvent::ChangesReplayed { count });
        self.supervisor.spawn("replayed erasures", Arc::new(replayer), Replayer::finish_erasures);
        Ok(())
    }

    /// Does nothing unless the store is Redis with history.
    pub(super) async fn start_catch_up(&self, config: &Config, target: Arc<dyn CatchUpTarget>) {
        let (Some(mirror), Some(replayer)) = (self.stores.mirror.clone(), self.replayer(target)) else { return };
        let catch_up = CatchUp {
            node_name: self.node_name.clone(),
            move_after: config.history.move_after.0,
            mirror,
            replayer,
            holds: self.stores.holds.clone(),
            telemetry: self.recorder.clone(),
        };
        catch_up.start(&self.supervisor).await;
    }
}

struct Features {
    stores: Stores,
    vault: Arc<Vault>,
    privacy: Arc<PrivacyService>,
    workflows: Arc<WorkflowService>,
    pauses: Arc<PauseCache>,
    live_config: Arc<LiveConfig>,
}

#[async_trait]
impl CatchUpTarget for Features {
    async fn replay_erasure(&self, erasure: &CompletedErasure, keeps_permanent_data: bool) -> Result<bool> {
        self.privacy.replay_erasure(erasure, keeps_permanent_data).await
    }

    async fn replay_record_erasure(&self, erasure: &CompletedErasure) -> Result<bool> {
        self.privacy.replay_record_erasure(erasure).await
    }

    async fn hold_runs(&self, hold: UnixMs, loss: RedisLoss) -> Result<()> {
        if self.stores.postgres_records.is_some() {
            record_outage(&self.vault, hold, loss.until.plus(MAX_MARK_AGE)).await
        } else {
            self.workflows.worker.hold_restored_runs(&*self.stores.installation).await
        }
    }

    async fn refresh_caches(&self) -> Result<()> {
        self.pauses.refresh().await?;
        // Settings that cannot be applied hold their own messages, and are polled anyway.
        self.live_config.refresh_settings().await.ok();
        Ok(())
    }
}
