//! Opens the configured store and exposes it through the store traits.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use belfry_api::WorkerCounter;
use belfry_core::loss_gate::LossGate;
use belfry_core::observe::store_health::{StoreHealthEvent, StoreHealthListener};
use belfry_core::ports::StoreError;
use belfry_core::ports::announcements::Announcer;
use belfry_core::ports::api_keys::ApiKeyStore;
use belfry_core::ports::broadcasts::BroadcastStore;
use belfry_core::ports::caps::CapStore;
use belfry_core::ports::clock::{Clock, Rng};
use belfry_core::ports::deliveries::DeliveryStore;
use belfry_core::ports::digests::DigestStore;
use belfry_core::ports::documents::DocumentStore;
use belfry_core::ports::due::DueIndex;
use belfry_core::ports::history::LiveRecordStore;
use belfry_core::ports::holds::HoldStore;
use belfry_core::ports::installation::InstallationStore;
use belfry_core::ports::journal::JournalStore;
use belfry_core::ports::outbox::OutboxStore;
use belfry_core::ports::paces::PaceStore;
use belfry_core::ports::pauses::PauseStore;
use belfry_core::ports::preferences::PreferenceStore;
use belfry_core::ports::recipients::RecipientStore;
use belfry_core::ports::records::RecordStore;
use belfry_core::ports::retention::RetentionStore;
use belfry_core::ports::schedules::ScheduleStore;
use belfry_core::ports::support::SupportStore;
use belfry_core::ports::suppressions::SuppressionStore;
use belfry_core::ports::topics::TopicStore;
use belfry_core::system::SystemRng;
use belfry_history::mirror::Mirror;
use belfry_history::{ChangeLog, CombinedStore, LiveStore};
use belfry_store_postgres::{PostgresHistory, PostgresRecords};
use belfry_store_redis::client::{
    Address, Durability, RedisClient, RedisClientSettings, RedisConfig, RedisConnectError, RedisTarget, ServerMemory,
    Topology,
};
use belfry_store_redis::keys::KeyNames;
use belfry_store_redis::{Clocks, PrepareError, RedisStore, StoreClock, wipe};
use belfry_store_sqlite::SqliteStore;

use crate::config::{Config, StoreKind};

/// One store, exposed as each of the traits that the modules use.
#[derive(Clone)]
pub struct Stores {
    pub deliveries: Arc<dyn DeliveryStore>,
    pub retention: Arc<dyn RetentionStore>,
    pub holds: Arc<dyn HoldStore>,
    pub due_index: Arc<dyn DueIndex>,
    pub paces: Arc<dyn PaceStore>,
    pub caps: Arc<dyn CapStore>,
    pub recipients: Arc<dyn RecipientStore>,
    pub suppressions: Arc<dyn SuppressionStore>,
    pub preferences: Arc<dyn PreferenceStore>,
    pub digests: Arc<dyn DigestStore>,
    pub support: Arc<dyn SupportStore>,
    pub journal: Arc<dyn JournalStore>,
    pub documents: Arc<dyn DocumentStore>,
    pub pauses: Arc<dyn PauseStore>,
    pub schedules: Arc<dyn ScheduleStore>,
    pub broadcasts: Arc<dyn BroadcastStore>,
    pub topics: Arc<dyn TopicStore>,
    pub records: Arc<dyn RecordStore>,
    pub api_keys: Arc<dyn ApiKeyStore>,
    pub installation: Arc<dyn InstallationStore>,
    pub outbox: Arc<dyn OutboxStore>,
    /// The combined live and history store, if `[history]` is configured. `deliveries`, `retention`, `support` and
    /// `journal` then use it.
    pub history: Option<Arc<CombinedStore>>,
    pub change_log: Option<Arc<ChangeLog>>,
    /// Set with history on Redis.
    pub mirror: Option<Arc<Mirror>>,
    pub(super) loss_gate: Arc<LossGate>,
    /// Set with `history.records`. `records`, and `installation` for that collection, then use it.
    pub postgres_records: Option<Arc<PostgresRecords>>,
    pub postgres_history: Option<Arc<PostgresHistory>>,
    /// Like `installation`, but never reaches the history database.
    pub live_installation: Arc<dyn InstallationStore>,
    pub(super) live_records: Arc<dyn LiveStore>,
    /// One sentence describing what a crash of the store can lose.
    pub durability: String,
    pub(super) backend: StoreBackend,
    /// The clock that the store was opened with.
    pub(super) clock: Arc<dyn Clock>,
}

/// Delay between attempts to reach unavailable servers.
pub(super) const RETRY_DELAY: Duration = Duration::from_secs(1);

#[derive(Clone)]
pub(super) enum StoreBackend {
    Memory(Arc<SqliteStore>),
    Sqlite(Arc<SqliteStore>),
    Redis(Arc<RedisStore>),
}

/// The store's servers are not responding; a later attempt may succeed.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct StoreUnreachableError(String);

/// No node of this installation has ever been started on these servers.
#[derive(Debug, thiserror::Error)]
#[error("the store is not initialized: there are no keys \"{prefix}:…\" at {location}; `belfry serve` creates them")]
pub struct StoreNotInitializedError {
    pub location: String,
    pub prefix: String,
    /// Reasons why starting on these servers would cause problems.
    pub problems: Vec<String>,
    /// The safety checks that Belfry cannot fully perform on these servers; see [`Stores::limitations`].
    pub limitations: Vec<String>,
    pub replication_advice: Vec<String>,
}

/// The store's dependencies, its health listener, and how to open it.
pub struct StoreOptions {
    pub clock: Arc<dyn Clock>,
    pub health_listener: Arc<dyn StoreHealthListener>,
    /// Whether to wait for unavailable servers.
    pub wait_for_servers: bool,
    /// Whether to initialize a store that has never been used. Otherwise opening one fails with
    /// [`StoreNotInitializedError`].
    pub initialize: bool,
}

impl Stores {
    /// # Errors
    /// Fails if the database cannot be opened, another process holds it, or the servers are unsuitable, unreachable
    /// ([`StoreUnreachableError`]) or uninitialized ([`StoreNotInitializedError`]).
    pub async fn open(config: &Config, ephemeral: bool, options: StoreOptions) -> anyhow::Result<Self> {
        if ephemeral {
            let store = SqliteStore::in_memory(options.clock.clone());
            let durability = "All data is in memory and is lost when this process exits.";
            return Ok(Self::from_store(store.clone(), durability.into(), StoreBackend::Memory(store), options.clock));
        }
        match config.store.kind {
            StoreKind::Sqlite => Self::open_sqlite(&config.store.sqlite.path, options.clock),
            StoreKind::Redis => Self::open_redis(config, options).await,
        }
    }

    fn from_store<S>(store: Arc<S>, durability: String, backend: StoreBackend, clock: Arc<dyn Clock>) -> Self
    where
        S: DeliveryStore
            + RetentionStore
            + LiveRecordStore
            + HoldStore
            + DueIndex
            + PaceStore
            + PauseStore
            + ScheduleStore
            + BroadcastStore
            + CapStore
            + ApiKeyStore
            + InstallationStore
            + OutboxStore
            + RecipientStore
            + SuppressionStore
            + PreferenceStore
            + DocumentStore
            + JournalStore
            + SupportStore
            + TopicStore
            + RecordStore
            + DigestStore,
    {
        Self {
            deliveries: store.clone(),
            retention: store.clone(),
            holds: store.clone(),
            due_index: store.clone(),
            paces: store.clone(),
            caps: store.clone(),
            api_keys: store.clone(),
            installation: store.clone(),
            outbox: store.clone(),
            recipients: store.clone(),
            suppressions: store.clone(),
            preferences: store.clone(),
            digests: store.clone(),
            documents: store.clone(),
            journal: store.clone(),
            support: store.clone(),
            pauses: store.clone(),
            schedules: store.clone(),
            topics: store.clone(),
            records: store.clone(),
            live_records: store.clone(),
            live_installation: store.clone(),
            postgres_records: None,
            postgres_history: None,
            history: None,
            change_log: None,
            mirror: None,
            loss_gate: if let StoreBackend::Redis(redis) = &backend { redis.loss_gate.clone() } else { Arc::default() },
            broadcasts: store,
            durability,
            backend,
            clock,
        }
    }

    fn open_sqlite(path: &Path, clock: Arc<dyn Clock>) -> anyhow::Result<Self> {
        let store =
            SqliteStore::open(path, clock.clone()).with_context(|| format!("store.sqlite.path: {}", path.display()))?;
        let durability = "Every response waits for the disk (fsync): a crash loses no acknowledged writes.";
        Ok(Self::from_store(store.clone(), durability.into(), StoreBackend::Sqlite(store), clock))
    }

    async fn open_redis(config: &Config, options: StoreOptions) -> anyhow::Result<Self> {
        let has_history = config.history.postgres_options().is_some();
        let config = &config.store.redis;
        let settings = client_settings(config)?;
        let mut durability = describe_durability(settings.durability);
        let mut shard_count = config.initial_shards();
        loop {
            let client = connect(settings.clone(), &options).await?;
            let key_names = KeyNames::new(settings.prefix.clone(), shard_count);
            let clocks = Clocks { node: options.clock.clone(), store: StoreClock::Server };
            let store =
                RedisStore::new(client, key_names, clocks, options.health_listener.clone(), SystemRng.next_u64());
            if !has_history {
                store.report_unwitnessed_restarts();
            }
            let init_result = match options.initialize {
                true => store.prepare().await.map(|()| true),
                false => store.is_initialized().await,
            };
            match init_result {
                Ok(true) => {
                    // Only a server starts the monitor, which rewrites lost installation data. A caller that only
                    // inspects the store must not write to it.
                    if options.initialize {
                        store.spawn_installation_monitor();
                        // Append the limitations to the durability text, so that readiness, `status` and the dashboard
                        // show them for as long as the node runs.
                        let mut limitations = store.server_limitations().await;
                        if settings.durability == Durability::Auto {
                            limitations.extend(store.replication_advice().await);
                        }
                        for limitation in limitations {
                            durability = format!("{durability} {limitation}.");
                        }
                    }
                    return Ok(Self::from_store(store.clone(), durability, StoreBackend::Redis(store), options.clock));
                }
                Ok(false) => {
                    let (location, prefix) = (redis_location(config), config.prefix.clone());
                    let mut problems = store.server_problems().await;
                    problems.extend(persistence_refusal(config, &store.persistence_risks().await));
                    let limitations = store.server_limitations().await;
                    let replication_advice = store.replication_advice().await;
                    let error =
                        StoreNotInitializedError { location, prefix, problems, limitations, replication_advice };
                    return Err(error.into());
                }
                // No shard count is configured, so adopt the store's.
                Err(PrepareError::ShardCountMismatch { existing: existing_shard_count, .. })
                    if config.shards.is_none() && existing_shard_count != shard_count =>
                {
                    shard_count = existing_shard_count
                }
                // Wait instead of failing, so that a node that starts while a replica is down comes up as soon as the
                // replica is back.
                Err(PrepareError::NotDurable(error)) if options.wait_for_servers => {
                    wait_before_retry(&error, &options).await
                }
                Err(failure) => return Err(failure.into()),
            }
        }
    }

    #[must_use]
    pub const fn is_in_memory(&self) -> bool {
        matches!(self.backend, StoreBackend::Memory(_))
    }

    /// Returns how many operations the store has run, if it is in memory.
    pub(super) fn operation_count(&self) -> Option<u64> {
        let StoreBackend::Memory(store) = &self.backend else { return None };
        store.operation_count()
    }

    /// Validates `[store.redis]`.
    ///
    /// # Errors
    /// Returns a description of what is invalid.
    pub fn check_redis(config: &Config) -> Result<(), String> {
        client_settings(&config.store.redis).map(drop).map_err(|error| error.to_string())
    }

    /// Checks that the Redis servers are reachable.
    ///
    /// # Errors
    /// Returns [`StoreUnreachableError`], or an error that only an operator can fix.
    pub async fn ping_redis(config: &Config) -> anyhow::Result<()> {
        let settings = client_settings(&config.store.redis)?;
        RedisClient::connect(settings).await.map(drop).map_err(to_open_error)
    }

    /// Deletes all keys that begin with `prefix` on the Redis that `config` names.
    ///
    /// # Errors
    /// Fails if Redis is unavailable or only partly reachable.
    pub async fn wipe(config: &Config, prefix: &str) -> anyhow::Result<()> {
        let settings = client_settings(&config.store.redis)?;
        let client = RedisClient::open(settings).await?;
        wipe(&client, prefix, config.store.redis.initial_shards()).await?;
        Ok(())
    }

    /// Registers the node under this name, if the store is shared. `is_worker` says whether the node also claims
    /// deliveries.
    pub async fn join_cluster(&self, node_name: &str, is_worker: bool) {
        if let StoreBackend::Redis(store) = &self.backend {
            store.join(node_name, is_worker).await;
        }
    }

    /// Fails if this node's clock differs too much from those of the other nodes.
    pub(super) fn ensure_clock_in_sync(&self) -> Result<(), StoreError> {
        let StoreBackend::Redis(store) = &self.backend else { return Ok(()) };
        store.ensure_clock_in_sync()
    }

    /// Whether this node may take work whose state is in Postgres. That work reads Redis, which must be current.
    pub(super) fn may_take_work(&self) -> bool {
        let is_cut_off = matches!(&self.backend, StoreBackend::Redis(store) if !store.is_writable());
        !is_cut_off && !self.loss_gate.must_postpone_work()
    }

    /// Returns `None` for a single-node store.
    pub(super) fn announcer(&self) -> Option<Arc<dyn Announcer>> {
        let StoreBackend::Redis(store) = &self.backend else { return None };
        Some(store.clone())
    }

    /// Returns the era of each Redis shard, or `None` for another store.
    pub(super) async fn redis_eras(&self) -> Option<Result<Vec<String>, StoreError>> {
        let StoreBackend::Redis(store) = &self.backend else { return None };
        Some(store.eras().await)
    }

    /// Deregisters the node on a best-effort basis, leaving its work to the others.
    pub async fn leave_cluster(&self, node_name: &str) {
        if let StoreBackend::Redis(store) = &self.backend {
            // If this fails, the other nodes notice within seconds.
            store.leave(node_name).await.ok();
        }
    }

    /// Describes problems that an operator must review before trusting the store. Always empty for SQLite.
    ///
    /// # Errors
    /// Returns [`StoreError`] if the store cannot be queried.
    pub async fn findings(&self) -> Result<Vec<String>, StoreError> {
        match &self.backend {
            StoreBackend::Redis(store) => store.findings().await,
            StoreBackend::Memory(_) | StoreBackend::Sqlite(_) => Ok(Vec::new()),
        }
    }

    /// Returns a function that counts the active worker nodes. It yields `None` for a single-node store.
    #[must_use]
    pub fn worker_counter(&self) -> WorkerCounter {
        match &self.backend {
            StoreBackend::Redis(store) => {
                let store = store.clone();
                Arc::new(move || {
                    let store = store.clone();
                    Box::pin(async move { Ok(Some(store.list_nodes().await?.len())) })
                })
            }
            StoreBackend::Memory(_) | StoreBackend::Sqlite(_) => Arc::new(|| Box::pin(async { Ok(None) })),
        }
    }

    /// Describes each Redis primary that is known to have no append-only file.
    pub async fn persistence_risks(&self) -> Vec<String> {
        let StoreBackend::Redis(store) = &self.backend else { return Vec::new() };
        store.persistence_risks().await
    }

    /// Describes how Redis's replication falls short of what a failure needs.
    pub async fn replication_advice(&self) -> Vec<String> {
        let StoreBackend::Redis(store) = &self.backend else { return Vec::new() };
        store.replication_advice().await
    }

    /// Describes the safety checks that are limited or impossible because the store's servers withhold information.
    pub async fn limitations(&self) -> Vec<String> {
        let StoreBackend::Redis(store) = &self.backend else { return Vec::new() };
        store.server_limitations().await
    }

    /// Returns the memory of every Redis primary. `None` for other stores, and if a primary does not report it.
    pub async fn redis_memory(&self) -> Option<Vec<ServerMemory>> {
        let StoreBackend::Redis(store) = &self.backend else { return None };
        store.server_memory().await
    }

    /// Repeats a step of the startup until the stores answer, and reports what it is waiting for.
    pub(super) async fn retry_while_unavailable<T, F: Future<Output = Result<T, StoreError>>>(
        &self,
        listener: &dyn StoreHealthListener,
        step: impl Fn() -> F,
    ) -> Result<T, StoreError> {
        loop {
            match step().await {
                Err(StoreError::Unavailable(reason)) => {
                    listener.report(StoreHealthEvent::WaitingForServers { reason: reason.to_string() })
                }
                result => return result,
            }
            self.sleep_before_retry().await;
        }
    }

    pub(super) async fn sleep_before_retry(&self) {
        self.clock.sleep_until(self.clock.monotonic() + RETRY_DELAY).await;
    }

    /// Closes the store. For SQLite, this checkpoints everything into the main file and releases it.
    pub async fn close(&self) {
        match &self.backend {
            StoreBackend::Sqlite(store) => store.close().await,
            StoreBackend::Redis(store) => store.stop_installation_monitor(),
            StoreBackend::Memory(_) => {}
        }
    }
}

/// Connects to Redis. Transient failures are retried if the options say to wait, as when a node starts together with
/// its servers; errors that only an operator can fix fail at once.
async fn connect(settings: RedisClientSettings, options: &StoreOptions) -> anyhow::Result<RedisClient> {
    loop {
        let connect_error = match RedisClient::connect(settings.clone()).await {
            Ok(client) => return Ok(client),
            Err(connect_error) => connect_error,
        };
        if !connect_error.transient || !options.wait_for_servers {
            return Err(to_open_error(connect_error));
        }
        wait_before_retry(&connect_error.error, options).await;
    }
}

async fn wait_before_retry(error: &StoreError, options: &StoreOptions) {
    options.health_listener.report(StoreHealthEvent::WaitingForServers { reason: error.to_string() });
    options.clock.sleep_until(options.clock.monotonic() + RETRY_DELAY).await;
}

fn to_open_error(connect_error: RedisConnectError) -> anyhow::Error {
    let RedisConnectError { error, transient: is_transient } = connect_error;
    if is_transient { StoreUnreachableError(error.to_string()).into() } else { error.into() }
}

/// Returns why no node starts on servers with these [risks](Stores::persistence_risks). A running node never stops for them.
#[must_use]
pub fn persistence_refusal(config: &RedisConfig, risks: &[String]) -> Option<String> {
    (!risks.is_empty() && !config.allow_snapshots).then(|| {
        format!(
            "{}. Set `appendonly yes`. If your service has no such setting, set store.redis.allow_snapshots = true; see \
             docs/redis.md#persistence",
            risks.join(". ")
        )
    })
}

/// Formats the servers' hosts and ports, never including credentials.
#[must_use]
pub fn redis_location(config: &RedisConfig) -> String {
    let join_addresses =
        |addresses: &[Address]| addresses.iter().map(ToString::to_string).collect::<Vec<_>>().join(",");
    match config.url.parse::<RedisTarget>().map(|target| target.topology) {
        Ok(Topology::Single(address)) => address.to_string(),
        Ok(Topology::Cluster(seeds)) => join_addresses(&seeds),
        Ok(Topology::Sentinel { sentinels, primary_name: primary }) => {
            format!("{}/{primary}", join_addresses(&sentinels))
        }
        // An invalid URL is rejected before any connection is made.
        Err(_) => String::new(),
    }
}

fn client_settings(config: &RedisConfig) -> anyhow::Result<RedisClientSettings> {
    RedisClientSettings::from_config(config).map_err(|problems| {
        let messages: Vec<String> = problems.iter().map(ToString::to_string).collect();
        anyhow::anyhow!("{}", messages.join("; "))
    })
}

fn describe_durability(durability: Durability) -> String {
    match durability {
        Durability::Auto => {
            "Every response waits until Redis has the write in memory, and for any replicas that are in sync. With such \
             a replica under Sentinel or in a Cluster, one failure loses no acknowledged write. Otherwise a crash loses \
             what was not on disk (about one second of writes with appendfsync everysec; everything since the last \
             snapshot without appendonly)."
                .into()
        }
        Durability::Ack => {
            "Every response waits until Redis has the write in memory, but not for its disk or a replica: if a \
             server crashes, writes that were neither persisted nor replicated are lost (about one second of writes \
             with appendfsync everysec; everything since the last snapshot without appendonly)."
                .into()
        }
        Durability::Fsync => {
            "Every response waits for Redis to write to disk: a server crash loses no acknowledged writes.".into()
        }
        Durability::Replicas(count) => format!(
            "Every response waits for at least {count} of the Redis replicas. Under Sentinel or on a Cluster, one \
             failure or split loses no acknowledged write."
        ),
    }
}
