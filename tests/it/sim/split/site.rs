//! The two sides of a split, their nodes and their callers.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use belfry_core::store_format::StoreFormat;
use belfry_domain::workflow::{RunId, TriggerId};
use belfry_domain::{NotificationId, UnixMs};
use belfry_request::caller::Caller;
use belfry_request::json::parse;
use belfry_store_sqlite::SqliteStore;
use belfry_workflows::definitions::parse_workflow;
use belfry_workflows::triggers::{TriggerArrival, TriggerOutcome, TriggerTarget};
use belfry_workflows::{WorkflowService, worker};
use futures::future::{join, join_all};
use serde_json::json;
use tokio::sync::oneshot;

use super::primaries::{OldPrimary, replicate};
use super::{Plan, TRIGGER_KEY_PREFIX};
use crate::sim::accept_path::{AcceptPath, Intent};
use crate::sim::executor::{NodeId, WORLD};
use crate::sim::faulty_store::FaultyStore;
use crate::sim::scenario::{SimRun, owner};
use crate::sim::workflows::cluster::{expect_ready, new_service};
use crate::sim::world::World;

const WORKFLOW: &str = "offer";
/// Longer than a run's lease, so that a step which node 1 could not finish has been taken again.
const SETTLE_TIME: Duration = Duration::from_secs(25);

struct Node {
    accept_path: AcceptPath,
    workflows: Arc<WorkflowService>,
}

pub struct Site {
    world: World,
    old_side: SimRun,
    new_side: SimRun,
    runs: Arc<SqliteStore>,
    nodes: Mutex<BTreeMap<NodeId, Arc<Node>>>,
    healed_at: OnceLock<UnixMs>,
}

impl Site {
    pub fn new(plan: &Plan) -> Arc<Self> {
        let old_side = SimRun::new(plan.run.clone());
        let world = old_side.world.clone();
        let mut new_side = old_side.clone_handle();
        new_side.store = SqliteStore::in_memory(world.node_runtime(WORLD));
        expect_ready(StoreFormat::initialize(&*old_side.store));
        world.observations().old_primary = Some(OldPrimary::new(old_side.store.clone(), !plan.is_ack));
        let runs = SqliteStore::in_memory(world.node_runtime(WORLD));
        Arc::new(Self { world, old_side, new_side, runs, nodes: Mutex::default(), healed_at: OnceLock::new() })
    }

    pub const fn new_side(&self) -> &SimRun {
        &self.new_side
    }

    pub fn healed_at(&self) -> UnixMs {
        *self.healed_at.get().unwrap()
    }

    fn start_node(&self, id: NodeId, side: &SimRun) -> Arc<WorkflowService> {
        side.start_node(id);
        let store = Arc::new(FaultyStore {
            node: id,
            inner: side.store.clone(),
            world: self.world.clone(),
            bug: side.plan.bug,
            workflow_faults: None,
        });
        let workflows = new_service(side.node_accept_path(id), store, self.runs.clone(), &side.store, None).main;
        worker::start(workflows.worker.clone(), &self.world.supervisor(id));
        let node = Node { accept_path: side.node_accept_path(id), workflows: workflows.clone() };
        self.nodes.lock().unwrap().insert(id, Arc::new(node));
        workflows
    }

    /// Returns once the split has healed, every caller is acknowledged and every delivery has ended.
    pub async fn play(self: Arc<Self>, plan: Plan) {
        let sim = &self.world.sim;
        let delay = format!("{}s", 2 + plan.extension.as_secs());
        let steps = json!([{"name": "wait", "delay": delay}, {"name": "email", "send": {"channels": ["email"], "template": "t"}}]);
        let workflow = parse_workflow(WORKFLOW, &json!({"class": "marketing", "steps": steps})).unwrap();
        expect_ready(self.start_node(1, &self.old_side).definitions.save(&owner(), workflow, "key_1"));
        join(self.split_and_heal(&plan), join_all(plan.run.intents.iter().map(|intent| self.call(intent)))).await;
        self.world.observations().faults_enabled = false;
        sim.sleep(SETTLE_TIME).await;
        let ids = self.world.observations().acknowledged_ids.clone();
        let deliveries =
            || ids.values().filter_map(|id| self.new_side.read_record(*id)).flat_map(|record| record.deliveries);
        while !deliveries().all(|delivery| delivery.has_ended()) {
            sim.sleep(Duration::from_secs(1)).await;
        }
    }

    async fn split_and_heal(&self, plan: &Plan) {
        let sim = &self.world.sim;
        sim.sleep(plan.split_at).await;
        replicate(&self.old_side.store, &self.new_side.store);
        self.world.observations().old_primary.as_mut().unwrap().is_cut_off = true;
        sim.sleep(plan.failover_after).await;
        self.start_node(2, &self.new_side);
        sim.sleep(plan.heal_after + plan.extension).await;

        self.nodes.lock().unwrap().remove(&1);
        sim.schedule_crash(1, sim.poll_count(1) + 1);
        while sim.take_crashed().is_empty() {
            sim.sleep(Duration::from_millis(10)).await;
        }
        self.world.observations().crash_count += 1;
        let old_primary = self.world.observations().old_primary.take().unwrap();
        old_primary.replay_on(&self.new_side);
        self.healed_at.set(self.world.now()).unwrap();
        self.start_node(1, &self.new_side);
    }

    /// Repeats the request on random nodes until one acknowledges it.
    async fn call(&self, intent: &Intent) {
        let sim = &self.world.sim;
        sim.sleep(intent.request_at).await;
        let id = loop {
            if let Some(id) = self.submit(1 + sim.random_below(2) as usize, intent.clone()).await {
                break id;
            }
            sim.sleep(Duration::from_millis(50 + sim.random_below(500))).await;
        };
        self.world.observations().acknowledged_ids.insert(intent.key.clone(), id);
    }

    async fn submit(&self, id: NodeId, intent: Intent) -> Option<NotificationId> {
        let node = self.nodes.lock().unwrap().get(&id)?.clone();
        let is_trigger = intent.key.starts_with(TRIGGER_KEY_PREFIX);
        // The old primary would not confirm the trigger's profile.
        if is_trigger && id == 1 && self.world.observations().old_primary.as_ref().is_some_and(|old| old.is_cut_off) {
            return None;
        }
        let (reply_tx, reply_rx) = oneshot::channel();
        let request = async move {
            let reply =
                if is_trigger { node.trigger(&intent.key).await } else { node.accept_path.submit(&intent).await };
            reply_tx.send(reply).ok();
        };
        self.world.sim.spawn(id, Box::pin(request));
        reply_rx.await.ok()?
    }
}

impl Node {
    /// Triggers the workflow for a new recipient. Returns the id that its email must get.
    async fn trigger(&self, key: &str) -> Option<NotificationId> {
        let caller = Caller {
            tenant: "acme".into(),
            environment: "live".into(),
            namespace: "main".into(),
            key_id: "key_1".into(),
            only: None,
        };
        let id = TriggerId::from_idempotency_key("acme", "live", "main", key);
        let arrival = TriggerArrival { id, target: TriggerTarget::Workflow(WORKFLOW), traceparent: None };
        let body = json!({"to": {"recipients": [{"id": key, "email": format!("{key}@example.com")}]}}).to_string();
        match self.workflows.triggers.trigger(&caller, &arrival, &parse(body.as_bytes()).unwrap()).await.ok()? {
            TriggerOutcome::Created(_) | TriggerOutcome::Duplicate(_) => {
                Some(RunId::new(id, key).notification_id("email"))
            }
            TriggerOutcome::Refused(problems) if problems.iter().any(|problem| problem.is_retryable()) => None,
            outcome => panic!("the simulation sends only valid triggers: {outcome:?}"),
        }
    }
}
