//! The accept path. A request is first prepared (parsed, validated and planned, without I/O) and then accepted. It is
//! durable before the response is sent, and duplicates are recognized from the stored record itself.

pub mod address_slot;
pub mod admission;
pub mod batch;
pub mod brands;
mod candidate;
pub mod canonical;
pub mod categories;
pub mod channels;
pub mod content_check;
mod destinations;
pub mod digest_items;
mod duplicates;
pub(crate) mod endpoint_binding;
pub mod inline;
pub mod links;
pub mod plan;
mod prepare;
mod provider_limits;
pub mod push_schema;
pub mod recent_renders;
pub mod references;
pub mod regions;
mod render_cache;
pub mod replacement;
pub mod request;
pub mod response;
pub(crate) mod rollout;
pub mod send_window;
mod slack;
mod store;
pub mod stored_recipients;
pub mod submission;
pub mod templates;
mod tracking;
pub mod unreadable;
pub mod urgent_traffic;

use std::sync::{Arc, OnceLock, Weak};

use belfry_core::brand::store::BrandStore;
use belfry_core::category::CategoryStore;
use belfry_core::crypto::secret::Secret;
use belfry_core::crypto::vault::Vault;
use belfry_core::observe::TelemetrySink;
use belfry_core::policy::PolicySource;
use belfry_core::policy::defaults::DefaultsSource;
use belfry_core::ports::StoreError;
use belfry_core::ports::claim_at_accept::LocalWorker;
use belfry_core::ports::clock::{Clock, Rng};
use belfry_core::ports::deliveries::DeliveryStore;
use belfry_core::ports::digests::DigestStore;
use belfry_core::ports::preferences::PreferenceStore;
use belfry_core::ports::recipients::RecipientStore;
use belfry_core::ports::suppressions::SuppressionStore;
use belfry_core::store_format::FormatGate;
use belfry_core::wake_queue::WakeQueue;
use belfry_inbox::Inboxes;
use belfry_templates::stored::StoredTemplates;
pub use candidate::Candidate;
use content_check::ContentCheck;
use links::LinkSealer;
pub use prepare::StepIntent;
use recent_renders::RecentRenders;
use urgent_traffic::UrgentTraffic;

use crate::deliveries::engagement_queue::EngagementQueue;
use crate::webhook_endpoints::cache::ReadCache;
use crate::workflows::Workflows;

/// The dependencies of the accept path.
#[derive(Clone)]
pub struct IntakeDeps {
    pub deliveries: Arc<dyn DeliveryStore>,
    pub content_check: Arc<dyn ContentCheck>,
    pub recipients: Arc<dyn RecipientStore>,
    pub suppressions: Arc<dyn SuppressionStore>,
    pub preferences: Arc<dyn PreferenceStore>,
    pub digests: Arc<dyn DigestStore>,
    pub vault: Arc<Vault>,
    pub clock: Arc<dyn Clock>,
    pub rng: Arc<dyn Rng>,
    pub telemetry: Arc<dyn TelemetrySink>,
    pub policy: PolicySource,
}

/// The entry point for new notifications: prepares requests, detects duplicates and stores the rest.
pub struct Intake {
    pub(super) deps: IntakeDeps,
    secret: Secret,
    link_sealer: Arc<LinkSealer>,
    engagement_queue: Arc<EngagementQueue>,
    defaults: DefaultsSource,
    format: Arc<FormatGate>,
    stored_templates: Option<Arc<StoredTemplates>>,
    inboxes: Option<Arc<Inboxes>>,
    /// Weak, because the workflow service holds this intake.
    pub(crate) workflows: Arc<OnceLock<Weak<dyn Workflows>>>,
    wake_queue: Arc<WakeQueue>,
    /// Weak, because the worker's dependencies hold this intake.
    worker: OnceLock<Weak<dyn LocalWorker>>,

    urgent_traffic: UrgentTraffic,
    pub(crate) endpoint_cache: ReadCache<Arc<belfry_domain::endpoint::Endpoint>>,
    recent_renders: Arc<RecentRenders>,
}

impl Intake {
    #[must_use]
    pub fn new(deps: IntakeDeps, secret: &[u8; 32]) -> Self {
        let link_sealer = Arc::new(LinkSealer::new(deps.policy.clone(), secret, deps.telemetry.clone()));
        let engagement_queue = Arc::new(EngagementQueue::new(deps.telemetry.clone()));
        let brands = Arc::new(BrandStore::new(deps.vault.clone(), deps.clock.clone()));
        let categories = Arc::new(CategoryStore::new(deps.vault.clone(), deps.clock.clone()));
        Self {
            deps,
            secret: Secret::new(secret),
            link_sealer,
            engagement_queue,
            defaults: DefaultsSource { brands, categories },
            format: FormatGate::current(),
            stored_templates: None,
            inboxes: None,
            workflows: Arc::default(),
            wake_queue: Arc::default(),
            worker: OnceLock::new(),

            urgent_traffic: UrgentTraffic::default(),
            endpoint_cache: ReadCache::new(),
            recent_renders: Arc::default(),
        }
    }

    #[must_use]
    pub fn with_inboxes(self, inboxes: Arc<Inboxes>) -> Self {
        Self { inboxes: Some(inboxes), ..self }
    }

    #[must_use]
    pub fn with_format(self, format: Arc<FormatGate>) -> Self {
        Self { format, ..self }
    }

    /// Returns the switch that must be on before names, categories or workspaces are stored.
    #[must_use]
    pub const fn format(&self) -> &Arc<FormatGate> {
        &self.format
    }

    #[must_use]
    pub const fn categories(&self) -> &Arc<CategoryStore> {
        &self.defaults.categories
    }

    #[must_use]
    pub const fn defaults(&self) -> &DefaultsSource {
        &self.defaults
    }

    /// Returns `None` in an application without inboxes.
    #[must_use]
    pub fn inboxes(&self) -> Option<&Inboxes> {
        self.inboxes.as_deref()
    }

    /// Lets event routes and schedules trigger workflows. Only the first call has an effect.
    pub fn attach_workflows(&self, workflows: Weak<dyn Workflows>) {
        self.workflows.get_or_init(|| workflows);
    }

    /// Lets this node's worker claim deliveries as they are accepted. Only the first call has an effect.
    pub fn attach_worker(&self, worker: Weak<dyn LocalWorker>) {
        self.worker.get_or_init(|| worker);
    }

    /// # Errors
    /// [`StoreError::Unavailable`] if no workflow service is attached, or if it has shut down.
    pub fn workflows(&self) -> Result<Arc<dyn Workflows>, StoreError> {
        let workflows = self.workflows.get().and_then(Weak::upgrade);
        workflows.ok_or_else(|| StoreError::Unavailable("the workflow service is not running".into()))
    }

    #[must_use]
    pub const fn deps(&self) -> &IntakeDeps {
        &self.deps
    }

    #[must_use]
    pub const fn wake_queue(&self) -> &Arc<WakeQueue> {
        &self.wake_queue
    }

    #[must_use]
    pub const fn recent_renders(&self) -> &Arc<RecentRenders> {
        &self.recent_renders
    }

    #[must_use]
    pub const fn urgent_traffic(&self) -> &UrgentTraffic {
        &self.urgent_traffic
    }

    #[must_use]
    pub const fn engagement_queue(&self) -> &Arc<EngagementQueue> {
        &self.engagement_queue
    }

    /// Returns the component that creates and verifies links.
    #[must_use]
    pub fn link_sealer(&self) -> &Arc<LinkSealer> {
        &self.link_sealer
    }

    #[must_use]
    pub fn secret(&self) -> &Secret {
        &self.secret
    }
}
