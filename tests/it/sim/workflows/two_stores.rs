//! A record store that is separate from the live store. Each can lose acknowledged writes without the other.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use async_trait::async_trait;
use belfry_core::ports::clock::MonotonicTime;
use belfry_core::ports::deliveries::PlannedNotification;
use belfry_core::ports::history::{LiveRecordStore as _, LiveState};
use belfry_core::ports::records::{
    CommitResult, DueRecords, ListEntry, ListQuery, RecordStore, TakeDueRequest, Transaction,
};
use belfry_core::records::Result;
use belfry_domain::{Key, NotificationId, UnixMs};
use belfry_store_postgres::{PostgresHistory, PostgresOptions, PostgresRecords};
use belfry_store_sqlite::SqliteStore;
use belfry_workflows::recovery::{LossDetector, SETTLE_TIME};
use tokio::runtime::{Builder, Runtime};

use crate::sim::bugs::Bug;
use crate::sim::executor::{NodeId, WORLD};
use crate::sim::scenario::SimRun;
use crate::sim::world::World;

/// Times are counted from the start of the run.
#[derive(Clone, Debug, Default)]
pub struct TwoStorePlan {
    /// The live store acknowledges accepts during this time, and loses them in a failover at its end.
    pub lost_accepts: Range<Duration>,
    /// The record store crashes, which loses its leases, and is down during this time.
    pub record_outage: Range<Duration>,
    /// How many of its latest transactions the crash loses too.
    pub lost_transaction_count: usize,
    /// Two empty databases, for before and after the crash. Without them, records are in SQLite.
    pub postgres_urls: Vec<String>,
    /// Whether nodes keep facts and check the mark. The scenario then calls [`TwoStores::fail_over`].
    pub has_standby: bool,
    /// Whether the live store starts without a checkpoint, so that recovery checks the first steps whatever happens.
    pub is_new_installation: bool,
}

#[derive(Default)]
pub struct Marks {
    /// Each mark, its server, and the number of transactions before it.
    pub written: Vec<(UnixMs, String, usize)>,
    pub bound_servers: BTreeMap<NodeId, String>,
    /// When the promoted standby begins to answer.
    promoted_at: Option<MonotonicTime>,
}

pub struct TwoStores {
    plan: TwoStorePlan,
    world: World,
    started_at: MonotonicTime,
    bug: Option<Bug>,
    live: Arc<SqliteStore>,
    records: Mutex<Arc<dyn RecordStore>>,
    journal: Mutex<Vec<Transaction>>,
    pub marks: Mutex<Marks>,
    pub lost_notifications: Mutex<BTreeSet<NotificationId>>,
    /// Runs each call to completion, so that real I/O takes no simulated time.
    runtime: Runtime,
}

impl TwoStores {
    pub fn start(plan: TwoStorePlan, run: &SimRun) -> Arc<Self> {
        let stores = Arc::new(Self {
            world: run.world.clone(),
            started_at: run.world.sim.now(),
            bug: run.plan.bug,
            live: run.store.clone(),
            records: Mutex::new(run.store.clone()),
            journal: Mutex::default(),
            marks: Mutex::default(),
            lost_notifications: Mutex::default(),
            runtime: Builder::new_current_thread().enable_all().build().unwrap(),
            plan,
        });
        stores.restart_record_store(stores.plan.postgres_urls.first());
        let crashing = stores.clone();
        let crash = async move {
            crashing.world.sim.sleep(crashing.plan.record_outage.start).await;
            crashing.restart_record_store(crashing.plan.postgres_urls.last());
        };
        run.world.sim.spawn(WORLD, Box::pin(crash));
        stores
    }

    /// Replays what is left of the journal into an empty store.
    fn restart_record_store(&self, postgres_url: Option<&String>) {
        let store: Arc<dyn RecordStore> = match postgres_url {
            None => SqliteStore::in_memory(self.world.node_runtime(WORLD)),
            Some(url) => {
                let _context = self.runtime.enter();
                let options = PostgresOptions { timeout: Duration::from_secs(240), ..PostgresOptions::new(url) };
                Arc::new(PostgresRecords::new(Arc::new(PostgresHistory::new(&options).unwrap()), &options).unwrap())
            }
        };
        let mut journal = self.journal.lock().unwrap();
        let kept_count = journal.len().saturating_sub(self.plan.lost_transaction_count);
        journal.truncate(kept_count);
        self.runtime.block_on(store.commit_records(journal.clone())).unwrap();
        *self.records.lock().unwrap() = store;
    }

    fn elapsed(&self) -> Duration {
        self.world.sim.now() - self.started_at
    }

    pub fn is_record_store_down(&self) -> bool {
        self.plan.record_outage.contains(&self.elapsed())
            || self.marks.lock().unwrap().promoted_at > Some(self.world.sim.now())
    }

    pub fn transaction_count(&self) -> usize {
        self.journal.lock().unwrap().len()
    }

    /// Promotes a standby that has only the first transactions, and the marks before the last of them.
    pub fn fail_over(&self, kept_count: usize, outage: Duration) {
        self.journal.lock().unwrap().truncate(kept_count);
        self.restart_record_store(None);
        let mut marks = self.marks.lock().unwrap();
        marks.written.retain(|(_, _, transaction_count)| *transaction_count < kept_count);
        marks.promoted_at = Some(self.world.sim.now() + outage);
    }

    pub fn server(&self) -> &'static str {
        if self.marks.lock().unwrap().promoted_at.is_some() { "standby" } else { "primary" }
    }

    pub fn is_fenced(&self, node: NodeId) -> bool {
        let server = self.server();
        self.marks.lock().unwrap().bound_servers.get(&node).is_some_and(|bound| bound != server)
    }

    /// Whether the failover will lose this accept.
    pub fn loses(&self, batch: &[PlannedNotification]) -> bool {
        let is_lost = self.plan.lost_accepts.contains(&self.elapsed());
        self.lost_notifications.lock().unwrap().extend(batch.iter().filter(|_| is_lost).map(|new| new.notification.id));
        is_lost
    }

    /// Whether both failures are over, and the lost notifications are back or have had time to come back.
    pub fn has_settled(&self, run: &SimRun) -> bool {
        let is_recovered = self.lost_notifications.lock().unwrap().iter().all(|id| run.read_record(*id).is_some());
        let failures_end = self.plan.lost_accepts.end.max(self.plan.record_outage.end);
        self.elapsed() > failures_end + if is_recovered { Duration::ZERO } else { 2 * SETTLE_TIME }
    }

    fn store(&self) -> Arc<dyn RecordStore> {
        self.records.lock().unwrap().clone()
    }
}

#[async_trait]
impl LossDetector for TwoStores {
    async fn eras(&self) -> Result<Vec<String>> {
        let has_failed_over = self.elapsed() >= self.plan.lost_accepts.end && self.bug != Some(Bug::FailoverUnnoticed);
        Ok(vec!["unaffected".into(), has_failed_over.to_string()])
    }

    async fn is_lost(&self, id: NotificationId) -> Result<bool> {
        Ok(matches!(self.live.look_up(vec![id]).await?[..], [LiveState::Absent]))
    }
}

#[async_trait]
impl RecordStore for TwoStores {
    async fn commit_records(&self, transactions: Vec<Transaction>) -> Result<Vec<CommitResult>> {
        self.journal.lock().unwrap().extend(transactions.clone());
        self.runtime.block_on(self.store().commit_records(transactions))
    }

    async fn get_records(&self, keys: Vec<Key>) -> Vec<Result<Vec<u8>>> {
        self.runtime.block_on(self.store().get_records(keys))
    }

    async fn take_due_records(
        &self,
        requests: Vec<TakeDueRequest>,
        now: UnixMs,
        retry_at: UnixMs,
    ) -> Result<DueRecords> {
        self.runtime.block_on(self.store().take_due_records(requests, now, retry_at))
    }

    async fn list_records(&self, query: ListQuery) -> Result<Vec<ListEntry>> {
        self.runtime.block_on(self.store().list_records(query))
    }

    async fn get_counters(&self, group: Key) -> Result<BTreeMap<String, i64>> {
        self.runtime.block_on(self.store().get_counters(group))
    }
}
