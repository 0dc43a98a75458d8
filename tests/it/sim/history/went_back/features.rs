//! The parts of a node that a replay repairs, connected as in `src/app/catch_up.rs`.

use std::sync::{Arc, Mutex};

use async_trait::async_trait;
use belfry_admin::settings::StoredSettings;
use belfry_core::crypto::vault::Vault;
use belfry_core::history_status::RedisLoss;
use belfry_core::pause_cache::PauseCache;
use belfry_core::ports::changes::CompletedErasure;
use belfry_core::records::Result;
use belfry_domain::UnixMs;
use belfry_history::CombinedStore;
use belfry_history::catch_up::CatchUpTarget;
use belfry_service::Services;
use belfry_service::privacy::{PrivacyService, PrivacyStores};

use super::SimRedis;
use super::cluster::{Cluster, SECRET};
use crate::sim::accept_path::AcceptPath;
use crate::sim::bugs::Bug;
use crate::sim::faulty_store::FaultyStore;
use crate::sim::workflows::cluster::expect_ready;

pub struct Features {
    pub privacy: PrivacyService,
    pub pauses: Arc<PauseCache>,
    /// Stands in for the node's configuration. Nothing polls it, so only a start or a replay loads it.
    pub settings: Mutex<StoredSettings>,
    vault: Arc<Vault>,
    redis: Arc<SimRedis>,
}

impl Features {
    pub fn new(cluster: &Cluster, live: &Arc<FaultyStore>, store: &Arc<CombinedStore>) -> Arc<Self> {
        let accept_path = AcceptPath { store: store.clone(), ..cluster.run.node_accept_path(live.node) };
        let stores = PrivacyStores {
            retention: store.clone(),
            outbox: live.inner.clone(),
            schedules: live.clone(),
            topics: live.clone(),
            broadcasts: live.inner.clone(),
        };
        Arc::new(Self {
            privacy: Services::new(accept_path.service_deps(), SECRET).privacy(stores, None),
            pauses: Arc::new(PauseCache::new(live.clone())),
            settings: Mutex::new(expect_ready(StoredSettings::load(&accept_path.vault))),
            vault: accept_path.vault,
            redis: cluster.redis.clone(),
        })
    }
}

#[async_trait]
impl CatchUpTarget for Features {
    async fn replay_erasure(&self, erasure: &CompletedErasure, keeps_permanent_data: bool) -> Result<bool> {
        if self.redis.bug == Some(Bug::ErasureNotReplayed) {
            return Ok(true);
        }
        self.privacy.replay_erasure(erasure, keeps_permanent_data).await
    }

    async fn replay_record_erasure(&self, erasure: &CompletedErasure) -> Result<bool> {
        if matches!(self.redis.bug, Some(Bug::ErasureNotFinished | Bug::ErasureNotReplayed)) {
            return Ok(true);
        }
        self.privacy.replay_record_erasure(erasure).await
    }

    /// The script has no workflow runs.
    async fn hold_runs(&self, _: UnixMs, _: RedisLoss) -> Result<()> {
        if self.redis.bug == Some(Bug::HoldFromReplay) {
            let now = self.redis.world.now();
            self.redis.sql(|db| db.execute("UPDATE meta SET value = ?1 WHERE key = 'hold'", [now.0]));
        }
        Ok(())
    }

    async fn refresh_caches(&self) -> Result<()> {
        if self.redis.bug == Some(Bug::CachesNotRefreshed) {
            return Ok(());
        }
        self.pauses.refresh().await?;
        let settings = StoredSettings::load(&self.vault).await?;
        *self.settings.lock().unwrap() = settings;
        Ok(())
    }
}
