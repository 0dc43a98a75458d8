//! The environment that a drill runs in: a separate installation for every run, on a temporary or user-supplied Redis
//! server or in temporary SQLite files.

use std::os::unix::fs::DirBuilderExt;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use async_trait::async_trait;
use belfry_core::crypto::vault::Vault;
use belfry_core::observe::store_health::NoopHealthListener;
use belfry_core::system::SystemClock;
use belfry_drill::{DrillBackend, DrillDeps};
use belfry_service::render::Templates;
use belfry_templates::TemplateCatalog;
use tokio::sync::{Mutex, watch};

use super::temp_redis::TempRedisServer;
use crate::app::{StoreOptions, Stores};
use crate::config::{Config, StoreKind};

/// Number of Redis store shards. A small number keeps runs fast, and the number does not affect the drill's results.
const SHARDS: u16 = 2;

/// A directory that is removed on drop, even if the drill fails.
struct TempFolder(PathBuf);

impl TempFolder {
    fn create(name: &str) -> std::io::Result<Self> {
        let folder = std::env::temp_dir().join(name);
        std::fs::DirBuilder::new().mode(0o700).create(&folder).map_err(|error| {
            let message = format!("cannot create {}: {error}; set TMPDIR to a writable folder", folder.display());
            std::io::Error::new(error.kind(), message)
        })?;
        Ok(Self(folder))
    }
}

impl Drop for TempFolder {
    fn drop(&mut self) {
        // The directory is in the system's temp folder, so a failed removal is harmless.
        std::fs::remove_dir_all(&self.0).ok();
    }
}

pub struct TempDrillEnvironment {
    config: Config,
    /// Prefix of all Redis keys, and the name of the temporary directory.
    prefix: String,
    catalog: Arc<TemplateCatalog>,
    /// The temporary Redis server, which stops on drop. `None` if the user supplied a Redis server or none is needed.
    redis_server: Option<TempRedisServer>,
    /// Declared after `redis_server` so that the server stops before its directory is removed.
    folder: TempFolder,
    open_stores: Mutex<Vec<Stores>>,
    /// Number of runs so far.
    run_count: AtomicUsize,
}

impl TempDrillEnvironment {
    /// If `uses_external_redis` is set, uses the Redis server in `config` instead of starting a temporary one.
    ///
    /// # Errors
    /// The server does not start, or its directory cannot be created.
    pub async fn new(mut config: Config, uses_external_redis: bool, drill_id: u32) -> anyhow::Result<Self> {
        let catalog = TemplateCatalog::load_with_built_in(&config.templates.path).map_err(|problems| {
            let lines: Vec<String> = problems.iter().map(ToString::to_string).collect();
            anyhow::anyhow!("the templates do not compile:\n  {}", lines.join("\n  "))
        })?;
        let prefix = format!("belfry-drill-{drill_id:08x}");
        let folder = TempFolder::create(&prefix)?;
        let mut redis_server = None;
        if config.store.kind == StoreKind::Redis {
            config.store.redis.shards = Some(SHARDS);
            if !uses_external_redis {
                config.store.redis.url = redis_server.insert(TempRedisServer::start(&folder.0).await?).url();
            }
        }
        Ok(Self {
            config,
            prefix,
            folder,
            catalog: Arc::new(catalog),
            redis_server,
            open_stores: Mutex::default(),
            run_count: AtomicUsize::new(0),
        })
    }

    pub const fn store_name(&self) -> &'static str {
        match self.config.store.kind {
            StoreKind::Sqlite => "sqlite",
            StoreKind::Redis => "redis",
        }
    }

    /// Closes the stores opened for the runs so far.
    pub async fn close_stores(&self) {
        for stores in self.open_stores.lock().await.drain(..) {
            stores.close().await;
        }
    }

    /// Removes everything that the drill created.
    ///
    /// # Errors
    /// Some keys may remain in the user-supplied Redis.
    pub async fn clean_up(self) -> anyhow::Result<()> {
        self.close_stores().await;
        if self.config.store.kind == StoreKind::Redis && self.redis_server.is_none() {
            Stores::wipe(&self.config, &self.prefix).await?;
        }
        Ok(())
    }

    async fn open_stores(&self, config: &Config) -> Result<Stores, String> {
        let store_options = StoreOptions {
            clock: Arc::new(SystemClock),
            health_listener: Arc::new(NoopHealthListener),
            wait_for_servers: false,
            initialize: true,
        };
        Stores::open(config, false, store_options).await.map_err(|error| format!("{error:#}"))
    }
}

#[async_trait]
impl DrillBackend for TempDrillEnvironment {
    async fn create_deps(&self) -> Result<DrillDeps, String> {
        let run_name = format!("{}-{}", self.prefix, self.run_count.fetch_add(1, Ordering::SeqCst));
        let mut config = self.config.clone();
        config.store.sqlite.path = self.folder.0.join(&run_name).join("belfry.db");
        config.store.redis.prefix = run_name;
        let first_stores = self.open_stores(&config).await?;
        let (deliveries, paces) = (first_stores.deliveries.clone(), first_stores.paces.clone());
        let (recipients, suppressions) = (first_stores.recipients.clone(), first_stores.suppressions.clone());
        let preferences = first_stores.preferences.clone();
        let (pauses, digests) = (first_stores.pauses.clone(), first_stores.digests.clone());
        let caps = first_stores.caps.clone();
        let vault = Vault::new(first_stores.documents.clone(), Arc::new(SystemClock), "", &[7; 32]);
        let (_, catalog_receiver) = watch::channel(self.catalog.clone());
        let templates = Templates::new(catalog_receiver, first_stores.installation.clone(), deliveries.clone());
        let mut opened_stores = vec![first_stores];
        let second_node_store = match config.store.kind {
            // A SQLite file has a single owner, so both simulated nodes share one open store.
            StoreKind::Sqlite => deliveries.clone(),
            StoreKind::Redis => {
                let second_stores = self.open_stores(&config).await?;
                let deliveries = second_stores.deliveries.clone();
                opened_stores.push(second_stores);
                deliveries
            }
        };
        self.open_stores.lock().await.append(&mut opened_stores);
        Ok(DrillDeps {
            node_stores: [deliveries, second_node_store],
            paces,
            caps,
            recipients,
            suppressions,
            preferences,
            digests,
            vault,
            pauses,
            content_check: Arc::new(templates.clone()),
            renderer: Arc::new(templates),
        })
    }
}
