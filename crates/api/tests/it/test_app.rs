//! Test fixture: a full server on its own port, backed by the in-memory store, and an HTTP client for it.

use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use belfry_admin::Admin;
use belfry_admin::reencryption::Reencryptor;
use belfry_api::server::{Server, ServerLimits, ShutdownReport};
use belfry_api::state::rate_limit::CurrentRateLimit;
use belfry_api::{ApiLimits, Deps, Drain, key_format};
use belfry_core::crypto::vault::Vault;
use belfry_core::loss_gate::LossGate;
use belfry_core::observe::circuits::OpenCircuitsFn;
use belfry_core::observe::{TelemetryEvent, TelemetrySink};
use belfry_core::pause_cache::PauseCache;
use belfry_core::policy::{OUTBOX_PROVIDER, Policy, PolicySource};
use belfry_core::ports::api_keys::{ApiKey, ApiKeyStore as _, KeyPermission};
use belfry_core::ports::clock::Clock as _;
use belfry_core::ports::deliveries::{ClaimRequest, DeliveryStore, SettleRequest, WriteResult};
use belfry_core::ports::digests::DigestStore;
use belfry_core::ports::documents::DocumentStore;
use belfry_core::ports::preferences::PreferenceStore;
use belfry_core::ports::suppressions::SuppressionStore;
use belfry_core::simulated_failures::FailureInjector;
use belfry_core::system::SystemRng;
use belfry_domain::ending::OutboxUse;
use belfry_domain::outcome::DuplicateProtection;
use belfry_domain::timeline::ClaimRef;
use belfry_domain::{Delivery, DeliveryEvent, Lane, Outcome, Priority, Reason, ReasonCode, StepContext, UnixMs, step};
use belfry_inbox::{InboxDeps, Inboxes};
use belfry_sandbox::Sandbox;
use belfry_service::pauses::PauseService;
use belfry_service::privacy::{PrivacyService, PrivacyStores};
use belfry_service::restore::RestoreHoldService;
use belfry_service::{ServiceDeps, ServiceOptions, Services};
use belfry_store_sqlite::SqliteStore;
use belfry_templates::TemplateCatalog;
use belfry_templates::stored::StoredTemplates;
use belfry_test_support::clock::ShiftedClock;
pub use belfry_test_support::policy::DAY;
use belfry_test_support::policy::policy;
use belfry_workflows::definitions::{Definitions, WorkflowFolder};
use belfry_workflows::{WorkflowDeps, WorkflowService};
use reqwest::{Method, StatusCode};
use serde_json::Value;
use tokio::net::TcpListener;
use tokio::task::JoinHandle;

use crate::test_dashboard::admin_node;

/// Timeout for anything that should happen immediately.
pub const TEST_TIMEOUT: Duration = Duration::from_secs(20);

#[derive(Default)]
pub struct RecordingTelemetry(pub Mutex<Vec<TelemetryEvent>>);

impl TelemetrySink for RecordingTelemetry {
    fn record(&self, event: &TelemetryEvent) {
        self.0.lock().unwrap().push(event.clone());
    }
}

pub struct TestApp {
    pub addr: SocketAddr,
    pub store: Arc<SqliteStore>,
    pub services: Arc<Services>,
    pub workflows: Arc<WorkflowService>,
    pub clock: Arc<ShiftedClock>,
    pub drain: Drain,
    pub telemetry: Arc<RecordingTelemetry>,
    pub simulated_failures: Arc<FailureInjector>,
    /// API key of tenant `acme`, environment `live`, with [`ALL_PERMISSIONS`].
    pub api_key: String,
    pub client: reqwest::Client,
    pub server: JoinHandle<ShutdownReport>,
    pub admin: Option<Arc<Admin>>,
}

/// Settings that a test can override in the [`TestApp`].
pub struct TestAppOptions {
    /// Replaces the store for suppression lookups on the accept path.
    pub suppressions: Option<Arc<dyn SuppressionStore>>,
    /// Replaces the preference store.
    pub preferences: Option<Arc<dyn PreferenceStore>>,
    /// Wraps the store of digest slots.
    pub digests: fn(Arc<SqliteStore>) -> Arc<dyn DigestStore>,
    /// Replaces the delivery store.
    pub deliveries: Option<Arc<dyn DeliveryStore>>,
    /// Replaces the document store, except that of the dashboard.
    pub documents: Option<Arc<dyn DocumentStore>>,
    pub loss_gate: Arc<LossGate>,
    pub limits: ApiLimits,
    pub server_limits: ServerLimits,
    pub bootstrap_key: Option<String>,
    pub simulated_failures_allowed: bool,
    pub circuits: OpenCircuitsFn,
    pub rate_limit: CurrentRateLimit,
    /// Whether the clock moves only when the test advances it.
    pub frozen_clock: bool,
    /// Whether the dashboard's routes are served too.
    pub dashboard: bool,
    pub policy: Policy,
}

impl Default for TestAppOptions {
    fn default() -> Self {
        Self {
            deliveries: None,
            documents: None,
            preferences: None,
            digests: |store| store,
            suppressions: None,
            loss_gate: Arc::default(),
            // The store deadline is long because the test machine may be busy. Tests of that deadline override it.
            limits: ApiLimits { store_deadline: TEST_TIMEOUT, ..ApiLimits::default() },
            server_limits: ServerLimits::default(),
            bootstrap_key: None,
            simulated_failures_allowed: true,
            circuits: Arc::new(Vec::new),
            rate_limit: Arc::new(|| None),
            frozen_clock: false,
            dashboard: false,
            policy: policy(),
        }
    }
}

fn pause_service(
    store: &Arc<SqliteStore>,
    clock: &Arc<ShiftedClock>,
    telemetry: &Arc<RecordingTelemetry>,
    policy: &PolicySource,
) -> Arc<PauseService> {
    let cache = Arc::new(PauseCache::new(store.clone()));
    Arc::new(PauseService::new(cache, clock.clone(), telemetry.clone(), policy.clone()))
}

fn service_deps(
    options: &TestAppOptions,
    store: &Arc<SqliteStore>,
    clock: &Arc<ShiftedClock>,
    telemetry: &Arc<RecordingTelemetry>,
) -> ServiceDeps {
    let policy = Arc::new(options.policy.clone());
    ServiceDeps {
        vault: Vault::new(options.documents.clone().unwrap_or_else(|| store.clone()), clock.clone(), "", &[7; 32]),
        deliveries: options.deliveries.clone().unwrap_or_else(|| store.clone()),
        content_check: Arc::new(TemplateCatalog::built_in().unwrap()),
        recipients: store.clone(),
        suppressions: options.suppressions.clone().unwrap_or_else(|| store.clone()),
        preferences: options.preferences.clone().unwrap_or_else(|| store.clone()),
        digests: (options.digests)(store.clone()),
        clock: clock.clone(),
        rng: Arc::new(SystemRng),
        telemetry: telemetry.clone(),
        policy: Arc::new(move || policy.clone()),
    }
}

fn workflow_service(services: &Arc<Services>, store: &Arc<SqliteStore>) -> Arc<WorkflowService> {
    WorkflowService::new(WorkflowDeps {
        services: services.clone(),
        definitions: Arc::new(Definitions::new(
            services.platform.vault.clone(),
            services.platform.clock.clone(),
            WorkflowFolder::default(),
        )),
        workflows: store.clone(),
        topics: store.clone(),
        caps: store.clone(),
        holds: store.clone(),
        pauses: Arc::new(PauseCache::new(store.clone())),
        circuits: Arc::new(Vec::new),
        run_event_sinks: Vec::new(),
        separate_live_store: None,
    })
}

fn privacy_service(
    services: Arc<Services>,
    store: &Arc<SqliteStore>,
    workflows: Arc<WorkflowService>,
) -> Arc<PrivacyService> {
    let stores = PrivacyStores {
        retention: store.clone(),
        outbox: store.clone(),
        schedules: store.clone(),
        topics: store.clone(),
        broadcasts: store.clone(),
    };
    Arc::new(services.privacy(stores, Some(workflows.erasure.clone())))
}

fn stored_templates(deps: &ServiceDeps, store: &Arc<SqliteStore>) -> Arc<StoredTemplates> {
    let folder = tokio::sync::watch::channel(Arc::new(TemplateCatalog::built_in().unwrap())).1;
    StoredTemplates::new(folder, deps.vault.clone(), store.clone(), deps.clock.clone(), Sandbox::in_process())
}

fn reencryptor(deps: &ServiceDeps, store: &Arc<SqliteStore>) -> Arc<Reencryptor> {
    Arc::new(Reencryptor {
        vault: deps.vault.clone(),
        installation: store.clone(),
        workflows: store.clone(),
        clock: deps.clock.clone(),
    })
}

pub fn inboxes(deps: &ServiceDeps, store: &Arc<SqliteStore>) -> Arc<Inboxes> {
    let ServiceDeps { vault, clock, telemetry, .. } = deps.clone();
    Inboxes::new(InboxDeps { records: store.clone(), vault, clock, telemetry, may_have_documents: true })
}

fn hold_service(store: &Arc<SqliteStore>, deps: &ServiceDeps) -> RestoreHoldService {
    let ServiceDeps { clock, telemetry, .. } = deps.clone();
    RestoreHoldService::new(store.clone(), store.clone(), store.clone(), store.clone(), clock, telemetry)
}

fn api_deps(
    options: TestAppOptions,
    store: &Arc<SqliteStore>,
    clock: &Arc<ShiftedClock>,
    telemetry: &Arc<RecordingTelemetry>,
) -> Deps {
    let shared_deps = service_deps(&options, store, clock, telemetry);
    let templates = stored_templates(&shared_deps, store);
    let inboxes = inboxes(&shared_deps, store);
    let services = Arc::new(Services::with_options(
        shared_deps.clone(),
        &[7; 32],
        ServiceOptions {
            loss_gate: options.loss_gate.clone(),
            inboxes: Some(inboxes.clone()),
            stored_templates: Some(templates.clone()),
            migrations: Default::default(),
        },
    ));
    let workflows = workflow_service(&services, store);
    let restore_holds = hold_service(store, &shared_deps);
    Deps {
        inboxes,
        services: services.clone(),
        schedules: Arc::new(services.schedules(store.clone())),
        broadcasts: Arc::new(services.broadcasts(store.clone(), store.clone())),
        workflow_definitions: workflows.definitions.clone(),
        workflows: workflows.clone(),
        deliveries: shared_deps.deliveries,
        api_keys: store.clone(),
        privacy: privacy_service(services.clone(), store, workflows),
        reencryptor: reencryptor(&services.deps, store),
        restore_holds: Arc::new(restore_holds),

        preferences: Arc::new(services.directory.preferences.clone()),
        policy: shared_deps.policy.clone(),
        pauses: pause_service(store, clock, telemetry, &shared_deps.policy),
        settings: Arc::new(crate::settings::UncheckedSettings(shared_deps.vault.clone())),
        topics: store.clone(),
        templates,
        outbox: store.clone(),
        simulated_failures: Arc::new(FailureInjector::default()),
        simulated_failures_allowed: options.simulated_failures_allowed,
        clock: clock.clone(),
        rng: Arc::new(SystemRng),
        telemetry: telemetry.clone(),
        render_metrics: Arc::new(|| "# EOF\n".into()),
        circuits: options.circuits,
        flows: Arc::new(Default::default),
        simulate_receive: Arc::new(|_, message| message),
        bootstrap_key: options.bootstrap_key.map(|key| ApiKey {
            is_operator: true,
            ..api_key_record(&key, "default", "live", "main", ALL_PERMISSIONS)
        }),
        environments: Arc::new(|| vec!["staging".into()]),
        roles: vec!["api", "worker", "scheduler"],
        count_workers: Arc::new(|| Box::pin(async { Ok(None) })),
        durability: "nothing".into(),
        drain: Drain::default(),
        limits: options.limits,
        rate_limit: options.rate_limit,
    }
}

impl TestApp {
    pub async fn new() -> Self {
        Self::with_options(TestAppOptions::default()).await
    }

    pub async fn with_options(options: TestAppOptions) -> Self {
        // Other tests in this binary install the same crypto provider, so an error here is harmless.
        drop(belfry_core::tls::crypto_provider().install_default());
        let clock = Arc::new(if options.frozen_clock { ShiftedClock::frozen() } else { ShiftedClock::default() });
        let store = SqliteStore::in_memory(clock.clone());
        let telemetry = Arc::new(RecordingTelemetry::default());
        let server_limits = options.server_limits;
        let admin = options.dashboard.then(|| admin_node(store.clone(), clock.clone(), "node-1", 0));
        let deps = api_deps(options, &store, &clock, &telemetry);
        let (services, drain, simulated_failures) =
            (deps.services.clone(), deps.drain.clone(), deps.simulated_failures.clone());
        let workflows = deps.workflows.clone();
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let addr = listener.local_addr().unwrap();
        let server = Server { limits: server_limits, drain: drain.clone(), telemetry: telemetry.clone() };
        let router = match admin.clone() {
            Some(admin) => belfry_dashboard::router(deps, admin),
            None => belfry_api::router(deps),
        };
        let server = tokio::spawn(async move { server.serve(listener, router).await });
        let client = reqwest::Client::builder().no_proxy().build().unwrap();
        let app = Self {
            addr,
            store,
            services,
            workflows,
            clock,
            drain,
            telemetry,
            simulated_failures,
            api_key: String::new(),
            client,
            server,
            admin,
        };
        let key = app.create_api_key("acme", "live", "main", ALL_PERMISSIONS).await;
        Self { api_key: key, ..app }
    }

    /// Creates and stores an API key, and returns its secret.
    pub async fn create_api_key(
        &self,
        tenant: &str,
        environment: &str,
        namespace: &str,
        permissions: &[KeyPermission],
    ) -> String {
        let mut random_bytes = [0; key_format::RANDOM_BYTES];
        getrandom::fill(&mut random_bytes).unwrap();
        let key = key_format::build_key(environment, random_bytes);
        self.store.create(api_key_record(&key, tenant, environment, namespace, permissions)).await.unwrap();
        key
    }

    pub fn request(&self, method: Method, path: &str) -> TestRequest<'_> {
        let builder = self.client.request(method, format!("http://{}{path}", self.addr)).bearer_auth(&self.api_key);
        TestRequest { builder, _app: self }
    }

    pub fn anonymous_request(&self, method: Method, path: &str) -> TestRequest<'_> {
        TestRequest { builder: self.client.request(method, format!("http://{}{path}", self.addr)), _app: self }
    }

    /// Calls the API with another key. `""` sends no idempotency key, and `null` no body.
    pub async fn call_as(&self, api_key: &str, route: &str, idempotency_key: &str, body: &Value) -> TestResponse {
        let (method, path) = route.split_once(' ').unwrap();
        let mut request = self.anonymous_request(method.parse().unwrap(), path);
        request.builder = request.builder.bearer_auth(api_key);
        if !idempotency_key.is_empty() {
            request = request.idempotency_key(idempotency_key);
        }
        if body.is_null() { request.send().await } else { request.json(body).send().await }
    }

    /// Creates a key through the API, and returns its secret and its id.
    pub async fn new_key(&self, body: Value) -> (String, String) {
        let response = self.call_as(&self.api_key, "POST /v1/keys", "", &body).await;
        assert_eq!(response.status, 201, "{}", response.text);
        ["key", "id"].map(|name| response.json()[name].as_str().unwrap().to_owned()).into()
    }

    pub async fn get(&self, path: &str) -> TestResponse {
        self.request(Method::GET, path).send().await
    }

    /// Posts a notification.
    pub async fn send(&self, key: &str, body: &Value) -> TestResponse {
        self.request(Method::POST, "/v1/notifications").idempotency_key(key).json(body).send().await
    }

    /// Acts as a worker: claims a due delivery and settles it with the given event.
    pub async fn claim_and_settle(&self, make_event: impl Fn(ClaimRef) -> DeliveryEvent) -> Delivery {
        let lanes =
            [Priority::High, Priority::Normal, Priority::Low].map(|priority| (Lane::new(OUTBOX_PROVIDER, priority), 1));
        let nonce = getrandom::u64().unwrap();
        let claim_request = ClaimRequest { worker: "w1".into(), nonce, lanes: lanes.to_vec(), is_isolated: false };
        let claim = self.store.claim(claim_request).await.unwrap().claims.pop().expect("a delivery is due");
        let claim_ref = ClaimRef { worker: "w1".into(), fence: claim.token.fence };
        let class = &policy().classes[&claim.delivery.class];
        let context = StepContext {
            now: self.clock.now(),
            jitter: 0,
            outbox: OutboxUse::Chosen,
            expects_receipts: false,
            duplicate_protection: DuplicateProtection::None,
        };
        let settled_delivery = step(&claim.delivery, class, make_event(claim_ref), context).unwrap().next;
        let write_results =
            self.store.settle(vec![SettleRequest::new(settled_delivery.clone(), claim.token)]).await.unwrap();
        assert_eq!(write_results, [WriteResult::Done]);
        settled_delivery
    }

    pub fn telemetry_events(&self) -> Vec<TelemetryEvent> {
        self.telemetry.0.lock().unwrap().clone()
    }
}

/// Every permission except `templates`.
pub const ALL_PERMISSIONS: &[KeyPermission] = &[KeyPermission::Send, KeyPermission::Read, KeyPermission::Admin];

pub fn api_key_record(
    key: &str,
    tenant: &str,
    environment: &str,
    namespace: &str,
    permissions: &[KeyPermission],
) -> ApiKey {
    let hash = key_format::hash(key);
    ApiKey {
        id: key_format::public_id(&hash),
        name: None,
        tenant: tenant.into(),
        environment: environment.into(),
        namespace: namespace.into(),
        permissions: permissions.to_vec(),
        hash,
        is_operator: false,
        created_at: UnixMs(0),
        revoked_at: None,
        only: None,
        expires_at: None,
        retires_at: None,
    }
}

pub struct TestRequest<'a> {
    pub builder: reqwest::RequestBuilder,
    _app: &'a TestApp,
}

impl TestRequest<'_> {
    pub fn idempotency_key(self, key: &str) -> Self {
        self.header("idempotency-key", key)
    }

    pub fn header(mut self, name: &str, value: &str) -> Self {
        self.builder = self.builder.header(name, value);
        self
    }

    pub fn json(self, body: &Value) -> Self {
        self.body(body.to_string())
    }

    pub fn body(mut self, body: impl Into<reqwest::Body>) -> Self {
        self.builder = self.builder.header("content-type", "application/json").body(body);
        self
    }

    pub async fn send(self) -> TestResponse {
        let response = tokio::time::timeout(TEST_TIMEOUT, self.builder.send())
            .await
            .expect("a response arrives before the timeout")
            .unwrap();
        let (status, headers) = (response.status(), response.headers().clone());
        let bytes = response.bytes().await.unwrap();
        TestResponse { status, headers, text: String::from_utf8_lossy(&bytes).into_owned() }
    }
}

#[derive(Clone, Debug)]
pub struct TestResponse {
    pub status: StatusCode,
    pub headers: reqwest::header::HeaderMap,
    pub text: String,
}

impl TestResponse {
    pub fn json(&self) -> Value {
        serde_json::from_str(&self.text).unwrap_or_else(|error| panic!("{error}: {}", self.text))
    }

    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers.get(name).map(|value| value.to_str().unwrap())
    }

    pub fn is_replayed(&self) -> bool {
        self.header("idempotency-replayed") == Some("true")
    }

    /// Asserts that the body is a well-formed problem document, and returns its status and code.
    pub fn problem(&self) -> (u16, String) {
        let body = self.json();
        assert_eq!(self.header("content-type"), Some("application/problem+json"), "{body}");
        assert_eq!(body["status"], self.status.as_u16());
        let code = body["code"].as_str().unwrap();
        assert_eq!(body["type"], format!("https://notify.example.com/docs/problems#{code}"));
        assert!(body["instance"].as_str().unwrap().starts_with('/'));
        for member in ["title", "detail"] {
            assert!(!body[member].as_str().unwrap().is_empty());
        }
        (self.status.as_u16(), code.into())
    }

    /// Returns the JSON pointers of a problem's field errors.
    pub fn error_pointers(&self) -> Vec<String> {
        let errors = self.json()["errors"].as_array().cloned().unwrap_or_default();
        errors.iter().map(|error| error["pointer"].as_str().unwrap().to_owned()).collect()
    }
}

pub fn provider_call_event(outcome: impl Fn() -> Outcome) -> impl Fn(ClaimRef) -> DeliveryEvent {
    move |claim| DeliveryEvent::Called { claim, outcome: outcome(), duration: Duration::from_millis(5) }
}

pub fn accepted_outcome() -> Outcome {
    Outcome::Accepted { provider_ref: Some("ref-1".into()), reason: Reason::new(ReasonCode::Ok) }
}

pub fn refused_outcome() -> Outcome {
    Outcome::Refused { reason: Reason::with_detail(ReasonCode::PolicyRefused, "550 5.7.1 no") }
}
