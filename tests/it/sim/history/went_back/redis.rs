//! Makes the store in memory behave as Redis does: it has snapshots and eras, and asks a node's gate before a claim.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};

use belfry_core::loss_gate::{LossGate, Sending};
use belfry_core::ports::StoreError;
use belfry_core::ports::clock::MonotonicTime;
use belfry_core::ports::deliveries::{ClaimBatch, ClaimRequest, DeliveryStore as _};
use belfry_domain::UnixMs;
use belfry_store_sqlite::SqliteStore;
use rusqlite::Connection;

use super::mirror_source::Partition;
use crate::sim::bugs::Bug;
use crate::sim::executor::NodeId;
use crate::sim::scenario::SimRun;
use crate::sim::workflows::cluster::expect_ready;
use crate::sim::world::World;

#[derive(Default)]
pub(super) struct Server {
    pub is_down: bool,
    pub refuses_claims: bool,
    pub started_at: MonotonicTime,
    /// `None` until a node has connected.
    pub era_started_at: Option<UnixMs>,
    pub partition: Partition,
    saved_partition: Partition,
}

pub struct SimRedis {
    pub(super) store: Arc<SqliteStore>,
    pub(super) world: World,
    pub(super) bug: Option<Bug>,
    server: Mutex<Server>,
    generation: Arc<AtomicU64>,
    gates: Mutex<BTreeMap<NodeId, Arc<LossGate>>>,
}

impl SimRedis {
    pub(super) fn new(run: &SimRun) -> Arc<Self> {
        let redis = Arc::new(Self {
            store: run.store.clone(),
            world: run.world.clone(),
            bug: run.plan.bug,
            server: Mutex::default(),
            generation: Arc::default(),
            gates: Mutex::default(),
        });
        run.world.observations().redis = Arc::downgrade(&redis);
        redis
    }

    pub(super) fn server(&self) -> MutexGuard<'_, Server> {
        self.server.lock().unwrap()
    }

    pub(super) fn sql<T>(&self, run: impl FnOnce(&Connection) -> rusqlite::Result<T>) -> T {
        self.store.with_connection(run).unwrap().unwrap()
    }

    fn for_each_table(&self, statement: &str) {
        self.sql(|db| {
            let mut query = db.prepare("SELECT name FROM main.sqlite_schema WHERE type = 'table'")?;
            let tables: Vec<String> = query.query_map([], |row| row.get(0))?.collect::<Result<_, _>>()?;
            tables.iter().try_for_each(|table| db.execute_batch(&statement.replace("{}", table)))
        });
    }

    pub(super) fn save_snapshot(&self) {
        let mut server = self.server();
        self.track_writes(&mut server.partition);
        server.saved_partition = server.partition.clone();
        self.for_each_table("CREATE TEMP TABLE saved_{} AS SELECT * FROM {}");
    }

    pub(super) fn return_to_snapshot(&self, is_failover: bool) {
        self.for_each_table("DELETE FROM {}");
        self.for_each_table("INSERT INTO {} SELECT * FROM saved_{}");
        self.generation.fetch_add(1, Ordering::SeqCst);
        let mut server = self.server();
        let started_at = if is_failover { server.started_at } else { self.world.sim.now() };
        *server = Server { started_at, partition: server.saved_partition.clone(), ..Server::default() };
    }

    pub fn connect(&self) -> Result<(), StoreError> {
        let mut server = self.server();
        if server.is_down {
            return Err(StoreError::Unavailable("connection refused".into()));
        }
        server.era_started_at.get_or_insert(self.world.now());
        Ok(())
    }

    pub(super) fn new_gate(&self, node: NodeId) -> Arc<LossGate> {
        let gate = Arc::new(LossGate::new(self.generation.clone()));
        self.gates.lock().unwrap().insert(node, gate.clone());
        gate
    }

    pub(super) fn gate(&self, node: NodeId) -> Arc<LossGate> {
        self.gates.lock().unwrap()[&node].clone()
    }

    pub fn refuses_claims(&self, node: NodeId) -> bool {
        self.server().refuses_claims || self.gate(node).refuses_claims()
    }

    pub fn claim(&self, node: NodeId, request: ClaimRequest) -> ClaimBatch {
        let gate = self.gate(node);
        if self.refuses_claims(node) {
            return ClaimBatch::default();
        }
        // Redis takes the node's own cutoff as an argument of the claim.
        let place_hold =
            |at: UnixMs| self.sql(|db| db.execute("INSERT OR IGNORE INTO meta VALUES ('hold', ?1)", [at.0]));
        let has_own_hold = matches!(gate.sending(), Sending::DueAfter(at) if place_hold(at) == 1);
        let mut batch = expect_ready(self.store.claim(request));
        if has_own_hold {
            self.sql(|db| db.execute("DELETE FROM meta WHERE key = 'hold'", []));
        }
        gate.mark_outdated(&mut batch.claims);
        batch
    }
}
