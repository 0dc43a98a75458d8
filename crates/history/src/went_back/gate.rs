//! Keeps a node from using the record store until the facts that it may have lost are back.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use belfry_core::facts::FactLog;
use belfry_core::history_status::HistoryFault;
use belfry_core::ports::StoreError;
use belfry_core::ports::records::{
    CommitResult, DueRecords, ListEntry, ListQuery, RecordStore, TakeDueRequest, Transaction,
};
use belfry_core::timeout::with_timeout;
use belfry_domain::{Key, UnixMs};
use futures::FutureExt as _;
use tokio::sync::{Notify, watch};

use crate::Result;

const MAX_WAIT: Duration = Duration::from_secs(10);

tokio::task_local! {
    /// Set for the replay, whose calls pass a closed gate.
    pub(super) static REPLAY: ();
}

pub struct GatedRecords {
    records: Arc<dyn RecordStore>,
    facts: Arc<FactLog>,
    /// `None` until the first check has ended. Every call holds a receiver.
    access: watch::Sender<Option<Result<()>>>,
    /// `access` would wake its receivers in a random order, which the simulation could not replay.
    changed: Notify,
    has_committed: AtomicBool,
}

fn closed_error() -> StoreError {
    HistoryFault::Outage.error("it is being checked for lost writes")
}

impl GatedRecords {
    /// The gate stays closed until a [`LossWatch`](super::LossWatch) opens it.
    #[must_use]
    pub fn new(records: Arc<dyn RecordStore>, facts: Arc<FactLog>) -> Arc<Self> {
        Arc::new(Self {
            records,
            facts,
            access: watch::Sender::default(),
            changed: Notify::new(),
            has_committed: AtomicBool::new(false),
        })
    }

    /// Whether this node has committed since the last call.
    pub(super) fn take_has_committed(&self) -> bool {
        self.has_committed.swap(false, Ordering::Relaxed)
    }

    fn set_access(&self, access: Result<()>) {
        self.access.send_replace(Some(access));
        self.changed.notify_waiters();
    }

    pub(super) fn open(&self) {
        self.set_access(Ok(()));
    }

    fn is_open(&self) -> bool {
        *self.access.borrow() == Some(Ok(()))
    }

    /// Also ends the calls in progress, which could otherwise reach the new server before the facts do.
    pub(super) async fn close(&self) {
        if self.is_open() {
            self.set_access(Err(closed_error()));
            with_timeout(&*self.facts.vault.clock, MAX_WAIT, self.access.closed()).await;
        }
    }

    /// Sets the error with which calls fail, unless the gate is open.
    pub(super) fn explain(&self, error: StoreError) {
        if !self.is_open() {
            self.set_access(Err(error));
        }
    }

    async fn pass<T>(&self, call: impl Future<Output = T>) -> Result<T> {
        if REPLAY.try_with(|()| ()).is_ok() {
            return Ok(call.await);
        }
        let access = self.access.subscribe();
        let first_check = self.changed.notified();
        if access.borrow().is_none() {
            with_timeout(&*self.facts.vault.clock, MAX_WAIT, first_check).boxed().await;
        }
        let changed = self.changed.notified();
        access.borrow().clone().unwrap_or_else(|| Err(closed_error()))?;
        tokio::select! {
            biased;
            () = changed => Err(closed_error()),
            result = call => Ok(result),
        }
    }
}

#[async_trait]
impl RecordStore for GatedRecords {
    async fn commit_records(&self, transactions: Vec<Transaction>) -> Result<Vec<CommitResult>> {
        let results = self.pass(self.records.commit_records(transactions)).await?;
        self.has_committed.store(true, Ordering::Relaxed);
        results
    }

    async fn get_records(&self, keys: Vec<Key>) -> Vec<Result<Vec<u8>>> {
        let key_count = keys.len();
        self.pass(self.records.get_records(keys)).await.unwrap_or_else(|error| vec![Err(error); key_count])
    }

    async fn take_due_records(
        &self,
        requests: Vec<TakeDueRequest>,
        now: UnixMs,
        retry_at: UnixMs,
    ) -> Result<DueRecords> {
        self.pass(self.records.take_due_records(requests, now, retry_at)).await?
    }

    async fn list_records(&self, query: ListQuery) -> Result<Vec<ListEntry>> {
        self.pass(self.records.list_records(query)).await?
    }

    async fn get_counters(&self, group: Key) -> Result<BTreeMap<String, i64>> {
        self.pass(self.records.get_counters(group)).await?
    }

    fn can_lease_at_creation(&self) -> bool {
        self.is_open() && self.records.can_lease_at_creation()
    }

    fn fact_log(&self) -> Option<&FactLog> {
        Some(&self.facts)
    }
}
