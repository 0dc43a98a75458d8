//! Turns a request into a [`Candidate`]: validates, fingerprints and plans it. It reads no store, except to
//! refresh the cache of categories and for a recipient's destinations.

use std::time::Duration;

use belfry_core::policy::{Policy, Route};
use belfry_core::ports::deliveries::{Owner, PlannedNotification};
use belfry_directory::categories::find_class;
use belfry_domain::notification::{Fingerprint, WorkflowOrigin};
use belfry_domain::timeline::EntryPoint;
use belfry_domain::workflow::Waiter;
use belfry_domain::{ChannelKind, Notification, NotificationId, State, UnixMs};
use belfry_request::caller::Caller;
use belfry_request::canonical::fingerprint;
use belfry_request::fields::FieldProblem;
use belfry_request::json::Node;
use belfry_request::warnings::Warnings;
use belfry_templates::cells::Cells;
use belfry_templates::inputs::{RelayedHeaders, RenderInputs};
use belfry_templates::people::{People, sample_recipient};

use crate::Candidate;
use crate::IntakeService;
use crate::plan::{Arrival, PlanContext, derive_notification_id, plan_deliveries, plan_notification};
use crate::recent_renders::{HashedMessage, MAX_NOTIFICATION_BYTES, RenderGroup};
use crate::refusal::Refusal;
use crate::stored_recipients::RequestContext;
use crate::submission::warnings::inspect_messages;
use crate::submission::{Submission, ValidationContext, find_problems, validate_request};
use crate::unreadable;

/// Where a request that Belfry has built comes from, which decides its id.
pub enum DerivedIntent<'a> {
    Slot {
        schedule: &'a str,
        slot: UnixMs,
    },
    Step(StepIntent<'a>),
    Row(RowIntent<'a>),
    /// A test of a template, with sample people.
    Test {
        id: NotificationId,
        arrival: &'a Arrival,
        people: &'a People,
    },
    /// A test of one provider, whichever the channel would choose.
    ProviderTest {
        id: NotificationId,
        arrival: &'a Arrival,
        channel: ChannelKind,
        provider: &'a str,
    },
    /// One copy of a message that an integration received.
    Copy {
        id: NotificationId,
        arrival: &'a Arrival,
        relayed: Option<&'a RelayedHeaders>,
    },
}

/// What a broadcast's row has besides its request.
pub struct RowIntent<'a> {
    pub id: NotificationId,
    pub arrival: &'a Arrival,
    pub cells: Option<&'a Cells>,
    /// The row's data with the values from its recipient's profile, which may have changed when the row is repeated.
    pub data: Option<&'a str>,
    /// The recipient as templates see them, if the row supplies their name. It is not part of the fingerprint.
    pub people: Option<&'a People>,
    /// The time to which the broadcast's rate postpones the row.
    pub send_at: Option<UnixMs>,
    pub is_preview: bool,
    pub keeps_rules_v5: bool,
}

/// What a workflow's `send` step has besides its request.
pub struct StepIntent<'a> {
    pub id: NotificationId,
    pub origin: WorkflowOrigin,
    pub waiter: Option<Waiter>,
    pub actors: &'a People,
    pub traceparent: Option<&'a str>,
    pub keeps_rules_v5: bool,
}

impl IntakeService {
    pub(super) async fn prepare(
        &self,
        context: RequestContext<'_>,
        arrival: &Arrival,
        node: &Node<'_>,
        ignored_member: Option<&str>,
    ) -> Candidate {
        let text = |name| node.member(name).and_then(Node::text);
        let mut category_class = None;
        if let (None, Some(category)) = (text("class"), text("category"))
            && (text("unique").is_some() || context.caller.only.is_some())
        {
            category_class = Some(Box::pin(self.category_class(&context.caller.owner(), category)).await);
        }
        let class = text("class").or_else(|| category_class.as_ref()?.as_deref().ok());
        let business_key = class.zip(text("unique"));
        let id = derive_notification_id(context.caller, &arrival.key, business_key);
        let entry_point = if business_key.is_some() { EntryPoint::Unique } else { arrival.via };
        if context.caller.only.is_some()
            && let Some(class) = class
            && let Err(problem) = context.caller.check_notification(&(self.platform.policy)(), class, node)
        {
            return Candidate::refused(
                id,
                entry_point,
                fingerprint(&self.platform.secret, node, ignored_member),
                problem,
            );
        }
        let mut candidate = self.prepare_with_id((id, entry_point), context, arrival, node, ignored_member).await;
        if let Ok(Some(planned)) = &candidate.plan
            && expires_in_quiet_hours(planned, &(self.platform.policy)())
        {
            let detail =
                "has quiet hours that last until the message has expired; use another class, or a later expiry";
            let errors = vec![FieldProblem::new("/class", detail)];
            candidate.plan = Err(Refusal { too_old: false, transient: true, errors });
        }
        // The category's class could not be read. Refuse the request even if validation could read it, or a retry would
        // get another id, and the key's limits would go unchecked.
        if let Some(Err(problem)) = category_class
            && !candidate.problems().contains(&problem)
        {
            candidate.refuse(problem);
        }
        candidate
    }

    /// Returns the class of a category, even after its deletion.
    async fn category_class(&self, owner: &Owner, category: &str) -> Result<String, FieldProblem> {
        let categories = self.directory.categories.all(owner).await.map_err(|_| unreadable::category())?;
        match categories.find(category) {
            Some(category) => Ok(category.class.clone()),
            None => find_class(&categories, &(self.platform.policy)(), None, category, false),
        }
    }

    /// Prepares the notification that a schedule sends at time `slot`. The id derives only from the owner, the
    /// schedule's name and the slot. A slot older than the deduplication window is refused, unless it is a known
    /// duplicate.
    pub(super) async fn prepare_slot(
        &self,
        context: RequestContext<'_>,
        schedule_name: &str,
        slot: UnixMs,
        node: &Node<'_>,
    ) -> Candidate {
        let Caller { tenant, environment, .. } = context.caller;
        let id = NotificationId::from_schedule_slot(tenant, environment, schedule_name, slot);
        let arrival = Arrival { key: String::new(), via: EntryPoint::Schedule, traceparent: None };
        let mut candidate = self.prepare_with_id((id, EntryPoint::Schedule), context, &arrival, node, None).await;
        let is_too_old = match &candidate.plan {
            Ok(Some(planned)) => {
                slot < planned.notification.created_at.minus(deduplication_window(&planned.notification))
            }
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
    pub(super) async fn prepare_step(
        &self,
        step: StepIntent<'_>,
        context: RequestContext<'_>,
        node: &Node<'_>,
    ) -> Candidate {
        let StepIntent { id, mut origin, waiter, actors, traceparent, keeps_rules_v5 } = step;
        let via = EntryPoint::Workflow;
        let arrival = Arrival { key: String::new(), via, traceparent: traceparent.map(str::to_owned) };
        let policy = (self.platform.policy)();
        let validation = ValidationContext {
            people: Some(actors),
            is_step: true,
            keeps_rules_v5,
            ..self.validation_context(&policy, context, self.platform.clock.now())
        };
        let mut candidate = self.validate_and_plan((id, via), validation, &arrival, node, None).await;
        if let Ok(Some(planned)) = &mut candidate.plan {
            if planned.deliveries.iter().all(|delivery| delivery.channel != ChannelKind::Inbox) {
                origin.sources = None;
            }
            planned.deliveries.iter_mut().for_each(|delivery| delivery.waiter = waiter);
            planned.notification.workflow = Some(Box::new(origin));
        }
        candidate
    }

    /// Prepares a request with people whom it does not name itself.
    pub(super) async fn prepare_with_people(
        &self,
        id: NotificationId,
        people: &People,
        context: RequestContext<'_>,
        arrival: &Arrival,
        node: &Node<'_>,
    ) -> Candidate {
        let policy = (self.platform.policy)();
        let validation = ValidationContext {
            people: Some(people),
            ..self.validation_context(&policy, context, self.platform.clock.now())
        };
        self.validate_and_plan((id, arrival.via), validation, arrival, node, None).await
    }

    pub(super) async fn prepare_provider_test(
        &self,
        id: NotificationId,
        (channel, provider): (ChannelKind, &str),
        context: RequestContext<'_>,
        arrival: &Arrival,
        node: &Node<'_>,
    ) -> Candidate {
        let mut policy =
            Policy::clone(&(self.platform.policy)()).with_only_route(channel, Route::unrestricted(provider));
        for class in policy.classes.values_mut() {
            class.expiry = Notification::PROVIDER_TEST_EXPIRY;
        }
        // A test waits for no digest and escalates to no other channel.
        policy.rules.clear();
        let validation = self.validation_context(&policy, context, self.platform.clock.now());
        let mut candidate = self.validate_and_plan((id, arrival.via), validation, arrival, node, None).await;
        if let Ok(Some(planned)) = &mut candidate.plan {
            planned.notification.provider_test = Some(true);
        }
        candidate
    }

    pub(super) async fn prepare_copy(
        &self,
        id: NotificationId,
        relayed: Option<&RelayedHeaders>,
        context: RequestContext<'_>,
        arrival: &Arrival,
        node: &Node<'_>,
    ) -> Candidate {
        let policy = (self.platform.policy)();
        let validation =
            ValidationContext { relayed, ..self.validation_context(&policy, context, self.platform.clock.now()) };
        self.validate_and_plan((id, arrival.via), validation, arrival, node, None).await
    }

    /// Prepares a request under an id that was derived elsewhere.
    pub(super) async fn prepare_with_id(
        &self,
        (id, entry_point): (NotificationId, EntryPoint),
        context: RequestContext<'_>,
        arrival: &Arrival,
        node: &Node<'_>,
        ignored_member: Option<&str>,
    ) -> Candidate {
        let policy = (self.platform.policy)();
        let validation = self.validation_context(&policy, context, self.platform.clock.now());
        self.validate_and_plan((id, entry_point), validation, arrival, node, ignored_member).await
    }

    pub(super) async fn prepare_row(
        &self,
        row: RowIntent<'_>,
        context: RequestContext<'_>,
        node: &Node<'_>,
    ) -> Candidate {
        let RowIntent { id, arrival, cells, data, people, send_at, is_preview, keeps_rules_v5 } = row;
        let policy = (self.platform.policy)();
        let validation = ValidationContext {
            cells,
            data,
            people,
            send_at,
            is_preview,
            keeps_rules_v5,
            ..self.validation_context(&policy, context, self.platform.clock.now())
        };
        self.validate_and_plan((id, EntryPoint::Broadcast), validation, arrival, node, None).await
    }

    async fn validate_and_plan(
        &self,
        (id, entry_point): (NotificationId, EntryPoint),
        validation: ValidationContext<'_>,
        arrival: &Arrival,
        node: &Node<'_>,
        ignored_member: Option<&str>,
    ) -> Candidate {
        let ValidationContext { policy, now, request_context: RequestContext { caller, .. }, .. } = validation;
        let is_accepted_work = matches!(entry_point, EntryPoint::Workflow | EntryPoint::Broadcast);
        let request_fingerprint = fingerprint(&self.platform.secret, node, ignored_member);
        let plan_context = PlanContext { policy, secret: &self.platform.secret, caller, now };
        let validation = ValidationContext { id: Some(id), is_accepted_work, ..validation };
        let mut warnings = Warnings::default();
        let mut sms_segments = 0;
        let planned = validate_request(node, ignored_member, validation).await.map(|mut submission| {
            if validation.is_preview {
                sms_segments = inspect_messages(&mut submission);
            }
            warnings = std::mem::take(&mut submission.warnings);
            Some(Box::new(self.plan(submission, id, arrival, request_fingerprint.clone(), plan_context)))
        });
        Candidate { id, entry_point, fingerprint: request_fingerprint, plan: planned, warnings, sms_segments }
    }

    pub(super) fn plan(
        &self,
        mut submission: Submission<'_>,
        id: NotificationId,
        arrival: &Arrival,
        fingerprint: Fingerprint,
        context: PlanContext<'_>,
    ) -> PlannedNotification {
        let deliveries = plan_deliveries(&submission, id, arrival.via, context);
        let hashes = std::mem::take(&mut submission.content_hashes);
        let messages = std::mem::take(&mut submission.messages).into_iter().zip(hashes);
        let mut planned = plan_notification(submission, deliveries, id, arrival, fingerprint, context);
        // Otherwise a caller's message with this group could pass for a test that version 0.4 stored.
        if planned.notification.group.as_deref() == Some(Notification::PROVIDER_TEST_GROUP) {
            planned.notification.provider_test = Some(false);
        }
        if self.worker.get().is_none()
            || !planned.attachments.is_empty()
            || planned.inputs.len() > MAX_NOTIFICATION_BYTES
        {
            return planned;
        }
        let now = self.platform.clock.monotonic();
        for (delivery, (message, hash)) in planned.deliveries.iter().zip(messages) {
            if delivery.state == State::Queued {
                let group = RenderGroup::new(&planned.notification, delivery);
                self.recent_renders.insert(delivery.id, group, &planned.inputs, HashedMessage { message, hash }, now);
            }
        }
        planned
    }

    pub(super) fn validation_context<'a>(
        &'a self,
        policy: &'a Policy,
        context: RequestContext<'a>,
        now: UnixMs,
    ) -> ValidationContext<'a> {
        ValidationContext {
            id: None,
            now,
            platform: &self.platform,
            policy,
            content_check: &*self.content_check,
            request_context: context,
            link_sealer: &self.link_sealer,
            categories: &self.directory.categories,
            is_accepted_work: false,
            is_step: false,
            keeps_rules_v5: false,
            is_preview: false,
            escalation: None,
            cells: None,
            data: None,
            send_at: None,
            people: None,
            relayed: None,
        }
    }

    pub(super) async fn validate(
        &self,
        context: RequestContext<'_>,
        actors: People,
        node: &Node<'_>,
    ) -> Result<Warnings, Vec<FieldProblem>> {
        let (policy, now) = ((self.platform.policy)(), self.platform.clock.now());
        let people = actors.with_recipient(sample_recipient());
        let validation = ValidationContext { people: Some(&people), ..self.validation_context(&policy, context, now) };
        find_problems(node, validation).await
    }
}

/// Whether the class's quiet hours would hold every delivery until it has expired.
fn expires_in_quiet_hours(planned: &PlannedNotification, policy: &Policy) -> bool {
    let Some(hours) = &policy.admission_rules(&planned.notification.class).quiet_hours else { return false };
    let zone = RenderInputs::json_time_zone(&planned.inputs);
    planned.deliveries.iter().all(|delivery| {
        hours.next_allowed_at(delivery.due_at, zone.as_deref()) >= delivery.expires_at
            && delivery.due_at < delivery.expires_at
    })
}

fn deduplication_window(notification: &Notification) -> Duration {
    notification.dedup_until.since(notification.created_at)
}
