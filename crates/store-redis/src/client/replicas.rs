//! What this node knows about one primary's replicas.

use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use tokio::time::Instant;

use super::errors::RedisErrorKind;

/// Once every wait has failed for this long, durable calls are refused without being run.
const LACKING_AFTER: Duration = Duration::from_secs(1);
/// If nothing has waited for this long, the next call finds out whether the replicas are back.
const FAILURE_TTL: Duration = Duration::from_secs(3);

/// The result of a [survey](super::survey).
#[derive(Clone, Debug, Default)]
pub struct Requirement {
    /// How many replicas must confirm a write.
    pub count: u8,
    /// The primary's replication offset.
    pub offset: u64,
    /// A command that the survey needs and may not run.
    pub refusal: Option<RedisErrorKind>,
}

#[derive(Default)]
pub struct ReplicaStatus {
    state: Mutex<State>,
    /// Held during a survey.
    pub survey_lock: tokio::sync::Mutex<()>,
}

#[derive(Default)]
struct State {
    /// From the start of the first failed wait since the last success, to the end of the latest one.
    failing: Option<(Instant, Instant)>,
    requirement: Option<Requirement>,
}

impl ReplicaStatus {
    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }

    pub fn record_wait(&self, started_at: Instant, has_succeeded: bool) {
        let failing = &mut self.lock().failing;
        *failing = (!has_succeeded).then(|| (failing.map_or(started_at, |(since, _)| since), Instant::now()));
    }

    /// Returns `None` before the first survey.
    pub fn requirement(&self) -> Option<Requirement> {
        self.lock().requirement.clone()
    }

    pub fn set_requirement(&self, requirement: Requirement) {
        let mut state = self.lock();
        if state.requirement.as_ref().is_some_and(|previous| previous.count > requirement.count) {
            state.failing = None;
        }
        state.requirement = Some(requirement);
    }

    /// Whether the latest wait has failed.
    pub fn is_failing(&self) -> bool {
        self.lock().failing.is_some()
    }

    /// Whether the primary has too few replicas for the configured durability.
    pub fn are_lacking(&self) -> bool {
        self.lock()
            .failing
            .is_some_and(|(since, until)| until - since >= LACKING_AFTER && until.elapsed() < FAILURE_TTL)
    }
}
