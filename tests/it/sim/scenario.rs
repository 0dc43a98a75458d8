//! One simulation run: several nodes over one store, callers that send duplicate requests, and a seed that decides what
//! fails when.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use belfry_core::crypto::secret::Secret;
use belfry_core::crypto::vault::Vault;
use belfry_core::loss_gate::LossGate;
use belfry_core::pause_cache::PauseCache;
use belfry_core::policy::Policy;
use belfry_core::ports::deliveries::{DeliveryStore, Owner, WriteResult};
use belfry_core::ports::schedules::Schedule;
use belfry_domain::admission::AdmissionRules;
use belfry_domain::caps::Cap;
use belfry_domain::delivery::StopRequest;
use belfry_domain::notification::NotificationRecord;
use belfry_domain::outcome::DuplicateProtection;
use belfry_domain::{Class, DeliveryEvent, NotificationId, PacePlan};
use belfry_engine::{Engine, EngineDeps, EngineSettings};
use belfry_service::schedules::worker;
use belfry_store_sqlite::SqliteStore;
use futures::FutureExt;
use tokio::sync::{mpsc, oneshot, watch};

use super::accept_path::{AcceptPath, Intent};
use super::bugs::Bug;
pub use super::classes::classes;
use super::executor::{NodeId, Sim, WORLD};
use super::faulty_store::FaultyStore;
use super::history::HistoryCluster;
use super::render::SimRender;
use super::workflows::cluster::WorkflowCluster;
use super::world::{LEASE_DURATION, Phase, World};
use super::{digests, fan_out};

mod policy;

pub fn owner() -> Owner {
    Owner { tenant: "acme".into(), environment: "live".into() }
}

/// The inputs of a run.
#[derive(Clone, Debug)]
pub struct RunPlan {
    pub seed: u64,
    pub node_count: usize,
    pub intents: Vec<Intent>,
    pub inject_faults: bool,
    pub bug: Option<Bug>,
    /// For each node, the number of the task poll before which each crash happens. The count restarts with the node.
    pub crash_polls: BTreeMap<NodeId, Vec<u64>>,
    pub inject_clock_jumps: bool,
    /// Delay before the provider responds.
    pub provider_latency: Duration,
    /// Send rate limit of the email provider.
    pub pace: Option<PacePlan>,
    /// Caps by class name.
    pub caps: BTreeMap<String, Vec<Cap>>,
}

pub struct SimRun {
    pub world: World,
    pub store: Arc<SqliteStore>,
    pub plan: RunPlan,
    pub classes: BTreeMap<String, Class>,
    /// Replaces the default simulated time after which a run counts as stuck.
    pub time_limit: Option<Duration>,
    rules: BTreeMap<String, AdmissionRules>,
    /// Schedules that are in the store from the start.
    pub initial_schedules: Vec<Schedule>,
    /// Whether there is a broadcast to fan out.
    has_broadcast: bool,
    /// If set, there is a second email provider with this response time.
    pub standby_latency: Option<Duration>,
    pub workflows: Option<Arc<WorkflowCluster>>,
    pub history: Option<Arc<HistoryCluster>>,
}

impl SimRun {
    pub fn new(plan: RunPlan) -> Self {
        let world = World::new(Sim::new(plan.seed));
        world.observations().faults_enabled = plan.inject_faults;
        world.observations().bug = plan.bug;
        let store = SqliteStore::in_memory(world.node_runtime(WORLD));
        Self {
            world,
            store,
            plan,
            classes: classes(),
            time_limit: None,
            rules: BTreeMap::new(),
            initial_schedules: Vec::new(),
            has_broadcast: false,
            standby_latency: None,
            workflows: None,
            history: None,
        }
    }

    /// Creates a run with fan-out workers. The broadcast must be stored before the run starts.
    pub fn with_fan_out(plan: RunPlan) -> Self {
        Self { has_broadcast: true, ..Self::new(plan) }
    }

    /// Creates a run with admission rules for some classes.
    pub fn with_rules(plan: RunPlan, rules: BTreeMap<String, AdmissionRules>) -> Self {
        let run = Self { rules, ..Self::new(plan) };
        let exempt_classes = run.rules.iter().filter(|(_, rules)| rules.pause_exempt);
        run.world.observations().pause_exempt_classes = exempt_classes.map(|(name, _)| name.clone()).collect();
        run
    }

    /// Runs until every caller is acknowledged and every delivery has ended. Returns whether that state was reached.
    pub fn run_to_completion(&self) -> bool {
        self.run_until(|| true)
    }

    /// Like [`Self::run_to_completion`], but continues until `condition` holds too.
    pub fn run_until(&self, condition: impl Fn() -> bool) -> bool {
        self.start_all_nodes();
        for intent in self.plan.intents.clone() {
            self.world.sim.spawn(WORLD, Box::pin(run_caller(self.caller_context(), intent)));
        }
        self.world.sim.spawn(WORLD, Box::pin(restart_crashed_nodes(self.clone_handle())));
        if let Some(history) = &self.history {
            history.start(self);
        }
        if self.plan.inject_clock_jumps {
            let world = self.world.clone();
            self.world.sim.spawn(WORLD, Box::pin(step_clock_randomly(world)));
        }
        let faults_end_at = self.world.sim.now() + Duration::from_secs(40);
        let world = self.world.clone();
        self.world.sim.spawn(
            WORLD,
            Box::pin(async move {
                world.sim.sleep_until(faults_end_at).await;
                world.observations().faults_enabled = false;
            }),
        );
        // Movers poll all the time, so a run with history gets a shorter deadline.
        let default_limit = Duration::from_secs(if self.history.is_some() { 1_200 } else { 24 * 3600 });
        let deadline = self.world.sim.now() + self.time_limit.unwrap_or(default_limit);
        let mut idle_check_count = 0_u32;
        self.world.sim.run(deadline, || {
            idle_check_count += 1;
            idle_check_count.is_multiple_of(20) && condition() && self.is_finished()
        })
    }

    pub fn start_all_nodes(&self) {
        for node in 1..=self.plan.node_count {
            self.start_node(node);
        }
    }

    fn is_finished(&self) -> bool {
        let observed = self.world.observations();
        // Stop at the first violation, because a failed run may never finish.
        if self.history.is_some() && !observed.violations.is_empty() {
            return true;
        }
        // While faults are on, stalled workers that have lost their lease may still send messages.
        if observed.acknowledged_ids.len() < self.plan.intents.len()
            || (observed.faults_enabled && self.plan.inject_faults)
            || (self.plan.inject_faults && observed.ledger.awaits_retry(self.world.sim.now()))
        {
            return false;
        }
        drop(observed);
        if !self.schedules_finished() || self.history.as_ref().is_some_and(|history| !history.is_finished(self)) {
            return false;
        }
        let observed = self.world.observations();
        let ids: Vec<NotificationId> = observed.acknowledged_ids.values().copied().collect();
        drop(observed);
        let tenants = std::collections::BTreeSet::from_iter(self.plan.intents.iter().map(|intent| intent.tenant));
        let read_for = |tenant: &str, id| self.read_record_for_owner(&Owner { tenant: tenant.into(), ..owner() }, id);
        let is_terminal = |id| {
            let mut others = tenants.iter().filter(|tenant| **tenant != owner().tenant);
            let record = self.read_record(id).or_else(|| others.find_map(|tenant| read_for(tenant, id)));
            record.is_none_or(|record| record.deliveries.iter().all(|delivery| delivery.has_ended()))
        };
        ids.into_iter().all(|id| is_terminal(id) && self.digests_of(id).into_iter().all(is_terminal))
            && (!self.has_broadcast || fan_out::is_broadcast_finished(self))
            && self.workflows.as_ref().is_none_or(|workflows| workflows.is_finished(self))
    }

    /// Returns the digests that an item was merged into.
    pub fn digests_of(&self, item: NotificationId) -> Vec<NotificationId> {
        let deliveries = self.read_record(item).map(|record| record.deliveries).unwrap_or_default();
        deliveries.iter().filter_map(|delivery| delivery.merged_into()).collect()
    }

    /// Returns a store that reads both live and moved records, without faults or delays.
    fn record_reader(&self) -> Arc<dyn DeliveryStore> {
        match &self.history {
            Some(history) => history.fault_free_store.clone(),
            None => self.store.clone(),
        }
    }

    pub fn read_record(&self, id: NotificationId) -> Option<NotificationRecord> {
        self.read_record_for_owner(&owner(), id)
    }

    pub fn read_record_for_owner(&self, owner: &Owner, id: NotificationId) -> Option<NotificationRecord> {
        self.record_reader().read(owner, id).now_or_never().expect("the inline store never waits").unwrap()
    }

    pub fn read_inputs(&self, id: NotificationId) -> Option<String> {
        self.store.get_inputs(id).now_or_never().expect("the inline store never waits").unwrap()
    }

    /// Returns a copy that shares this run's world and stores, for use in a spawned task.
    pub fn clone_handle(&self) -> Self {
        Self {
            world: self.world.clone(),
            store: self.store.clone(),
            plan: self.plan.clone(),
            classes: self.classes.clone(),
            time_limit: self.time_limit,
            rules: self.rules.clone(),
            initial_schedules: self.initial_schedules.clone(),
            has_broadcast: self.has_broadcast,
            standby_latency: self.standby_latency,
            workflows: self.workflows.clone(),
            history: self.history.clone(),
        }
    }

    pub async fn cancel(&self, id: NotificationId) {
        cancel(&self.caller_context(), id).await;
    }

    fn caller_context(&self) -> CallerContext {
        let (receipt_tx, _) = mpsc::channel(1);
        CallerContext {
            world: self.world.clone(),
            store: self.store.clone(),
            history: self.history.clone(),
            policy: self.policy(WORLD, &receipt_tx),
            node_count: self.plan.node_count,
            bug: self.plan.bug,
        }
    }

    pub fn start_node(&self, node: NodeId) -> Engine {
        self.start_node_with(node, |_| {})
    }

    pub fn start_node_with(&self, node: NodeId, customize: impl FnOnce(&mut EngineDeps)) -> Engine {
        self.world.sim.mark_up(node);
        self.world.observations().loaded_pauses.remove(&node);
        let runtime = self.world.node_runtime(node);
        let faulty_store = Arc::new(FaultyStore {
            node,
            inner: self.store.clone(),
            world: self.world.clone(),
            bug: self.plan.bug,
            workflow_faults: None,
        });
        let (receipt_tx, receipt_rx) = mpsc::channel(64);
        let policy = self.policy(node, &receipt_tx);
        let loss_gate = Arc::new(LossGate::new(self.world.observations().server_generation.clone()));
        let mut deps = EngineDeps {
            deliveries: self.start_history(faulty_store.clone()),
            loss_gate,
            vault: None,
            wake_queue: Arc::default(),
            paces: faulty_store.clone(),
            caps: faulty_store.clone(),
            recipients: self.store.clone(),
            suppressions: self.store.clone(),
            preferences: self.store.clone(),
            defaults: None,
            holders: None,
            digests: faulty_store.clone(),
            pauses: Arc::new(PauseCache::new(faulty_store.clone())),
            renderer: Arc::new(SimRender { bug: self.plan.bug, render_count: std::sync::atomic::AtomicU64::new(0) }),
            endpoints: None,
            secret: Secret::new(&[7; 32]),
            create_seen_token: Arc::new(|id| format!("seen {id}")),
            clock: runtime.clone(),
            rng: runtime.clone(),
            tasks: runtime.clone(),
            telemetry: runtime.clone(),
            policy: watch::channel(policy.clone()).1,
        };
        customize(&mut deps);
        let engine = Engine::start(deps, self.engine_settings(node), receipt_rx);
        self.world.observations().workers.insert(node, engine.local_worker());
        if self.rules.values().any(|rules| rules.digest.is_some()) {
            digests::start_digest_worker(node, self.accept_path(node, policy.clone()), self);
        }
        if !self.initial_schedules.is_empty() {
            let services = Arc::new(self.accept_path(node, policy).services());
            let deps = services.scheduler(faulty_store, self.store.clone());
            self.world.supervisor(node).spawn("schedules", deps, worker::run);
        }
        if self.has_broadcast {
            fan_out::start_fan_out_worker(node, self.node_accept_path(node), self);
        }
        if let Some(workflows) = &self.workflows {
            workflows.start_node(node, self);
        }
        if let Some(next_crash_poll) = self.plan.crash_polls.get(&node).and_then(|crashes| crashes.first()) {
            self.world.sim.schedule_crash(node, *next_crash_poll);
        }
        engine
    }

    fn engine_settings(&self, node: NodeId) -> EngineSettings {
        EngineSettings {
            // As on a real server, the worker name changes at every start.
            worker_name: format!("node-{node}-{}", self.world.observations().crash_count),
            poll_interval: Duration::from_secs(1),
            purge_interval: Duration::from_secs(3600),
        }
    }

    /// Starts the node's mover if the run has history, and returns the store through which the node sees records.
    fn start_history(&self, live: Arc<FaultyStore>) -> Arc<dyn DeliveryStore> {
        match &self.history {
            Some(history) => history.start_node(self, live),
            None => live,
        }
    }

    /// Returns an accept path for a part of the node that calls no provider.
    pub fn node_accept_path(&self, node: NodeId) -> AcceptPath {
        self.accept_path(node, self.policy(node, &mpsc::channel(1).0))
    }

    fn accept_path(&self, node: NodeId, policy: Arc<Policy>) -> AcceptPath {
        new_accept_path(node, &self.world, &self.store, self.history.as_deref(), (policy, self.plan.bug))
    }
}

fn new_accept_path(
    node: NodeId,
    world: &World,
    store: &Arc<SqliteStore>,
    history: Option<&HistoryCluster>,
    (policy, bug): (Arc<Policy>, Option<Bug>),
) -> AcceptPath {
    let faulty_store =
        Arc::new(FaultyStore { node, inner: store.clone(), world: world.clone(), bug, workflow_faults: None });
    AcceptPath {
        node,
        runtime: world.node_runtime(node),
        store: match history {
            Some(history) => history.node_store(node),
            None => faulty_store.clone(),
        },
        recipients: store.clone(),
        suppressions: store.clone(),
        preferences: store.clone(),
        digests: faulty_store,
        vault: Vault::new(store.clone(), world.node_runtime(node), "", &[7; 32]),
        policy,
        bug,
    }
}

/// Restarts crashed nodes after a random delay.
async fn restart_crashed_nodes(mut run: SimRun) {
    loop {
        run.world.sim.sleep(Duration::from_millis(100)).await;
        for node in run.world.sim.take_crashed() {
            {
                let mut observed = run.world.observations();
                observed.crash_count += 1;
                observed.phase_at_crash = observed.phase_at_crash.or(observed.phase).or(Some(Phase::BeforeCommit));
            }
            if let Some(crashes) = run.plan.crash_polls.get_mut(&node)
                && !crashes.is_empty()
            {
                crashes.remove(0);
            }
            let downtime_ms = run.world.sim.random_below(2 * LEASE_DURATION.as_millis() as u64);
            run.world.sim.sleep(Duration::from_millis(downtime_ms)).await;
            run.start_node(node);
        }
    }
}

async fn step_clock_randomly(world: World) {
    for _ in 0..3 {
        world.sim.sleep(Duration::from_millis(world.sim.random_below(12_000))).await;
        let step_ms = i64::try_from(world.sim.random_below(120_000)).unwrap() - 60_000;
        world.step_wall_clock(step_ms);
    }
}

#[derive(Clone)]
struct CallerContext {
    world: World,
    store: Arc<SqliteStore>,
    history: Option<Arc<HistoryCluster>>,
    policy: Arc<Policy>,
    node_count: usize,
    bug: Option<Bug>,
}

impl CallerContext {
    /// Sends one request to a random node. Returns `None` if the node crashed meanwhile or the store was unavailable.
    async fn submit(&self, intent: &Intent) -> Option<NotificationId> {
        let node = 1 + usize::try_from(self.world.sim.random_below(self.node_count as u64)).unwrap();
        let accept_path =
            new_accept_path(node, &self.world, &self.store, self.history.as_deref(), (self.policy.clone(), self.bug));
        let (reply_tx, reply_rx) = oneshot::channel();
        let intent = intent.clone();
        let request = async move {
            // The caller may no longer be waiting, which is harmless.
            reply_tx.send(accept_path.submit(&intent).await).ok();
        };
        self.world.sim.spawn(node, Box::pin(request));
        reply_rx.await.ok().flatten()
    }
}

/// Simulates a caller: retries until acknowledged, then sends the intent's duplicate requests and, if planned, a
/// cancellation.
async fn run_caller(context: CallerContext, intent: Intent) {
    let sim = context.world.sim.clone();
    sim.sleep(intent.request_at).await;
    let mut id = None;
    while id.is_none() {
        id = context.submit(&intent).await;
        if id.is_none() {
            sim.sleep(Duration::from_millis(50 + sim.random_below(500))).await;
        }
    }
    let id = id.unwrap();
    context.world.observations().acknowledged_ids.insert(intent.key.clone(), id);
    for _ in 0..intent.duplicate_count {
        sim.sleep(Duration::from_millis(sim.random_below(4_000))).await;
        if let Some(duplicate_id) = context.submit(&intent).await
            && duplicate_id != id
        {
            context
                .world
                .observations()
                .violations
                .push(format!("P2: {} returned {id} and then {duplicate_id}", intent.key));
        }
    }
    if intent.should_cancel {
        sim.sleep(Duration::from_millis(sim.random_below(3_000))).await;
        cancel(&context, id).await;
    }
}

async fn cancel(context: &CallerContext, id: NotificationId) {
    let Some(record) = context.store.read(&owner(), id).await.unwrap() else { return };
    for delivery in record.deliveries {
        let stop_request = StopRequest::Cancel { cancelled_by: "caller".into(), reason: "changed my mind".into() };
        let class = &classes()[&delivery.class];
        let step_context = belfry_domain::StepContext {
            now: belfry_core::ports::clock::Clock::now(context.world.node_runtime(WORLD).as_ref()),
            jitter: 0,
            outbox: belfry_domain::ending::OutboxUse::Chosen,
            expects_receipts: false,
            duplicate_protection: DuplicateProtection::None,
        };
        if let Ok(transition) =
            belfry_domain::step(&delivery, class, DeliveryEvent::StopRequested(stop_request), step_context)
        {
            // If a concurrent write wins, the cancellation simply has no effect.
            if context.store.apply(vec![transition.next]).await.unwrap() == [WriteResult::Done] {
                context.world.observations().ledger.cancelled_at.insert(delivery.id, context.world.sim.now());
            }
        }
    }
}
