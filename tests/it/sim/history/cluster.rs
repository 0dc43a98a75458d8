//! The history store of a run, its outages, and each node's mover (which moves finished records to history).

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use belfry_core::ports::documents::DocumentStore;
use belfry_core::ports::history::{HistoryStore, LiveRecordStore};
use belfry_domain::State;
use belfry_domain::notification::NotificationRecord;
use belfry_history::{CombinedStore, CombinedStoreDeps, LiveStore, Mover, Pairing, RecordHashes};
use belfry_store_contract::memory_history::MemoryHistory;
use futures::FutureExt;

use super::faulty_history::{FaultyHistory, OutageKind};
use super::oracle::Ledger;
use super::users;
use crate::sim::executor::{NodeId, WORLD};
use crate::sim::faulty_store::FaultyStore;
use crate::sim::scenario::{RunPlan, SimRun};
use crate::sim::world::{NodeRuntime, World};

/// Longer than any delivery takes to expire, even with clock jumps.
const MAX_OUTAGE_DURATION: Duration = Duration::from_secs(900);

pub struct HistoryPlan {
    pub move_after: Duration,
    pub outages: Vec<Outage>,
}

pub struct Outage {
    /// Delay before the outage starts, counted from the end of the previous one.
    pub starts_after: Duration,
    /// With `None`, the outage lasts until every intent has been accepted and sent.
    pub duration: Option<Duration>,
    pub kind: OutageKind,
}

pub struct HistoryCluster {
    plan: HistoryPlan,
    pub(super) rows: Arc<MemoryHistory>,
    /// Reads both stores without faults or delays.
    pub fault_free_store: Arc<CombinedStore>,
    node_stores: Mutex<BTreeMap<NodeId, Arc<CombinedStore>>>,
    ledger: Arc<Mutex<Ledger>>,
}

pub(super) fn new_combined_store(
    live: Arc<dyn LiveStore>,
    documents: Arc<dyn DocumentStore>,
    history: Arc<dyn HistoryStore>,
    runtime: Arc<NodeRuntime>,
) -> Arc<CombinedStore> {
    // Simulated requests have neither a recipient id nor a collapse key.
    let hash_record = Box::new(|record: &NotificationRecord| RecordHashes {
        recipient_hash: None,
        collapse_groups: record.deliveries.iter().map(|_| None).collect(),
    });
    let pairing = Pairing::new(documents, runtime.clone(), &[7; 32], None);
    let (clock, telemetry) = (runtime.clone(), runtime);
    CombinedStore::new(CombinedStoreDeps { live, history, pairing, hash_record, has_archive: false, clock, telemetry })
}

impl HistoryCluster {
    pub(super) fn new_run(run_plan: RunPlan, plan: HistoryPlan) -> SimRun {
        let (mut run, rows) = (SimRun::new(run_plan), Arc::new(MemoryHistory::default()));
        let fault_free_store =
            new_combined_store(run.store.clone(), run.store.clone(), rows.clone(), run.world.node_runtime(WORLD));
        let cluster = Self { plan, rows, fault_free_store, node_stores: Mutex::default(), ledger: Arc::default() };
        run.history = Some(Arc::new(cluster));
        run
    }

    pub(super) fn of(run: &SimRun) -> &Self {
        run.history.as_ref().expect("the run has history")
    }

    pub(super) fn ledger(&self) -> MutexGuard<'_, Ledger> {
        self.ledger.lock().unwrap()
    }

    /// Returns the store that the node has used since it last started.
    pub fn node_store(&self, node: NodeId) -> Arc<CombinedStore> {
        self.node_stores.lock().unwrap()[&node].clone()
    }

    /// Starts a node's history store monitor and mover, as the server does, and returns its store.
    pub fn start_node(&self, run: &SimRun, live: Arc<FaultyStore>) -> Arc<CombinedStore> {
        let (node, world) = (live.node, run.world.clone());
        let history =
            FaultyHistory { node, inner: self.rows.clone(), world, bug: live.bug, ledger: self.ledger.clone() };
        let store = new_combined_store(live, run.store.clone(), Arc::new(history), run.world.node_runtime(node));
        self.node_stores.lock().unwrap().insert(node, store.clone());
        let accept_path = run.node_accept_path(node);
        let record_retention = accept_path.policy.record_retention;
        let mover = Mover::new(store.clone(), accept_path.vault, self.plan.move_after, move || record_retention);
        let supervisor = run.world.supervisor(node);
        supervisor.spawn("history monitor", store.clone(), CombinedStore::monitor);
        supervisor.spawn("history mover", Arc::new(mover), Mover::run);
        store
    }

    /// Starts the tasks that cause outages and those that simulate users.
    pub fn start(&self, run: &SimRun) {
        let run = Arc::new(run.clone_handle());
        spawn_awaited(&run.world, &self.ledger, inject_outages(run.clone()));
        spawn_awaited(&run.world, &self.ledger, users::browse(run.clone()));
        for intent in &run.plan.intents {
            spawn_awaited(&run.world, &self.ledger, users::modify_and_erase(run.clone(), intent.clone()));
        }
    }

    /// Whether all outage and user tasks have ended, and every record has moved to the history store.
    pub fn is_finished(&self, run: &SimRun) -> bool {
        let count_records = || run.store.count_records().now_or_never().expect("the inline store never waits").unwrap();
        self.ledger().running_task_count == 0 && count_records() == 0
    }
}

/// Spawns a task that no crash affects, and that the run waits for.
pub(super) fn spawn_awaited(
    world: &World,
    ledger: &Arc<Mutex<Ledger>>,
    task: impl Future<Output = ()> + Send + 'static,
) {
    ledger.lock().unwrap().running_task_count += 1;
    let ledger = ledger.clone();
    let counted_task = async move {
        task.await;
        ledger.lock().unwrap().running_task_count -= 1;
    };
    world.sim.spawn(WORLD, Box::pin(counted_task));
}

async fn inject_outages(run: Arc<SimRun>) {
    let (world, sim) = (&run.world, &run.world.sim);
    for outage in &HistoryCluster::of(&run).plan.outages {
        sim.sleep(outage.starts_after).await;
        world.observations().history_outage = Some(outage.kind);
        let deadline = sim.now() + MAX_OUTAGE_DURATION;
        sim.sleep(outage.duration.unwrap_or_default()).await;
        while outage.duration.is_none() && !is_everything_sent(&run) {
            if sim.now() > deadline {
                world
                    .observations()
                    .violations
                    .push("H2: sending stopped during an outage of the history store".into());
                break;
            }
            sim.sleep(Duration::from_secs(2)).await;
        }
        world.observations().history_outage = None;
    }
}

fn is_everything_sent(run: &SimRun) -> bool {
    let ids: Vec<_> = run.world.observations().acknowledged_ids.values().copied().collect();
    ids.len() == run.plan.intents.len()
        && !(ids.into_iter().filter_map(|id| run.read_record(id)).flat_map(|record| record.deliveries))
            .any(|delivery| delivery.state.is_waiting() || matches!(delivery.state, State::Sending { .. }))
}
