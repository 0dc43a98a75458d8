//! A live store that this process has to itself.

use std::sync::Arc;

use anyhow::bail;
use belfry_admin::heartbeat::running_nodes;
use belfry_core::observe::NoopTelemetry;
use belfry_core::observe::store_health::NoopHealthListener;
use belfry_core::ports::StoreError;
use belfry_core::ports::clock::Clock as _;
use belfry_core::ports::copy::Export;
use belfry_core::ports::deliveries::Owner;
use belfry_core::system::SystemClock;
use belfry_store_redis::PrepareError;
use belfry_store_redis::copy::{CopyLock, LockAttempt, RedisCopy};
use belfry_store_sqlite::OpenError;
use tokio::task::JoinSet;

use super::InUseError;
use crate::app::components::{generate_secret, open_vault};
use crate::app::stores::{StoreBackend, redis_location};
use crate::app::{StoreNotInitializedError, StoreOptions, Stores};
use crate::config::{Config, StoreKind};

pub(super) struct Endpoint {
    pub stores: Stores,
    pub location: String,
    /// SQLite has its file lock instead.
    lock: Option<Arc<CopyLock>>,
    renewal: JoinSet<()>,
    /// The generation of the store's servers when it was opened.
    server_generation: u64,
}

pub(super) enum Opened {
    Locked(Box<Endpoint>),
    /// This run has opened the same store through another configuration.
    AlreadyOpen,
    Missing,
}

pub(super) fn location(config: &Config) -> String {
    match config.store.kind {
        StoreKind::Sqlite => config.store.sqlite.path.display().to_string(),
        StoreKind::Redis => format!("{} (prefix {})", redis_location(&config.store.redis), config.store.redis.prefix),
    }
}

impl Endpoint {
    pub async fn open(config: &Config, run_id: u64, initialize: bool) -> anyhow::Result<Opened> {
        if config.store.kind == StoreKind::Sqlite && !config.store.sqlite.path.exists() {
            return Ok(Opened::Missing);
        }
        let location = location(config);
        let health_listener = Arc::new(NoopHealthListener);
        let options =
            StoreOptions { clock: Arc::new(SystemClock), health_listener, wait_for_servers: false, initialize };
        let stores = match Stores::open(config, false, options).await {
            Err(error) if error.is::<StoreNotInitializedError>() => return Ok(Opened::Missing),
            Err(error) if matches!(error.downcast_ref(), Some(OpenError::InUse(_))) => {
                bail!(InUseError(format!("a node or another copy is using {location}; stop it first")))
            }
            Err(error) if matches!(error.downcast_ref(), Some(PrepareError::ShardCountMismatch { .. })) => {
                bail!("{error}. Another shard count needs another server or store.redis.prefix")
            }
            stores => stores?,
        };
        let server_generation = stores.loss_gate.server_generation();
        let mut endpoint = Self { stores, location, lock: None, renewal: JoinSet::new(), server_generation };
        if let StoreBackend::Redis(store) = &endpoint.stores.backend {
            let lock = match CopyLock::acquire(store.clone(), run_id).await? {
                LockAttempt::Acquired(lock) => Arc::new(lock),
                LockAttempt::AlreadyOwned => return Ok(Opened::AlreadyOpen),
                LockAttempt::Busy => bail!(InUseError(format!("another copy is using {}", endpoint.location))),
            };
            endpoint.lock = Some(lock.clone());
            endpoint.renewal.spawn(async move {
                loop {
                    tokio::time::sleep(CopyLock::RENEWAL_INTERVAL).await;
                    // Every write checks the lock itself.
                    lock.renew().await.ok();
                }
            });
        }
        Ok(Opened::Locked(Box::new(endpoint)))
    }

    pub async fn ensure_locked(&self) -> Result<(), StoreError> {
        let Some(lock) = &self.lock else { return Ok(()) };
        lock.renew().await
    }

    /// Fails unless every write since the store was opened is durable. A new primary confirms only those that it has.
    pub async fn confirm_writes(&self) -> anyhow::Result<()> {
        self.stores.deliveries.wait_until_durable().await?;
        self.ensure_locked().await?;
        if self.stores.loss_gate.server_generation() != self.server_generation {
            bail!("{} was restarted or replaced during the copy; run the command again", self.location);
        }
        Ok(())
    }

    pub async fn ensure_no_nodes(&self, config: &Config) -> anyhow::Result<()> {
        let StoreBackend::Redis(store) = &self.stores.backend else { return Ok(()) };
        let vault = open_vault(config, &self.stores).await?;
        // A node that is starting shows only in the first, and one that is shutting down only in the second.
        if store.has_nodes().await? || !running_nodes(&vault, SystemClock.now()).await?.is_empty() {
            let location = &self.location;
            bail!(InUseError(format!(
                "a node is using {location}; stop every node. If one was killed, try again in a minute"
            )));
        }
        Ok(())
    }

    /// Stops the nodes that [`Self::ensure_no_nodes`] cannot see. The store must have a marker that they refuse.
    pub async fn fence(&self) -> Result<(), StoreError> {
        let Ok(redis) = self.redis(&[]) else { return Ok(()) };
        redis.start_new_era().await
    }

    /// Tells `target` when this store may have lost writes, because runs from those periods may still be waiting.
    pub async fn copy_lost_periods(&self, target: &Self) -> Result<(), StoreError> {
        let (Ok(source), Ok(target)) = (self.redis(&[]), target.redis(&[])) else { return Ok(()) };
        target.add_lost_periods(&source.lost_periods().await?).await
    }

    pub async fn losses(&self) -> Result<Vec<String>, StoreError> {
        let Ok(redis) = self.redis(&[]) else { return Ok(Vec::new()) };
        redis.losses().await
    }

    pub async fn secret(&self) -> Result<[u8; 32], StoreError> {
        self.stores.installation.get_or_init_secret(generate_secret()).await
    }

    /// Gives this store the source's secret unless it has one, and returns whether they are now the same.
    pub async fn shares_secret_with(&self, source: &Self) -> Result<bool, StoreError> {
        let secret = source.secret().await?;
        Ok(self.stores.installation.get_or_init_secret(secret).await? == secret)
    }

    pub async fn with_history(&self, config: &Config) -> anyhow::Result<Stores> {
        self.stores.clone().with_history(config, None, Arc::new(SystemClock), Arc::new(NoopTelemetry)).await
    }

    pub fn redis(&self, owners: &[Owner]) -> anyhow::Result<RedisCopy> {
        let StoreBackend::Redis(store) = &self.stores.backend else { bail!("{} is not Redis", self.location) };
        Ok(RedisCopy::new(store.clone(), owners))
    }

    pub async fn exporter(&self, config: &Config) -> anyhow::Result<Arc<dyn Export>> {
        Ok(match &self.stores.backend {
            StoreBackend::Sqlite(store) => store.clone(),
            _ => Arc::new(self.redis(&self.stores.owners(config).await?)?),
        })
    }

    pub async fn delete_record_store(&self) -> anyhow::Result<()> {
        match &self.stores.backend {
            StoreBackend::Sqlite(store) => Ok(store.delete_record_store().await?),
            _ => Ok(self.redis(&[])?.delete_record_store().await?),
        }
    }

    pub async fn close(mut self) {
        self.renewal.shutdown().await;
        if let Some(lock) = &self.lock {
            lock.release().await;
        }
        self.stores.close().await;
    }
}
