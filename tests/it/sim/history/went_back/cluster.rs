//! Nodes that are wired as a server with history on Redis is, and the mail that they send.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use async_trait::async_trait;
use belfry_core::crypto::vault::Vault;
use belfry_core::last_loss::LastLoss;
use belfry_core::loss_gate::LossGate;
use belfry_core::message::{OutgoingMessage, RenderedContent};
use belfry_core::policy::Policy;
use belfry_core::ports::history::LiveRecordStore as _;
use belfry_core::ports::provider::{CallContext, Provider};
use belfry_core::ports::renderer::{MessageRenderError, MessageRenderer, RenderedMessage};
use belfry_core::store_format::StoreFormat;
use belfry_domain::outcome::DuplicateProtection;
use belfry_domain::{Class, Delivery, NotificationId, Outcome, Reason, ReasonCode};
use belfry_history::catch_up::{CatchUp, Replayer};
use belfry_history::mirror::{Mirror, MirrorDeps};
use belfry_history::{ChangeLog, CombinedStore, Mover};
use belfry_service::broadcasts::fan_out;
use belfry_service::{ServiceOptions, Services};
use belfry_store_contract::memory_history::MemoryHistory;
use belfry_templates::inputs::RenderInputs;
use tokio::sync::watch;

use super::features::Features;
use super::mirror_source::FaultyMirrorSource;
use super::operator::{ERASED_PERSON, PAUSED_CLASS};
use super::{Plan, Rule, SimRedis};
use crate::sim::accept_path::AcceptPath;
use crate::sim::bugs::Bug;
use crate::sim::executor::{NodeId, Sim, WORLD};
use crate::sim::faulty_store::FaultyStore;
use crate::sim::history::cluster::new_combined_store;
use crate::sim::history::faulty_history::FaultyHistory;
use crate::sim::scenario::{RunPlan, SimRun};
use crate::sim::timing_regressions;
use crate::sim::workflows::cluster::expect_ready;

pub const SECRET: &[u8; 32] = &[7; 32];
const MOVE_AFTER: Duration = Duration::from_secs(60);
const RETENTION: Duration = Duration::from_secs(15 * 24 * 3_600);

#[derive(Clone)]
pub struct Mail {
    pub id: NotificationId,
    pub to: String,
    /// The login code, if any.
    pub text: String,
}

/// Renders mail, and is the provider that always accepts it.
struct Mailer {
    sim: Sim,
    vault: Arc<Vault>,
    sent: Mutex<Vec<Mail>>,
}

pub struct Cluster {
    pub plan: Plan,
    pub run: SimRun,
    pub redis: Arc<SimRedis>,
    pub rows: Arc<MemoryHistory>,
    pub broken_rules: Mutex<BTreeSet<Rule>>,
    pub features: Mutex<BTreeMap<NodeId, Arc<Features>>>,
    mailer: Arc<Mailer>,
    /// The nodes that have finished starting.
    serving: Mutex<BTreeMap<NodeId, AcceptPath>>,
}

impl Cluster {
    pub fn start(plan: Plan) -> Arc<Self> {
        let mut run =
            SimRun::new(RunPlan { bug: plan.bug, ..timing_regressions::plan(plan.seed, plan.node_count, Vec::new()) });
        run.classes.insert(PAUSED_CLASS.into(), Class { name: PAUSED_CLASS.into(), ..run.classes["receipt"].clone() });
        // A replay that refreshes the pauses wakes two workers.
        run.world.sim.ignore_wake_order();
        expect_ready(StoreFormat::initialize(&*run.store));
        run.store.enable_change_log();
        let mailer = Arc::new(Mailer {
            sim: run.world.sim.clone(),
            vault: run.node_accept_path(WORLD).vault,
            sent: Mutex::default(),
        });
        let cluster = Arc::new(Self {
            plan,
            redis: SimRedis::new(&run),
            run,
            rows: Arc::default(),
            broken_rules: Mutex::default(),
            features: Mutex::default(),
            mailer,
            serving: Mutex::default(),
        });
        cluster.run.world.sim.spawn(WORLD, Box::pin(cluster.clone().keep_nodes_running()));
        cluster
    }

    pub fn require(&self, holds: bool, rule: Rule) {
        self.broken_rules.lock().unwrap().extend((!holds).then_some(rule));
    }

    pub fn mail(&self) -> Vec<Mail> {
        self.mailer.sent.lock().unwrap().clone()
    }

    /// Returns the node's gate or, if `bug` is injected, one that is always open.
    fn gate_unless(&self, node: NodeId, bug: Bug) -> Arc<LossGate> {
        if self.plan.bug == Some(bug) { Arc::default() } else { self.redis.gate(node) }
    }

    /// Returns `None` unless the node is serving. If `bug` is injected, the services ignore losses.
    pub fn services(&self, node: NodeId, bug: Bug) -> Option<Services> {
        let deps = self.serving.lock().unwrap().get(&node)?.service_deps();
        let options = ServiceOptions { loss_gate: self.gate_unless(node, bug), ..ServiceOptions::default() };
        let services = Services::with_options(deps, SECRET, options);
        services.intake.attach_worker(self.run.world.observations().workers[&node].clone());
        Some(services)
    }

    async fn keep_nodes_running(self: Arc<Self>) {
        let sim = &self.run.world.sim;
        let mut stopped = Vec::from_iter(1..=self.plan.node_count);
        loop {
            stopped.extend(sim.take_crashed());
            self.serving.lock().unwrap().retain(|node, _| !stopped.contains(node));
            for node in stopped.extract_if(.., |_| !self.redis.server().is_down) {
                self.run.world.observations().crash_count += 1;
                sim.mark_up(node);
                sim.spawn(node, Box::pin(self.clone().start_node(node)));
            }
            sim.sleep(Duration::from_millis(500)).await;
        }
    }

    async fn start_node(self: Arc<Self>, node: NodeId) {
        let world = &self.run.world;
        let name = format!("node-{node}-{}", world.observations().crash_count);
        let live = Arc::new(FaultyStore {
            node,
            inner: self.run.store.clone(),
            world: world.clone(),
            bug: None,
            workflow_faults: None,
        });
        let store = self.start_history(&live, &name).await;
        let mut policy = Policy::clone(&self.run.node_accept_path(node).policy);
        policy.providers.get_mut("mail").unwrap().adapter = self.mailer.clone();
        policy.links.pages.entry("marketing".into()).or_default().offers_unsubscribe = true;
        let policy = Arc::new(policy);
        self.run.start_node_with(node, |deps| {
            deps.deliveries = store.clone();
            deps.pauses = self.features.lock().unwrap()[&node].pauses.clone();
            deps.vault = Some(self.mailer.vault.clone());
            deps.renderer = self.mailer.clone();
            deps.policy = watch::channel(policy.clone()).1;
            deps.loss_gate = self.gate_unless(node, Bug::VoidCodeIsSent);
        });
        self.serving
            .lock()
            .unwrap()
            .insert(node, AcceptPath { store: store.clone(), policy, ..self.run.node_accept_path(node) });
        let services = self.services(node, Bug::BroadcastsIgnoreLoss).unwrap();
        let deps = fan_out::FanOutDeps {
            broadcasts: live,
            deliveries: store,
            holds: self.run.store.clone(),
            rows: services.broadcast_rows(),
            clock: services.deps.clock,
            telemetry: services.deps.telemetry,
            policy: services.deps.policy,
            node: name,
        };
        world.supervisor(node).spawn("broadcasts", deps, fan_out::run);
    }

    async fn start_history(&self, live: &Arc<FaultyStore>, node_name: &str) -> Arc<CombinedStore> {
        let &FaultyStore { node, ref inner, ref world, .. } = &**live;
        let vault = self.run.node_accept_path(node).vault;
        let gate = self.redis.new_gate(node);
        gate.set_last_loss(expect_ready(LastLoss::load(&vault)));
        let history =
            FaultyHistory { node, inner: self.rows.clone(), world: world.clone(), bug: None, ledger: Arc::default() };
        let store = new_combined_store(live.clone(), inner.clone(), Arc::new(history), world.node_runtime(node));
        let change_log = Arc::new(ChangeLog::new(store.clone(), SECRET, RETENTION));
        let mirror = Arc::new(Mirror::new(MirrorDeps {
            redis: Arc::new(FaultyMirrorSource { redis: self.redis.clone(), network: live.clone() }),
            installation: inner.clone(),
            gate,
            history: store.clone(),
            secret: SECRET,
            encryption_keys: "",
            tombstone_retention: RETENTION,
        }));
        let features = Features::new(self, live, &store);
        self.features.lock().unwrap().insert(node, features.clone());
        let replayer = Replayer {
            change_log: change_log.clone(),
            mirror: Some(mirror.clone()),
            target: features,
            vault: vault.clone(),
            suppressions: inner.clone(),
            preferences: inner.clone(),
            topics: inner.clone(),
            recipients: inner.clone(),
            api_keys: inner.clone(),
            unfinished: Default::default(),
        };
        let catch_up = CatchUp {
            node_name: node_name.into(),
            move_after: MOVE_AFTER,
            mirror: mirror.clone(),
            replayer,
            holds: inner.clone(),
            telemetry: world.node_runtime(node),
        };
        let supervisor = world.supervisor(node);
        catch_up.start(&supervisor).await;
        supervisor.spawn("history monitor", store.clone(), CombinedStore::monitor);
        supervisor.spawn("history changes", change_log, ChangeLog::run);
        supervisor.spawn("history mirror", mirror.clone(), Mirror::run);
        supervisor.spawn("history mirror fill", mirror.clone(), Mirror::run_fills);
        let mover = Mover::new(store.clone(), vault, MOVE_AFTER, || RETENTION).with_mirror(Some(mirror));
        supervisor.spawn("history mover", Arc::new(mover), Mover::run);
        store
    }
}

#[async_trait]
impl MessageRenderer for Mailer {
    async fn render(&self, delivery: &Delivery, json: &str) -> Result<RenderedMessage, MessageRenderError> {
        let inputs: RenderInputs = serde_json::from_str(json).unwrap();
        let text =
            inputs.code.and_then(|code| self.vault.open_token(delivery.notification.0, &code)).unwrap_or_default();
        Ok(RenderedMessage {
            address: inputs.to.email.unwrap().email,
            message: RenderedContent::Sms { text, from: None },
            hash: "frozen".into(),
        })
    }

    fn contains_login_code(&self, inputs: &str) -> bool {
        RenderInputs::json_has_code(inputs)
    }
}

#[async_trait]
impl Provider for Mailer {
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
        let RenderedContent::Sms { text, .. } = &outgoing.message else { unreachable!() };
        self.sent.lock().unwrap().push(Mail {
            id: outgoing.notification,
            to: outgoing.address.0.replace("@example.com", ""),
            text: text.clone(),
        });
        if outgoing.address.0.starts_with(ERASED_PERSON) {
            // Keeps the delivery in flight during the snapshot.
            self.sim.sleep(Duration::from_secs(1)).await;
        }
        Outcome::Accepted { provider_ref: None, reason: Reason::new(ReasonCode::Ok) }
    }
}
