//! The shared components created at startup, and the services and workers built from them.

use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};

use belfry_accept::recent_renders;
use belfry_api::state::body_budget::BodyBudget;
use belfry_api::state::rate_limit::CurrentRateLimit;
use belfry_api::{ApiLimits, Deps, Drain};
use belfry_core::crypto::secret::Secret;
use belfry_core::crypto::vault::Vault;
use belfry_core::migrations::Migrations;
use belfry_core::pause_cache::PauseCache;
use belfry_core::policy::PolicySource;
use belfry_core::ports::StoreError;
use belfry_core::ports::clock::{Clock, Rng};
use belfry_core::ports::provider::Receipt;
use belfry_core::system::{SystemRng, SystemTasks};
use belfry_core::worker::Supervisor;
use belfry_domain::Pace;
use belfry_engine::{Engine, EngineRoles};
use belfry_inbox::Inboxes;
use belfry_service::broadcasts::{BroadcastService, fan_out};
use belfry_service::digests::{self};
use belfry_service::ended_work::EndedWork;
use belfry_service::events::publisher::EventQueues;
use belfry_service::pauses::PauseService;
use belfry_service::receipts::mailbox_worker;
use belfry_service::receipts::opt_outs::OptOutService;
use belfry_service::render::Templates;
use belfry_service::schedules::{self};
use belfry_service::{ServiceDeps, ServiceOptions, Services};
use belfry_telemetry::Recorder;
use belfry_templates::TemplateCatalog;
use belfry_templates::stored::StoredTemplates;
use belfry_workflows::WorkflowService;
use belfry_workflows::definitions::Definitions;
use tokio::sync::{mpsc, watch};

use super::monitoring::Monitoring;
use super::policy::PolicyManager;
use super::providers::ProviderFactory;
use super::reload::{LiveConfig, LoadedConfig};
use super::{Role, Roles, Stores, keys};
use crate::config::{Config, ConfigWarning};

/// The shared components created at startup, before the API is served.
pub(super) struct AppComponents {
    /// The name under which this node claims deliveries. It is regenerated at every start.
    pub(super) node_name: String,
    pub(super) roles: Roles,
    pub(super) clock: Arc<dyn Clock>,
    pub(super) tasks: Arc<SystemTasks>,
    pub(super) supervisor: Supervisor,
    pub(super) recorder: Arc<Recorder>,
    pub(super) stores: Stores,
    pub(super) vault: Arc<Vault>,
    pub(super) inboxes: Arc<Inboxes>,
    /// Whether a release before 0.4 may have written to the store.
    pub(super) may_predate_0_4: bool,
    /// The cache of active pauses, shared by all modules.
    pub(super) pauses: Arc<PauseCache>,
    pub(super) policy_manager: Arc<PolicyManager>,
    pub(super) template_catalog: watch::Sender<Arc<TemplateCatalog>>,
    pub(super) workflow_definitions: Arc<Definitions>,
    pub(super) stored_templates: Arc<StoredTemplates>,
    pub(super) queue_signals: super::events::QueueSignals,
    /// The request rate limit per API key.
    pub(super) api_rate_limit: watch::Sender<Option<Pace>>,
}

impl AppComponents {
    /// Creates the first API key if needed, and returns it. Only nodes with the `api` role do so: the key is shown only
    /// once, and nobody would see it on a node without that role.
    pub(super) async fn ensure_first_key(&self, config: &Config) -> anyhow::Result<Option<String>> {
        if !self.roles.has(Role::Api) {
            return Ok(None);
        }
        keys::create_first_key(config, &self.stores, self.clock.as_ref()).await
    }

    /// Registers this node in the cluster. Only worker nodes are assigned preferred shards to claim from.
    pub(super) async fn join_cluster(&self) {
        self.stores.join_cluster(&self.node_name, self.roles.has(Role::Worker)).await;
    }

    pub(super) fn live_config(
        &self,
        loaded: LoadedConfig,
        provider_factory: Arc<ProviderFactory>,
        address: SocketAddr,
        monitoring: &Monitoring,
        store_warnings: Vec<ConfigWarning>,
    ) -> Arc<LiveConfig> {
        monitoring.alerts.plan.send_replace(loaded.alert_plan.clone());
        Arc::new(LiveConfig {
            current: watch::Sender::new(Arc::new(loaded)),
            update_lock: Default::default(),
            address,
            clock: self.clock.clone(),
            vault: self.vault.clone(),
            installation: self.stores.installation.clone(),
            provider_factory,
            recorder: self.recorder.clone(),
            policy_manager: self.policy_manager.clone(),
            template_catalog: self.template_catalog.clone(),
            workflow_definitions: self.workflow_definitions.clone(),
            api_rate_limit: self.api_rate_limit.clone(),
            queue_signals: self.queue_signals.clone(),
            alerts: monitoring.alerts.clone(),
            is_new_store: !self.may_predate_0_4,
            store_warnings,
            outbox_environments: Default::default(),
            admin: OnceLock::new(),
            engine: OnceLock::new(),
        })
    }

    pub(super) async fn build_api_deps(
        &self,
        config: &Config,
        live_config: &Arc<LiveConfig>,
        drain: &Drain,
    ) -> anyhow::Result<(Deps, Arc<WorkflowService>)> {
        let secret = self.stores.installation.get_or_init_secret(generate_secret()).await?;
        let policy = self.policy_manager.effective.subscribe();
        let policy: PolicySource = Arc::new(move || policy.borrow().clone());
        let [metrics_recorder, circuits_recorder, flows_recorder] = [(); 3].map(|()| self.recorder.clone());

        let pause_service =
            PauseService::new(self.pauses.clone(), self.clock.clone(), self.recorder.clone(), policy.clone());
        let current_policy = self.policy_manager.effective.subscribe();
        let services = self.services(&policy, &secret);

        let preferences = services.directory.preferences.clone().with_workflows(self.workflow_definitions.clone());
        let workflows = self.workflow_service(&services, config);
        let deps = Deps {
            privacy: self.privacy_service(&services, workflows.erasure.clone()),
            broadcasts: self.broadcast_service(services.clone()),
            schedules: Arc::new(services.schedules(self.stores.schedules.clone())),
            services,
            inboxes: self.inboxes.clone(),
            workflow_definitions: self.workflow_definitions.clone(),
            workflows: workflows.clone(),
            deliveries: self.stores.deliveries.clone(),
            api_keys: self.stores.api_keys.clone(),
            reencryptor: Arc::new(self.stores.reencryptor(config).await?),
            restore_holds: Arc::new(self.stores.hold_service(self.clock.clone(), self.recorder.clone())),

            preferences: Arc::new(preferences),
            policy,
            pauses: Arc::new(pause_service),
            settings: live_config.clone(),
            topics: self.stores.topics.clone(),
            templates: self.stored_templates.clone(),
            outbox: self.stores.outbox.clone(),
            simulated_failures: live_config.provider_factory.failure_switches(),
            simulated_failures_allowed: config.fault_injection_allowed(),
            clock: self.clock.clone(),
            rng: Arc::new(SystemRng),
            telemetry: self.recorder.clone(),
            render_metrics: Arc::new(move || metrics_recorder.render_metrics()),
            circuits: Arc::new(move || circuits_recorder.open_circuits()),
            flows: Arc::new(move || flows_recorder.flow_statuses()),
            simulate_receive: super::events::receive_simulator(config),
            bootstrap_key: keys::bootstrap_key(config),
            environments: Arc::new(move || current_policy.borrow().environments.keys().cloned().collect()),
            durability: self.stores.durability.clone(),
            roles: self.roles.names(),
            count_workers: self.stores.worker_counter(),
            drain: drain.clone(),
            rate_limit: self.rate_limit_getter(),
            limits: api_limits(config),
        };
        Ok((deps, workflows))
    }

    fn services(&self, policy: &PolicySource, secret: &[u8; 32]) -> Arc<Services> {
        let options = ServiceOptions {
            migrations: Migrations(Some(self.stores.installation.clone())),
            loss_gate: self.stores.loss_gate.clone(),
            stored_templates: Some(self.stored_templates.clone()),
            inboxes: Some(self.inboxes.clone()),
        };
        Arc::new(Services::with_options(self.service_deps(policy), secret, options))
    }

    fn service_deps(&self, policy: &PolicySource) -> ServiceDeps {
        ServiceDeps {
            vault: self.vault.clone(),
            deliveries: self.stores.deliveries.clone(),
            content_check: Arc::new(self.templates()),
            recipients: self.stores.recipients.clone(),
            suppressions: self.stores.suppressions.clone(),
            preferences: self.stores.preferences.clone(),
            digests: self.stores.digests.clone(),
            clock: self.clock.clone(),
            rng: Arc::new(SystemRng),
            telemetry: self.recorder.clone(),
            policy: policy.clone(),
        }
    }

    /// Starts the engine and the background workers that this node's roles call for.
    pub(super) async fn start_workers(
        &self,
        config: &Config,
        receipt_receiver: mpsc::Receiver<Receipt>,
        services: &Arc<Services>,
    ) -> Result<Engine, StoreError> {
        self.register_sinks(config).await;
        self.start_inbox_workers(services);
        let has_history = self.stores.history.is_some();
        self.supervisor.spawn("engagement", services.clone(), move |services, context| {
            services.engagement_queue.clone().run(services.deliveries(), has_history, context)
        });
        let engine = self.start_engine(config, receipt_receiver, services).await?;
        let publishers = if self.roles.has(Role::Worker) { self.publishers(config, services)? } else { Vec::new() };
        self.start_probes(config, &engine, EventQueues::of(&publishers));
        if self.roles.has(Role::Worker) {
            services.intake.attach_worker(engine.local_worker());
            self.supervisor.spawn("recent renders", services.clone(), |services, context| {
                recent_renders::run_expiry(services.recent_renders.clone(), services.platform.clock.clone(), context)
            });
        }
        self.start_history(config);
        self.start_old_store_expiry();
        self.supervisor.spawn("provider templates", services.platform.clone(), super::provider_templates::refresh);
        let policy_manager = self.policy_manager.clone();
        self.supervisor.spawn("provider overrides", engine.clone(), move |engine, context| {
            policy_manager.clone().poll_overrides(engine, context)
        });
        if self.roles.has(Role::Scheduler) {
            self.start_maintenance(config);
            self.supervisor.spawn("mailboxes", Arc::new(services.receipts()), mailbox_worker::run);
            let opt_outs = Arc::new(OptOutService::new(services.receipts(), self.stores.api_keys.clone()));
            self.supervisor.spawn("opt-outs", opt_outs, OptOutService::run);
            let ended_work = EndedWork {
                broadcasts: self.broadcast_service(services.clone()),
                schedules: self.stores.schedules.clone(),
                api_keys: self.stores.api_keys.clone(),
            };
            self.supervisor.spawn("ended work", Arc::new(ended_work), EndedWork::run);
        }
        if self.roles.has(Role::Worker) {
            let vault = self.vault.clone();
            let clock = self.clock.clone();
            self.supervisor.spawn("sender refusals", engine.clone(), move |engine, context| {
                super::sender_refusals::poll_sender_refusals(vault.clone(), engine, clock.clone(), context)
            });
            self.start_queue_workers(config, services, publishers);
            self.start_digest_worker(services);
            self.start_schedule_worker(services.clone());
            self.start_fan_out(services);
        }
        Ok(engine)
    }

    /// Starts the digest worker.
    fn start_digest_worker(&self, services: &Arc<Services>) {
        let worker = digests::worker::DigestWorker {
            service: services.digests(),
            digests: self.stores.digests.clone(),
            holds: self.stores.holds.clone(),
            clock: self.clock.clone(),
            rng: Arc::new(SystemRng),
            telemetry: self.recorder.clone(),
        };
        self.supervisor.spawn("digests", Arc::new(worker), digests::worker::run);
    }

    /// Starts the worker that sends scheduled notifications.
    fn start_schedule_worker(&self, services: Arc<Services>) {
        let deps = services.scheduler(self.stores.schedules.clone(), self.stores.holds.clone());
        self.supervisor.spawn("schedules", deps, schedules::worker::run);
    }

    fn broadcast_service(&self, services: Arc<Services>) -> Arc<BroadcastService> {
        let Stores { broadcasts, caps, .. } = &self.stores;
        Arc::new(services.broadcasts(broadcasts.clone(), caps.clone()))
    }

    /// Starts the broadcast fan-out worker.
    fn start_fan_out(&self, services: &Arc<Services>) {
        let policy = self.policy_manager.effective.subscribe();
        let deps = fan_out::FanOutDeps {
            broadcasts: self.stores.broadcasts.clone(),
            holds: self.stores.holds.clone(),
            deliveries: self.stores.deliveries.clone(),
            rows: services.broadcast_rows(),
            clock: self.clock.clone(),
            telemetry: self.recorder.clone(),
            policy: Arc::new(move || policy.borrow().clone()),
            node: self.node_name.clone(),
        };
        self.supervisor.spawn("broadcasts", deps, fan_out::run);
    }

    fn rate_limit_getter(&self) -> CurrentRateLimit {
        let rate_limit_receiver = self.api_rate_limit.subscribe();
        Arc::new(move || *rate_limit_receiver.borrow())
    }

    pub(super) fn templates(&self) -> Templates {
        let Stores { installation, deliveries, .. } = &self.stores;
        Templates::new(self.template_catalog.subscribe(), installation.clone(), deliveries.clone())
            .with_vault(self.vault.clone())
            .with_stored(self.stored_templates.clone())
    }

    async fn start_engine(
        &self,
        config: &Config,
        receipt_receiver: mpsc::Receiver<Receipt>,
        services: &Arc<Services>,
    ) -> Result<Engine, StoreError> {
        let secret = Secret::new(&self.stores.installation.get_or_init_secret(generate_secret()).await?);
        let deps = belfry_engine::EngineDeps {
            deliveries: self.stores.deliveries.clone(),
            vault: Some(self.vault.clone()),
            loss_gate: self.stores.loss_gate.clone(),
            wake_queue: services.wake_queue.clone(),
            paces: self.stores.paces.clone(),
            caps: self.stores.caps.clone(),
            renderer: Arc::new(self.templates().with_secret(secret.clone()).for_sending(services)),
            recipients: self.stores.recipients.clone(),
            suppressions: self.stores.suppressions.clone(),
            preferences: self.stores.preferences.clone(),
            defaults: Some(services.directory.defaults.clone()),
            holders: Some(services.directory.recipients.clone()),
            digests: self.stores.digests.clone(),
            pauses: self.pauses.clone(),
            endpoints: Some(Arc::new(services.webhook_endpoints())),
            secret: secret.clone(),
            create_seen_token: Arc::new(move |id| belfry_service::deliveries::seen::derive_seen_token(&secret, id)),
            clock: self.clock.clone(),
            rng: Arc::new(SystemRng),
            tasks: self.tasks.clone(),
            telemetry: self.recorder.clone(),
            policy: self.policy_manager.effective.subscribe(),
        };
        let settings = belfry_engine::EngineSettings {
            worker_name: self.node_name.clone(),
            poll_interval: config.engine.poll_interval.0,
            purge_interval: config.engine.purge_interval.0,
        };
        let engine_roles = EngineRoles {
            work: self.roles.has(Role::Worker),
            sweep: self.roles.has(Role::Scheduler),
            purge: !config.archive.is_enabled(),
        };
        Ok(Engine::start_with_roles(engine_roles, deps, settings, receipt_receiver, self.supervisor.findings()))
    }
}

pub async fn open_vault(config: &Config, stores: &Stores) -> Result<Arc<Vault>, StoreError> {
    let installation_secret = stores.installation.get_or_init_secret(generate_secret()).await?;
    Ok(Vault::new(stores.documents.clone(), stores.clock.clone(), config.encryption.keys(), &installation_secret))
}

pub(super) fn generate_secret() -> [u8; 32] {
    let mut secret = [0; 32];
    for chunk in secret.as_chunks_mut().0 {
        *chunk = SystemRng.next_u64().to_be_bytes();
    }
    secret
}

fn api_limits(config: &Config) -> ApiLimits {
    let max_streams = super::SocketBudget::reserve(&config.http).streams;
    let body_budget = BodyBudget::new(config.http.body_memory_mib as usize * 1024 * 1024);
    ApiLimits { body_deadline: config.http.body_timeout.0, body_budget, max_streams, ..ApiLimits::default() }
}
