//! What the dashboard needs beyond the API: its users, their audit log, and the state of the whole installation. Every
//! fallible operation returns a [`StoreError`].

pub mod alerts;
pub mod audited_recipients;
pub mod backlog;
pub mod clients;
pub mod content;
pub mod heartbeat;
pub mod history;
pub mod invitations;
pub mod key_expiry;
pub mod key_use;
mod latest_calls;
pub mod login;
pub mod logs;
#[cfg(feature = "oidc")]
pub mod oidc;
#[cfg(feature = "oidc")]
mod oidc_discovery;
pub mod outcomes;
pub mod overview;
pub mod recipients;
pub mod reencryption;
pub mod rejections;
pub mod rollout;
pub mod same_content;
pub mod settings;
pub mod sso;
pub mod sso_claims;
pub mod sso_text;
pub mod step_messages;
pub mod support_access;
pub mod users;

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use belfry_core::crypto::secret::Secret;
use belfry_core::crypto::vault::Vault;
use belfry_core::message::RenderedContent;
use belfry_core::observe::TelemetrySink;
use belfry_core::observe::circuits::OpenCircuit;
use belfry_core::observe::counters::Tally;
use belfry_core::observe::flows::FlowStatuses;
use belfry_core::observe::misses::Miss;
use belfry_core::observe::outcome_counter::OutcomeTally;
use belfry_core::ports::StoreError;
use belfry_core::ports::clock::{Clock, Rng};
use belfry_core::ports::deliveries::DeliveryStore;
use belfry_core::ports::digests::DigestStore;
use belfry_core::ports::due::DueIndex;
use belfry_core::ports::recipients::RecipientStore;
use belfry_core::ports::support::SupportStore;
use belfry_domain::ending::MissCause;
use belfry_domain::key::{KeyKind, derive_key};
use belfry_domain::notification::NotificationRecord;
use belfry_domain::{Delivery, DeliveryId, Key};
use belfry_templates::TemplateCatalog;
use parking_lot::{Mutex, MutexGuard};
use serde::Serialize;
use tokio::sync::{Notify, Semaphore};

type Result<T> = std::result::Result<T, StoreError>;

/// Node-level information and actions that only the application wiring can provide.
#[async_trait]
pub trait NodeServices: Send + Sync + 'static {
    /// Returns the statistics that this node has collected since the previous call.
    fn take_tally(&self) -> Tally;
    /// See [`OutcomeCounter::take`](belfry_core::observe::outcome_counter::OutcomeCounter::take).
    fn take_outcomes(&self, max_unattributed: usize) -> OutcomeTally;
    fn open_circuits(&self) -> Vec<OpenCircuit>;
    /// Returns the status of each event source and sink.
    fn flow_statuses(&self) -> FlowStatuses;
    fn template_catalog(&self) -> Arc<TemplateCatalog>;
    /// Returns the names of all environments, `live` first.
    fn environments(&self) -> Vec<String>;
    fn is_required_class(&self, class: &str) -> bool;
    /// Returns the misses that these failures of a notification's deliveries amount to.
    async fn find_misses(&self, record: &NotificationRecord, failures: &[(DeliveryId, MissCause)]) -> Vec<Miss>;
    /// Describes problems with the store's servers and any data that they have lost.
    async fn store_findings(&self) -> Result<Vec<String>>;
    /// Renders a delivery's message again from its stored inputs. Returns `None` if that is not possible.
    async fn render_message(&self, delivery: &Delivery, inputs: &str) -> Result<Option<RenderedContent>>;
}

#[derive(Clone, Serialize)]
pub struct StoreInfo {
    #[serde(rename = "at")]
    pub location: String,
    pub durability: String,
    /// Whether other nodes may use the same store.
    #[serde(rename = "shared")]
    pub is_shared: bool,
}

pub struct AdminDeps {
    pub node: String,
    pub roles: String,
    pub store: StoreInfo,
    pub node_services: Arc<dyn NodeServices>,
    pub deliveries: Arc<dyn DeliveryStore>,
    pub support: Arc<dyn SupportStore>,
    pub digests: Arc<dyn DigestStore>,
    pub recipients: Arc<dyn RecipientStore>,
    pub vault: Arc<Vault>,
    pub secret: Secret,
    pub clock: Arc<dyn Clock>,
    pub rng: Arc<dyn Rng>,
    pub telemetry: Arc<dyn TelemetrySink>,
    pub due_index: Arc<dyn DueIndex>,
    pub sso: Option<sso::Sso>,
    pub trusted_proxies: clients::TrustedProxies,
}

pub struct Admin {
    pub deps: AdminDeps,
    /// Notified when all nodes have been asked to reload their configuration.
    pub reload_requested: Arc<Notify>,
    /// One password-hashing permit per `HashQueue`. Each hash uses 19 MiB and one CPU core.
    hash_permits: [Arc<Semaphore>; 3],
    clients: Mutex<clients::Clients>,
    content_views: Mutex<content::AuditedViews>,
    user_cache: Mutex<users::UserCache>,
    denials: Mutex<logs::DenialCounts>,
    key_uses: Mutex<key_use::KeyUses>,
    rejections: Mutex<rejections::UnsavedRejections>,
    heartbeat_state: Mutex<heartbeat::HeartbeatState>,
    outcome_writer: tokio::sync::Mutex<outcomes::OutcomeWriter>,
    overview: tokio::sync::Mutex<overview::Overview>,
}

impl Admin {
    #[must_use]
    pub fn new(deps: AdminDeps) -> Arc<Self> {
        Arc::new(Self {
            outcome_writer: outcomes::OutcomeWriter::new(deps.rng.next_u64()).into(),
            deps,
            reload_requested: Arc::default(),
            hash_permits: [(); 3].map(|()| Arc::new(Semaphore::new(1))),
            clients: Mutex::default(),
            content_views: Mutex::default(),
            user_cache: Mutex::default(),
            denials: Mutex::default(),
            key_uses: Mutex::default(),
            rejections: Mutex::default(),
            heartbeat_state: Mutex::default(),
            overview: Default::default(),
        })
    }
}

/// Returns the key of an installation-wide document.
fn document_key(kind: &str, name: &str) -> Key {
    derive_key(KeyKind::Document, &["admin", kind, name, ""].map(str::as_bytes))
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock()
}

const STORE_TIMEOUT: Duration = Duration::from_millis(1_500);
