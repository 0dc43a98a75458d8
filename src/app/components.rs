//! The shared components created at startup, and the services and workers built from them.

use std::sync::Arc;

use belfry_api::request::budget::BodyBudget;
use belfry_api::request::rate_limit::CurrentRateLimit;
use belfry_api::{ApiLimits, Deps, Drain};
use belfry_core::crypto::secret::Secret;
use belfry_core::crypto::vault::Vault;
use belfry_core::pause_cache::PauseCache;
use belfry_core::policy::PolicySource;
use belfry_core::ports::StoreError;
use belfry_core::ports::clock::Rng;
use belfry_core::ports::provider::Receipt;
use belfry_core::store_format::FormatGate;
use belfry_core::system::{SystemClock, SystemRng, SystemTasks};
use belfry_core::worker::Supervisor;
use belfry_domain::Pace;
use belfry_engine::{Engine, EngineRoles};
use belfry_inbox::Inboxes;
use belfry_service::accept::{Intake, IntakeDeps};
use belfry_service::broadcasts::row_service::RowService;
use belfry_service::broadcasts::{BroadcastService, fan_out};
use belfry_service::deliveries::DeliveryService;
use belfry_service::digests::{self, DigestService};
use belfry_service::pauses::PauseService;
use belfry_service::preferences::PreferenceService;
use belfry_service::receipts::opt_outs::OptOutService;
use belfry_service::receipts::{ReceiptService, mailbox_worker};
use belfry_service::recipients::RecipientService;
use belfry_service::schedules::{self, ScheduleService};
use belfry_service::suppressions::SuppressionService;
use belfry_service::webhook_endpoints::WebhookEndpointService;
use belfry_telemetry::Recorder;
use belfry_templates::TemplateCatalog;
use belfry_templates::stored::StoredTemplates;
use belfry_workflows::WorkflowService;
use belfry_workflows::definitions::Definitions;
use tokio::sync::{mpsc, watch};

use super::policy::PolicyManager;
use super::providers::ProviderFactory;
use super::render::Templates;
use super::{Role, Roles, Stores, keys};
use crate::config::Config;

/// The shared components created at startup, before the API is served.
pub(super) struct AppComponents {
    /// The name under which this node claims deliveries. It is regenerated at every start.
    pub(super) node_name: String,
    pub(super) roles: Roles,
    pub(super) clock: Arc<SystemClock>,
    pub(super) tasks: Arc<SystemTasks>,
    pub(super) supervisor: Supervisor,
    pub(super) recorder: Arc<Recorder>,
    pub(super) stores: Stores,
    pub(super) vault: Arc<Vault>,
    pub(super) inboxes: Arc<Inboxes>,
    pub(super) format: Arc<FormatGate>,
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

    pub(super) async fn build_api_deps(
        &self,
        config: &Config,
        provider_factory: &ProviderFactory,
        drain: &Drain,
    ) -> anyhow::Result<(Deps, Arc<WorkflowService>)> {
        let secret = self.stores.installation.get_or_init_secret(generate_secret()).await?;
        let policy = self.policy_manager.effective.subscribe();
        let policy: PolicySource = Arc::new(move || policy.borrow().clone());
        let [metrics_recorder, circuits_recorder, flows_recorder] = [(); 3].map(|()| self.recorder.clone());
        let (clock, telemetry) = (self.clock.clone(), self.recorder.clone());
        let suppression_service =
            SuppressionService::new(self.stores.suppressions.clone(), self.clock.clone(), &secret);
        let pause_service = PauseService::new(self.pauses.clone(), clock.clone(), telemetry.clone(), policy.clone());
        let current_policy = self.policy_manager.effective.subscribe();
        let intake = self.intake(&policy, &secret);

        let preferences = PreferenceService::new(intake.clone()).with_workflows(self.workflow_definitions.clone());
        let workflows = self.workflow_service(&intake, config);
        let deps = Deps {
            privacy: self.privacy_service(&intake, workflows.erasure.clone()),
            broadcasts: self.broadcast_service(intake.clone()),
            schedules: Arc::new(ScheduleService::new(self.stores.schedules.clone(), intake.clone(), clock, telemetry)),
            intake,
            inboxes: self.inboxes.clone(),
            workflow_definitions: self.workflow_definitions.clone(),
            workflows: workflows.clone(),
            deliveries: self.stores.deliveries.clone(),
            api_keys: self.stores.api_keys.clone(),
            reencryptor: Arc::new(self.stores.reencryptor(config).await?),
            restore_holds: Arc::new(self.stores.hold_service(self.clock.clone(), self.recorder.clone())),
            recipients: Arc::new(RecipientService::new(self.stores.recipients.clone(), self.clock.clone(), &secret)),
            suppressions: Arc::new(suppression_service),
            preferences: Arc::new(preferences),
            policy,
            pauses: Arc::new(pause_service),
            topics: self.stores.topics.clone(),
            templates: self.stored_templates.clone(),
            outbox: self.stores.outbox.clone(),
            simulated_failures: provider_factory.failure_switches(),
            simulated_failures_allowed: config.fault_injection_allowed(),
            clock: self.clock.clone(),
            rng: Arc::new(SystemRng),
            telemetry: self.recorder.clone(),
            render_metrics: Arc::new(move || metrics_recorder.render_metrics()),
            circuits: Arc::new(move || circuits_recorder.open_circuits()),
            flows: Arc::new(move || flows_recorder.flow_statuses()),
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

    fn intake(&self, policy: &PolicySource, secret: &[u8; 32]) -> Arc<Intake> {
        let intake = Intake::new(self.intake_deps(policy), secret)
            .with_stored_templates(self.stored_templates.clone())
            .with_inboxes(self.inboxes.clone())
            .with_format(self.format.clone());
        Arc::new(intake)
    }

    fn intake_deps(&self, policy: &PolicySource) -> IntakeDeps {
        IntakeDeps {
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
        intake: &Arc<Intake>,
    ) -> Result<Engine, StoreError> {
        self.register_sinks(config).await;
        self.start_inbox_workers(intake);
        let has_history = self.stores.history.is_some();
        self.supervisor.spawn("engagement", intake.clone(), move |intake, context| {
            intake.engagement_queue().clone().run(DeliveryService::new(&intake), has_history, context)
        });
        let engine = self.start_engine(config, receipt_receiver, intake).await?;
        if self.roles.has(Role::Worker) {
            intake.attach_worker(engine.local_worker());
            self.supervisor.spawn("recent renders", intake.clone(), belfry_service::accept::recent_renders::run_expiry);
        }
        self.start_history(config);
        self.supervisor.spawn("provider templates", intake.clone(), super::provider_templates::refresh);
        let policy_manager = self.policy_manager.clone();
        self.supervisor.spawn("provider overrides", engine.clone(), move |engine, context| {
            policy_manager.clone().poll_overrides(engine, context)
        });
        if self.roles.has(Role::Scheduler) {
            self.start_maintenance(config);
            self.supervisor.spawn("mailboxes", Arc::new(ReceiptService::new(intake)), mailbox_worker::run);
            let opt_outs = Arc::new(OptOutService::new(intake, self.stores.api_keys.clone()));
            self.supervisor.spawn("opt-outs", opt_outs, OptOutService::run);
        }
        if self.roles.has(Role::Worker) {
            let vault = self.vault.clone();
            let clock = self.clock.clone();
            self.supervisor.spawn("sender refusals", engine.clone(), move |engine, context| {
                super::sender_refusals::poll_sender_refusals(vault.clone(), engine, clock.clone(), context)
            });
            self.start_queue_workers(config, intake)?;
            self.start_digest_worker(intake);
            self.start_schedule_worker(intake.clone());
            self.start_fan_out(intake);
        }
        Ok(engine)
    }

    /// Starts the digest worker.
    fn start_digest_worker(&self, intake: &Arc<Intake>) {
        let worker = digests::worker::DigestWorker {
            service: DigestService::new(intake),
            digests: self.stores.digests.clone(),
            holds: self.stores.holds.clone(),
            clock: self.clock.clone(),
            rng: Arc::new(SystemRng),
            telemetry: self.recorder.clone(),
        };
        self.supervisor.spawn("digests", Arc::new(worker), digests::worker::run);
    }

    /// Starts the worker that sends scheduled notifications.
    fn start_schedule_worker(&self, intake: Arc<Intake>) {
        let deps = schedules::worker::SchedulerDeps {
            schedules: self.stores.schedules.clone(),
            holds: self.stores.holds.clone(),
            intake,
            clock: self.clock.clone(),
            telemetry: self.recorder.clone(),
        };
        self.supervisor.spawn("schedules", deps, schedules::worker::run);
    }

    fn broadcast_service(&self, intake: Arc<Intake>) -> Arc<BroadcastService> {
        let Stores { broadcasts, caps, .. } = &self.stores;
        Arc::new(BroadcastService::new(intake, broadcasts.clone(), caps.clone()))
    }

    /// Starts the broadcast fan-out worker.
    fn start_fan_out(&self, intake: &Arc<Intake>) {
        let policy = self.policy_manager.effective.subscribe();
        let deps = fan_out::FanOutDeps {
            broadcasts: self.stores.broadcasts.clone(),
            holds: self.stores.holds.clone(),
            deliveries: self.stores.deliveries.clone(),
            rows: RowService::new(intake),
            clock: self.clock.clone(),
            telemetry: self.recorder.clone(),
            policy: Arc::new(move || policy.borrow().clone()),
            node: self.node_name.clone(),
        };
        self.supervisor.spawn("walker", deps, fan_out::run);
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
        intake: &Arc<Intake>,
    ) -> Result<Engine, StoreError> {
        let secret = Secret::new(&self.stores.installation.get_or_init_secret(generate_secret()).await?);
        let deps = belfry_engine::EngineDeps {
            deliveries: self.stores.deliveries.clone(),
            wake_queue: intake.wake_queue().clone(),
            paces: self.stores.paces.clone(),
            caps: self.stores.caps.clone(),
            renderer: Arc::new(self.templates().with_secret(secret.clone()).for_sending(intake)),
            recipients: self.stores.recipients.clone(),
            suppressions: self.stores.suppressions.clone(),
            preferences: self.stores.preferences.clone(),
            defaults: Some(intake.defaults().clone()),
            digests: self.stores.digests.clone(),
            pauses: self.pauses.clone(),
            endpoints: Some(Arc::new(WebhookEndpointService::new(intake))),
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
        Ok(Engine::start_with_roles(engine_roles, deps, settings, receipt_receiver))
    }
}

pub(super) async fn open_vault(config: &Config, stores: &Stores) -> Result<Arc<Vault>, StoreError> {
    let installation_secret = stores.installation.get_or_init_secret(generate_secret()).await?;
    Ok(Vault::new(stores.documents.clone(), Arc::new(SystemClock), config.encryption.keys(), &installation_secret))
}

pub(super) fn generate_secret() -> [u8; 32] {
    let mut secret = [0; 32];
    for chunk in secret.chunks_exact_mut(8) {
        chunk.copy_from_slice(&SystemRng.next_u64().to_be_bytes());
    }
    secret
}

fn api_limits(config: &Config) -> ApiLimits {
    let max_streams = super::SocketBudget::reserve(&config.http).streams;
    let body_budget = BodyBudget::new(config.http.body_memory_mib as usize * 1024 * 1024);
    ApiLimits { body_deadline: config.http.body_timeout.0, body_budget, max_streams, ..ApiLimits::default() }
}
