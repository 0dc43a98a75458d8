//! State shared by the handlers: their dependencies, and the timeout wrapper for all store calls.

pub mod body_budget;
pub(crate) mod hold_cache;
pub mod key_cache;
pub mod rate_limit;
pub(crate) mod stream_budget;

use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use belfry_admin::Admin;
use belfry_admin::key_expiry::KeyExpiries;
use belfry_admin::reencryption::Reencryptor;
use belfry_core::history_status::{HistoryFault, HistoryStatus};
use belfry_core::observe::circuits::OpenCircuitsFn;
use belfry_core::observe::flows::FlowStatusesFn;
use belfry_core::observe::{TelemetryEvent, TelemetrySink};
use belfry_core::opaque::Opaque;
use belfry_core::platform::Platform;
use belfry_core::policy::PolicySource;
use belfry_core::ports::StoreError;
use belfry_core::ports::api_keys::{ApiKey, ApiKeyStore};
use belfry_core::ports::clock::{Clock, Rng};
use belfry_core::ports::deliveries::DeliveryStore;
use belfry_core::ports::events::SimulateReceiveFn;
use belfry_core::ports::outbox::OutboxStore;
use belfry_core::ports::topics::TopicStore;
use belfry_core::simulated_failures::FailureInjector;
use belfry_core::store_deadline;
use belfry_directory::Directory;
use belfry_directory::preferences::PreferenceService;
use belfry_domain::{KeyKind, derive_key, plural};
use belfry_inbox::Inboxes;
use belfry_request::fields::FieldProblem;
use belfry_service::Services;
use belfry_service::broadcasts::BroadcastService;
use belfry_service::dead_letters::DeadLetterService;
use belfry_service::deliveries::DeliveryService;
use belfry_service::events::EventService;
use belfry_service::events::dead_events::DeadEventStore;
use belfry_service::inbox::InboxService;
use belfry_service::integrations::IntegrationService;
use belfry_service::otp::OtpService;
use belfry_service::pauses::PauseService;
use belfry_service::privacy::PrivacyService;
use belfry_service::receipts::ReceiptService;
use belfry_service::restore::RestoreHoldService;
use belfry_service::schedules::ScheduleService;
use belfry_service::webhook_endpoints::WebhookEndpointService;
use belfry_templates::stored::StoredTemplates;
use belfry_workflows::WorkflowService;
use belfry_workflows::definitions::Definitions;
use futures::future::BoxFuture;
use futures::{FutureExt as _, TryFutureExt as _};
use tokio::sync::OwnedSemaphorePermit;

use crate::drain::Drain;
use crate::problem::{Code, Problem};
use crate::settings_host::SettingsHost;
use crate::state::body_budget::BodyBudget;
use crate::state::hold_cache::HoldCache;
use crate::state::key_cache::{Identity, KeyCache};
use crate::state::rate_limit::{ApiRateLimiter, CurrentRateLimit, RateLimitError, RateLimitHeaders};
use crate::state::stream_budget::StreamBudget;

const TURN_TIMEOUT: Duration = Duration::from_secs(10);

/// Counts the active workers in a multi-node deployment. Yields `None` in a single-node deployment.
pub type WorkerCounter = Arc<dyn Fn() -> BoxFuture<'static, Result<Option<usize>, StoreError>> + Send + Sync>;

/// The API's dependencies.
#[derive(Clone)]
pub struct Deps {
    pub services: Arc<Services>,
    pub inboxes: Arc<Inboxes>,
    pub deliveries: Arc<dyn DeliveryStore>,
    pub api_keys: Arc<dyn ApiKeyStore>,
    /// Manages deliveries that are on hold after a restore from backup.
    pub restore_holds: Arc<RestoreHoldService>,
    pub reencryptor: Arc<Reencryptor>,

    pub privacy: Arc<PrivacyService>,

    /// Manages recipients' preferences.
    pub preferences: Arc<PreferenceService>,
    pub policy: PolicySource,
    pub pauses: Arc<PauseService>,
    /// Manages recurring notifications.
    pub schedules: Arc<ScheduleService>,
    pub broadcasts: Arc<BroadcastService>,
    pub templates: Arc<StoredTemplates>,
    pub workflow_definitions: Arc<Definitions>,
    pub workflows: Arc<WorkflowService>,
    pub settings: Arc<dyn SettingsHost>,
    pub topics: Arc<dyn TopicStore>,
    pub outbox: Arc<dyn OutboxStore>,
    pub simulated_failures: Arc<FailureInjector>,
    /// Whether the outbox's simulated failures may be set through the API.
    pub simulated_failures_allowed: bool,
    pub clock: Arc<dyn Clock>,
    /// Random number generator for new API keys.
    pub rng: Arc<dyn Rng>,
    pub telemetry: Arc<dyn TelemetrySink>,
    /// Renders the metrics page in OpenMetrics text format.
    pub render_metrics: Arc<dyn Fn() -> String + Send + Sync>,
    /// This node's open circuits.
    pub circuits: OpenCircuitsFn,
    /// Returns the status of each event source and sink.
    pub flows: FlowStatusesFn,
    pub simulate_receive: SimulateReceiveFn,
    /// An admin key from an environment variable. It is never stored; its `hash` is computed like any other key's.
    pub bootstrap_key: Option<ApiKey>,
    /// Returns the configured environments other than `live` and `test`.
    pub environments: Arc<dyn Fn() -> Vec<String> + Send + Sync>,
    /// One sentence describing what a crash of the store can lose.
    pub durability: String,
    /// This node's roles, under the names that operators use.
    pub roles: Vec<&'static str>,
    pub count_workers: WorkerCounter,
    pub drain: Drain,
    pub limits: ApiLimits,
    /// Returns the current per-key rate limit.
    pub rate_limit: CurrentRateLimit,
}

/// Timeouts and concurrency limits of the API.
#[derive(Clone, Debug)]
pub struct ApiLimits {
    /// Total time that a request waits for the store. Below 2 s, so that the caller gets a response within 2 s.
    pub store_deadline: Duration,
    /// Maximum time from the first byte of a request body to its last.
    pub body_deadline: Duration,
    /// The memory for all bodies in flight, shared by every listener that is built from these limits.
    pub body_budget: BodyBudget,
    /// Maximum number of open inbox streams.
    pub max_streams: usize,
    /// How long an API key is cached. A revoked key keeps working for up to this long.
    pub key_cache_ttl: Duration,
}

impl Default for ApiLimits {
    fn default() -> Self {
        Self {
            store_deadline: Duration::from_millis(1800),
            body_deadline: Duration::from_secs(30),
            body_budget: BodyBudget::default(),
            max_streams: 10_000,
            key_cache_ttl: Duration::from_secs(3),
        }
    }
}

/// The features that need no store of their own.
pub struct Features {
    pub dead_events: DeadEventStore,
    pub dead_letters: DeadLetterService,
    pub deliveries: DeliveryService,
    pub events: EventService,
    pub inbox: InboxService,
    pub integrations: IntegrationService,
    pub otp: OtpService,
    pub receipts: ReceiptService,
    pub webhook_endpoints: WebhookEndpointService,
}

impl Features {
    fn new(services: &Services) -> Self {
        Self {
            dead_events: services.dead_events(),
            dead_letters: services.dead_letters(),
            deliveries: services.deliveries(),
            events: services.events(),
            inbox: services.inbox(),
            integrations: services.integrations(),
            otp: services.otp(),
            receipts: services.receipts(),
            webhook_endpoints: services.webhook_endpoints(),
        }
    }
}

/// The state of the router.
pub struct Api {
    pub deps: Deps,
    pub platform: Arc<Platform>,
    pub directory: Arc<Directory>,
    pub features: Features,
    pub key_cache: KeyCache,
    pub(super) key_expiries: KeyExpiries,
    pub(super) bootstrap_identity: Option<Identity>,
    /// Present if the node serves the dashboard.
    pub(super) admin: Option<Arc<Admin>>,
    pub hold_cache: HoldCache,
    pub rate_limiter: ApiRateLimiter,
    pub(super) stream_budget: Arc<StreamBudget>,
}

pub type SharedApi = Arc<Opaque<Api>>;

impl Api {
    #[must_use]
    pub fn shared(deps: Deps) -> SharedApi {
        Self::with_admin(deps, None)
    }

    pub(crate) fn with_admin(deps: Deps, admin: Option<Arc<Admin>>) -> SharedApi {
        let key_cache = KeyCache::new(deps.limits.key_cache_ttl);
        let limiter = ApiRateLimiter::new(deps.rate_limit.clone(), deps.clock.clone());
        Arc::new(Opaque::new(Self {
            platform: deps.services.platform.clone(),
            directory: deps.services.directory.clone(),
            features: Features::new(&deps.services),
            stream_budget: StreamBudget::new(deps.limits.max_streams, deps.telemetry.clone()),
            bootstrap_identity: deps.bootstrap_key.clone().map(Identity::new),
            key_expiries: KeyExpiries::new(deps.api_keys.clone(), deps.clock.clone()),
            admin,
            deps,
            key_cache,
            hold_cache: HoldCache::default(),
            rate_limiter: limiter,
        }))
    }

    /// Charges `cost` calls to the rate limit of `subject`: an API key's hash, or the id that all of a recipient's
    /// tokens share. Records the remaining quota for the response headers.
    ///
    /// # Errors
    /// 429 if the limit is exceeded for now; 422 for a batch that costs more than the key's burst size.
    pub fn charge_rate_limit(&self, subject: &str, limit_headers: &RateLimitHeaders, cost: u32) -> Result<(), Problem> {
        match self.rate_limiter.consume(subject, cost) {
            Ok(status) => {
                limit_headers.set(status);
                Ok(())
            }
            Err(RateLimitError::Throttled { status, retry_after }) => {
                limit_headers.set(Some(status));
                let detail = "The API key's rate limit was exceeded. The request was not processed and does not count \
                     against the limit; send it again after Retry-After.";
                Err(Problem { retry_after_secs: retry_after, ..Problem::new(Code::RateLimited, detail) })
            }
            Err(RateLimitError::ExceedsBurst { burst: max_items }) => Err(Problem::invalid(vec![FieldProblem::new(
                "/items",
                format!(
                    "must contain at most {}: each counts as one request, and that is the API key's burst limit",
                    plural(max_items, "item", "items")
                ),
            )])),
        }
    }

    /// Runs a store call with a timeout. A call that times out may still take effect, so every call made here must be
    /// safe to repeat.
    ///
    /// # Errors
    /// 503 if the store is unavailable; 500 if a record is corrupt.
    pub fn call_store<T>(
        &self,
        operation: &'static str,
        call: impl Future<Output = Result<T, StoreError>> + Send,
    ) -> impl Future<Output = Result<T, Problem>> {
        self.call_store_raw(operation, call).map_err(store_problem)
    }

    /// Runs a store call with a timeout and returns the store's own error, whose text is for operators only.
    ///
    /// # Errors
    /// [`StoreError`]. Unavailability has already been reported to telemetry.
    pub fn call_store_raw<T>(
        &self,
        operation: &'static str,
        call: impl Future<Output = Result<T, StoreError>> + Send,
    ) -> impl Future<Output = Result<T, StoreError>> {
        // This is not an `async fn`, because its future would reserve space for `call` twice and be copied with every
        // request.
        store_deadline::run(self.deps.limits.store_deadline, Box::pin(call)).map(move |result| {
            let result = result.unwrap_or_else(|| Err(self.timeout_error()));
            if let Err(error @ StoreError::Unavailable(_)) = &result {
                self.deps.telemetry.record(&TelemetryEvent::StoreUnavailable { operation, error: error.clone() });
            }
            result
        })
    }

    /// Waits until this node runs no other request of this `kind` for the tenant, which lasts while the permit is held.
    pub(crate) async fn take_turn(&self, tenant: &str, kind: &str) -> Result<OwnedSemaphorePermit, Problem> {
        let key = derive_key(KeyKind::Document, &[kind.as_bytes(), tenant.as_bytes()]);
        let turn = self.platform.vault.update_lock(key).acquire_owned();
        let permit = tokio::time::timeout(TURN_TIMEOUT, turn).await.ok().and_then(Result::ok);
        permit.ok_or_else(|| Problem::new(Code::Busy, format!("Another {kind} of this tenant is in progress.")))
    }

    /// Builds the error for a timed-out store call. It is attributed to the history store if a recent call to that
    /// store failed or was slow and its health probe has not finished yet.
    fn timeout_error(&self) -> StoreError {
        match self.deps.deliveries.history_status() {
            Some(HistoryStatus::Suspect) => HistoryFault::Outage.error("the call timed out"),
            _ => StoreError::Unavailable("the store call timed out".into()),
        }
    }
}

pub(crate) fn store_problem(error: StoreError) -> Problem {
    match error {
        StoreError::Corrupt(ref reason) if error.missing_key().is_some() => Problem::new(
            Code::Internal,
            format!(
                "The request cannot be served, because {reason}. An operator must add that key again or, if it \
                 is lost, follow the runbook `encryption_key_missing`."
            ),
        ),
        StoreError::Corrupt(_) => {
            Problem::new(Code::Internal, "The store contains data that cannot be read; an operator must investigate.")
        }
        StoreError::Unavailable(_) => Problem::new(Code::StoreUnavailable, describe_unavailability(&error)),
    }
}

fn describe_unavailability(error: &StoreError) -> &'static str {
    match HistoryFault::from_error(error).map(|(fault, _)| fault) {
        None => "The store did not respond or refused the call. Retry the same request with the same idempotency key.",
        Some(HistoryFault::Outage) => {
            "This request needs the history database, which is unavailable. Sending continues. Retry the same request \
             later."
        }
        Some(HistoryFault::WrongDatabase) => {
            "This request needs the history database, but the server is connected to the wrong one. Sending continues. \
             An operator must correct history.url; `belfry doctor` has the details."
        }
        Some(HistoryFault::NotConfigured) => {
            "This request needs the history database, but the server is not configured to use it. Sending continues. \
             An operator must set history.url; `belfry doctor` has the details."
        }
    }
}
