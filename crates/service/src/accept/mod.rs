//! The accept path. A request is first prepared (parsed, validated and planned, without I/O) and then accepted. It is
//! durable before the response is sent, and duplicates are recognized from the stored record itself.

pub mod address_slot;
pub mod admission;
pub mod batch;
pub mod brands;
pub mod canonical;
pub mod channels;
pub mod content_check;
pub mod digest_items;
pub(crate) mod endpoint_binding;
pub mod inline;
pub mod links;
pub mod plan;
mod provider_limits;
pub mod regions;
pub mod response;
pub mod send_window;
pub mod stored_recipients;
pub mod submission;
pub mod templates;
pub mod urgent_traffic;

use std::collections::HashMap;
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use belfry_core::brand::store::BrandStore;
use belfry_core::crypto::vault::Vault;
use belfry_core::observe::{AcceptTrace, TelemetryEvent, TelemetrySink};
use belfry_core::policy::Policy;
use belfry_core::ports::StoreError;
use belfry_core::ports::claim_at_accept::LocalWorker;
use belfry_core::ports::clock::{Clock, Rng};
use belfry_core::ports::deliveries::{AcceptResult, DeliveryStore, NewNotification};
use belfry_core::ports::digests::DigestStore;
use belfry_core::ports::preferences::PreferenceStore;
use belfry_core::ports::recipients::RecipientStore;
use belfry_core::ports::suppressions::SuppressionStore;
use belfry_domain::notification::{Fingerprint, NotificationRecord, Tombstone, WorkflowOrigin};
use belfry_domain::timeline::EntryPoint;
use belfry_domain::{Lane, Notification, NotificationId, UnixMs};
use belfry_templates::cells::Cells;
use belfry_templates::stored::StoredTemplates;

use crate::request::caller::Caller;
use crate::request::fields::FieldProblem;
use crate::request::json::Node;
use crate::workflows::Workflows;
use canonical::{Secret, fingerprint};
use content_check::ContentCheck;
use links::LinkSealer;
use plan::{Arrival, PlanContext, derive_notification_id, plan};
use response::{AcceptOutcome, Receipt, Remembered};
use stored_recipients::RequestContext;
use submission::{Refusal, ValidationContext, business_key, validate_in_any_region, validate_request};
use urgent_traffic::UrgentTraffic;

/// Returns the current policy, which a reload replaces as a whole.
pub type PolicySource = Arc<dyn Fn() -> Arc<Policy> + Send + Sync>;

/// The dependencies of the accept path.
#[derive(Clone)]
pub struct IntakeDeps {
    pub deliveries: Arc<dyn DeliveryStore>,
    pub content_check: Arc<dyn ContentCheck>,
    pub recipients: Arc<dyn RecipientStore>,
    pub suppressions: Arc<dyn SuppressionStore>,
    pub preferences: Arc<dyn PreferenceStore>,
    pub digests: Arc<dyn DigestStore>,
    pub vault: Arc<Vault>,
    pub clock: Arc<dyn Clock>,
    pub rng: Arc<dyn Rng>,
    pub telemetry: Arc<dyn TelemetrySink>,
    pub policy: PolicySource,
}

pub struct Intake {
    pub(super) deps: IntakeDeps,
    secret: Secret,
    link_sealer: LinkSealer,
    brands: BrandStore,
    stored_templates: Option<Arc<StoredTemplates>>,
    /// Weak, because the workflow service holds this intake.
    workflows: OnceLock<Weak<dyn Workflows>>,
    /// Weak, because the worker's dependencies hold this intake.
    worker: OnceLock<Weak<dyn LocalWorker>>,
    urgent_traffic: UrgentTraffic,
}

/// A request that has been parsed and planned, or refused, but not yet accepted.
#[derive(Debug)]
pub struct Candidate {
    id: NotificationId,
    /// The stage at which a duplicate of this request is detected.
    entry_point: EntryPoint,
    fingerprint: Fingerprint,
    /// The fingerprint that an earlier release gave the same intent, if it built a different request from it.
    legacy_fingerprint: Option<Fingerprint>,
    /// The planned notification, or why it is refused. Taken out when it is passed to the store.
    pub(super) plan: Result<Option<Box<NewNotification>>, Refusal>,
}

/// What the store holds for a notification id.
enum StoredIntent {
    Created(IntentSummary),
    Record(Box<NotificationRecord>),
    /// A tombstone, with the current deduplication window of its class.
    Tombstone(Tombstone, Duration),
}

/// The details of a new intent that are still needed after it has been moved into the store call.
struct IntentSummary {
    id: NotificationId,
    receipt: Receipt,
    fingerprint: Fingerprint,
    created_at: UnixMs,
    remembered_until: UnixMs,
    /// Additional telemetry to emit once the intent is stored.
    events: Vec<TelemetryEvent>,
}

impl IntentSummary {
    fn new(new: &NewNotification, mut events: Vec<TelemetryEvent>) -> Self {
        let notification = &new.notification;
        if let Some(template) = &notification.template {
            let terminal_states = new
                .deliveries
                .iter()
                .filter(|delivery| delivery.has_ended())
                .map(|delivery| Some(delivery.state.name()));
            events.extend(
                terminal_states
                    .chain([None])
                    .map(|state| TelemetryEvent::TemplateUsed { template: template.name.clone(), state }),
            );
        }
        Self {
            id: notification.id,
            receipt: Receipt::new(notification, &new.deliveries),
            fingerprint: notification.fingerprint.clone(),
            created_at: notification.created_at,
            remembered_until: notification.dedup_until,
            events,
        }
    }

    fn accepted_event(&self) -> TelemetryEvent {
        TelemetryEvent::IntentAccepted {
            notification: self.id,
            class: self.receipt.class.clone(),
            delivery_count: self.receipt.deliveries.len(),
        }
    }
}

impl Candidate {
    /// Builds a candidate identified by its source data, so that a duplicate is recognized even if the way it is
    /// derived has changed.
    pub(super) fn from_derived_intent(
        id: NotificationId,
        entry_point: EntryPoint,
        fingerprint: Fingerprint,
        planned: Result<NewNotification, Refusal>,
    ) -> Self {
        let planned = planned
            .map(|notification| Some(Box::new(notification)))
            .map_err(|refusal| Refusal { transient: true, ..refusal });
        Self { id, entry_point, fingerprint, legacy_fingerprint: None, plan: planned }
    }

    /// Also treats a stored intent with this fingerprint as the same request.
    pub(super) fn with_legacy_fingerprint(self, legacy_fingerprint: Option<Fingerprint>) -> Self {
        Self { legacy_fingerprint, ..self }
    }

    /// Returns the problems for which the request is refused; empty if it is valid.
    #[must_use]
    pub fn problems(&self) -> &[FieldProblem] {
        self.plan.as_ref().err().map_or(&[], |refusal| &refusal.errors)
    }

    /// Whether the request was refused only because a check timed out; see [`Refusal::is_timeout`].
    pub(super) fn is_timed_out(&self) -> bool {
        self.plan.as_ref().is_err_and(Refusal::is_timeout)
    }

    /// Returns the lane of each planned delivery.
    #[must_use]
    pub fn lanes(&self) -> Vec<Lane> {
        self.plan.iter().flatten().flat_map(|new| &new.deliveries).map(|delivery| delivery.lane.clone()).collect()
    }

    /// Adds a reason to refuse the request. The refusal is then permanent rather than time-dependent.
    pub fn refuse(&mut self, problem: FieldProblem) {
        let mut errors = vec![problem];
        if let Err(refusal) = &mut self.plan {
            errors.append(&mut refusal.errors);
        }
        self.plan = Err(Refusal { too_old: false, transient: false, errors });
    }

    /// Returns the planned notification, or why it is refused.
    pub(super) fn into_planned(self) -> Result<NewNotification, Refusal> {
        match self.plan {
            Ok(Some(notification)) => Ok(*notification),
            // Only happens after the plan was passed to the store.
            Ok(None) => Err(Refusal { too_old: false, transient: true, errors: Vec::new() }),
            Err(refusal) => Err(refusal),
        }
    }
}

impl Intake {
    #[must_use]
    pub fn new(deps: IntakeDeps, secret: &[u8; 32]) -> Self {
        let link_sealer = LinkSealer::new(deps.policy.clone(), secret);
        let brands = BrandStore::new(deps.vault.clone(), deps.clock.clone());
        Self {
            deps,
            secret: Secret::new(secret),
            link_sealer,
            brands,
            stored_templates: None,
            workflows: OnceLock::new(),
            worker: OnceLock::new(),
            urgent_traffic: UrgentTraffic::default(),
        }
    }

    /// Lets event routes and schedules trigger workflows. Only the first call has an effect.
    pub fn attach_workflows(&self, workflows: Weak<dyn Workflows>) {
        self.workflows.get_or_init(|| workflows);
    }

    /// Lets this node's worker claim deliveries as they are accepted. Only the first call has an effect.
    pub fn attach_worker(&self, worker: Weak<dyn LocalWorker>) {
        self.worker.get_or_init(|| worker);
    }

    /// # Errors
    /// [`StoreError::Unavailable`] if no workflow service is attached, or if it has shut down.
    pub fn workflows(&self) -> Result<Arc<dyn Workflows>, StoreError> {
        let workflows = self.workflows.get().and_then(Weak::upgrade);
        workflows.ok_or_else(|| StoreError::Unavailable("the workflow service is not running".into()))
    }

    #[must_use]
    pub const fn deps(&self) -> &IntakeDeps {
        &self.deps
    }

    #[must_use]
    pub const fn urgent_traffic(&self) -> &UrgentTraffic {
        &self.urgent_traffic
    }

    /// Returns the component that creates and verifies links.
    #[must_use]
    pub fn link_sealer(&self) -> &LinkSealer {
        &self.link_sealer
    }

    #[must_use]
    pub fn secret(&self) -> &Secret {
        &self.secret
    }

    /// Parses, validates and plans one request. `ignored_member` names a JSON member that is not part of the request (a
    /// batch item's `key`). Does no I/O, but can be slow for a large request.
    #[must_use]
    pub fn prepare(
        &self,
        context: RequestContext<'_>,
        arrival: &Arrival,
        node: &Node<'_>,
        ignored_member: Option<&str>,
    ) -> Candidate {
        let business_key = business_key(node);
        let id = derive_notification_id(context.caller, &arrival.key, business_key);
        let entry_point = if business_key.is_some() { EntryPoint::Unique } else { arrival.via };
        self.prepare_with_id((id, entry_point), context, arrival, node, ignored_member)
    }

    /// Prepares the notification that a schedule sends at time `slot`. The id derives only from the owner, the
    /// schedule's name and the slot. It is not accepted as new if the slot is older than the deduplication window.
    #[must_use]
    pub fn prepare_slot(
        &self,
        context: RequestContext<'_>,
        schedule_name: &str,
        slot: UnixMs,
        node: &Node<'_>,
    ) -> Candidate {
        let Caller { tenant, environment, .. } = context.caller;
        let id = NotificationId::from_schedule_slot(tenant, environment, schedule_name, slot);
        let arrival = Arrival { key: String::new(), via: EntryPoint::Schedule, traceparent: None };
        let mut candidate = self.prepare_with_id((id, EntryPoint::Schedule), context, &arrival, node, None);
        let is_too_old = match &candidate.plan {
            Ok(Some(new)) => slot < new.notification.created_at.minus(deduplication_window(&new.notification)),
            Ok(None) | Err(_) => false,
        };
        if is_too_old {
            let detail =
                "was due before the start of the deduplication window, so it is no longer known whether it was sent";
            let errors = vec![FieldProblem::new("", detail)];
            candidate.plan = Err(Refusal { too_old: true, transient: true, errors });
        }
        candidate
    }

    /// Prepares the notification of a workflow run's `send` step.
    #[must_use]
    pub fn prepare_step(
        &self,
        id: NotificationId,
        origin: &WorkflowOrigin,
        context: RequestContext<'_>,
        traceparent: Option<&str>,
        node: &Node<'_>,
    ) -> Candidate {
        let via = EntryPoint::Workflow;
        let arrival = Arrival { key: String::new(), via, traceparent: traceparent.map(str::to_owned) };
        let mut candidate = self.prepare_with_id((id, via), context, &arrival, node, None);
        if let Ok(Some(new)) = &mut candidate.plan {
            new.notification.workflow = Some(Box::new(origin.clone()));
        }
        candidate
    }

    /// Prepares a request under an id that was derived elsewhere.
    pub(super) fn prepare_with_id(
        &self,
        (id, entry_point): (NotificationId, EntryPoint),
        context: RequestContext<'_>,
        arrival: &Arrival,
        node: &Node<'_>,
        ignored_member: Option<&str>,
    ) -> Candidate {
        let policy = (self.deps.policy)();
        let validation = self.validation_context(&policy, context, self.deps.clock.now());
        self.validate_and_plan((id, entry_point), validation, arrival, node, ignored_member)
    }

    /// Prepares a row of a broadcast. `legacy_node` is the request that an earlier release built from the same row, if
    /// it differs.
    pub(super) fn prepare_row(
        &self,
        id: NotificationId,
        context: RequestContext<'_>,
        arrival: &Arrival,
        (node, legacy_node): (&Node<'_>, Option<&Node<'_>>),
        cells: Option<&Cells>,
    ) -> Candidate {
        let policy = (self.deps.policy)();
        let validation =
            ValidationContext { cells, ..self.validation_context(&policy, context, self.deps.clock.now()) };
        Candidate {
            legacy_fingerprint: legacy_node.map(|legacy_node| fingerprint(&self.secret, legacy_node, None)),
            ..self.validate_and_plan((id, EntryPoint::Broadcast), validation, arrival, node, None)
        }
    }

    fn validate_and_plan(
        &self,
        (id, entry_point): (NotificationId, EntryPoint),
        validation: ValidationContext<'_>,
        arrival: &Arrival,
        node: &Node<'_>,
        ignored_member: Option<&str>,
    ) -> Candidate {
        let ValidationContext { policy, now, request_context: RequestContext { caller, .. }, .. } = validation;
        let request_fingerprint = fingerprint(&self.secret, node, ignored_member);
        let plan_context = PlanContext { policy, secret: &self.secret, caller, now };
        let planned = validate_request(node, ignored_member, validation)
            .map(|submission| Some(Box::new(plan(submission, id, arrival, request_fingerprint.clone(), plan_context))));
        Candidate { id, entry_point, fingerprint: request_fingerprint, legacy_fingerprint: None, plan: planned }
    }

    pub(super) fn validation_context<'a>(
        &'a self,
        policy: &'a Policy,
        context: RequestContext<'a>,
        now: UnixMs,
    ) -> ValidationContext<'a> {
        ValidationContext {
            now,
            policy,
            content_check: &*self.deps.content_check,
            request_context: context,
            link_sealer: &self.link_sealer,
            escalation: None,
            cells: None,
        }
    }

    /// Returns the response for a request whose id is already known, or `None` if the id is new.
    pub(super) async fn respond_if_duplicate(
        &self,
        caller: &Caller,
        id: NotificationId,
        request_fingerprint: &Fingerprint,
    ) -> Result<Option<AcceptOutcome>, StoreError> {
        Ok(self
            .find_stored_intent(caller, id)
            .await?
            .map(|existing| self.build_accept_outcome(id, EntryPoint::Http, request_fingerprint, &existing, false)))
    }

    /// Whether the candidate matches the request stored under its id; `None` if the id is new. Does not count as a
    /// duplicate.
    pub(super) async fn matches_stored_intent(
        &self,
        caller: &Caller,
        candidate: &Candidate,
    ) -> Result<Option<bool>, StoreError> {
        Ok(self
            .find_stored_intent(caller, candidate.id)
            .await?
            .map(|existing| existing.matches_fingerprint(&candidate.fingerprint)))
    }

    /// Returns every problem with a request, without planning it.
    #[must_use]
    pub fn validate(&self, context: RequestContext<'_>, node: &Node<'_>) -> Vec<FieldProblem> {
        let (policy, now) = ((self.deps.policy)(), self.deps.clock.now());
        let validation = self.validation_context(&policy, context, now);
        validate_in_any_region(node, None, validation).err().map(|refusal| refusal.errors).unwrap_or_default()
    }

    /// Accepts up to [`MAX_BATCH_ITEMS`](belfry_core::ports::deliveries::MAX_BATCH_ITEMS) requests independently, and
    /// returns their outcomes in the same order.
    ///
    /// # Errors
    /// [`StoreError`]: no request is known to have been accepted. Repeating the call completes it.
    pub async fn accept(
        &self,
        caller: &Caller,
        mut candidates: Vec<Candidate>,
    ) -> Result<Vec<AcceptOutcome>, StoreError> {
        self.bind_endpoints(caller, &mut candidates).await?;
        let mut stored_intents = self.store_planned(&mut candidates).await?;
        let mut is_first_by_id: HashMap<NotificationId, bool> =
            stored_intents.iter().map(|(id, existing)| (*id, matches!(existing, StoredIntent::Created(_)))).collect();
        let mut outcomes = Vec::with_capacity(candidates.len());
        for candidate in candidates {
            if let Err(refusal) = candidate.plan {
                // A request that is invalid only now may have been valid, and accepted, earlier.
                if !stored_intents.contains_key(&candidate.id) && refusal.transient {
                    stored_intents.extend(
                        self.find_stored_intent(caller, candidate.id).await?.map(|existing| (candidate.id, existing)),
                    );
                }
                let is_duplicate = stored_intents
                    .get(&candidate.id)
                    .is_some_and(|existing| existing.matches_fingerprint(&candidate.fingerprint));
                if !is_duplicate {
                    outcomes.push(AcceptOutcome::Refused(refusal));
                    continue;
                }
            }
            let Some(existing) = stored_intents.get(&candidate.id) else { return Err(incomplete_reply_error()) };
            // The first request with a new id is the intent itself; the rest are duplicates of it.
            let is_first = is_first_by_id.insert(candidate.id, false).unwrap_or(false);
            let legacy_fingerprint = candidate
                .legacy_fingerprint
                .filter(|legacy_fingerprint| existing.matches_fingerprint(legacy_fingerprint));
            outcomes.push(self.build_accept_outcome(
                candidate.id,
                candidate.entry_point,
                &legacy_fingerprint.unwrap_or(candidate.fingerprint),
                existing,
                is_first,
            ));
        }
        Ok(outcomes)
    }

    async fn find_stored_intent(
        &self,
        caller: &Caller,
        id: NotificationId,
    ) -> Result<Option<StoredIntent>, StoreError> {
        let stored_record = self.deps.deliveries.read(&caller.owner(), id).await;
        let read_error = stored_record.as_ref().err().cloned();
        if let Ok(Some(record)) = stored_record {
            self.deps.deliveries.wait_until_durable().await?;
            return Ok(Some(StoredIntent::Record(Box::new(record))));
        }
        // The class, and its window, may no longer exist; the longest configured window is the best estimate.
        let window = (self.deps.policy)().classes.values().map(|class| class.dedup_window).max().unwrap_or_default();
        match (self.deps.deliveries.get_tombstone(id).await?, read_error) {
            // While the history store is down, a moved record's tombstone still answers.
            (Some(tombstone), _) => Ok(Some(StoredIntent::Tombstone(tombstone, window))),
            (None, Some(error)) => Err(error),
            (None, None) => Ok(None),
        }
    }

    /// Passes the planned notifications to the store, which counts duplicates. Returns, for each id, the store's result
    /// for its first occurrence.
    async fn store_planned(
        &self,
        candidates: &mut [Candidate],
    ) -> Result<HashMap<NotificationId, StoredIntent>, StoreError> {
        let take_planned = |candidate: &mut Candidate| {
            Some(NewNotification { entry_point: candidate.entry_point, ..*candidate.plan.as_mut().ok()?.take()? })
        };
        let mut batch: Vec<NewNotification> = candidates.iter_mut().filter_map(take_planned).collect();
        if batch.is_empty() {
            return Ok(HashMap::new());
        }
        let events = self.apply_suppressions(&mut batch).await;
        self.assign_digest_slots(&mut batch).await?;
        let summaries: Vec<IntentSummary> =
            batch.iter().zip(events).map(|(new, events)| IntentSummary::new(new, events)).collect();
        let tracing =
            self.deps.telemetry.tracer().map(|tracer| (tracer, Vec::from_iter(batch.iter().map(AcceptTrace::new))));
        let store_results = self.store_batch(batch).await?;
        if let Some((tracer, trace)) = tracing {
            trace.iter().zip(&store_results).for_each(|(trace, outcome)| tracer.record_accept(trace, outcome));
        }
        if store_results.len() != summaries.len() {
            return Err(incomplete_reply_error());
        }
        let results = summaries.into_iter().zip(store_results).map(|(summaries, store_results)| {
            let id = summaries.id;
            let stored_intent = match store_results {
                AcceptResult::Created => {
                    std::iter::once(&summaries.accepted_event())
                        .chain(&summaries.events)
                        .for_each(|event| self.deps.telemetry.record(event));
                    StoredIntent::Created(summaries)
                }
                AcceptResult::Duplicate(record) => StoredIntent::Record(record),
                AcceptResult::Tombstoned(tombstone) => {
                    StoredIntent::Tombstone(tombstone, summaries.remembered_until.since(summaries.created_at))
                }
            };
            (id, stored_intent)
        });
        let mut by_id = HashMap::new();
        for (id, stored_intent) in results {
            by_id.entry(id).or_insert(stored_intent);
        }
        Ok(by_id)
    }

    /// Stores the batch through this node's worker if that can send any of it now, and otherwise directly.
    async fn store_batch(&self, batch: Vec<NewNotification>) -> Result<Vec<AcceptResult>, StoreError> {
        self.urgent_traffic.observe(&*self.deps.clock, &batch);
        let store = &self.deps.deliveries;
        let offered = match self.worker.get().and_then(Weak::upgrade) {
            Some(worker) => worker.try_accept(store, batch),
            None => Err(batch),
        };
        match offered {
            Ok(pending_accept) => pending_accept.await,
            Err(batch) => store.accept(batch).await,
        }
    }

    fn build_accept_outcome(
        &self,
        id: NotificationId,
        entry_point: EntryPoint,
        request_fingerprint: &Fingerprint,
        existing: &StoredIntent,
        is_first: bool,
    ) -> AcceptOutcome {
        if let (true, StoredIntent::Created(summary)) = (is_first, existing) {
            return AcceptOutcome::Created(summary.receipt.clone());
        }
        if !existing.matches_fingerprint(request_fingerprint) {
            self.deps.telemetry.record(&TelemetryEvent::FingerprintMismatch { notification: id, hop: entry_point });
            return AcceptOutcome::Mismatch {
                id,
                hop: entry_point,
                pointers: existing.differing_fields(request_fingerprint),
            };
        }
        let (age, window) = existing.age_and_window(self.deps.clock.now());
        self.deps.telemetry.record(&TelemetryEvent::DuplicateDetected {
            notification: id,
            hop: entry_point,
            age,
            window,
        });
        match existing {
            StoredIntent::Created(summary) => AcceptOutcome::Replayed(summary.receipt.clone()),
            StoredIntent::Record(record) => AcceptOutcome::Replayed(Receipt::from_record(record)),
            StoredIntent::Tombstone(tombstone, _) => AcceptOutcome::Remembered(Remembered::from(tombstone)),
        }
    }
}

impl StoredIntent {
    fn matches_fingerprint(&self, request_fingerprint: &Fingerprint) -> bool {
        match self {
            Self::Created(summary) => summary.fingerprint.request_hash == request_fingerprint.request_hash,
            Self::Record(record) => record.notification.fingerprint.request_hash == request_fingerprint.request_hash,
            // Older databases stored the full fingerprint.
            Self::Tombstone(tombstone, _) => tombstone.fingerprint.starts_with(request_fingerprint.short_hash()),
        }
    }

    fn differing_fields(&self, request_fingerprint: &Fingerprint) -> Vec<String> {
        match self {
            Self::Created(summary) => summary.fingerprint.differing_fields(request_fingerprint),
            Self::Record(record) => record.notification.fingerprint.differing_fields(request_fingerprint),
            Self::Tombstone(..) => Vec::new(),
        }
    }

    /// Returns the time since the first request and the length of the deduplication window.
    fn age_and_window(&self, now: UnixMs) -> (Duration, Duration) {
        let (created_at, remembered_until) = match self {
            Self::Created(summary) => (summary.created_at, summary.remembered_until),
            Self::Record(record) => (record.notification.created_at, record.notification.dedup_until),
            Self::Tombstone(tombstone, window) => (tombstone.dedup_until.minus(*window), tombstone.dedup_until),
        };
        (now.since(created_at), remembered_until.since(created_at))
    }
}

fn deduplication_window(notification: &Notification) -> Duration {
    notification.dedup_until.since(notification.created_at)
}

fn incomplete_reply_error() -> StoreError {
    StoreError::Corrupt("the store returned fewer results than the number of items submitted".into())
}
