//! The configuration that a node runs with. A reload replaces the file's part of it, and the stored settings are polled.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use belfry_admin::Admin;
use belfry_admin::alerts::{AlertPlan, Alerts};
use belfry_admin::heartbeat::NodeWarning;
use belfry_admin::settings::{StoredEntry, StoredSettings};
use belfry_core::crypto::vault::Vault;
use belfry_core::network::{Network, Proxy};
use belfry_core::observe::{TelemetryEvent, TelemetrySink as _};
use belfry_core::policy::Policy;
use belfry_core::ports::StoreError;
use belfry_core::ports::clock::Clock;
use belfry_core::ports::due::Work;
use belfry_core::ports::installation::InstallationStore;
use belfry_core::worker::WorkerContext;
use belfry_domain::Pace;
use belfry_engine::Engine;
use belfry_service::render;
use belfry_telemetry::Recorder;
use belfry_templates::TemplateCatalog;
use belfry_workflows::definitions::{Definitions, WorkflowFolder};
use tokio::sync::{Mutex, watch};

use super::events::QueueSignals;
use super::file_limit::SocketBudget;
use super::policy::PolicyManager;
use super::providers::{ProviderFactory, report_certificates};
use super::templates::{load_templates, template_warnings};
use super::workflow_folder::{load_workflows, workflow_provider_warnings, workflow_warnings};
use super::{fingerprint, label_names, monitoring, run_detached};
use crate::config::{Config, ConfigErrors, ConfigProblem, ConfigWarning};

const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// The stored settings as a node has read them.
#[derive(Clone)]
pub(super) struct SettingsSnapshot {
    stamp: Vec<u8>,
    /// The error says why they cannot be read.
    pub settings: Result<StoredSettings, String>,
    /// Whether the store has lost these settings, so that they exist only in memory.
    is_lost: bool,
}

impl SettingsSnapshot {
    /// Fails only if the store is unavailable.
    pub async fn read(vault: &Vault) -> Result<Self, StoreError> {
        // Read first, so that a change in between is noticed at the next poll.
        let stamp = StoredSettings::version_stamp(vault).await?;
        match StoredSettings::load(vault).await {
            Err(error @ StoreError::Unavailable(_)) => Err(error),
            result => Ok(Self { stamp, settings: result.map_err(|error| error.to_string()), is_lost: false }),
        }
    }

    /// Keeps the `previous` settings if the store no longer has any. Deleting every entry leaves a document with a
    /// revision, so only a loss of data takes it away.
    fn or_previous(self, previous: &Self) -> Self {
        match (&self.settings, &previous.settings) {
            (Ok(stored), Ok(kept)) if !stored.exists() && kept.exists() => {
                Self { stamp: self.stamp, settings: Ok(kept.clone()), is_lost: true }
            }
            _ => self,
        }
    }

    /// Returns the settings that this node has kept after the store lost them.
    pub fn lost_settings(&self) -> Option<&StoredSettings> {
        self.settings.as_ref().ok().filter(|_| self.is_lost)
    }

    fn provider(&self, name: &str) -> Option<&StoredEntry> {
        self.settings.as_ref().ok()?.entries.get(&format!("providers.{name}"))
    }

    pub fn apply_to(&self, file_config: &Config, build_check: crate::config::stored::BuildCheck<'_>) -> Config {
        match &self.settings {
            Ok(settings) => file_config.with_stored(settings, build_check),
            Err(reason) => file_config.with_unreadable_settings(reason.clone()),
        }
    }
}

pub(super) struct LoadedConfig {
    /// The defaults, the file and the environment.
    pub file_config: Config,
    pub snapshot: SettingsSnapshot,
    /// With the stored settings.
    pub config: Config,
    pub alert_plan: Arc<AlertPlan>,
    /// Why the file's targets that use a stored provider are not in the plan.
    alert_problems: Vec<ConfigProblem>,
}

impl LoadedConfig {
    /// Runs off the async threads, because it parses every key and certificate.
    pub async fn build(
        file_config: Config,
        snapshot: SettingsSnapshot,
        factory: &Arc<ProviderFactory>,
        address: SocketAddr,
    ) -> anyhow::Result<(Self, Policy)> {
        let factory = factory.clone();
        let build = move || {
            let build_check = |config: &Config| {
                factory.build_policy(config, address)?;
                monitoring::check_stored_targets(config)
            };
            let config = snapshot.apply_to(&file_config, &build_check);
            let policy = factory.build_policy(&config, address)?;
            let (alert_plan, alert_problems) = monitoring::build_partial_alert_plan(&config);
            Ok((Self { file_config, snapshot, config, alert_plan: Arc::new(alert_plan), alert_problems }, policy))
        };
        tokio::task::spawn_blocking(build).await?
    }
}

/// The current configuration, and everything that a new one is handed to.
pub(super) struct LiveConfig {
    pub current: watch::Sender<Arc<LoadedConfig>>,
    /// Held while a configuration is built and applied, so that an older one never replaces a newer one.
    pub update_lock: Mutex<()>,
    pub address: SocketAddr,
    pub clock: Arc<dyn Clock>,
    pub vault: Arc<Vault>,
    pub installation: Arc<dyn InstallationStore>,
    pub provider_factory: Arc<ProviderFactory>,
    pub recorder: Arc<Recorder>,
    pub policy_manager: Arc<PolicyManager>,
    pub template_catalog: watch::Sender<Arc<TemplateCatalog>>,
    pub workflow_definitions: Arc<Definitions>,
    pub api_rate_limit: watch::Sender<Option<Pace>>,
    pub queue_signals: QueueSignals,
    pub alerts: Arc<Alerts>,
    /// The default of `settings.editable`.
    pub is_new_store: bool,
    /// What was found when the store was opened.
    pub store_warnings: Vec<ConfigWarning>,
    /// The environments for which this node has put a message in the outbox.
    pub outbox_environments: watch::Sender<BTreeSet<String>>,
    /// These two are set as they start.
    pub admin: OnceLock<Arc<Admin>>,
    pub engine: OnceLock<Engine>,
}

impl LiveConfig {
    pub fn current(&self) -> Arc<LoadedConfig> {
        self.current.borrow().clone()
    }

    /// See [`RunningApp::reload`](super::RunningApp::reload).
    pub async fn reload(
        &self,
        load_config: impl FnOnce() -> Result<Config, ConfigErrors> + Send + 'static,
    ) -> anyhow::Result<()> {
        let has_workflows_from_folder = !self.workflow_definitions.folder().is_empty();
        let load_future = run_detached(move || {
            let new_config = load_config()?;
            let catalog = load_templates(&new_config)?;
            let workflows = load_workflows(&new_config, has_workflows_from_folder)?;
            Ok((new_config, catalog, workflows))
        });
        let result = match load_future.await {
            Ok((new_config, catalog, workflows)) => self.apply_file(new_config, catalog, workflows).await,
            Err(error) => Err(error),
        };
        match &result {
            Ok(()) => self.recorder.record(&TelemetryEvent::Reloaded),
            Err(error) => self.recorder.record(&TelemetryEvent::ReloadRejected { problem: format!("{error:#}") }),
        }
        result
    }

    async fn apply_file(
        &self,
        file_config: Config,
        catalog: TemplateCatalog,
        folder: WorkflowFolder,
    ) -> anyhow::Result<()> {
        let _guard = self.update_lock.lock().await;
        let current = self.current();
        let restart_keys = current.file_config.keys_needing_restart(&file_config);
        anyhow::ensure!(restart_keys.is_empty(), "changing these keys requires a restart: {}", restart_keys.join(", "));
        let (loaded, policy) =
            LoadedConfig::build(file_config, current.snapshot.clone(), &self.provider_factory, self.address).await?;
        let (config, stored) = (&loaded.config, &loaded.config.stored);
        if let Some(key) = stored.problems.keys().find(|key| !current.config.stored.problems.contains_key(*key)) {
            anyhow::bail!("the stored {key} would be invalid: {}", stored.describe_problems(key).unwrap_or_default());
        }
        if !loaded.alert_problems.is_empty() {
            return Err(ConfigErrors { problems: loaded.alert_problems }.into());
        }
        self.provider_factory.end_trial_if_needed(config, self.installation.as_ref()).await?;
        render::store_current_templates(&catalog, self.installation.as_ref()).await?;
        self.announce(config, &catalog, &folder).await;
        self.template_catalog.send_replace(Arc::new(catalog));
        self.workflow_definitions.set_folder(folder);
        self.queue_signals.transports.send_replace(config.transports.clone());
        self.api_rate_limit.send_replace(config.api_rate_limit());
        // Any provider's credential files may have changed.
        self.activate(loaded, policy, |_| true);
        Ok(())
    }

    /// Applies the stored settings if they have changed.
    pub async fn refresh_settings(&self) -> Result<(), StoreError> {
        if StoredSettings::version_stamp(&self.vault).await? == self.current().snapshot.stamp {
            return Ok(());
        }
        let _guard = self.update_lock.lock().await;
        let current = self.current();
        let snapshot = SettingsSnapshot::read(&self.vault).await?.or_previous(&current.snapshot);
        if snapshot.stamp == current.snapshot.stamp {
            return Ok(());
        }
        let (loaded, policy) = match LoadedConfig::build(
            current.file_config.clone(),
            snapshot,
            &self.provider_factory,
            self.address,
        )
        .await
        {
            Ok(built) => built,
            // A file that a provider reads, such as its `ca_file`, has become invalid. The next poll tries again.
            Err(error) => return Err(StoreError::Unavailable(format!("cannot apply settings: {error:#}").into())),
        };
        self.provider_factory.end_trial_if_needed(&loaded.config, self.installation.as_ref()).await?;
        let snapshot = loaded.snapshot.clone();
        self.activate(loaded, policy, |provider| snapshot.provider(provider) != current.snapshot.provider(provider));
        self.recorder.record(&TelemetryEvent::Reloaded);
        // Announced afterwards, because the node that stored the change waits for this.
        let catalog = self.template_catalog.borrow().clone();
        self.announce(&self.current().config, &catalog, &self.workflow_definitions.folder()).await;
        Ok(())
    }

    /// While the store is unavailable or has lost them, the last settings stay in effect.
    pub async fn poll_settings(self: Arc<Self>, context: WorkerContext) {
        futures::join!(
            self.watch_warnings(&context),
            self.watch_settings(&context),
            self.watch_smtp_certificate(&context)
        );
    }

    async fn watch_warnings(&self, context: &WorkerContext) {
        let mut connection_warnings = self.connection_warnings();
        loop {
            context.sleep(POLL_INTERVAL).await;
            self.report_outbox_environments();
            let previous = std::mem::replace(&mut connection_warnings, self.connection_warnings());
            if previous != connection_warnings {
                let mut logged_warnings = self.node_warnings();
                logged_warnings.retain(|warning| previous.contains(warning) || !connection_warnings.contains(warning));
                self.report_warnings(&logged_warnings);
            }
        }
    }

    /// Returns the warnings about a failing proxy and an expiring SMTP certificate, which come and go without a reload.
    fn connection_warnings(&self) -> Vec<ConfigWarning> {
        let network = Network::installed();
        let proxy_problem = [&network.https_proxy, &network.http_proxy].into_iter().flatten().find_map(Proxy::problem);
        let proxy_warning = proxy_problem.map(|problem| ConfigWarning {
            key: "network.proxy".into(),
            message: format!("failed at its last use, so requests to providers wait: {problem}"),
            is_serious: true,
        });
        let certificate_warning = self.current().config.integrations.smtp.certificate_warning(self.clock.now());
        proxy_warning.into_iter().chain(certificate_warning).collect()
    }

    async fn watch_settings(&self, context: &WorkerContext) {
        let mut wake = context.wake_on(Work::Document(StoredSettings::key().key));
        loop {
            wake.sleep(POLL_INTERVAL).await;
            if let Err(error) = context.idle(self.refresh_settings()).await {
                self.recorder.record(&TelemetryEvent::StoreUnavailable { operation: "settings", error });
                wake.poll_again();
            }
        }
    }

    async fn announce(&self, config: &Config, catalog: &TemplateCatalog, folder: &WorkflowFolder) {
        if let Some(admin) = self.admin.get() {
            admin.announce_configuration(fingerprint(config, catalog, folder)).await;
        }
    }

    /// Closes the circuits of the providers for which `is_reconfigured` holds, and of those that were removed. The
    /// others keep theirs, because adding a backup does not repair the provider that is down.
    pub(super) fn activate(&self, loaded: LoadedConfig, policy: Policy, is_reconfigured: impl Fn(&str) -> bool) {
        let mut reset_providers = Vec::from_iter(self.policy_manager.effective.borrow().providers.keys().cloned());
        reset_providers.retain(|name| is_reconfigured(name) || !policy.providers.contains_key(name));
        self.recorder.set_label_names(label_names(&loaded.config));
        report_certificates(&policy, &*self.recorder);
        let have_caps_changed = self.policy_manager.effective.borrow().caps != policy.caps;
        self.policy_manager.set_configured(policy);
        // If the settings have become unreadable, the last known targets must still be told about that.
        if loaded.snapshot.settings.is_ok() || self.alerts.plan.borrow().targets.is_empty() {
            self.alerts.plan.send_replace(loaded.alert_plan.clone());
        }
        self.current.send_replace(Arc::new(loaded));
        if let Some(engine) = self.engine.get() {
            reset_providers.iter().for_each(|provider| engine.reset_circuits(provider));
            if have_caps_changed {
                engine.recheck_capped();
            }
        }
        self.report_config_warnings();
    }

    /// Logs every warning about the configuration, and shows them in the dashboard.
    pub fn report_config_warnings(&self) {
        self.report_warnings(&[]);
    }

    /// Reports the warnings that the latest messages in the outbox add.
    fn report_outbox_environments(&self) {
        let mut environments = self.provider_factory.take_outbox_environments();
        if environments.is_subset(&self.outbox_environments.borrow()) {
            return;
        }
        let logged_warnings = self.node_warnings();
        self.outbox_environments.send_modify(|known| known.append(&mut environments));
        self.report_warnings(&logged_warnings);
    }

    fn report_warnings(&self, logged_warnings: &[ConfigWarning]) {
        let mut node_warnings = Vec::new();
        for warning in self.node_warnings() {
            let is_logged = logged_warnings.contains(&warning);
            let ConfigWarning { key, message, is_serious } = warning;
            node_warnings.push(NodeWarning { text: format!("{key} {message}"), is_serious });
            if !is_logged {
                self.recorder.record(&TelemetryEvent::ConfigWarning { key, message });
            }
        }
        if let Some(admin) = self.admin.get() {
            admin.set_config_warnings(node_warnings);
        }
    }

    fn node_warnings(&self) -> Vec<ConfigWarning> {
        let catalog = Arc::clone(&self.template_catalog.borrow());
        let config = &self.current().config;
        let workflow_warnings = workflow_warnings(&self.workflow_definitions.folder(), &catalog);
        let warnings = [config.startup_warnings(), template_warnings(config, &catalog), workflow_warnings].concat();
        let file_limit_warning = SocketBudget::reserve(&config.http).warning(&config.http);
        let warnings = warnings.into_iter().chain(self.delivery_warnings()).chain(self.connection_warnings());
        warnings.chain(file_limit_warning).chain(self.store_warnings.clone()).collect()
    }

    /// Returns the warnings about messages and alerts that reach no provider, or would not after a restart.
    pub fn delivery_warnings(&self) -> Vec<ConfigWarning> {
        let current = self.current();
        let policy = Arc::clone(&self.policy_manager.effective.borrow());
        let environments = self.outbox_environments.borrow().clone();
        let mut warnings =
            Vec::from_iter(environments.iter().filter_map(|name| current.config.unknown_environment_warning(name)));
        warnings.extend(workflow_provider_warnings(&self.workflow_definitions.folder(), &policy));
        warnings.extend(current.alert_problems.iter().map(|problem| ConfigWarning {
            key: problem.key.clone(),
            message: format!("cannot be used, so the target gets no alerts: {}", problem.message),
            is_serious: true,
        }));
        warnings.extend(current.snapshot.is_lost.then(|| ConfigWarning {
            key: "settings".into(),
            message: "have vanished from the store, and this node keeps them only until it stops. Restore the store; see \
                      docs/settings.md"
                .into(),
            is_serious: true,
        }));
        warnings
    }
}
