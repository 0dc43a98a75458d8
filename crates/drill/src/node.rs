//! One node of a drill: request intake and a delivery engine, on the node's own store wrapper. All of its tasks can be
//! dropped at once.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

use belfry_accept::brands::LoadedBrands;
use belfry_accept::plan::Arrival;
use belfry_accept::response::AcceptOutcome;
use belfry_accept::stored_recipients::{RequestContext, StoredRecipients};
use belfry_accept::templates::LoadedTemplates;
use belfry_core::crypto::secret::Secret;
use belfry_core::observe::{TelemetryEvent, TelemetrySink};
use belfry_core::pause_cache::PauseCache;
use belfry_core::policy::{ConfiguredProvider, OUTBOX_PROVIDER, Policy, Route};
use belfry_core::ports::StoreError;
use belfry_core::ports::callback::CallbackReport;
use belfry_core::ports::clock::Rng;
use belfry_core::system::{SystemClock, SystemTasks};
use belfry_domain::class::RetryPolicy;
use belfry_domain::report::{DeliveryReport, ReportStatus};
use belfry_domain::timeline::EntryPoint;
use belfry_domain::{ChannelKind, DeliveryId, NotificationId, Priority, Reason, ReasonCode, SendOrder};
use belfry_engine::{Engine, EngineDeps, EngineRoles, EngineSettings};
use belfry_request::caller::Caller;
use belfry_request::json;
use belfry_service::events::consumer::Consumer;
use belfry_service::{ServiceDeps, Services};
use parking_lot::Mutex;
use tokio::sync::{Notify, mpsc, watch};

use crate::faulty_store::FaultyStore;
use crate::lifecycle::NodeLifecycle;
use crate::provider::{DrillProvider, MockMailbox};
use crate::queue::{self, MockQueue};
use crate::scenario::{Class, DrillRoute};
use crate::{DrillDeps, Guard};

/// The lease of every class; short, so that the drill finishes quickly.
pub const LEASE: Duration = Duration::from_millis(500);
const DAY: Duration = Duration::from_secs(24 * 3600);

/// State shared by all nodes of one run.
pub struct RunContext {
    pub deps: DrillDeps,
    pub mailbox: Arc<MockMailbox>,
    pub disabled_guard: Option<Guard>,
    pub rng: Arc<SeededRng>,
    /// Counts the duplicates recognised by the nodes' accept paths.
    pub duplicate_counter: Arc<DuplicateCounter>,
}

pub struct DrillNode {
    name: &'static str,
    pub lifecycle: Arc<NodeLifecycle>,
    tasks: Arc<SystemTasks>,
    store: Arc<FaultyStore>,
    services: Arc<Services>,
    disabled_guard: Option<Guard>,
    engine_deps: EngineDeps,
    engine: Mutex<Option<Engine>>,
}

/// One request sent by the simulated caller.
#[derive(Clone, Debug)]
pub struct SubmitRequest {
    pub idempotency_key: String,
    pub class: Class,
    pub route: DrillRoute,
    pub unique_key: Option<&'static str>,
}

impl DrillNode {
    pub fn new(context: &RunContext, node_index: usize, lifecycle: NodeLifecycle) -> Self {
        let (clock, tasks): (Arc<SystemClock>, Arc<SystemTasks>) = (Arc::new(SystemClock), Arc::default());
        let lifecycle = Arc::new(lifecycle);
        let store = Arc::new(FaultyStore {
            inner: context.deps.node_stores[node_index].clone(),
            lifecycle: lifecycle.clone(),
            disabled_guard: context.disabled_guard,
            clock: clock.clone(),
            tasks: tasks.clone(),
            queue_polled: Notify::new(),
        });
        let provider = DrillProvider {
            mailbox: context.mailbox.clone(),
            lifecycle: lifecycle.clone(),
            disabled_guard: context.disabled_guard,
        };
        let provider = ConfiguredProvider { adapter: Arc::new(provider), concurrency: 4, pace: None };
        let policy = Arc::new(build_policy(provider, context.disabled_guard));
        let current_policy = policy.clone();
        let service_deps = ServiceDeps {
            vault: context.deps.vault.clone(),
            deliveries: store.clone(),
            content_check: context.deps.content_check.clone(),
            recipients: context.deps.recipients.clone(),
            suppressions: context.deps.suppressions.clone(),
            preferences: context.deps.preferences.clone(),
            digests: context.deps.digests.clone(),
            clock: clock.clone(),
            rng: context.rng.clone(),
            telemetry: context.duplicate_counter.clone(),
            policy: Arc::new(move || current_policy.clone()),
        };
        let engine_deps = EngineDeps {
            endpoints: None,
            loss_gate: Arc::default(),
            vault: None,
            wake_queue: Arc::default(),
            secret: Secret::new(&[7; 32]),
            create_seen_token: Arc::new(|id| format!("seen {id}")),
            deliveries: store.clone(),
            paces: context.deps.paces.clone(),
            caps: context.deps.caps.clone(),
            recipients: context.deps.recipients.clone(),
            suppressions: context.deps.suppressions.clone(),
            preferences: context.deps.preferences.clone(),
            defaults: None,
            holders: None,
            digests: context.deps.digests.clone(),
            pauses: Arc::new(PauseCache::new(context.deps.pauses.clone())),
            renderer: context.deps.renderer.clone(),
            clock,
            rng: context.rng.clone(),
            tasks: tasks.clone(),
            telemetry: context.duplicate_counter.clone(),
            policy: watch::Sender::new(policy.clone()).subscribe(),
        };
        let name = ["a", "b"][node_index];
        let (services, disabled_guard) = (Arc::new(Services::new(service_deps, &[7; 32])), context.disabled_guard);
        Self { name, lifecycle, tasks, store, services, disabled_guard, engine_deps, engine: Mutex::default() }
    }

    /// Starts the delivery engine. With `all_roles`, it also reclaims expired leases and purges expired records.
    pub fn start_engine(&self, all_roles: bool) {
        let engine_roles = EngineRoles { work: true, sweep: all_roles, purge: all_roles };
        let settings = EngineSettings {
            worker_name: format!("drill-{}", self.name),
            poll_interval: LEASE / 4,
            purge_interval: DAY,
        };
        // The receipt channel is unused: receipts arrive through the accept path.
        let (_, receipt_receiver) = mpsc::channel(1);
        let engine = Engine::start_with_roles(
            engine_roles,
            self.engine_deps.clone(),
            settings,
            receipt_receiver,
            Arc::default(),
        );
        self.services.intake.attach_worker(engine.local_worker());
        *self.engine.lock() = Some(engine);
    }

    /// Waits until the engine has polled the queue. From then on, it claims the deliveries that this node accepts.
    pub async fn wait_until_queue_polled(&self) {
        self.store.queue_polled.notified().await;
    }

    /// Finishes the work in progress and claims nothing more.
    pub async fn drain(&self) {
        let engine = self.engine.lock().take();
        if let Some(engine) = engine {
            engine.drain(LEASE * 10, LEASE).await;
        }
    }

    /// Simulates `kill -9`: no task makes further progress and nothing is cleaned up.
    pub async fn kill(&self) {
        self.lifecycle.kill();
        self.tasks.shutdown().await;
    }

    /// Consumes one event, if the queue has any.
    pub async fn consume(&self, queue: &mut MockQueue) {
        let EngineDeps { deliveries, clock, telemetry, policy, .. } = self.engine_deps.clone();
        let policy = Arc::new(move || policy.borrow().clone());
        let consumer = Consumer {
            source_name: queue::SOURCE_NAME.into(),
            event_service: self.services.events(),
            dead_events: self.services.dead_events(),
            deliveries,
            history_records: None,
            policy,
            clock,
            telemetry,
        };
        queue.lifecycle = self.lifecycle.clone();
        if queue.unacked_count > 0 {
            // A failure here shows up when the guarantees are checked.
            consumer.process_batch(1, queue, &mut Vec::new()).await.ok();
        }
    }

    /// Simulates the provider's receipt for the call with the given number.
    pub async fn receive_receipt(
        &self,
        delivery: DeliveryId,
        call_number: &str,
        status: ReportStatus,
    ) -> Result<(), StoreError> {
        let reason =
            Reason::new(if status == ReportStatus::Delivered { ReasonCode::Ok } else { ReasonCode::PhoneUnreachable });
        let report = DeliveryReport { provider_ref: call_number.to_owned(), status, reason };
        let callback = CallbackReport {
            delivery,
            send: 1,
            environment: ENVIRONMENT.into(),
            senders: Vec::new(),
            report,
            recipient_ids: Vec::new(),
            refused_senders: Vec::new(),
        };
        self.services.receipts().record_provider_report("drill", callback).await
    }

    /// Submits a notification. Returns its id, or `None` if no response confirmed that it was stored.
    pub async fn submit(&self, request: &SubmitRequest) -> Option<NotificationId> {
        let namespace = match self.disabled_guard {
            Some(Guard::SharedRecord) => format!("keys-of-{}", self.name),
            _ => "main".to_owned(),
        };
        let caller = Caller {
            tenant: TENANT.into(),
            environment: ENVIRONMENT.into(),
            namespace,
            key_id: API_KEY_ID.into(),
            only: None,
        };
        let unique_field =
            request.unique_key.map(|unique_key| format!(r#""unique":"{unique_key}","#)).unwrap_or_default();
        let body =
            format!(r#"{{"class":"{}",{unique_field}{}}}"#, request.class.name(), request.route.request_fields());
        let arrival = Arrival { key: request.idempotency_key.clone(), via: EntryPoint::Http, traceparent: None };
        let body_json = json::parse(body.as_bytes()).ok()?;
        let candidate = self
            .services
            .intake
            .prepare(
                RequestContext {
                    caller: &caller,
                    recipients: &StoredRecipients::default(),
                    brands: &LoadedBrands::default(),
                    templates: &LoadedTemplates::default(),
                },
                &arrival,
                &body_json,
                None,
            )
            .await;
        match self.services.intake.accept(&caller, vec![candidate]).await.ok()?.pop()? {
            AcceptOutcome::Created(receipt) | AcceptOutcome::Replayed(receipt) => receipt.id.parse().ok(),
            AcceptOutcome::Remembered(_) | AcceptOutcome::Mismatch { .. } | AcceptOutcome::Refused(_) => None,
        }
    }
}

pub const TENANT: &str = "drill";
pub const ENVIRONMENT: &str = "live";
const API_KEY_ID: &str = "key_000000000000";

fn build_policy(provider: ConfiguredProvider, disabled_guard: Option<Guard>) -> Policy {
    Policy {
        classes: Class::ALL.iter().map(|class| (class.name().to_owned(), class.to_domain_class())).collect(),
        providers: [(OUTBOX_PROVIDER.to_owned(), provider.clone()), ("drill".to_owned(), provider)].into(),
        routes: [ChannelKind::Email, ChannelKind::Apns]
            .map(|channel| (channel, vec![Route::unrestricted("drill")]))
            .into(),
        sources: [(queue::SOURCE_NAME.into(), queue::source_rules(disabled_guard))].into(),
        record_retention: DAY * 15,
        ..Policy::default()
    }
}

impl DrillRoute {
    /// The recipient and content fields that end the request body.
    const fn request_fields(self) -> &'static str {
        match self {
            Self::Email | Self::IdempotentProvider | Self::Carrier => {
                r#""to":{"email":"ada@example.com"},"channels":["email"],"content":{"subject":"Order 42 has shipped","text":"It is on its way."}"#
            }
            Self::Push => {
                r#""to":{"devices":[{"kind":"apns","token":"00ff00ff00ff00ff"}]},"channels":["apns"],"content":{"push":{"title":"Order 42 has shipped","body":"It is on its way."}}"#
            }
        }
    }
}

impl Class {
    fn to_domain_class(self) -> belfry_domain::Class {
        let order = match self {
            Self::SendThenRecord => SendOrder::SendThenRecord,
            Self::RecordThenSend => SendOrder::RecordThenSend,
        };
        belfry_domain::Class {
            name: self.name().to_owned(),
            send_order: order,
            priority: Priority::Normal,
            expiry: DAY,
            retry: RetryPolicy { base_delay: LEASE / 10, max_delay: LEASE, max_attempts: 10 },
            resend_limit: if order == SendOrder::SendThenRecord { 4 } else { 0 },
            lease: LEASE,
            dedup_window: DAY * 15,
            receipt_window: DAY,
            content_retention: DAY,
            channels: vec![ChannelKind::Email],
            required: false,
            budget_exempt: true,
        }
    }
}

/// Counts the duplicates recognised by the accept path.
#[derive(Default)]
pub struct DuplicateCounter(AtomicUsize);

impl DuplicateCounter {
    pub fn count(&self) -> usize {
        self.0.load(Ordering::SeqCst)
    }
}

impl TelemetrySink for DuplicateCounter {
    fn record(&self, event: &TelemetryEvent) {
        if matches!(event, TelemetryEvent::DuplicateDetected { .. }) {
            self.0.fetch_add(1, Ordering::SeqCst);
        }
    }
}

/// A deterministic random number generator (splitmix64).
pub struct SeededRng(AtomicU64);

impl SeededRng {
    pub fn new(seed: u64) -> Self {
        Self(AtomicU64::new(seed))
    }
}

impl Rng for SeededRng {
    fn next_u64(&self) -> u64 {
        const STEP: u64 = 0x9e37_79b9_7f4a_7c15;
        let mut word = self.0.fetch_add(STEP, Ordering::SeqCst).wrapping_add(STEP);
        word = (word ^ (word >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        word = (word ^ (word >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        word ^ (word >> 31)
    }
}
