//! Accepts a trigger: validates it against its workflow and stores it in one durable write, whatever the size of its
//! audience. A repeated request finds the stored trigger and is a duplicate, even if it is no longer valid.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use belfry_accept::Intake;
use belfry_accept::brands::LoadedBrands;
use belfry_accept::loader::ReferenceLoader;
use belfry_accept::stored_recipients::{RequestContext, StoredRecipients};
use belfry_accept::templates::LoadedTemplates;
use belfry_core::brand::Brand;
use belfry_core::crypto::secret::Secret;
use belfry_core::crypto::vault::Vault;
use belfry_core::facts::Fact;
use belfry_core::observe::{TelemetryEvent, TelemetrySink, WorkflowEvent};
use belfry_core::policy::PolicySource;
use belfry_core::ports::StoreError;
use belfry_core::ports::clock::{Clock, Rng};
use belfry_core::ports::deliveries::DeliveryStore;
use belfry_core::records::{Change, Index, Records, Result, Tracked};
use belfry_directory::Directory;
use belfry_domain::notification::Fingerprint;
use belfry_domain::workflow::{TriggerId, Workflow, check_trigger};
use belfry_domain::{Key, UnixMs};
use belfry_request::caller::Caller;
use belfry_request::canonical::fingerprint;
use belfry_request::fields::FieldProblem;
use belfry_request::json::Node;
use belfry_request::key_limits::is_forbidden;
use belfry_request::warnings::Warnings;
use belfry_sandbox::{Purpose, Requester};
use belfry_service::workflows::TriggerTarget;
use belfry_templates::conditions::RunVariables;

use super::attachments::TriggerAttachments;
use super::cancellation::Cancellations;
use super::fan_out::FanOuts;
use super::lost_triggers::continue_lost_trigger;
use super::people::{TriggerPeople, explain_nameless_actor, shared_guest_email};
use super::record::{Phase, Program, TriggerContent, TriggerRecords, TriggerState, as_test, content_key, with_classes};
use super::request::TriggerRequest;
use super::warnings::{
    warn_if_an_address_is_replaced, warn_if_nobody_is_left, warn_if_sent_at_midnight, warn_of_other_workspace,
    warn_of_stale_audience,
};
use crate::WORK_LEASE;
use crate::definitions::{Definitions, resolve_categories};
use crate::lists::List;
use crate::recovery::versions::VersionCopies;
use crate::runs::decisions::Conditions;
use crate::runs::sends::load_templates;
use crate::waits::index::position_of;

/// The parts of a trigger request other than its body.
#[derive(Clone, Debug)]
pub struct TriggerArrival<'a> {
    /// Derived from the caller's key, the event or the schedule's slot.
    pub id: TriggerId,
    pub target: TriggerTarget<'a>,
    pub traceparent: Option<String>,
}

/// The response to a trigger. A duplicate gets the same one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TriggerReceipt {
    pub id: TriggerId,
    pub workflow: String,
    pub version: Key,
    pub created_at: UnixMs,
    pub start_at: Option<UnixMs>,
    pub invalid_profiles: BTreeMap<String, String>,
    pub sequence: Option<i64>,
    /// Whether a higher sequence had arrived first, so that the trigger sends nothing.
    pub is_superseded: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TriggerOutcome {
    Created(TriggerReceipt),
    Duplicate(TriggerReceipt),
    /// The key was used for a different request. `pointers` is empty if only the workflow or topic differs.
    KeyReused {
        id: TriggerId,
        pointers: Vec<String>,
    },
    UnknownWorkflow,
    /// If a problem `is_retryable`, the request is not invalid and may be retried.
    Refused(Vec<FieldProblem>),
}

/// A valid trigger that is not stored yet.
pub(super) struct NewTrigger {
    pub state: TriggerState,
    content: TriggerContent,
    version: Key,
    has_inline_profiles: bool,
    pub warnings: Warnings,
    /// The workflow's default class.
    pub class: String,
}

/// Accepts triggers and reports their status.
pub struct Triggers {
    pub(crate) versions: Arc<VersionCopies>,
    pub(crate) trigger_records: Arc<TriggerRecords>,
    pub(crate) attachments: Arc<TriggerAttachments>,
    pub(crate) people: Arc<TriggerPeople>,
    pub(crate) cancellations: Arc<Cancellations>,
    pub(crate) fan_outs: Arc<FanOuts>,
    pub(crate) conditions: Arc<Conditions>,
    pub(crate) intake: Arc<dyn Intake>,
    pub(crate) loader: Arc<ReferenceLoader>,
    pub(crate) directory: Arc<Directory>,
    pub(crate) secret: Secret,
    pub(crate) definitions: Arc<Definitions>,
    pub(crate) records: Arc<Records>,
    pub(crate) deliveries: Arc<dyn DeliveryStore>,
    pub(crate) vault: Arc<Vault>,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) rng: Arc<dyn Rng>,
    pub(crate) telemetry: Arc<dyn TelemetrySink>,
    pub(crate) policy: PolicySource,
    pub(crate) has_separate_store: bool,
}

impl Triggers {
    /// Accepts a trigger. It is durable on return, and its runs start in the background.
    ///
    /// # Errors
    /// [`StoreError`]: the trigger is not known to have been accepted. Repeating the call completes it.
    pub async fn trigger(
        &self,
        caller: &Caller,
        arrival: &TriggerArrival<'_>,
        body: &Node<'_>,
    ) -> Result<TriggerOutcome> {
        self.trigger_with_warnings(caller, arrival, body, &mut Warnings::default()).await
    }

    /// Like [`Self::trigger`], and adds the warnings for the response.
    ///
    /// # Errors
    /// As [`Self::trigger`].
    pub async fn trigger_with_warnings(
        &self,
        caller: &Caller,
        arrival: &TriggerArrival<'_>,
        body: &Node<'_>,
        warnings: &mut Warnings,
    ) -> Result<TriggerOutcome> {
        let (id, request_fingerprint) = (arrival.id, fingerprint(&self.secret, body, None));
        let refusal = match self.plan_trigger(caller, arrival, body, &request_fingerprint, None).await? {
            Ok(trigger) => match self.store_trigger(id, trigger, warnings).await? {
                Some(receipt) => return Ok(TriggerOutcome::Created(receipt)),
                None => None,
            },
            Err(TriggerOutcome::Refused(problems)) if is_forbidden(&problems) => {
                return Ok(TriggerOutcome::Refused(problems));
            }
            Err(refusal) => Some(refusal),
        };
        let outcome = self.compare_with_stored(caller, arrival, &request_fingerprint).await?.or(refusal);
        outcome.ok_or_else(|| StoreError::Unavailable("a trigger with this key expired during the request".into()))
    }

    /// Stores a trigger, or returns `None` if one with this id exists.
    pub(super) async fn store_trigger(
        &self,
        id: TriggerId,
        trigger: NewTrigger,
        warnings: &mut Warnings,
    ) -> Result<Option<TriggerReceipt>> {
        let NewTrigger { mut state, mut content, version, has_inline_profiles, .. } = trigger;
        warnings.merge(trigger.warnings);
        let brand = content.brand_id().map(str::to_owned);
        continue_lost_trigger(&self.records, id, &mut state).await?;
        if let Some(actor) = &mut content.frozen_actor {
            self.vault.seal_actor(&state.owner(), actor, &*self.rng).await?;
        }
        let replacement = state.pending_replacement();
        if state.has_pending_profiles() || replacement.is_some() {
            // This request holds the lease, so that it stores the profiles and replaces before it is answered.
            state.due_at = state.due_at.plus(WORK_LEASE);
        }
        let mut receipt = TriggerReceipt {
            id,
            workflow: state.workflow.clone(),
            version,
            created_at: state.created_at,
            start_at: state.start_at,
            invalid_profiles: state.skipped.invalid_profiles.clone(),
            sequence: state.sequence(),
            is_superseded: false,
        };
        let is_started = self.fan_outs.reserve_idle_worker(&state, &content)
            && Box::pin(self.fan_outs.store_with_run(id, &state, &content)).await?;
        if !is_started && !self.store_for_fan_out(id, state, content).await? {
            return Ok(None);
        }
        if has_inline_profiles {
            self.records.remember(|| Fact::ProfilesWritten(id)).await?;
        }
        if let Some(replacement) = replacement {
            let result = Box::pin(self.cancellations.complete_replacement(id, replacement)).await?;
            receipt.is_superseded = result.is_superseded;
            warn_of_other_workspace(warnings, brand.as_deref(), &result.workspaces);
        }
        Ok(Some(receipt))
    }

    /// Stores a trigger whose runs a worker will create, and then its profiles. Returns `false` if the trigger exists.
    async fn store_for_fan_out(&self, id: TriggerId, state: TriggerState, content: TriggerContent) -> Result<bool> {
        let mut change = Change::default();
        let mut record = Tracked::new(id.0, state);
        self.trigger_records.put_trigger(&mut change, &mut record);
        let has_attachments = content.attachments.is_some();
        self.attachments.put_attachments(&mut change, id, &content);
        self.records.put(&mut change, &mut Tracked::new(content_key(id), content), None, |_| Index::default());
        if has_attachments {
            // The time so far went into validating and encrypting them.
            belfry_core::store_deadline::renew();
        }
        change.events.push(WorkflowEvent::Triggered { trigger: id, result: "accepted" });
        if !self.records.commit_all(vec![change]).await? {
            return Ok(false);
        }
        if record.value.has_pending_profiles() {
            Box::pin(self.people.write_pending_profiles(record)).await?;
        }
        Ok(true)
    }

    /// Compares the request with the stored trigger of the same id. Returns `None` if there is none.
    pub(super) async fn compare_with_stored(
        &self,
        caller: &Caller,
        arrival: &TriggerArrival<'_>,
        request_fingerprint: &Fingerprint,
    ) -> Result<Option<TriggerOutcome>> {
        let id = arrival.id;
        let pin = self.loader.loss_gate.pin_servers();
        let Some(stored) = self.trigger_records.load_trigger(&caller.owner(), id).await? else { return Ok(None) };
        if let Err(problem) = caller.check_workflow(&(self.policy)(), &stored.workflow) {
            return Ok(Some(TriggerOutcome::Refused(vec![problem])));
        }
        pin.confirm(self.deliveries.wait_until_durable_for(&[id.0])).await?;
        let is_same_request = stored.content.target == arrival.target.path()
            && stored.content.fingerprint.request_hash == request_fingerprint.request_hash;
        if is_same_request
            && stored.state.has_pending_profiles()
            && let Some(record) = self.records.get(id.0).await?
        {
            self.people.write_pending_profiles(record).await?;
        }
        let mut receipt = stored.receipt();
        if let Some(replacement) = stored.state.pending_replacement().filter(|_| is_same_request) {
            receipt.is_superseded =
                Box::pin(self.cancellations.complete_replacement(id, replacement)).await?.is_superseded;
        }
        let result = if is_same_request { "duplicate" } else { "key_reused" };
        self.telemetry.record(&TelemetryEvent::Workflow(WorkflowEvent::Triggered { trigger: id, result }));
        Ok(Some(if is_same_request {
            TriggerOutcome::Duplicate(receipt)
        } else {
            TriggerOutcome::KeyReused { id, pointers: stored.content.fingerprint.differing_fields(request_fingerprint) }
        }))
    }

    /// Parses and validates a trigger without storing it. The inner error is the outcome that refuses the request.
    #[expect(clippy::too_many_lines, reason = "keeps the order of the checks in one place")]
    pub(super) async fn plan_trigger(
        &self,
        caller: &Caller,
        arrival: &TriggerArrival<'_>,
        body: &Node<'_>,
        request_fingerprint: &Fingerprint,
        written_at: Option<UnixMs>,
    ) -> Result<std::result::Result<NewTrigger, TriggerOutcome>> {
        let (mut request, workflow) = match self.parse_trigger(caller, arrival.target, body).await? {
            Ok(parsed) => parsed,
            Err(refusal) => return Ok(Err(refusal)),
        };
        let owner = caller.owner();
        let categories = match resolve_categories(&self.directory.categories, &self.policy, &owner, &workflow).await? {
            Ok(categories) => categories,
            Err(problems) => return Ok(Err(category_refusal(problems, arrival.target))),
        };
        let workflow = with_classes(workflow, &categories);
        if let Err(problem) = self.check_request_limits(caller, &workflow, &request) {
            return Ok(Err(TriggerOutcome::Refused(vec![problem])));
        }
        if let Some(problem) = self.check_start(&mut request) {
            return Ok(Err(TriggerOutcome::Refused(vec![problem])));
        }
        let attachments = request.attachments.take().map(|json| self.attachments.new_attachments(json, &workflow));
        let attachments = match attachments.transpose() {
            Ok(attachments) => attachments,
            Err(problem) => return Ok(Err(TriggerOutcome::Refused(vec![problem]))),
        };
        let brand = match self.trigger_brand(caller, &request).await? {
            Ok(brand) => brand,
            Err(problem) => return Ok(Err(TriggerOutcome::Refused(vec![problem]))),
        };
        self.people.identify_guests(&owner, &mut request, &workflow).await?;
        if let Some(problem) = shared_guest_email(&request.people) {
            return Ok(Err(TriggerOutcome::Refused(vec![problem])));
        }
        let mut warnings = Warnings::default();
        warn_if_nobody_is_left(&mut warnings, &request.audience);
        warn_of_stale_audience(&mut warnings, &request, &workflow);
        let copies = match self.plan_copies(&owner, &request, &workflow) {
            Ok(copies) => copies,
            Err(problem) => return Ok(Err(TriggerOutcome::Refused(vec![problem]))),
        };
        let mut content = TriggerContent {
            target: arrival.target.path(),
            fingerprint: request_fingerprint.clone(),
            nonce: self.rng.next_u64(),
            program: take_program(&mut request, arrival.target, &workflow),
            requested_by: caller.key_id.clone(),
            traceparent: arrival.traceparent.clone(),
            topics: request.audience.topics.clone(),
            only_recipient: request.audience.only_recipient(),
            actor: request.actor.take(),
            frozen_actor: None,
            brand,
            data: std::mem::take(&mut request.data),
            attachments,
            labels: std::mem::take(&mut request.labels),
            copies,
            categories,
            guests: BTreeMap::new(),
            has_rules_v6: true,
            named_runs: request.audience.named_runs(arrival.id, &workflow),
        };
        let template_names: BTreeSet<String> = workflow.sends().map(|(_, send)| send.template.clone()).collect();
        let templates = load_templates(&self.loader, caller, template_names).await?;
        let used = self.people.people_used(&workflow, &templates);
        let has_inline_profiles = request.people.iter().any(|(_, person)| !person.patch.is_empty());
        let mut problems = self.people.plan_people(&owner, &mut request, &mut content, &used, written_at).await?;
        warn_if_an_address_is_replaced(&mut warnings, &request);
        if problems.is_empty() {
            problems = self.check_steps(caller, &workflow, (&content, &request), &templates, &mut warnings).await;
            explain_nameless_actor(&mut problems, &content, &used);
        }
        if !problems.is_empty() {
            return Ok(Err(TriggerOutcome::Refused(problems)));
        }
        if let Program::Workflow { .. } = content.program {
            self.versions.copy_version(&owner, &workflow).await?;
        }
        let replaced_key = request.cancel_key.as_ref().filter(|_| request.replaces);
        let replaced_list = replaced_key.map(|key| List::triggers_with_cancel_key(&owner, &workflow.name, key));
        let sequence = request.sequence;
        let mut state = self.initial_state(caller, &workflow, request, &content);
        if let Some(list) = replaced_list {
            state.plan_replacement(&self.records, list, sequence).await?;
        }
        let class = default_class(&workflow);
        Ok(Ok(NewTrigger { state, content, has_inline_profiles, warnings, version: workflow.version, class }))
    }

    /// Returns the request's brand, or else that of its topics, so that a workspace's topic never sends outside it.
    async fn trigger_brand(
        &self,
        caller: &Caller,
        request: &TriggerRequest,
    ) -> Result<std::result::Result<Option<Brand>, FieldProblem>> {
        let mut ids = BTreeSet::from_iter(request.brand.clone());
        let topics = Vec::from_iter(request.audience.topics.iter().map(String::as_str));
        if !topics.is_empty() {
            let details = self.directory.topic_details.get_all(&caller.owner(), &topics).await?;
            ids.extend(details.into_iter().filter_map(|details| details.brand));
        }
        if ids.len() > 1 {
            return Ok(Err(FieldProblem::new("/brand", "must be the brand of every topic that has one")));
        }
        let id = ids.first().cloned();
        let brand = self.loader.load_brands(caller, ids).await?.get(id.as_deref()).map(Brand::frozen);
        if brand.is_none() && id.is_some() {
            return Ok(Err(FieldProblem::new("/brand", "is not a stored brand")));
        }
        Ok(Ok(brand))
    }

    async fn parse_trigger(
        &self,
        caller: &Caller,
        target: TriggerTarget<'_>,
        body: &Node<'_>,
    ) -> Result<std::result::Result<(TriggerRequest, Arc<Workflow>), TriggerOutcome>> {
        let (request, defined_workflow) = match target {
            TriggerTarget::Workflow(name) => (
                TriggerRequest::parse(body, &self.secret, &caller.tenant),
                self.definitions.for_trigger(&caller.owner(), name).await?,
            ),
            TriggerTarget::Test(workflow) => {
                (TriggerRequest::parse(body, &self.secret, &caller.tenant), Some(as_test(workflow.clone())))
            }
            TriggerTarget::Topic(topic) => (TriggerRequest::parse_topic_notification(topic, body), None),
        };
        Ok(request.map_err(TriggerOutcome::Refused).and_then(|request| {
            let workflow = request.notification.as_ref().map(|notification| notification.workflow());
            let workflow = workflow.or(defined_workflow).ok_or(TriggerOutcome::UnknownWorkflow)?;
            Ok((request, workflow))
        }))
    }

    /// Returns the problems that every run would have with the trigger's data, each naming its step.
    async fn check_steps(
        &self,
        caller: &Caller,
        workflow: &Workflow,
        (content, request): (&TriggerContent, &TriggerRequest),
        templates: &LoadedTemplates,
        warnings: &mut Warnings,
    ) -> Vec<FieldProblem> {
        let now = request.start_at.unwrap_or_else(|| self.clock.now());
        let variables = RunVariables {
            data: &content.data,
            recipient: None,
            actor: content.actor.as_deref(),
            brand: content.brand_id(),
            items: None,
            results: None,
        };
        let requester = Requester::new(&caller.tenant, Purpose::Accept);
        let checked = self
            .conditions
            .evaluate(requester, workflow, &variables, |evaluator| check_trigger(workflow, evaluator, now));
        let sends = match checked.await {
            Ok(Ok(sends)) => sends,
            Ok(Err(error)) => {
                let missing_variable =
                    error.missing_variable.as_deref().and_then(|path| path.strip_prefix("data.")).map(Into::into);
                return vec![FieldProblem { missing_variable, ..FieldProblem::new("/data", error.to_string()) }];
            }
            Err(error) => {
                return vec![FieldProblem {
                    timed_out: true,
                    ..FieldProblem::new("", format!("an expression {error}"))
                }];
            }
        };
        self.warn_if_rate_limit_is_too_low(&caller.owner(), (workflow, &sends), content, request, warnings).await;
        let (recipients, brands): (_, LoadedBrands) =
            (StoredRecipients::default(), content.brand.clone().into_iter().collect());
        let context = RequestContext { caller, recipients: &recipients, brands: &brands, templates };
        let mut problems = Vec::new();
        for possible_send in sends {
            warn_if_sent_at_midnight(warnings, possible_send);
            for problem in self.check_send(context, content, workflow, possible_send, warnings).await {
                problems.push(match content.program {
                    Program::Workflow { .. } | Program::Test(_) => {
                        problem_in_step(problem, possible_send.name, possible_send.send.follows_batch)
                    }
                    Program::Notification(_) => problem,
                });
            }
        }
        problems
    }

    fn initial_state(
        &self,
        caller: &Caller,
        workflow: &Workflow,
        request: TriggerRequest,
        content: &TriggerContent,
    ) -> TriggerState {
        let (owner, now, policy) = (caller.owner(), self.clock.now(), (self.policy)());
        let classes = workflow.sends().map(|(_, send)| &send.class).chain([&workflow.definition.class]);
        let mut classes: Vec<_> = classes.filter_map(|class| policy.classes.get(class)).collect();
        let window = classes.iter().map(|class| class.dedup_window).max();
        classes.retain(|class| Some(class.dedup_window) < window && self.has_separate_store);
        let cancel_list = request.cancel_key.map(|key| List::triggers_with_cancel_key(&owner, &workflow.name, &key));
        let awaits_events = workflow.events().next().is_some();
        let people = content.actor.iter().chain(&content.only_recipient);
        let lists = (people.map(|person| List::triggers_of_person(&owner, person)))
            .chain(cancel_list)
            .chain([List::triggers_of_workflow(&owner, &workflow.name)])
            .chain(List::resettable_triggers(&owner));
        let mut state = TriggerState {
            tenant: caller.tenant.clone(),
            environment: caller.environment.clone(),
            workflow: workflow.name.clone(),
            created_at: now,
            start_at: None,
            window: window.unwrap_or(policy.record_retention),
            shorter_windows: classes.iter().map(|class| (class.name.clone(), class.dedup_window.as_secs())).collect(),
            lists: lists.map(|list| list.key).chain(content.address_lists()).collect(),
            is_bulk: content.attachments.as_ref().is_some_and(|attachments| attachments.need_pacing(&request.audience)),
            event_position: awaits_events.then(|| cancel_list.map_or(0, position_of)),
            phase: Phase::FanOut(request.audience),
            due_at: now,
            is_urgent: self.trigger_records.is_urgent(workflow),
            was_restored: false,
            skipped: request.skipped,
            cancelled_at: None,
            cancelled_runs: BTreeSet::new(),
            cancels_messages: !keeps_messages(workflow, request.replaces),
            replacement: None,
            replaced_in: None,
        };
        if let Some(at) = request.start_at {
            state.start_later(at, cancel_list);
        }
        state
    }
}

/// Whether a plain cancellation spares a trigger's unsent messages. Unless the workflow says, `replace` rules that out.
pub(crate) fn keeps_messages(workflow: &Workflow, replaces: bool) -> bool {
    workflow.definition.keep_messages.unwrap_or_else(|| !replaces && workflow.keeps_messages())
}

fn take_program(request: &mut TriggerRequest, target: TriggerTarget<'_>, workflow: &Workflow) -> Program {
    match (request.notification.take(), target) {
        (Some(notification), _) => Program::Notification(notification),
        (None, TriggerTarget::Test(_)) => Program::Test(Box::new(workflow.definition.clone())),
        (None, _) => Program::Workflow { version: workflow.version },
    }
}

/// Returns the workflow's own class, or else that of its first `send` step.
fn default_class(workflow: &Workflow) -> String {
    let mut classes = [&workflow.definition.class].into_iter().chain(workflow.sends().map(|(_, send)| &send.class));
    classes.find(|class| !class.is_empty()).cloned().unwrap_or_default()
}

/// Rewrites problems that point into a workflow's definition, which is not part of the request.
fn category_refusal(mut problems: Vec<FieldProblem>, target: TriggerTarget<'_>) -> TriggerOutcome {
    for problem in &mut problems {
        *problem = match target {
            TriggerTarget::Workflow(_) | TriggerTarget::Test(_) => {
                FieldProblem::new("", format!("the workflow's {}", problem.detail))
            }
            TriggerTarget::Topic(_) => {
                FieldProblem::new(&problem.pointer, problem.detail.split_once(": ").unwrap_or_default().1)
            }
        };
    }
    TriggerOutcome::Refused(problems)
}

/// Rewrites a problem with a step's notification so that it points into the trigger's request and names the step.
fn problem_in_step(problem: FieldProblem, step: &str, follows_batch: bool) -> FieldProblem {
    let FieldProblem { pointer, detail, .. } = &problem;
    let reads_outside_items = follows_batch && pointer.starts_with("/data/") && !pointer.starts_with("/data/items");
    let hint = if pointer.starts_with("/data/belfry/steps/") {
        "; a template gets the results of earlier `wait_for` and `fetch` steps, with no batch in between"
    } else if reads_outside_items {
        "; after a batch, a template gets only `items` and `count`"
    } else {
        ""
    };
    let (pointer, detail) = match pointer.strip_prefix("/data/items/0/data").or_else(|| pointer.strip_prefix("/data")) {
        Some(rest) => (format!("/data{rest}"), format!("step `{step}`: {detail}{hint}")),
        None if pointer == "/actor" => (pointer.clone(), format!("step `{step}`: {detail}")),
        None if pointer.starts_with("/content/cc") || pointer.starts_with("/content/bcc") => {
            (pointer.replacen("/content", "", 1), format!("step `{step}`: {detail}"))
        }
        None => (String::new(), format!("step `{step}`: `{}`: {detail}", pointer.trim_start_matches('/'))),
    };
    FieldProblem { pointer, detail, ..problem }
}
