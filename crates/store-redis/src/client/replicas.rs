//! What this node knows about one primary's replicas.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

/// Once every wait has failed for this long, durable calls are refused without being run.
const LACKING_AFTER: Duration = Duration::from_secs(1);
/// If nothing has waited for this long, the next call finds out whether the replicas are back.
const FAILURE_TTL: Duration = Duration::from_secs(3);

#[derive(Default)]
pub struct ReplicaStatus(Mutex<State>);

#[derive(Default)]
struct State {
    /// From the start of the first failed wait since the last success, to the end of the latest one.
    failing: Option<(Instant, Instant)>,
}

impl ReplicaStatus {
    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn record_wait(&self, started_at: Instant, has_succeeded: bool) {
        let failing = &mut self.lock().failing;
        *failing = (!has_succeeded).then(|| (failing.map_or(started_at, |(since, _)| since), Instant::now()));
    }

    /// Whether the primary has too few replicas for the configured durability.
    pub fn are_lacking(&self) -> bool {
        self.lock()
            .failing
            .is_some_and(|(since, until)| until - since >= LACKING_AFTER && until.elapsed() < FAILURE_TTL)
    }
}
