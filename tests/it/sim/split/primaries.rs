//! What the old primary does once it is cut off, and the replay of what its node remembers.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::{ClaimToken, DeliveryStore as _, SettleRequest, WriteResult};
use belfry_domain::replay::{Holder, replay_settle};
use belfry_domain::{Delivery, DeliveryId, State};
use belfry_store_sqlite::SqliteStore;
use rusqlite::types::Value;

use crate::sim::bugs::Bug;
use crate::sim::faulty_store::FaultyStore;
use crate::sim::scenario::SimRun;
use crate::sim::workflows::cluster::expect_ready;

/// How long a write waits for a replica.
const REPLICA_TIMEOUT: Duration = Duration::from_millis(500);

pub struct OldPrimary {
    store: Arc<SqliteStore>,
    waits_for_replica: bool,
    pub(super) is_cut_off: bool,
    /// The last settle of each delivery.
    settles: BTreeMap<DeliveryId, SettleRequest>,
}

impl FaultyStore {
    fn on_old_primary<T>(&self, action: impl FnOnce(&mut OldPrimary) -> T) -> Option<T> {
        let mut observed = self.world.observations();
        observed.old_primary.as_mut().filter(|primary| Arc::ptr_eq(&primary.store, &self.inner)).map(action)
    }

    pub(in crate::sim) fn waits_for_replica(&self) -> bool {
        self.on_old_primary(|primary| primary.waits_for_replica) == Some(true)
    }

    /// Makes a call that has run fail, if it needs a replica that its primary cannot reach.
    pub(in crate::sim) async fn replicated<T>(
        &self,
        call: impl Future<Output = Result<T, StoreError>>,
    ) -> Result<T, StoreError> {
        let result = call.await;
        if self.on_old_primary(|primary| primary.waits_for_replica && primary.is_cut_off) == Some(true) {
            self.world.sim.sleep(REPLICA_TIMEOUT).await;
            return Err(StoreError::Unavailable("no replica has the write".into()));
        }
        result
    }

    pub(in crate::sim) fn remember_settles(&self, batch: Vec<SettleRequest>, results: &[WriteResult]) {
        let written = batch.into_iter().zip(results).filter(|(_, result)| **result == WriteResult::Done);
        self.on_old_primary(|primary| primary.settles.extend(written.map(|(settle, _)| (settle.next.id, settle))));
    }
}

/// Gives `replica` everything that `primary` has now.
pub fn replicate(primary: &SqliteStore, replica: &SqliteStore) {
    let read = |statement: &str| -> Vec<Vec<Value>> {
        let rows = primary.with_connection(|db| {
            let mut query = db.prepare(statement)?;
            let column_count = query.column_count();
            query.query_map([], |row| (0..column_count).map(|column| row.get(column)).collect())?.collect()
        });
        let rows: rusqlite::Result<_> = rows.unwrap();
        rows.unwrap()
    };
    for name in read("SELECT name FROM sqlite_schema WHERE type = 'table'").concat() {
        let Value::Text(table) = name else { unreachable!() };
        let rows = read(&format!("SELECT * FROM {table}"));
        let write = |db: &rusqlite::Connection| {
            db.execute(&format!("DELETE FROM {table}"), []).unwrap();
            for row in rows {
                let insert = format!("INSERT INTO {table} VALUES ({})", vec!["?"; row.len()].join(","));
                db.execute(&insert, rusqlite::params_from_iter(row)).unwrap();
            }
        };
        replica.with_connection(write).unwrap();
    }
}

fn holder(store: &SqliteStore, id: DeliveryId) -> Option<ClaimToken> {
    expect_ready(store.list_active_claims(1_000)).into_iter().find(|claim| claim.id == id).map(|claim| claim.token)
}

/// Replaces the stored record, whoever holds it.
fn overwrite(store: &SqliteStore, stored: &Delivery, next: Delivery) {
    let next = Delivery { rev: stored.rev + 1, ..next };
    let results = match holder(store, stored.id) {
        Some(token) => expect_ready(store.settle(vec![SettleRequest::new(next, token)])),
        None => expect_ready(store.apply(vec![next])),
    };
    assert_eq!(results, [WriteResult::Done]);
}

impl OldPrimary {
    pub(super) const fn new(store: Arc<SqliteStore>, waits_for_replica: bool) -> Self {
        Self { store, waits_for_replica, is_cut_off: false, settles: BTreeMap::new() }
    }

    pub(super) fn replay_on(&self, new_side: &SimRun) {
        let new_primary = &*new_side.store;
        for settle in self.settles.values().filter(|settle| !matches!(settle.next.state, State::Sending { .. })) {
            let Some(stored) = expect_ready(new_primary.load(vec![settle.next.id])).pop() else { continue };
            let holder = match holder(new_primary, stored.id) {
                None => Holder::Nobody,
                Some(token) if token == settle.token => Holder::SameClaim,
                Some(_) => Holder::OtherClaim,
            };
            let next = if new_side.plan.bug == Some(Bug::ReplayComparesRevisions) {
                (settle.next.rev > stored.rev).then(|| Delivery::clone(&settle.next))
            } else {
                replay_settle(&stored, holder, &settle.next)
            };
            if let Some(next) = next {
                overwrite(new_primary, &stored, next);
            }
        }
    }
}
