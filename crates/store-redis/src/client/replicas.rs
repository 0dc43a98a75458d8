//! What this node knows about one primary's replicas.

use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use redis::Value;
use tokio::time::Instant;

use super::settings::Address;

/// Once every wait has failed for this long, durable calls are refused without being run.
const LACKING_AFTER: Duration = Duration::from_secs(1);
/// If nothing has waited for this long, the next call finds out whether the replicas are back.
const FAILURE_TTL: Duration = Duration::from_secs(3);
/// How long a replica is remembered after it has left. By then, every reachable sentinel knows if it was promoted.
const REPLICA_TTL: Duration = Duration::from_secs(10);

#[derive(Default)]
pub struct ReplicaStatus(Mutex<State>);

#[derive(Default)]
struct State {
    /// From the start of the first failed wait since the last success, to the end of the latest one.
    failing: Option<(Instant, Instant)>,
    /// Under Sentinel, how many replicas keep up with the primary.
    expected_count: u8,
    /// The primary's replication offset in its last reply to `ROLE`.
    last_offset: i64,
    /// When the primary last listed each replica.
    listed_at: BTreeMap<Address, Instant>,
}

impl ReplicaStatus {
    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock()
    }

    pub fn record_wait(&self, started_at: Instant, has_succeeded: bool) {
        let failing = &mut self.lock().failing;
        *failing = (!has_succeeded).then(|| (failing.map_or(started_at, |(since, _)| since), Instant::now()));
    }

    /// A sentinel may promote any replica, even while the primary and the others are healthy. So a write that fewer than
    /// this many have confirmed is acknowledged only if no failover has begun.
    pub fn expected_count(&self) -> u8 {
        self.lock().expected_count
    }

    pub fn set_expected_count(&self, count: u8) {
        self.lock().expected_count = count;
    }

    /// Expects the replicas in a primary's reply to `ROLE` that have everything from before the previous reply. It
    /// never expects fewer, because a replica that has left may be the one that is being promoted.
    pub fn observe_role(&self, offset: i64, replicas: &Value) {
        let replicas: Vec<Vec<String>> = redis::from_redis_value_ref(replicas).unwrap_or_default();
        let mut state = self.lock();
        let last_offset = std::mem::replace(&mut state.last_offset, offset);
        let offsets = replicas.iter().filter_map(|fields| fields.get(2)?.parse::<i64>().ok());
        let count = offsets.filter(|offset| *offset >= last_offset).count();
        state.expected_count = state.expected_count.max(count.try_into().unwrap_or(u8::MAX));
        state.listed_at.retain(|_, at| at.elapsed() < REPLICA_TTL);
        state.listed_at.extend(replicas.iter().filter_map(|fields| {
            Some((Address { host: fields.first()?.clone(), port: fields.get(1)?.parse().ok()? }, Instant::now()))
        }));
    }

    /// Returns the replicas that the primary has, or had until a few seconds ago.
    pub fn recent_addresses(&self) -> Vec<Address> {
        self.lock().listed_at.keys().cloned().collect()
    }

    /// Whether the primary has too few replicas for the configured durability.
    pub fn are_lacking(&self) -> bool {
        self.lock()
            .failing
            .is_some_and(|(since, until)| until - since >= LACKING_AFTER && until.elapsed() < FAILURE_TTL)
    }
}
