//! Application wiring: the only module that names concrete stores and providers.

mod catch_up;
mod components;
pub mod copy;
mod dashboard;
mod empty_store;
mod encryption;
pub mod events;
pub mod file_limit;
mod fingerprint;
pub mod frontend;
mod hand_over;
mod history;
mod inboxes;
mod keys;
mod listener;
mod maintenance;
mod migrations;
pub mod monitoring;
mod old_stores;
mod owners;
pub mod policy;
pub mod probe;
mod provider_templates;
mod providers;
mod record_location;
mod records;
mod reload;
pub mod restore_hold;
mod restore_mirror;
mod roles;
pub mod sandbox;
mod sender_refusals;
pub mod settings;
mod smtp_certificate;
mod start_paused;
mod store_format;
mod store_probe;
mod stores;
mod templates;
mod went_back;
pub(crate) mod workflow_folder;
mod workflows;

use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use belfry_admin::Admin;
use belfry_api::server::ServerLimits;
use belfry_core::observe::{StartupInfo, TelemetryEvent, TelemetrySink};
use belfry_core::pause_cache::PauseCache;
use belfry_core::ports::clock::Clock;
use belfry_core::ports::markers::Marker;
use belfry_core::restored_work::hold_restored_work;
use belfry_core::steady_clock::SteadyClock;
use belfry_core::store_format::StoreFormat;
use belfry_core::system::{SystemClock, SystemTasks};
use belfry_core::worker::Supervisor;
use belfry_engine::Engine;
use belfry_history::MirroredPeriod;
pub use belfry_providers::web_push::vapid;
use belfry_sandbox::Sandbox;
use belfry_service::deliveries::engagement_queue::EngagementQueue;
use belfry_service::render;
use belfry_telemetry::{LabelNames, Recorder};
use belfry_templates::stored::StoredTemplates;
use belfry_workflows::WorkflowService;
use belfry_workflows::definitions::Definitions;
use components::AppComponents;
pub use components::open_vault;
use file_limit::SocketBudget;
use fingerprint::fingerprint;
use frontend::{Frontend, StartupMonitor};
use policy::PolicyManager;
use providers::ProviderFactory;
use reload::{LiveConfig, LoadedConfig, SettingsSnapshot};
pub use roles::{AllRolesRequiredError, Role, Roles};
pub use stores::{StoreNotInitializedError, StoreOptions, StoreUnreachableError, Stores, persistence_refusal};
use templates::{load_templates, template_warnings};
use tokio::sync::{mpsc, oneshot, watch};
use workflow_folder::{load_workflows, workflow_warnings};

use crate::config::{Config, ConfigErrors, ConfigWarning, StoreKind};

/// Extra time after the grace period to record the outcomes of aborted calls.
const SETTLE_GRACE: Duration = Duration::from_secs(3);
/// Maximum number of receipts waiting to be applied.
const RECEIPT_QUEUE_CAPACITY: usize = 1024;

#[derive(Clone, Copy, Debug, Default)]
pub struct StartOptions {
    /// Whether to keep everything in memory, losing it at shutdown.
    pub ephemeral: bool,
    /// Listen on this port instead of the configured one; 0 picks a free port.
    pub port: Option<u16>,
    /// This node's roles. A single-node store requires all of them.
    pub roles: Roles,
    /// Whether the store was restored from a backup. If so, deliveries due by now are held until an operator releases
    /// them.
    pub after_restore: bool,
    /// Implies `after_restore` if the store is empty although the history database is in use.
    pub restore_if_empty: bool,
    /// Whether to pause all sending, on every node, before this node's workers start.
    pub paused: bool,
    /// Whether to stop the running nodes of the previous release. Otherwise this node waits until they have stopped.
    pub hand_over: bool,
    /// The `belfry` binary that sandbox processes run, if this process is not that binary.
    pub sandbox_program: Option<&'static str>,
}

/// A running server.
pub struct RunningApp {
    pub address: SocketAddr,
    /// The first API key, if this start created one. It is shown once and stored hashed.
    pub first_api_key: Option<String>,
    pub roles: Roles,
    pub admin: Arc<Admin>,
    pub recorder: Arc<Recorder>,
    live_config: Arc<LiveConfig>,
    stores: Stores,
    engine: Engine,
    engagement_queue: Arc<EngagementQueue>,
    pub workflows: Arc<WorkflowService>,
    supervisor: Supervisor,
    tasks: Arc<SystemTasks>,
    monitoring: monitoring::Monitoring,
    frontend: Frontend,
    grace_period: Duration,
}

/// Binds the listener, opens the stores and providers, and starts the engine. The API is being served once this
/// returns; until then the listener reports only liveness and what startup is waiting for.
///
/// # Errors
/// Fails if the store cannot be opened, a provider's settings or a template are invalid, or the address is in use.
/// Nothing is left running in that case.
pub async fn start(config: Config, options: StartOptions) -> anyhow::Result<RunningApp> {
    start_with_callback(config, options, |_| {}).await
}

/// Like [`start`], but calls `on_listening` with the bound address before the store is open.
///
/// # Errors
/// The same as [`start`].
pub async fn start_with_callback(
    config: Config,
    options: StartOptions,
    on_listening: impl FnOnce(SocketAddr),
) -> anyhow::Result<RunningApp> {
    start_node(config, options, Arc::new(SteadyClock::new(SystemClock)), on_listening).await
}

/// Like [`start`], but on another clock, so that a test can run a whole node in virtual time. Brokers and Redis still use
/// their own clocks.
///
/// # Errors
/// The same as [`start`].
pub async fn start_with_clock(
    config: Config,
    options: StartOptions,
    clock: Arc<dyn Clock>,
) -> anyhow::Result<RunningApp> {
    start_node(config, options, clock, |_| {}).await
}

#[expect(clippy::too_many_lines, reason = "keeps the startup order in one place")]
async fn start_node(
    config: Config,
    mut options: StartOptions,
    clock: Arc<dyn Clock>,
    on_listening: impl FnOnce(SocketAddr),
) -> anyhow::Result<RunningApp> {
    let roles = roles::validate_roles(&config, options)?;
    let address = SocketAddr::new(config.http.listen.ip(), options.port.unwrap_or(config.http.listen.port()));
    // Bind first, so that an address already in use fails before the store is touched.
    let listener = listener::bind(&config, options, address).await?;
    let address = listener.local_addr()?;
    let recorder = Arc::new(Recorder::new(label_names(&config), clock.clone()));
    let startup_monitor = Arc::new(StartupMonitor::new(recorder.clone(), clock.clone()));
    let mut frontend = Frontend::open(&config, listener, address, roles, &startup_monitor).await?;
    on_listening(address);
    let monitoring = monitoring::Monitoring::start(&config, &recorder, clock.clone()).await?;
    let store_options = StoreOptions {
        clock: clock.clone(),
        health_listener: startup_monitor.clone(),
        wait_for_servers: true,
        initialize: true,
    };
    let stores = Stores::open(&config, options.ephemeral, store_options).await?;
    if let Some(refusal) = persistence_refusal(&config.store.redis, &stores.persistence_risks().await) {
        anyhow::bail!(refusal);
    }
    let restore_marker = stores.restore_marker(&config)?;
    options.after_restore |= restore_marker.is_some();
    let was_empty = (options.after_restore || options.restore_if_empty)
        && stores.needs_restore_from_empty(&config, startup_monitor.as_ref()).await?;
    options.after_restore |= was_empty;
    let missing_secret =
        if options.after_restore { stores.recover_secret(&config, startup_monitor.as_ref()).await? } else { None };
    let stores = stores.with_history(&config, Some(options), clock.clone(), recorder.clone()).await?;
    stores.check_record_location(&config).await?;
    // Must run before this node can claim any delivery.
    restore_hold::init_restore_hold(&stores, clock.as_ref(), startup_monitor.as_ref(), options.after_restore).await?;
    let mut mirrored = MirroredPeriod::default();
    if options.after_restore {
        stores.check_adopted_records(&config, startup_monitor.as_ref()).await?;
        stores.rebuild_tombstones(missing_secret, startup_monitor.as_ref()).await?;
        mirrored = stores.restore_mirror(startup_monitor.as_ref()).await?;
    } else {
        stores.refuse_outdated_store().await?;
        stores.refuse_lost_store(startup_monitor.as_ref()).await;
    }
    let store_warnings = Vec::from_iter(stores.unused_sqlite_file_warning(&config).await?);
    stores.store_record_location(&config, startup_monitor.as_ref()).await?;
    let (mut stores, vault) = stores.with_encryption(&config, recorder.clone()).await?;
    if was_empty && let Some(hold) = stores.holds.active_hold().await? {
        hold_restored_work(&vault, hold).await?;
    }
    restore_hold::init_last_loss(&stores, &vault, options.after_restore).await?;
    let watched_stores = stores.keep_facts(&config, vault.clone());
    let markers = stores.retry_while_unavailable(startup_monitor.as_ref(), || stores.init_format(&vault)).await?;
    let catalog = load_templates(&config)?;
    let may_predate_0_4 = StoreFormat::V0_4.may_have_older_data(&markers);
    let (receipt_sender, receipt_receiver) = mpsc::channel(RECEIPT_QUEUE_CAPACITY);
    let inboxes = stores.inboxes(vault.clone(), recorder.clone(), may_predate_0_4);
    let is_sqlite = options.ephemeral || config.store.kind == StoreKind::Sqlite;
    let provider_factory = Arc::new(
        ProviderFactory::new(
            &config,
            stores.outbox.clone(),
            inboxes.clone(),
            vault.clone(),
            clock.clone(),
            receipt_sender,
        )
        .with_trial(is_sqlite && !markers.contains_key(&Marker::RealProvider)),
    );
    let snapshot = SettingsSnapshot::read(&vault).await?;
    let (loaded_config, policy) = LoadedConfig::build(config, snapshot, &provider_factory, address).await?;
    let config = loaded_config.config.clone();
    let workflow_folder = load_workflows(&config, false)?;
    let has_raised_format = stores.raise_format(&config, options, &vault, &startup_monitor).await?;
    provider_factory.end_trial_if_needed(&config, stores.installation.as_ref()).await?;
    render::store_current_templates(&catalog, stores.installation.as_ref()).await?;
    recorder.set_label_names(label_names(&config));
    let template_catalog = watch::Sender::new(Arc::new(catalog));
    let tasks = Arc::new(SystemTasks::default());
    let supervisor = Supervisor::new(tasks.clone(), clock.clone(), recorder.clone());
    let sandbox_settings = sandbox::settings(&config, options.sandbox_program);
    let components = AppComponents {
        node_name: monitoring.alerts.node.clone(),
        roles,
        policy_manager: PolicyManager::open(policy, vault.clone()).await?,
        stored_templates: StoredTemplates::new(
            template_catalog.subscribe(),
            vault.clone(),
            stores.installation.clone(),
            clock.clone(),
            Sandbox::start(sandbox_settings, &supervisor, clock.clone(), recorder.clone()),
        ),
        template_catalog,
        workflow_definitions: Arc::new(Definitions::new(vault.clone(), clock.clone(), workflow_folder)),
        api_rate_limit: watch::Sender::new(config.api_rate_limit()),
        supervisor,
        tasks,
        queue_signals: events::QueueSignals::new(&config),
        inboxes,
        may_predate_0_4,
        vault,
        clock,
        recorder,
        pauses: Arc::new(PauseCache::new(stores.pauses.clone())),
        stores,
    };
    providers::report_certificates(&components.policy_manager.effective.borrow(), &*components.recorder);
    monitoring.attach_store(&config, &components);
    let first_api_key = components.ensure_first_key(&config).await?;
    // Join the cluster before anything relies on this node's clock.
    components.join_cluster().await;
    let live_config = components.live_config(loaded_config, provider_factory, address, &monitoring, store_warnings);
    let (api_deps, workflows) = components.build_api_deps(&config, &live_config, &frontend.drain).await?;
    if let Some(stores) = watched_stores {
        // Releases before 0.4 did not record when they last ran.
        if options.after_restore && StoreFormat::from_markers(&markers) >= StoreFormat::V0_4 {
            stores.record_outage(&components).await?;
        }
        stores.start(&components, workflows.clone());
    }
    let admin = components.start_admin(&config, &api_deps.services).await;
    live_config.admin.get_or_init(|| admin.clone());
    if has_raised_format {
        // The older nodes may have stored settings while this one waited. After a failure, the next poll reads them.
        live_config.refresh_settings().await.ok();
    }
    // Until its first heartbeat, this node did not keep another from changing the location.
    components.stores.check_record_location(&config).await?;
    let catch_up_target = components.catch_up_target(&live_config, &api_deps);
    if options.after_restore {
        components.replay_changes(catch_up_target.clone(), &mirrored, startup_monitor.as_ref()).await?;
        workflows::recover_steps(&workflows, &components.stores, startup_monitor.as_ref()).await?;
        components.stores.reset_migrations().await?;
        components.stores.installation.set_marker(Marker::Outdated, None).await?;
        // The change log may have had newer settings than the backup.
        live_config.refresh_settings().await?;
    }
    if options.paused {
        start_paused::pause_everything(&api_deps.pauses, "a node was started with --paused", components.clock.now())
            .await?;
    }
    if let Some(marker) = restore_marker {
        // Only history can bring back the opt-outs since the backup.
        if components.stores.history.is_none() {
            start_paused::pause_everything(&api_deps.pauses, "a backup was restored", components.clock.now()).await?;
        }
        std::fs::remove_file(&marker).with_context(|| format!("cannot remove {}", marker.display()))?;
    }
    components.start_catch_up(&config, catch_up_target).await;
    let engine = components.start_workers(&config, receipt_receiver, &api_deps.services).await?;
    live_config.engine.get_or_init(|| engine.clone());
    components.supervisor.spawn("settings", live_config.clone(), LiveConfig::poll_settings);
    if roles.has(Role::Scheduler) {
        components.start_migrations(api_deps.services.clone(), admin.clone());
    }
    components.start_workflow_worker(workflows.worker.clone());
    let engagement_queue = api_deps.services.engagement_queue.clone();
    frontend.start_serving(roles, api_deps, &admin);
    let AppComponents { supervisor, tasks, recorder, stores, .. } = components;
    Ok(RunningApp {
        grace_period: config.engine.shutdown_grace.0,
        address,
        first_api_key,
        roles,
        admin,
        live_config,
        stores,
        engine,
        engagement_queue,
        workflows,
        supervisor,
        tasks,
        recorder,
        monitoring,
        frontend,
    })
}

/// Validates the templates, workflows and alert targets, without opening the store or connecting to anything. [`start`]
/// accepts any configuration that passes. Returns the template and workflow warnings.
///
/// # Errors
/// Returns every problem, by configuration key.
pub fn check_config(config: &Config) -> Result<Vec<ConfigWarning>, ConfigErrors> {
    let catalog = load_templates(config)?;
    monitoring::build_alert_plan(config)?;
    Ok([template_warnings(config, &catalog), workflow_warnings(&load_workflows(config, false)?, &catalog)].concat())
}

/// Returns the configured class, provider and cap names, for use as metric labels.
fn label_names(config: &Config) -> LabelNames {
    LabelNames::new(config.classes.keys().map(String::as_str), config.provider_names())
        .with_caps(config.caps.keys().map(String::as_str))
}

/// Runs blocking work on a detached thread, so that an unresponsive disk blocks neither signal handling nor runtime
/// shutdown.
async fn run_detached<T: Send + 'static>(
    work: impl FnOnce() -> anyhow::Result<T> + Send + 'static,
) -> anyhow::Result<T> {
    let (sender, receiver) = oneshot::channel();
    let task = move || drop(sender.send(work()));
    std::thread::Builder::new().name("blocking".into()).spawn(task).context("failed to start a background thread")?;
    receiver.await.context("the background thread ended unexpectedly")?
}

fn server_limits(config: &Config) -> ServerLimits {
    let budget = SocketBudget::reserve(&config.http);
    ServerLimits {
        max_connections: budget.connections,
        spare_connections: budget.spare_connections,
        header_timeout: config.http.header_timeout.0,
        idle_timeout: config.http.idle_timeout.0,
        write_timeout: config.http.write_timeout.0,
        grace_period: config.engine.shutdown_grace.0,
        ..ServerLimits::default()
    }
}

impl RunningApp {
    /// The address of the SMTP listener, if it is enabled.
    #[must_use]
    pub const fn smtp_address(&self) -> Option<SocketAddr> {
        self.frontend.smtp_address
    }

    /// Whether live email has a provider, which may be the outbox.
    #[must_use]
    pub fn can_send_email(&self) -> bool {
        !self.live_config.policy_manager.effective.borrow().lacks_provider(
            belfry_domain::ChannelKind::Email,
            "live",
            "",
        )
    }

    /// Returns how many operations the store has run, if it is in memory.
    #[must_use]
    pub fn store_operation_count(&self) -> Option<u64> {
        self.stores.operation_count()
    }

    /// Reloads classes, providers, routes, secrets, templates and workflows, all or nothing, and resets open circuits.
    /// Success and failure are both reported as telemetry events. If the future is dropped, nothing has changed.
    ///
    /// # Errors
    /// Fails if the new configuration is invalid or needs a restart; the old one stays in effect.
    pub async fn reload(
        &self,
        load_config: impl FnOnce() -> Result<Config, ConfigErrors> + Send + 'static,
    ) -> anyhow::Result<()> {
        self.live_config.reload(load_config).await
    }

    /// Reports that the server has started, and with which store and settings. `key_file` is where the first API key
    /// was written.
    pub fn report_started(&self, config_file: Option<&Path>, key_file: Option<&Path>) {
        let display_path = |path: &Path| path.display().to_string();
        let config = &self.live_config.current().config;
        let redis_config = &config.store.redis;
        let (store_kind, location, durability) = match config.store.kind {
            _ if self.stores.is_in_memory() => ("memory", String::new(), "none"),
            StoreKind::Sqlite => ("sqlite", display_path(&config.store.sqlite.path), "fsync"),
            StoreKind::Redis => ("redis", stores::redis_location(redis_config), redis_config.durability.as_str()),
        };
        self.recorder.record(&TelemetryEvent::Started(Box::new(StartupInfo {
            version: env!("CARGO_PKG_VERSION"),
            listen_address: self.address,
            store: store_kind,
            store_location: location,
            durability: durability.to_owned(),
            roles: self.roles.to_string(),
            config_path: config_file.map(display_path),
            providers: config.providers.keys().cloned().collect(),
            key_file: key_file.map(display_path),
        })));
        self.live_config.report_config_warnings();
    }

    /// Reports that shutdown was requested; [`Self::stop`] follows.
    pub fn report_shutdown_requested(&self, signal: &'static str) {
        self.recorder.record(&TelemetryEvent::ShutdownRequested { signal });
    }

    /// Shuts down gracefully: stops accepting requests and claiming, lets in-flight work finish within the grace
    /// period, aborts the rest, records all outcomes and closes the store.
    pub async fn stop(mut self) {
        let started_at = SystemClock.monotonic();
        self.recorder.record(&TelemetryEvent::Draining {
            in_flight_count: self.engine.in_flight(),
            grace_period: self.grace_period,
        });
        self.frontend.drain.begin();
        self.supervisor.stop();
        self.stores.leave_cluster(&self.admin.deps.node).await;
        let fetches =
            async { tokio::time::timeout(self.grace_period, self.workflows.fetches.drain_fetches()).await.ok() };
        tokio::join!(self.engine.drain(self.grace_period, SETTLE_GRACE), fetches, async {
            // The listener tasks end on their own, and their results carry no information.
            while self.frontend.listener_tasks.join_next().await.is_some() {}
        });
        // Wait for the event readers to acknowledge their batches; otherwise the broker redelivers those
        // events only after `ack_wait`.
        let workers = self.supervisor.wait_for_graceful_workers();
        tokio::time::timeout(SETTLE_GRACE, futures::future::join(workers, self.engagement_queue.drain())).await.ok();
        let aborted_count = self.engine.in_flight();
        self.tasks.shutdown().await;
        tokio::join!(
            self.admin.deregister(),
            self.admin.flush_all_outcomes(),
            self.monitoring.stop(),
            self.stores.flush_change_log()
        );
        self.stores.close().await;
        self.recorder.record(&TelemetryEvent::Stopped {
            duration: SystemClock.monotonic().saturating_sub(started_at),
            aborted_count,
        });
    }
}
