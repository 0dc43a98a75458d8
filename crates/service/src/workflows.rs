//! What event routes, schedules, sinks and deliveries need from workflows. The workflows crate depends on this one,
//! and implements the trait.

use std::sync::{Arc, OnceLock, Weak};

use async_trait::async_trait;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::events::OutboundEvent;
use belfry_domain::workflow::{RunId, TriggerId, Workflow};
use belfry_domain::{Key, NotificationId, UnixMs};
use belfry_request::caller::Caller;
use belfry_request::fields::FieldProblem;
use belfry_request::warnings::Warnings;

/// The workflow name under which topic notifications appear. No workflow definition can use this name.
pub const TOPIC_NOTIFICATION_WORKFLOW: &str = "@topic";

/// Replaces an erased actor's id, so that other people's runs still render.
pub const ERASED_ACTOR: &str = "erased";

/// What a request triggers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TriggerTarget<'a> {
    /// The body has `to`, `actor`, `exclude`, `data`, `brand` and `cancel_key`.
    Workflow(&'a str),
    /// The body is a notification without `to`, with `actor` and `exclude`. It goes to this topic's subscribers.
    Topic(&'a str),
    /// Like `Workflow`, for a definition that need not be published.
    Test(&'a Workflow),
}

impl TriggerTarget<'_> {
    #[must_use]
    pub fn path(self) -> String {
        match self {
            Self::Workflow(name) => format!("workflows/{name}"),
            Self::Topic(name) => format!("topics/{name}"),
            Self::Test(workflow) => format!("workflows/{}/test/{}", workflow.name, workflow.version),
        }
    }
}

/// A trigger whose id derives from an event or from a schedule's slot.
#[derive(Clone, Copy)]
pub struct DerivedTrigger<'a> {
    pub id: TriggerId,
    pub target: TriggerTarget<'a>,
    /// JSON text, or the reason why it could not be built. A duplicate is recognized even if the body could not be
    /// built.
    pub body: Result<&'a str, &'a FieldProblem>,
    /// The JSON text that is fingerprinted to recognise a duplicate.
    pub fingerprint_json: &'a str,
    /// When the event happened or the slot was due. A trigger older than its deduplication window is refused.
    pub intent_at: Option<UnixMs>,
    /// Whether the trigger is accepted although its class's expiry has passed since `intent_at`.
    pub accepts_expired: bool,
    pub traceparent: Option<&'a str>,
    /// When the body was written, if it is submitted repeatedly. Its inline people yield to later changes.
    pub written_at: Option<UnixMs>,
    /// If true, the trigger is not stored.
    pub dry_run: bool,
}

/// A cancellation by cancel key that an event route made.
#[derive(Clone, Copy)]
pub struct DerivedCancellation<'a> {
    /// Derives from the event and the route, and recognises a duplicate.
    pub id: TriggerId,
    pub workflow: &'a str,
    /// JSON text, or the reason why it could not be built.
    pub body: Result<&'a str, &'a FieldProblem>,
    /// The JSON text that is fingerprinted to tell a duplicate from another event with its id.
    pub fingerprint_json: &'a str,
    /// When the event happened. One older than the longest deduplication window is refused.
    pub intent_at: Option<UnixMs>,
    /// If true, nothing is cancelled.
    pub dry_run: bool,
}

/// The outcome of submitting a [`DerivedTrigger`] or a [`DerivedCancellation`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DerivedOutcome {
    Created {
        is_expired: bool,
        warnings: Warnings,
    },
    Duplicate,
    /// A different trigger was accepted under the same id.
    Mismatch,
    /// If a problem `is_retryable`, the trigger is not invalid and may be retried.
    Refused(Vec<FieldProblem>),
}

/// The oldest events about ended runs that a sink has yet to receive.
#[derive(Default)]
pub struct RunEventBatch {
    /// The events, each with the key by which it is removed after publishing.
    pub events: Vec<(Key, OutboundEvent)>,
    /// Total number of waiting events.
    pub lag: u64,
}

/// The trigger that started a run. Not `Debug`, because its data is content.
pub struct RunTrigger {
    pub id: TriggerId,
    /// JSON text.
    pub data: String,
}

/// The [fallbacks](Workflow::fallbacks_of) of one `send` step of a run.
#[derive(Default)]
pub struct Fallbacks {
    /// Whether the step has a fallback, or is one.
    pub has_any: bool,
    /// Whether the run may yet take one of them. It then checks for a miss when it ends.
    pub is_pending: bool,
    /// The notifications of those that it has taken.
    pub later: Vec<NotificationId>,
    /// The notifications for which this step is a fallback.
    pub earlier: Vec<NotificationId>,
}

/// The workflow operations that this crate calls. Every method is safe to retry after a [`StoreError`].
#[async_trait]
pub trait Workflows: Send + Sync + 'static {
    /// Accepts a trigger, which is durable on return.
    async fn submit_trigger(&self, caller: &Caller, trigger: DerivedTrigger<'_>) -> Result<DerivedOutcome, StoreError>;

    /// Applies an event's cancellation, which is durable on return.
    async fn submit_cancellation(
        &self,
        owner: &Owner,
        event: DerivedCancellation<'_>,
    ) -> Result<DerivedOutcome, StoreError>;

    /// Returns the version of a workflow that a trigger would run now.
    async fn published(&self, owner: &Owner, name: &str) -> Result<Option<Arc<Workflow>>, StoreError>;

    /// Stops all of a trigger's runs, including those that do not exist yet, and their unsent messages.
    async fn cancel_trigger(&self, id: TriggerId) -> Result<(), StoreError>;

    /// Returns the run's trigger, or `None` if it has expired or the run continues a batch of several.
    async fn trigger_of_run(&self, run: RunId) -> Result<Option<RunTrigger>, StoreError>;

    async fn fallbacks(&self, owner: &Owner, run: RunId, step: &str) -> Result<Fallbacks, StoreError>;

    /// Makes these runs check what they wait for, now and once more shortly afterwards.
    async fn wake_runs(&self, runs: &[RunId]) -> Result<(), StoreError>;

    /// Returns the sink's oldest unpublished run events, or none while another node is publishing them.
    async fn fetch_run_events(&self, sink: &str, node: &str) -> Result<RunEventBatch, StoreError>;

    /// Returns the key of the list of records that [`Self::fetch_run_events`] reads.
    fn run_events_list(&self, sink: &str) -> Key;

    async fn remove_run_events(&self, keys: Vec<Key>) -> Result<(), StoreError>;
}

/// The workflow service, which is attached after the services that it depends on are built.
#[derive(Clone, Default)]
pub struct WorkflowHandle(Arc<OnceLock<Weak<dyn Workflows>>>);

impl WorkflowHandle {
    /// Only the first call has an effect.
    pub fn attach(&self, workflows: Weak<dyn Workflows>) {
        self.0.get_or_init(|| workflows);
    }

    /// # Errors
    /// [`StoreError::Unavailable`] if no workflow service is attached, or if it has shut down.
    pub fn get(&self) -> Result<Arc<dyn Workflows>, StoreError> {
        let workflows = self.0.get().and_then(Weak::upgrade);
        workflows.ok_or_else(|| StoreError::Unavailable("the workflow service is not running".into()))
    }
}
