//! Builds the providers from the configuration.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use belfry_core::crypto::vault::Vault;
use belfry_core::observe::{ProviderEvent, TelemetryEvent, TelemetrySink};
use belfry_core::policy::{ConfiguredProvider, OUTBOX_PROVIDER, Policy};
use belfry_core::ports::StoreError;
use belfry_core::ports::clock::Clock;
use belfry_core::ports::installation::InstallationStore;
use belfry_core::ports::journal::SinkEventKind;
use belfry_core::ports::markers::Marker;
use belfry_core::ports::outbox::OutboxStore;
use belfry_core::ports::provider::Receipt;
use belfry_core::simulated_failures::FailureInjector;
use belfry_inbox::Inboxes;
use belfry_provider_kit::kind::{BuildContext, BuiltProvider, RetainedState};
use belfry_provider_kit::setting::ConfigError;
use belfry_providers::outbox::OutboxProvider;
use tokio::sync::mpsc;

use crate::config::{Config, ConfigErrors, ConfigProblem, Origin, ProviderConfig};

/// Builds the runtime [`Policy`], including its providers. Holds the provider state that must survive a reload.
pub struct ProviderFactory {
    outbox: Arc<OutboxProvider>,
    inboxes: Arc<Inboxes>,
    vault: Arc<Vault>,
    clock: Arc<dyn Clock>,
    retained_state: RetainedState,
    /// Whether the store is SQLite and has never had a real provider.
    is_trial: AtomicBool,
}

impl ProviderFactory {
    pub fn new(
        config: &Config,
        outbox_store: Arc<dyn OutboxStore>,
        inboxes: Arc<Inboxes>,
        vault: Arc<Vault>,
        clock: Arc<dyn Clock>,
        receipt_sender: mpsc::Sender<Receipt>,
    ) -> Self {
        let outbox = OutboxProvider::new(outbox_store, clock.clone(), receipt_sender, config.outbox.max_messages);
        Self {
            outbox,
            inboxes,
            vault,
            clock,
            retained_state: RetainedState::default(),
            is_trial: AtomicBool::new(true),
        }
    }

    pub(super) fn with_trial(self, is_trial: bool) -> Self {
        Self { is_trial: AtomicBool::new(is_trial), ..self }
    }

    /// Marks the store once it has a real provider, so that deleting the last one does not bring back the outbox.
    pub(super) async fn end_trial_if_needed(
        &self,
        config: &Config,
        installation: &dyn InstallationStore,
    ) -> Result<(), StoreError> {
        if self.is_trial.load(Ordering::Relaxed) && config.has_real_provider() {
            installation.set_marker(Marker::RealProvider, Some(String::new())).await?;
            self.is_trial.store(false, Ordering::Relaxed);
        }
        Ok(())
    }

    pub fn failure_switches(&self) -> Arc<FailureInjector> {
        self.outbox.failure_switches().clone()
    }

    pub(super) fn take_outbox_environments(&self) -> BTreeSet<String> {
        self.outbox.take_environments()
    }

    /// # Errors
    /// Returns the invalid provider settings, by configuration key.
    pub fn build_policy(&self, config: &Config, listen_address: SocketAddr) -> Result<Policy, ConfigErrors> {
        let parts = config.policy_parts();
        let mut providers = BTreeMap::new();
        let mut problems = Vec::new();
        for (name, provider_config) in &config.providers {
            if config.stored.held.providers.contains(name) {
                continue;
            }
            match self.build_provider(config, name, provider_config) {
                Ok(configured_provider) => {
                    providers.insert(name.clone(), configured_provider);
                }
                Err(error) => {
                    let key = format!("providers.{name}.{}", error.key);
                    let is_stored = config.origin(&format!("providers.{name}.kind")) == Origin::Stored;
                    problems.push(ConfigProblem {
                        origin: config.origin(&key),
                        key,
                        message: error.into_message(is_stored),
                        missing_key: None,
                    });
                }
            }
        }
        if !problems.is_empty() {
            return Err(ConfigErrors { problems });
        }
        let BuiltProvider { adapter, concurrency } = self.outbox_provider(config);
        providers.insert(OUTBOX_PROVIDER.to_owned(), ConfiguredProvider { adapter, concurrency, pace: None });
        let outboxes = config.providers.iter().filter(|(_, provider)| provider.is_outbox());
        let with_headers = config.providers.iter().filter(|(_, provider)| !provider.headers.is_empty());
        let is_trial = self.is_trial.load(Ordering::Relaxed) && !config.has_real_provider();
        Ok(Policy {
            classes: parts.classes,
            rules: parts.rules,
            caps: parts.caps,
            providers,
            email_headers: with_headers.map(|(name, provider)| (name.clone(), provider.headers.clone())).collect(),
            outbox_names: outboxes.map(|(name, _)| name.clone()).collect(),
            routes: parts.routes,
            route_rules: parts.route_rules,
            backups: config.backups(),
            environments: parts.environments,
            held: config.stored.held.clone(),
            links: config.link_policy(listen_address),
            login_code_rules: config.codes.rules(),
            inbox_origins: config.inbox_origins(),
            inbox_environments: config.inbox_environments(),
            outbox_beside_inbox: config.outbox.beside_inbox,
            requires_provider: !config.outbox.fallback.unwrap_or(is_trial),
            cors_origins: config.http.cors_origins.clone(),
            integrations: config.integrations.to_settings(),
            regions: config.region.clone(),
            sources: config.source_rules(),
            record_retention: parts.record_retention,
            senders: config.allowed_senders(),
            has_sinks: !config.sinks.is_empty(),
            reply_sinks: config.sinks_for(SinkEventKind::Reply),
        })
    }

    fn build_provider(
        &self,
        config: &Config,
        name: &str,
        provider_config: &ProviderConfig,
    ) -> Result<ConfiguredProvider, ConfigError> {
        // An invalid rate limit was already rejected when the configuration was loaded.
        let pace = provider_config.rate_limit.as_ref().and_then(|pace| pace.to_plan().ok());
        let context = BuildContext {
            clock: self.clock.clone(),
            retained_state: &self.retained_state,
            callback_url: config.callback_url(name),
            inboxes: Some(self.inboxes.clone()),
            vault: Some(self.vault.clone()),
            outbox: Some(self.outbox_provider(config)),
            brand_senders: config.brand_senders(),
            connection_sinks: config.sinks_for(SinkEventKind::Connection),
        };
        let BuiltProvider { adapter, concurrency } = provider_config.settings.build(&context)?;
        Ok(ConfiguredProvider { adapter, concurrency, pace })
    }

    fn outbox_provider(&self, config: &Config) -> BuiltProvider {
        BuiltProvider { adapter: self.outbox.clone(), concurrency: config.outbox.concurrency }
    }
}

/// Reports the expiry time of each provider's client certificate.
pub(super) fn report_certificates(policy: &Policy, telemetry: &dyn TelemetrySink) {
    for (name, provider) in &policy.providers {
        if let Some(expiry) = provider.adapter.certificate_expiry() {
            telemetry.record(&TelemetryEvent::Provider {
                provider: name.clone(),
                event: ProviderEvent::Certificate(expiry),
            });
        }
    }
}
