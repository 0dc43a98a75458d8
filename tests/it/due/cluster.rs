//! Several in-process nodes that share one store and a mock provider that counts sends.

use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use async_trait::async_trait;
use belfry_accept::address_slot::AddressSlot;
use belfry_accept::content_check::{ContentCheck, InspectMessage};
use belfry_core::crypto::secret::Secret;
use belfry_core::crypto::vault::Vault;
use belfry_core::message::{Address, OutgoingMessage, RenderedContent};
use belfry_core::observe::NoopTelemetry;
use belfry_core::observe::store_health::NoopHealthListener;
use belfry_core::pause_cache::PauseCache;
use belfry_core::policy::{ConfiguredProvider, OUTBOX_PROVIDER, Policy, Route};
use belfry_core::ports::clock::Clock as _;
use belfry_core::ports::provider::{CallContext, Provider};
use belfry_core::ports::renderer::{MessageRenderError, MessageRenderer, RenderedMessage};
use belfry_core::system::{SystemRng, SystemTasks};
use belfry_core::worker::Supervisor;
use belfry_domain::notification::TemplateRef;
use belfry_domain::outcome::DuplicateProtection;
use belfry_domain::{ChannelKind, Delivery, DeliveryId, NotificationId, Outcome, Reason, ReasonCode, UnixMs};
use belfry_engine::{Engine, EngineSettings};
use belfry_request::caller::Caller;
use belfry_request::fields::FieldProblem;
use belfry_sandbox::Requester;
use belfry_service::schedules::{ScheduleService, worker};
use belfry_service::{ServiceDeps, Services};
use belfry_store_contract::harness::AllStores;
use belfry_store_redis::client::RedisClient;
use belfry_store_redis::keys::KeyNames;
use belfry_store_redis::{Clocks, RedisStore, StoreClock};
use belfry_store_sqlite::SqliteStore;
use belfry_templates::inputs::RenderInputs;
use belfry_test_support::clock::ShiftedClock;
use belfry_test_support::policy::policy;
use tempfile::TempDir;
use tokio::sync::{mpsc, watch};

pub const NODE_COUNT: usize = 3;

/// Maps each sent notification to (send count, time of the first send).
pub struct SendLog {
    clock: Arc<ShiftedClock>,
    sends: Mutex<HashMap<NotificationId, (u32, UnixMs)>>,
}

impl SendLog {
    pub fn sends(&self) -> HashMap<NotificationId, (u32, UnixMs)> {
        self.sends.lock().unwrap().clone()
    }

    /// Number of distinct notifications sent.
    pub fn notification_count(&self) -> usize {
        self.sends.lock().unwrap().len()
    }

    pub fn has_all(&self, ids: &[NotificationId]) -> bool {
        let sends = self.sends.lock().unwrap();
        ids.iter().all(|id| sends.contains_key(id))
    }
}

/// The mock provider used by every node.
struct CountingProvider(Arc<SendLog>);

#[async_trait]
impl Provider for CountingProvider {
    fn duplicate_protection(&self) -> DuplicateProtection {
        DuplicateProtection::None
    }

    fn sends_receipts(&self) -> bool {
        false
    }

    async fn send(&self, outgoing: &OutgoingMessage, call: &CallContext) -> Outcome {
        if call.commit().is_err() {
            return Outcome::NotAccepted { retry_after: None, reason: Reason::new(ReasonCode::LeaseLost) };
        }
        let now = self.0.clock.now();
        self.0.sends.lock().unwrap().entry(outgoing.notification).or_insert((0, now)).0 += 1;
        Outcome::Accepted { provider_ref: None, reason: Reason::new(ReasonCode::Ok) }
    }
}

/// A renderer and content check that always returns the same fixed result.
struct FixedContent;

#[async_trait]
impl MessageRenderer for FixedContent {
    async fn render(&self, _: &Delivery, _: &str) -> Result<RenderedMessage, MessageRenderError> {
        let message = RenderedContent::Sms { text: "due".into(), from: None };
        Ok(RenderedMessage { address: Address("ann@example.com".into()), message, hash: "frozen".into() })
    }
}

#[async_trait]
impl ContentCheck for FixedContent {
    fn pin_template(&self, _template: &str, _locale: Option<&str>) -> Result<TemplateRef, FieldProblem> {
        Err(FieldProblem::new("/template", "there are no templates in this test"))
    }

    fn template_uses_links(&self, _template: &TemplateRef) -> bool {
        false
    }

    async fn render_and_hash(
        &self,
        _: Requester<'_>,
        _inputs: &RenderInputs,
        slots: &[AddressSlot],
        _inspect: InspectMessage<'_>,
    ) -> Result<Vec<String>, Vec<FieldProblem>> {
        Ok(slots.iter().map(|_| "frozen".to_owned()).collect())
    }
}

pub struct Node {
    pub store: Arc<dyn AllStores>,
    pub services: Arc<Services>,
    pub schedule_service: Arc<ScheduleService>,
    _engine: Engine,
    _tasks: Arc<SystemTasks>,
}

pub struct TestCluster {
    pub clock: Arc<ShiftedClock>,
    pub send_log: Arc<SendLog>,
    pub nodes: Vec<Node>,
    _temp_dir: Option<TempDir>,
}

pub fn caller() -> Caller {
    Caller {
        tenant: "acme".into(),
        environment: "live".into(),
        namespace: "main".into(),
        key_id: "key_1".into(),
        only: None,
    }
}

impl TestCluster {
    /// Creates a cluster whose engines share one SQLite file, as within a single process.
    pub fn with_sqlite() -> Self {
        let clock = Arc::new(ShiftedClock::default());
        let temp_dir = tempfile::tempdir().unwrap();
        let store = SqliteStore::open(&temp_dir.path().join("belfry.db"), clock.clone()).unwrap();
        let stores = (0..NODE_COUNT).map(|_| store.clone() as Arc<dyn AllStores>).collect();
        Self { _temp_dir: Some(temp_dir), ..Self::with_stores(stores, clock) }
    }

    /// Creates a cluster on Redis in which each node has its own connections.
    pub async fn with_redis() -> Self {
        let clock = Arc::new(ShiftedClock::default());
        let prefix = belfry_test_support::redis::unique_prefix();
        let mut stores: Vec<Arc<dyn AllStores>> = Vec::new();
        for _ in 0..NODE_COUNT {
            let clocks = Clocks { node: clock.clone(), store: StoreClock::Custom(clock.clone()) };
            let names = KeyNames::new(prefix.clone(), 16);
            let client = RedisClient::from_url(&belfry_test_support::redis::shared()).unwrap();
            let store = RedisStore::new(
                client,
                names,
                clocks,
                Arc::new(NoopHealthListener),
                belfry_test_support::redis::unique_instance_id(),
            );
            store.prepare().await.unwrap();
            stores.push(store);
        }
        Self::with_stores(stores, clock)
    }

    fn with_stores(stores: Vec<Arc<dyn AllStores>>, clock: Arc<ShiftedClock>) -> Self {
        let send_log = Arc::new(SendLog { clock: clock.clone(), sends: Mutex::default() });
        let provider = || ConfiguredProvider {
            adapter: Arc::new(CountingProvider(send_log.clone())),
            concurrency: 64,
            pace: None,
        };
        let policy = Arc::new(Policy {
            providers: [(OUTBOX_PROVIDER.to_owned(), provider()), ("mail".to_owned(), provider())].into(),
            routes: [(ChannelKind::Email, vec![Route::unrestricted("mail")])].into(),
            ..policy()
        });
        let nodes =
            (0..).zip(stores).map(|(node_index, store)| start_node((node_index, store), &policy, &clock)).collect();
        Self { clock, send_log, nodes, _temp_dir: None }
    }

    /// Picks a node round-robin.
    pub fn node(&self, index: usize) -> &Node {
        &self.nodes[index % NODE_COUNT]
    }

    /// Returns a minute boundary well in the future.
    pub fn future_minute(&self) -> UnixMs {
        let now = self.clock.now().0;
        UnixMs(now - now.rem_euclid(60_000) + 10 * 60_000)
    }

    /// Advances the clock to `lead_time` before `due_at`.
    pub fn advance_to_just_before(&self, lead_time: Duration, due_at: UnixMs) {
        let time_to_skip = due_at.minus(lead_time).since(self.clock.now());
        assert!(!time_to_skip.is_zero(), "the preparations took too long");
        self.clock.advance(time_to_skip);
    }

    pub async fn is_idle(&self) -> bool {
        let depths = self.nodes[0].store.queue_depths().await.unwrap();
        depths.lanes.iter().all(|lane| lane.waiting == 0 && lane.sending == 0)
    }
}

fn start_node(
    (node_index, store): (usize, Arc<dyn AllStores>),
    policy: &Arc<Policy>,
    clock: &Arc<ShiftedClock>,
) -> Node {
    let (current_policy, telemetry, tasks) =
        (policy.clone(), Arc::new(NoopTelemetry), Arc::new(SystemTasks::default()));
    let service_deps = ServiceDeps {
        vault: Vault::new(store.clone(), clock.clone(), "", &[7; 32]),
        deliveries: store.clone(),
        content_check: Arc::new(FixedContent),
        recipients: store.clone(),
        suppressions: store.clone(),
        preferences: store.clone(),
        digests: store.clone(),
        clock: clock.clone(),
        rng: Arc::new(SystemRng),
        telemetry: telemetry.clone(),
        policy: Arc::new(move || current_policy.clone()),
    };
    let services = Arc::new(Services::new(service_deps, &[7; 32]));
    let engine_deps = belfry_engine::EngineDeps {
        deliveries: store.clone(),
        loss_gate: Arc::default(),
        vault: None,
        wake_queue: Arc::default(),
        paces: store.clone(),
        caps: store.clone(),
        renderer: Arc::new(FixedContent),
        recipients: store.clone(),
        suppressions: store.clone(),
        preferences: store.clone(),
        defaults: None,
        holders: None,
        digests: store.clone(),
        pauses: Arc::new(PauseCache::new(store.clone())),
        endpoints: None,
        secret: Secret::new(&[7; 32]),
        create_seen_token: Arc::new(|id: DeliveryId| id.to_string()),
        clock: clock.clone(),
        rng: Arc::new(SystemRng),
        tasks: tasks.clone(),
        telemetry: telemetry.clone(),
        policy: watch::channel(policy.clone()).1,
    };
    let (poll_interval, purge_interval) = (Duration::from_secs(1), Duration::from_secs(3600));
    let (_, receipt_rx) = mpsc::channel(1);
    let engine = Engine::start(
        engine_deps,
        EngineSettings { worker_name: format!("node-{node_index}"), poll_interval, purge_interval },
        receipt_rx,
    );
    let scheduler_deps = services.scheduler(store.clone(), store.clone());
    Supervisor::new(tasks.clone(), clock.clone(), telemetry.clone()).spawn("schedules", scheduler_deps, worker::run);
    let schedule_service = Arc::new(services.schedules(store.clone()));
    Node { store, services, schedule_service, _engine: engine, _tasks: tasks }
}

/// Waits until all of `ids` are sent and nothing else is queued, without blocking the threads that the nodes run on.
pub fn wait_until_all_sent(cluster: &TestCluster, ids: &[NotificationId]) {
    let runtime = tokio::runtime::Handle::current();
    tokio::task::block_in_place(|| {
        belfry_test_support::wait::wait_with_progress("all notifications are sent", Duration::from_secs(60), || {
            let sent_count = cluster.send_log.notification_count();
            let is_finished =
                sent_count >= ids.len() && cluster.send_log.has_all(ids) && runtime.block_on(cluster.is_idle());
            is_finished.then_some(()).ok_or(sent_count)
        });
    });
}
