//! Wires up the dashboard with this node's services.

use std::sync::Arc;

use async_trait::async_trait;
use belfry_admin::clients::TrustedProxies;
use belfry_admin::sso::{IdentityProvider, Sso};
use belfry_admin::sso_claims::ClaimRules;
use belfry_admin::{Admin, AdminDeps, NodeServices, StoreInfo};
use belfry_api::key_format::{LIVE_ENVIRONMENT, TEST_ENVIRONMENT};
use belfry_core::message::RenderedContent;
use belfry_core::observe::TelemetrySink as _;
use belfry_core::observe::circuits::OpenCircuit;
use belfry_core::observe::counters::Tally;
use belfry_core::observe::flows::FlowStatuses;
use belfry_core::observe::misses::Miss;
use belfry_core::observe::outcome_counter::OutcomeTally;
use belfry_core::policy::Policy;
use belfry_core::ports::StoreError;
use belfry_core::ports::renderer::{MessageRenderError, MessageRenderer};
use belfry_core::system::SystemRng;
use belfry_domain::ending::MissCause;
use belfry_domain::notification::NotificationRecord;
use belfry_domain::{Delivery, DeliveryId};
use belfry_service::Services;
use belfry_service::deliveries::DeliveryService;
use belfry_service::render::Templates;
use belfry_telemetry::Recorder;
use belfry_templates::TemplateCatalog;
use tokio::sync::watch;

use super::components::AppComponents;
use super::stores::{self, Stores};
use crate::config::{Config, OidcConfig, StoreKind};

struct AppNodeServices {
    recorder: Arc<Recorder>,
    stores: Stores,
    deliveries: DeliveryService,
    templates: Templates,
    policy: watch::Receiver<Arc<Policy>>,
}

#[async_trait]
impl NodeServices for AppNodeServices {
    fn take_tally(&self) -> Tally {
        self.recorder.take_tally()
    }

    fn take_outcomes(&self, max_unattributed: usize) -> OutcomeTally {
        self.recorder.outcome_counter().map(|counter| counter.take(max_unattributed)).unwrap_or_default()
    }

    fn open_circuits(&self) -> Vec<OpenCircuit> {
        self.recorder.open_circuits()
    }

    fn flow_statuses(&self) -> FlowStatuses {
        self.recorder.flow_statuses()
    }

    fn template_catalog(&self) -> Arc<TemplateCatalog> {
        self.templates.catalog()
    }

    fn environments(&self) -> Vec<String> {
        let mut environment_names = vec![LIVE_ENVIRONMENT.to_owned(), TEST_ENVIRONMENT.to_owned()];
        let is_custom = |name: &&String| ![LIVE_ENVIRONMENT, TEST_ENVIRONMENT].contains(&name.as_str());
        environment_names.extend(self.policy.borrow().environments.keys().filter(is_custom).cloned());
        environment_names
    }

    fn is_required_class(&self, class: &str) -> bool {
        self.policy.borrow().is_required(class)
    }

    async fn find_misses(&self, record: &NotificationRecord, failures: &[(DeliveryId, MissCause)]) -> Vec<Miss> {
        self.deliveries.find_misses(record, failures).await
    }

    async fn store_findings(&self) -> Result<Vec<String>, StoreError> {
        self.stores.findings().await
    }

    async fn render_message(&self, delivery: &Delivery, inputs: &str) -> Result<Option<RenderedContent>, StoreError> {
        match self.templates.render(delivery, inputs).await {
            Ok(rendered) => Ok(Some(rendered.message)),
            Err(MessageRenderError::Store(error)) => Err(error),
            Err(MessageRenderError::Busy { .. }) => Err(StoreError::Unavailable("the renderer is busy".into())),
            Err(MessageRenderError::Permanent(_)) => Ok(None),
        }
    }
}

impl AppComponents {
    #[cfg(feature = "oidc")]
    fn identity_provider(&self, config: &OidcConfig) -> Option<Box<dyn IdentityProvider>> {
        Some(Box::new(belfry_admin::oidc::OidcClient::new(config.registration(), self.clock.clone())))
    }

    /// Unreachable in practice: without the `oidc` feature, configuration validation rejects `[oidc]`.
    #[cfg(not(feature = "oidc"))]
    fn identity_provider(&self, _: &OidcConfig) -> Option<Box<dyn IdentityProvider>> {
        None
    }

    fn build_sso(&self, config: &OidcConfig) -> Option<Sso> {
        let OidcConfig { label, name_claim, role_claim, roles, trust_unverified_email, .. } = config.clone();
        let parse_role =
            |(role, claim_values): (String, _)| Some((serde_json::from_value(role.into()).ok()?, claim_values));
        let roles = roles.into_iter().filter_map(parse_role).collect();
        Some(Sso {
            identity_provider: self.identity_provider(config)?,
            button_label: label,
            dashboard_url: config.dashboard_origin(),
            claim_rules: ClaimRules { name_claim, role_claim, roles, trust_unverified_email },
            log_refusal: belfry_telemetry::log_sso_refusal,
        })
    }

    /// Builds the dashboard backend and starts its workers.
    pub(super) async fn start_admin(&self, config: &Config, services: &Services) -> Arc<Admin> {
        let (location, is_shared) = match config.store.kind {
            _ if self.stores.is_in_memory() => ("Memory".into(), false),
            StoreKind::Sqlite => (format!("SQLite at {}", config.store.sqlite.path.display()), false),
            StoreKind::Redis => (format!("Redis at {}", stores::redis_location(&config.store.redis)), true),
        };
        let node_services = Arc::new(AppNodeServices {
            recorder: self.recorder.clone(),
            stores: self.stores.clone(),
            deliveries: services.deliveries(),
            templates: self.templates(),
            policy: self.policy_manager.effective.subscribe(),
        });
        let admin = Admin::new(AdminDeps {
            node: self.node_name.clone(),
            roles: self.roles.to_string(),
            store: StoreInfo { location, is_shared, durability: self.stores.durability.clone() },
            node_services,
            deliveries: self.stores.deliveries.clone(),
            support: self.stores.support.clone(),
            digests: self.stores.digests.clone(),
            recipients: self.stores.recipients.clone(),
            vault: self.vault.clone(),
            secret: services.platform.secret.clone(),
            clock: self.clock.clone(),
            rng: Arc::new(SystemRng),
            telemetry: self.recorder.clone(),
            due_index: self.stores.due_index.clone(),
            sso: config.oidc.as_ref().and_then(|oidc| self.build_sso(oidc)),
            trusted_proxies: TrustedProxies::parse(&config.http.trusted_proxies).unwrap_or_default(),
        });
        let catalog = self.template_catalog.borrow().clone();
        admin.announce_configuration(super::fingerprint(config, &catalog, &self.workflow_definitions.folder())).await;
        services.platform.rollout.attach(Arc::<Admin>::downgrade(&admin));
        self.supervisor.spawn("heartbeat", admin.clone(), Admin::run_heartbeats);
        self.supervisor.spawn("counters", admin.clone(), Admin::run_outcome_writer);
        admin
    }
}
