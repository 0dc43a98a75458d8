//! The components that make up workflows, and what they are built from.

use std::sync::Arc;
use std::time::Duration;

use belfry_core::observe::circuits::OpenCircuitsFn;
use belfry_core::pause_cache::PauseCache;
use belfry_core::ports::caps::CapStore;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::holds::HoldStore;
use belfry_core::ports::records::RecordStore;
use belfry_core::ports::topics::TopicStore;
use belfry_service::Services;

use crate::definitions::Definitions;
use crate::fetches::Fetches;
use crate::privacy::Exports;
use crate::recovery::{LiveStore, Recovery};
use crate::runs::erasure::Erasure;
use crate::runs::events::RunEvents;
use crate::runs::views::Runs;
use crate::triggers::accept::Triggers;
use crate::triggers::cancellation::Cancellations;
use crate::triggers::expiry::TriggerRetention;
use crate::waits::events::Waits;
use crate::waits::wakes::RunWaker;
use crate::worker::Worker;

/// How long a worker's lease on a trigger, run or batch lasts. After that another worker repeats the work, which is
/// safe.
pub const WORK_LEASE: Duration = Duration::from_secs(10);

/// What the components of a [`WorkflowService`] are built from.
#[derive(Clone)]
pub struct WorkflowDeps {
    pub services: Arc<Services>,
    pub definitions: Arc<Definitions>,
    pub workflows: Arc<dyn RecordStore>,
    pub topics: Arc<dyn TopicStore>,
    pub caps: Arc<dyn CapStore>,
    pub holds: Arc<dyn HoldStore>,
    pub pauses: Arc<PauseCache>,
    /// This node's open circuits.
    pub circuits: OpenCircuitsFn,
    /// The name and owner of each sink that receives an event when this node ends a run.
    pub run_event_sinks: Vec<(String, Owner)>,
    /// Set if the record store is separate from the live store.
    pub separate_live_store: Option<LiveStore>,
}

/// A node's workflow components. They share their records with the worker, so that a trigger starts without waiting for
/// a poll. Every operation that fails with a store error is safe to retry.
pub struct WorkflowService {
    pub definitions: Arc<Definitions>,
    pub triggers: Arc<Triggers>,
    pub runs: Arc<Runs>,
    pub waits: Arc<Waits>,
    pub exports: Arc<Exports>,
    pub cancellations: Arc<Cancellations>,
    pub retention: Arc<TriggerRetention>,
    pub erasure: Arc<Erasure>,
    pub fetches: Arc<Fetches>,
    /// Set if the record store is separate from the live store.
    pub recovery: Option<Arc<Recovery>>,
    pub worker: Arc<Worker>,
    pub(crate) waker: Arc<RunWaker>,
    pub(crate) run_events: Arc<RunEvents>,
}

impl WorkflowService {
    #[must_use]
    pub fn new(deps: WorkflowDeps) -> Arc<Self> {
        let service = Arc::new(crate::wiring::build(&deps));
        let weak_service = Arc::downgrade(&service);
        deps.services.workflows.attach(weak_service);
        service
    }
}
