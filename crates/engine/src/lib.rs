//! The delivery engine. Claims due deliveries, calls providers, renews leases, settles outcomes and reclaims work
//! abandoned by other workers. State transitions are decided by [`belfry_domain::step`], not here. Depends on the core
//! and domain crates, but not on any store, provider or HTTP code.

mod accept_offers;
mod admission;
mod attempt;
mod batcher;
mod calls;
mod caps;
mod claim_durability;
mod claim_writes;
mod claimer;
mod collapse;
mod consent;
mod deferrals;
mod destinations;
mod devices;
mod digests;
mod endpoints;
mod escalation;
mod expiry;
mod failover;
mod health;
mod leases;
mod pages;
mod pauses;
mod permits;
mod provider_lookup;
mod provider_recheck;
mod rate_limiter;
mod receipt_polling;
mod receipts;
mod refusals;
mod removals;
mod render;
mod renewer;
mod resume;
mod sender_stop;
mod services;
mod settle;
mod stop_checks;
mod suppressions;
mod sweeper;
mod token_restore;
mod tokens;
mod unanswered_offers;
mod unclaimed;
mod unknown_outcomes;
mod zones;

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use belfry_core::crypto::secret::Secret;
use belfry_core::crypto::vault::Vault;
use belfry_core::loss_gate::LossGate;
use belfry_core::observe::{ProviderEvent, TelemetryEvent, TelemetrySink};
use belfry_core::pause_cache::PauseCache;
use belfry_core::policy::defaults::DefaultsSource;
use belfry_core::policy::holders::HolderSource;
use belfry_core::policy::sender_refusals::SenderRefusal;
use belfry_core::policy::{ConfiguredProvider, Policy};
use belfry_core::ports::caps::CapStore;
use belfry_core::ports::claim_at_accept::LocalWorker;
use belfry_core::ports::clock::{Clock, MonotonicTime, Rng, TaskSpawner};
use belfry_core::ports::deliveries::DeliveryStore;
use belfry_core::ports::digests::DigestStore;
use belfry_core::ports::endpoints::EndpointStore;
use belfry_core::ports::paces::PaceStore;
use belfry_core::ports::preferences::PreferenceStore;
use belfry_core::ports::provider::Receipt;
use belfry_core::ports::recipients::RecipientStore;
use belfry_core::ports::renderer::MessageRenderer;
use belfry_core::ports::suppressions::SuppressionStore;
use belfry_core::wake_queue::WakeQueue;
use belfry_core::worker::{Findings, Supervisor, WorkerContext};
use belfry_domain::ending::OutboxUse;
use belfry_domain::outcome::DuplicateProtection;
use belfry_domain::step::StepContext;
use belfry_domain::{DeliveryId, Lane, Priority};
use tokio::sync::{Notify, mpsc, watch};

pub use self::pauses::is_lane_paused;

/// The engine's dependencies.
#[derive(Clone)]
pub struct EngineDeps {
    pub deliveries: Arc<dyn DeliveryStore>,
    pub paces: Arc<dyn PaceStore>,
    pub caps: Arc<dyn CapStore>,
    pub renderer: Arc<dyn MessageRenderer>,
    pub recipients: Arc<dyn RecipientStore>,
    pub suppressions: Arc<dyn SuppressionStore>,
    pub preferences: Arc<dyn PreferenceStore>,
    /// `None` if there can be no workspaces or categories, as in a drill.
    pub defaults: Option<DefaultsSource>,
    /// `None` if no stored recipient can have an address that is sent to alone, as in a drill.
    pub holders: Option<Arc<dyn HolderSource>>,
    pub digests: Arc<dyn DigestStore>,
    /// `None` if no endpoints can be registered, as in a drill.
    pub endpoints: Option<Arc<dyn EndpointStore>>,
    /// This node's cached list of pauses.
    pub pauses: Arc<PauseCache>,
    /// Tells whether other nodes archive records. `None` if none can, as in a drill.
    pub vault: Option<Arc<Vault>>,
    pub loss_gate: Arc<LossGate>,
    pub wake_queue: Arc<WakeQueue>,
    /// Creates the token that a device presents to report a delivery as seen.
    pub create_seen_token: Arc<dyn Fn(DeliveryId) -> String + Send + Sync>,
    /// The installation's secret, from which collapse groups and the keys of retained opt-outs are derived.
    pub secret: Secret,
    pub clock: Arc<dyn Clock>,
    pub rng: Arc<dyn Rng>,
    pub tasks: Arc<dyn TaskSpawner>,
    pub telemetry: Arc<dyn TelemetrySink>,
    pub policy: watch::Receiver<Arc<Policy>>,
}

#[derive(Clone, Debug)]
pub struct EngineSettings {
    /// This node's worker name, recorded in its claims.
    pub worker_name: String,
    /// How long to wait for a wake-up before polling the store anyway.
    pub poll_interval: Duration,
    /// How often expired content, records and tombstones are purged.
    pub purge_interval: Duration,
}

/// The jobs that this engine performs. Other nodes on the same store do the rest.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EngineRoles {
    /// Claim, call providers, renew leases, settle and process receipts.
    pub work: bool,
    /// Reclaim abandoned claims, close receipt windows, end held deliveries that have expired, and measure queue depths.
    pub sweep: bool,
    /// Purge expired data while sweeping. If an archive is configured, the archiver does this instead.
    pub purge: bool,
}

impl EngineRoles {
    pub const ALL: Self = Self { work: true, sweep: true, purge: true };
}

/// State shared by all of the engine's tasks.
pub(crate) struct EngineState {
    deps: EngineDeps,
    settings: EngineSettings,
    supervisor: Supervisor,
    leases: leases::LeaseTable,
    permits: permits::Permits,
    accept_offers: accept_offers::AcceptOffers,
    unanswered_offers: unanswered_offers::UnansweredOffers,
    rate_limiter: rate_limiter::SendRateLimiter,
    call_slots: calls::CallLimiter,
    /// The [turns](pages) of attempts that write an at-most-once mark or cap reservations before their call.
    write_turns: calls::CallLimiter,
    /// The turns of the other attempts.
    turns: calls::CallLimiter,
    stop_checker: stop_checks::StopChecker,
    health: health::ProviderHealthTracker,
    refusals: refusals::RefusalTracker,
    failover: failover::FailoverState,
    services: services::ServiceLimiter,
    tokens: tokens::TokenTracker,
    bounces: suppressions::BounceTracker,
    claim_writer: claim_writes::ClaimWriter,
    cap_writer: caps::CapWriter,
    /// When true, no new claims are made.
    draining: watch::Sender<bool>,
    /// When true, in-flight provider calls are aborted.
    abort_calls: watch::Sender<bool>,
    /// Whether a suspected poison message, which must run in isolation, may be due.
    isolated_may_be_due: AtomicBool,
    /// Whether an isolated attempt is running. Suspected poison messages run one at a time, so that a crash is
    /// attributed to the right message.
    is_isolated_running: AtomicBool,
    /// Whether the receipt polling task is running.
    is_polling_receipts: AtomicBool,
    /// Lanes with waiting deliveries whose provider is no longer configured.
    orphaned_lanes: watch::Sender<Vec<Lane>>,
    /// Lanes whose due deliveries are not being claimed, and may therefore expire unnoticed.
    held_lanes: watch::Sender<Vec<Lane>>,
    /// Wakes the claimer after a change to a permit or a circuit, or after a reclaim.
    wake_claimer: Notify,
    recheck_requests: provider_recheck::RecheckRequests,
    caps_changed: Notify,
}

/// A running engine.
#[derive(Clone)]
pub struct Engine {
    state: Arc<EngineState>,
}

impl Engine {
    /// Starts the engine with all roles. `receipts` carries the providers' delivery receipts.
    #[must_use]
    pub fn start(deps: EngineDeps, settings: EngineSettings, receipts: mpsc::Receiver<Receipt>) -> Self {
        Self::start_with_roles(EngineRoles::ALL, deps, settings, receipts, Arc::default())
    }

    /// Starts only the tasks for the given roles. The node's probe tells them through `findings` when to poll.
    #[must_use]
    pub fn start_with_roles(
        roles: EngineRoles,
        deps: EngineDeps,
        settings: EngineSettings,
        receipts: mpsc::Receiver<Receipt>,
        findings: Arc<Findings>,
    ) -> Self {
        let (claim_writer, write_loops) = claim_writes::ClaimWriter::new(&deps);
        let (stop_checker, stop_check_loop) = stop_checks::new_checker(&deps);
        let (cap_writer, cap_loops) = caps::CapWriter::new(&deps);
        let worker_name = roles.work.then_some(settings.worker_name.as_str());
        let accept_offers = accept_offers::AcceptOffers::new(worker_name, deps.rng.next_u64());
        let state = Arc::new(EngineState {
            supervisor: Supervisor::new(deps.tasks.clone(), deps.clock.clone(), deps.telemetry.clone())
                .with_findings(findings),
            leases: leases::LeaseTable::new(deps.clock.clone()),
            permits: permits::Permits::default(),
            accept_offers,
            unanswered_offers: unanswered_offers::UnansweredOffers::default(),
            rate_limiter: rate_limiter::SendRateLimiter::default(),
            call_slots: calls::CallLimiter::default(),
            write_turns: calls::CallLimiter::default(),
            turns: calls::CallLimiter::default(),
            stop_checker,
            health: health::ProviderHealthTracker::default(),
            refusals: refusals::RefusalTracker::new(deps.telemetry.clone()),
            failover: failover::FailoverState::default(),
            services: services::ServiceLimiter::default(),
            tokens: tokens::TokenTracker::default(),
            bounces: suppressions::BounceTracker::default(),
            claim_writer,
            cap_writer,
            draining: watch::channel(false).0,
            abort_calls: watch::channel(false).0,
            isolated_may_be_due: AtomicBool::new(true),
            is_isolated_running: AtomicBool::new(false),
            is_polling_receipts: AtomicBool::new(false),
            orphaned_lanes: watch::channel(Vec::new()).0,
            held_lanes: watch::channel(Vec::new()).0,
            wake_claimer: Notify::new(),
            recheck_requests: provider_recheck::RecheckRequests::default(),
            caps_changed: Notify::new(),
            settings,
            deps,
        });
        // Runs on every node, because every node's API can list the pauses.
        state.spawn_supervised("pauses", pauses::run);
        if roles.work {
            write_loops.start(&state.supervisor);
            state.supervisor.spawn("stop checks", stop_check_loop, batcher::BatchLoop::run);
            state.start_worker_tasks(receipts);
            cap_loops.start(&state);
        }
        if roles.sweep {
            state.spawn_supervised("resume", resume::run);
            state.spawn_supervised("provider recheck", provider_recheck::run);
            state.spawn_supervised("expiry", expiry::run);
        }
        match roles {
            EngineRoles { sweep: true, purge: true, .. } => state.spawn_supervised("sweeper", sweeper::run::<true>),
            EngineRoles { sweep: true, .. } => state.spawn_supervised("sweeper", sweeper::run::<false>),
            // Another node sweeps, but this worker still needs to know which lanes are orphaned.
            EngineRoles { work: true, .. } => state.spawn_supervised("orphans", sweeper::watch_orphaned_lanes),
            EngineRoles { .. } => {}
        }
        Self { state }
    }

    /// Returns the handle through which this node's accept path lets the engine claim new deliveries. An engine
    /// without the `work` role claims none.
    #[must_use]
    pub fn local_worker(&self) -> Weak<dyn LocalWorker> {
        Arc::<EngineState>::downgrade(&self.state)
    }

    /// Stops claiming, waits up to `grace` for in-flight calls, then aborts them. Calls that may already have had an
    /// effect settle as `unknown`; the others return to the queue. Returns when everything is settled or `settle_grace`
    /// has also passed.
    pub async fn drain(&self, grace: Duration, settle_grace: Duration) {
        let state = &self.state;
        state.draining.send_replace(true);
        state.wake_claimer.notify_one();
        let clock = &state.deps.clock;
        let deadline = clock.monotonic() + grace;
        if !state.wait_until_idle(deadline).await {
            state.abort_calls.send_replace(true);
            state.wait_until_idle(deadline + settle_grace).await;
        }
        // Claims that cannot be released in time expire with their leases.
        tokio::select! {
            biased;
            _ = unanswered_offers::release_unused_claims(state) => {}
            () = clock.sleep_until((clock.monotonic() + settle_grace).min(deadline + settle_grace)) => {}
        }
        rate_limiter::release_shares(state).await;
    }

    /// Returns the lanes that this engine claims from, if it has the `work` role.
    #[must_use]
    pub fn lanes(&self) -> Vec<Lane> {
        let policy = self.state.policy();
        let mut lanes = self.state.orphaned_lanes.borrow().clone();
        lanes.extend(policy.providers.keys().flat_map(|provider| provider_lanes(provider)));
        lanes
    }

    /// Number of claims held: calls in flight plus those waiting for a call slot.
    #[must_use]
    pub fn in_flight(&self) -> usize {
        self.state.permits.in_flight()
    }

    /// If the provider's circuit is open, makes a trial call now instead of waiting for the circuit's delay.
    pub fn request_trial_call(&self, provider: &str) {
        self.state.health.schedule_trial_now(provider, self.state.deps.clock.monotonic());
        self.state.refusals.allow_trials_now(provider, self.state.deps.clock.monotonic());
        self.state.requested_trials().insert(provider.to_owned());
        self.recheck_waiting(provider);
    }

    /// Ends the waits that the provider's failure caused, because an operator has diverted it or requested a trial.
    pub fn recheck_waiting(&self, provider: &str) {
        self.state.recheck_requests.add(provider);
        self.state.wake_claimer.notify_one();
    }

    /// Checks the deliveries that wait for a cap again, because the caps have changed.
    pub fn recheck_capped(&self) {
        self.state.caps_changed.notify_one();
    }

    /// Opens the circuit of a sender that its provider refused in a callback.
    pub fn record_sender_refusal(&self, refusal: &SenderRefusal) {
        self.state.refusals.record_report(refusal, self.state.deps.clock.monotonic());
    }

    /// Closes the sender and refusal-streak circuits that no longer block any delivery.
    pub fn close_idle_refusal_circuits(&self) {
        let clock = &self.state.deps.clock;
        self.state.refusals.close_idle(clock.monotonic(), clock.now());
    }

    /// Closes every circuit of a provider that was reconfigured and may work now. The backlog behind an open circuit
    /// is sent at a gradually increasing rate.
    pub fn reset_circuits(&self, provider: &str) {
        for service in self.state.health.reset(provider, self.state.deps.clock.monotonic()) {
            self.state.emit_circuit_closed(provider, service);
        }
        self.state.refusals.close_all(provider);
        self.state.tokens.reset(provider);
        self.state.bounces.reset(provider);
        self.state.wake_claimer.notify_one();
    }
}

impl EngineState {
    fn start_worker_tasks(self: &Arc<Self>, receipts: mpsc::Receiver<Receipt>) {
        self.spawn_supervised("rate limiter", rate_limiter::run);
        self.spawn_supervised("claimer", claimer::run);
        self.spawn_supervised("accepted claims", accept_offers::start_attempts);
        self.spawn_supervised("unanswered offers", unanswered_offers::run);
        self.spawn_supervised("renewer", renewer::run);
        self.spawn_supervised("token restore", token_restore::run);
        let receiver = Arc::new(tokio::sync::Mutex::new(receipts));
        self.spawn_supervised("receipts", move |state, context| receipts::run(state, receiver.clone(), context));
    }

    /// Spawns a worker that runs on the engine's state.
    fn spawn_supervised<F, R>(self: &Arc<Self>, name: &'static str, run: F)
    where
        F: Fn(Arc<Self>, WorkerContext) -> R + Send + Sync + 'static,
        R: Future<Output = ()> + Send + 'static,
    {
        self.supervisor.spawn(name, self.clone(), run);
    }

    async fn sleep(&self, duration: Duration) {
        self.deps.clock.sleep_until(self.deps.clock.monotonic() + duration).await;
    }

    /// Returns whether the engine became idle by `deadline`.
    async fn wait_until_idle(&self, deadline: MonotonicTime) -> bool {
        loop {
            let work_ended = self.permits.work_ended();
            if self.permits.is_idle() {
                return true;
            }
            tokio::select! {
                biased;
                () = work_ended => {}
                () = self.deps.clock.sleep_until(deadline) => return self.permits.is_idle(),
            }
        }
    }

    fn policy(&self) -> Arc<Policy> {
        self.deps.policy.borrow().clone()
    }

    /// Whether `provider` is still the configured instance. The result of a call that began before a reload says nothing
    /// about the new instance.
    fn is_current_provider(&self, name: &str, provider: &ConfiguredProvider) -> bool {
        self.policy().providers.get(name).is_some_and(|current| Arc::ptr_eq(&current.adapter, &provider.adapter))
    }

    fn emit_provider_event(&self, provider: &str, event: ProviderEvent) {
        self.deps.telemetry.record(&TelemetryEvent::Provider { provider: provider.to_owned(), event });
    }

    fn is_draining(&self) -> bool {
        *self.draining.borrow()
    }

    fn step_context(&self, provider: Option<&ConfiguredProvider>) -> StepContext {
        StepContext {
            now: self.deps.clock.now(),
            jitter: self.deps.rng.jitter(),
            outbox: OutboxUse::Chosen,
            expects_receipts: provider.is_some_and(|configured| configured.adapter.sends_receipts()),
            duplicate_protection: provider
                .map_or(DuplicateProtection::None, |configured| configured.adapter.duplicate_protection()),
        }
    }

    /// Returns the shortest lease of any class, which sets the renewal and sweep intervals.
    fn shortest_lease(&self) -> Duration {
        self.policy().classes.values().map(|class| class.lease).min().unwrap_or(Duration::from_secs(30))
    }

    fn request_isolated_claim(&self) {
        self.isolated_may_be_due.store(true, Ordering::Relaxed);
        self.wake_claimer.notify_one();
    }
}

/// Held by the attempt that runs in isolation. Dropping it allows the next isolated claim, however the attempt ends.
pub(crate) struct IsolatedAttemptGuard(Arc<EngineState>);

impl Drop for IsolatedAttemptGuard {
    fn drop(&mut self) {
        self.0.is_isolated_running.store(false, Ordering::SeqCst);
        self.0.request_isolated_claim();
    }
}

/// Like `entry(name).or_default()`, but does not allocate the key if it already exists. That matters because it runs
/// several times per provider call.
fn with_entry<V: Default, T>(map: &mut BTreeMap<String, V>, name: &str, action: impl FnOnce(&mut V) -> T) -> T {
    match map.get_mut(name) {
        Some(value) => action(value),
        None => action(map.entry(name.to_owned()).or_default()),
    }
}

/// Returns all lanes of a provider, highest priority first.
fn provider_lanes(provider: &str) -> impl Iterator<Item = Lane> {
    Priority::ALL.iter().map(move |priority| Lane::new(provider, *priority))
}
