//! The interface of the accept path, and the state behind it.

mod admission;
mod digest_slots;
mod duplicates;
mod endpoint_binding;
pub(crate) mod prepare;
mod slack;
mod store;

use std::sync::{Arc, OnceLock, Weak};

use async_trait::async_trait;
use belfry_core::observe::TelemetryEvent;
use belfry_core::platform::Platform;
use belfry_core::policy::Policy;
use belfry_core::ports::claim_at_accept::LocalWorker;
use belfry_core::ports::deliveries::{DeliveryStore, PlannedNotification};
use belfry_core::ports::digests::DigestStore;
use belfry_core::records::Result;
use belfry_directory::Directory;
use belfry_domain::notification::Fingerprint;
use belfry_domain::{NotificationId, UnixMs};
use belfry_request::caller::Caller;
use belfry_request::fields::FieldProblem;
use belfry_request::json::Node;
use belfry_request::warnings::Warnings;
use belfry_templates::people::People;

use crate::Candidate;
use crate::DerivedIntent;
use crate::content_check::ContentCheck;
use crate::links::LinkSealer;
use crate::plan::{Arrival, PlanContext};
use crate::recent_renders::RecentRenders;
use crate::response::AcceptOutcome;
use crate::stored_recipients::RequestContext;
use crate::submission::{Submission, ValidationContext};

/// The entry point for new notifications: prepares requests, detects duplicates and stores the rest.
#[async_trait]
pub trait Intake: Send + Sync + 'static {
    /// Parses, validates and plans one request. `ignored_member` names a JSON member that is not part of the request (a
    /// batch item's `key`). Can be slow for a large request.
    async fn prepare(
        &self,
        context: RequestContext<'_>,
        arrival: &Arrival,
        node: &Node<'_>,
        ignored_member: Option<&str>,
    ) -> Candidate;

    /// Like [`Self::prepare`], for a request that Belfry has built.
    async fn prepare_derived(
        &self,
        intent: DerivedIntent<'_>,
        context: RequestContext<'_>,
        node: &Node<'_>,
    ) -> Candidate;

    /// Returns the warnings or problems of a request to a sample recipient, without planning it.
    async fn validate(
        &self,
        context: RequestContext<'_>,
        actors: People,
        node: &Node<'_>,
    ) -> std::result::Result<Warnings, Vec<FieldProblem>>;

    /// For callers that act between [validation](ValidationContext::validate) and [planning](Self::plan).
    fn validation_context<'a>(
        &'a self,
        policy: &'a Policy,
        context: RequestContext<'a>,
        now: UnixMs,
    ) -> ValidationContext<'a>;

    /// Plans a submission, and keeps the messages that this node's worker may be about to send.
    fn plan(
        &self,
        submission: Submission<'_>,
        id: NotificationId,
        arrival: &Arrival,
        fingerprint: Fingerprint,
        context: PlanContext<'_>,
    ) -> PlannedNotification;

    /// Suppresses the deliveries that may not be sent, using one lookup for the whole batch. If the lookup fails,
    /// nothing is suppressed here, since the sending worker checks again. Returns the telemetry to emit for each item
    /// once it is stored.
    async fn apply_suppressions(&self, batch: &mut [PlannedNotification]) -> Vec<Vec<TelemetryEvent>>;

    /// Accepts up to [`MAX_BATCH_ITEMS`](belfry_core::ports::deliveries::MAX_BATCH_ITEMS) requests independently, and
    /// returns their outcomes in the same order.
    ///
    /// # Errors
    /// [`StoreError`]: no request is known to have been accepted. The call is safe to retry.
    async fn accept(&self, caller: &Caller, candidates: Vec<Candidate>) -> Result<Vec<AcceptOutcome>>;

    /// Returns the response for a request whose id is already known, or `None` if the id is new.
    async fn respond_if_duplicate(
        &self,
        caller: &Caller,
        id: NotificationId,
        fingerprint: &Fingerprint,
    ) -> Result<Option<AcceptOutcome>>;

    /// Whether the candidate matches the request stored under its id; `None` if the id is new. Unlike
    /// [`Self::respond_if_duplicate`], records no duplicate in telemetry.
    async fn matches_stored_intent(&self, caller: &Caller, candidate: &Candidate) -> Result<Option<bool>>;

    /// Lets this node's worker claim deliveries as they are accepted. Only the first call has an effect.
    fn attach_worker(&self, worker: Weak<dyn LocalWorker>);
}

pub struct IntakeService {
    pub platform: Arc<Platform>,
    pub directory: Arc<Directory>,
    pub deliveries: Arc<dyn DeliveryStore>,
    pub digests: Arc<dyn DigestStore>,
    pub link_sealer: Arc<LinkSealer>,
    pub content_check: Arc<dyn ContentCheck>,
    pub recent_renders: Arc<RecentRenders>,
    /// Weak, because the worker's dependencies hold this intake.
    pub worker: OnceLock<Weak<dyn LocalWorker>>,
}

#[async_trait]
impl Intake for IntakeService {
    async fn prepare(
        &self,
        context: RequestContext<'_>,
        arrival: &Arrival,
        node: &Node<'_>,
        ignored_member: Option<&str>,
    ) -> Candidate {
        Self::prepare(self, context, arrival, node, ignored_member).await
    }

    async fn prepare_derived(
        &self,
        intent: DerivedIntent<'_>,
        context: RequestContext<'_>,
        node: &Node<'_>,
    ) -> Candidate {
        match intent {
            DerivedIntent::Slot { schedule, slot } => self.prepare_slot(context, schedule, slot, node).await,
            DerivedIntent::Step(step) => self.prepare_step(step, context, node).await,
            DerivedIntent::Row(row) => self.prepare_row(row, context, node).await,
            DerivedIntent::Test { id, arrival, people } => {
                self.prepare_with_people(id, people, context, arrival, node).await
            }
            DerivedIntent::ProviderTest { id, arrival, channel, provider } => {
                self.prepare_provider_test(id, (channel, provider), context, arrival, node).await
            }
            DerivedIntent::Copy { id, arrival, relayed } => {
                self.prepare_copy(id, relayed, context, arrival, node).await
            }
        }
    }

    async fn validate(
        &self,
        context: RequestContext<'_>,
        actors: People,
        node: &Node<'_>,
    ) -> std::result::Result<Warnings, Vec<FieldProblem>> {
        Self::validate(self, context, actors, node).await
    }

    fn validation_context<'a>(
        &'a self,
        policy: &'a Policy,
        context: RequestContext<'a>,
        now: UnixMs,
    ) -> ValidationContext<'a> {
        Self::validation_context(self, policy, context, now)
    }

    fn plan(
        &self,
        submission: Submission<'_>,
        id: NotificationId,
        arrival: &Arrival,
        fingerprint: Fingerprint,
        context: PlanContext<'_>,
    ) -> PlannedNotification {
        Self::plan(self, submission, id, arrival, fingerprint, context)
    }

    async fn apply_suppressions(&self, batch: &mut [PlannedNotification]) -> Vec<Vec<TelemetryEvent>> {
        self.plan_email_headers(batch);
        self.check_consent(batch).await.events_by_item
    }

    async fn accept(&self, caller: &Caller, candidates: Vec<Candidate>) -> Result<Vec<AcceptOutcome>> {
        Self::accept(self, caller, candidates).await
    }

    async fn respond_if_duplicate(
        &self,
        caller: &Caller,
        id: NotificationId,
        fingerprint: &Fingerprint,
    ) -> Result<Option<AcceptOutcome>> {
        Self::respond_if_duplicate(self, caller, id, fingerprint).await
    }

    async fn matches_stored_intent(&self, caller: &Caller, candidate: &Candidate) -> Result<Option<bool>> {
        Self::matches_stored_intent(self, caller, candidate).await
    }

    fn attach_worker(&self, worker: Weak<dyn LocalWorker>) {
        self.worker.get_or_init(|| worker);
    }
}
