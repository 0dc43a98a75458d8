//! Event sources and sinks. Incoming events go through the same accept path as API requests, and delivery changes are
//! published. Every operation of [`EventService`] that returns a [`StoreError`] is safe to retry.

pub mod consumer;
pub mod dead_events;
pub(crate) mod dead_payload;
mod dead_type;
mod dry_run;
mod embedded_json;
pub mod envelope;
mod epoch;
pub(crate) mod erased_deliveries;
mod inbound;
mod misses;
mod outbound;
mod pauses;
pub mod payloads;
mod plain;
pub mod publisher;
mod route;
#[cfg(test)]
mod route_tests;
mod triggers;

use std::borrow::Cow;
use std::sync::Arc;

use belfry_accept::loader::ReferenceLoader;
use belfry_accept::plan::{Arrival, PlanContext};
use belfry_accept::refusal::Refusal;
use belfry_accept::regions::find_home_region;
use belfry_accept::response::AcceptOutcome;
use belfry_accept::stored_recipients::RequestContext;
use belfry_accept::submission::ValidationContext;
use belfry_accept::{Candidate, Intake, unreadable};
use belfry_core::observe::TelemetryEvent;
use belfry_core::observe::flows::{FlowEvent, FlowSide, UnroutedType};
use belfry_core::platform::Platform;
use belfry_core::policy::event_routes::SourceRules;
use belfry_core::policy::regions::ForeignEvents;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::MAX_BATCH_ITEMS;
use belfry_core::ports::events::ReceivedMessage;
use belfry_domain::timeline::EntryPoint;
use belfry_domain::{Class, UnixMs};
use belfry_request::caller::Caller;
use belfry_request::canonical::fingerprint;
use belfry_request::fields::FieldProblem;
use belfry_request::json;

pub use self::dry_run::EventPreview;
use self::misses::ProcessedEvent;
pub use self::pauses::SourcePause;
pub use self::plain::PLAIN_VARIABLES;
pub use self::route::{RoutedEvent, route_event};
use self::route::{RoutingNotes, route_with_notes};
use crate::rejection::rejection_for_recipient;
use crate::required_classes::RequiredClasses;
use crate::workflows::WorkflowHandle;

type Result<T> = std::result::Result<T, StoreError>;

/// Maximum total size of the events that are routed and accepted together. Each event is copied several times for every
/// route.
const MAX_GROUP_BYTES: usize = 2 * 1024 * 1024;

/// Outcome of processing an event. If it matches several routes, the variant declared last takes precedence.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum EventOutcome {
    /// No route matches the event.
    Unrouted,
    /// The message is a Kafka tombstone, which marks a key as deleted.
    Tombstone,
    /// The event predates its source's `start_at`.
    BeforeStart,
    /// The event belongs to another region, which reads the same stream.
    OtherRegion,
    Duplicate,
    Accepted,
    /// With the current configuration the event can never be accepted, for this reason.
    DeadLetter(String),
    /// A transient failure; a retry may succeed.
    Failed(String),
}

impl EventOutcome {
    #[must_use]
    pub const fn name(&self) -> &'static str {
        match self {
            Self::Unrouted => "unrouted",
            Self::Duplicate => "repeat",
            Self::Accepted => "accepted",
            Self::DeadLetter(_) => "dead_letter",
            Self::Failed(_) => "failed",
            Self::Tombstone => "tombstone",
            Self::BeforeStart => "early",
            Self::OtherRegion => "elsewhere",
        }
    }

    fn from_accept_outcome(routed_event: &RoutedEvent, outcome: AcceptOutcome, foreign_events: ForeignEvents) -> Self {
        let reason = match outcome {
            AcceptOutcome::Created(_) => return Self::Accepted,
            AcceptOutcome::Replayed(_) | AcceptOutcome::Remembered(_) => return Self::Duplicate,
            // By design, a different event with the same business key (`unique`) counts as a duplicate.
            AcceptOutcome::Mismatch { hop: EntryPoint::Unique, .. } => return Self::Duplicate,
            AcceptOutcome::Refused(refusal) if let Some(subject) = unreadable::subject(&refusal.errors) => {
                return Self::Failed(format!("route {}: the {subject} cannot be read", routed_event.route_name));
            }
            AcceptOutcome::Refused(refusal) if refusal.is_timeout() => {
                return Self::Failed(format!("route {}: rendering the template timed out", routed_event.route_name));
            }
            AcceptOutcome::Refused(refusal)
                if foreign_events == ForeignEvents::Skip && find_home_region(&refusal.errors).is_some() =>
            {
                return Self::OtherRegion;
            }
            AcceptOutcome::Mismatch { id, .. } => {
                format!(
                    "an event with the same source and id but a different type or data was already accepted as {id}"
                )
            }
            AcceptOutcome::Refused(refusal) if refusal.too_old => {
                "the event is older than the deduplication window and may be a duplicate".into()
            }
            AcceptOutcome::Refused(refusal) => return routed_event.rejected(&refusal.errors),
        };
        Self::DeadLetter(format!("route {}: {reason}", routed_event.route_name))
    }
}

/// Turns events into notifications and triggers, and pauses and resumes their sources.
#[derive(Clone)]
pub struct EventService {
    pub(crate) platform: Arc<Platform>,
    pub(crate) intake: Arc<dyn Intake>,
    pub(crate) loader: Arc<ReferenceLoader>,
    pub(crate) workflows: WorkflowHandle,
    pub(crate) required_classes: RequiredClasses,
}

impl EventService {
    /// Routes and accepts events. Accepted events are durable when this returns; the caller must store the dead
    /// letters.
    pub async fn accept(
        &self,
        source: &str,
        rules: &SourceRules,
        events: &[ReceivedMessage],
    ) -> Result<Vec<EventOutcome>> {
        Ok(self.process(source, rules, events).await?.into_iter().map(|event| event.outcome).collect())
    }

    /// Like [`Self::accept`], with the result of each route.
    async fn process(
        &self,
        source: &str,
        rules: &SourceRules,
        events: &[ReceivedMessage],
    ) -> Result<Vec<ProcessedEvent>> {
        let mut processed = Vec::with_capacity(events.len());
        while processed.len() < events.len() {
            let group = take_size_limited_group(&events[processed.len()..]);
            processed.extend(self.accept_group(source, rules, group).await?);
        }
        Ok(processed)
    }

    async fn accept_group(
        &self,
        source: &str,
        rules: &SourceRules,
        events: &[ReceivedMessage],
    ) -> Result<Vec<ProcessedEvent>> {
        let rules = &*self.in_current_generation(rules).await?;
        let mut processed = Vec::with_capacity(events.len());
        let mut routed_events = Vec::new();
        let mut unrouted_types = Vec::new();
        let now = self.platform.clock.now();
        for (index, event) in events.iter().enumerate() {
            let mut notes = RoutingNotes::default();
            let mut outcome = EventOutcome::Unrouted;
            match route_with_notes(event, source, rules, now, &mut notes) {
                Ok(routed) => routed_events.extend(routed.into_iter().map(|routed_event| (index, routed_event))),
                Err(final_outcome) => outcome = final_outcome,
            }
            processed.push(ProcessedEvent { outcome, routes: notes.matched_routes });
            if let Some(event_type) = notes.unrouted_type {
                unrouted_types.push(UnroutedType {
                    event_type,
                    skipped_routes: notes.skipped_routes,
                    last_seen_at: now,
                });
            }
        }
        if !unrouted_types.is_empty() {
            let event = FlowEvent::Unrouted(unrouted_types);
            self.platform.telemetry.record(&TelemetryEvent::Flow(FlowSide::Source, source.into(), event));
        }
        let (caller, foreign_events) =
            (Caller::background(&rules.owner, source), (self.platform.policy)().regions.foreign_events);
        let (triggers, routed_events): (Vec<_>, Vec<_>) =
            routed_events.into_iter().partition(|(_, routed_event)| routed_event.trigger.is_some());
        self.accept_triggers(&caller, rules, &triggers, &mut processed).await?;
        for batch in routed_events.chunks(MAX_BATCH_ITEMS) {
            let candidates = self
                .prepare_candidates(&caller, rules, batch.iter().map(|(_, routed_event)| routed_event).collect())
                .await?;
            for ((index, routed_event), accept_outcome) in
                batch.iter().zip(self.intake.accept(&caller, candidates).await?)
            {
                let rejection = match &accept_outcome {
                    AcceptOutcome::Refused(refusal) => {
                        let id = routed_event.recipient.as_deref();
                        Some(rejection_for_recipient(&self.loader.recipients, &rules.owner, id, &refusal.errors).await?)
                    }
                    _ => None,
                };
                let outcome = EventOutcome::from_accept_outcome(routed_event, accept_outcome, foreign_events);
                processed[*index].record(&routed_event.route_name, outcome, rejection);
            }
        }
        Ok(processed)
    }

    async fn in_current_generation<'r>(&self, rules: &'r SourceRules) -> Result<Cow<'r, SourceRules>> {
        let owner = rules.owner.current(&self.platform.vault).await?;
        Ok(if owner == rules.owner { Cow::Borrowed(rules) } else { Cow::Owned(SourceRules { owner, ..rules.clone() }) })
    }

    async fn prepare_candidates(
        &self,
        caller: &Caller,
        rules: &SourceRules,
        routed_events: Vec<&RoutedEvent>,
    ) -> Result<Vec<Candidate>> {
        let recipients = self
            .loader
            .load_stored_recipients(
                caller,
                routed_events.iter().filter_map(|routed_event| routed_event.recipient.clone()).collect(),
            )
            .await?;
        let brand_ids = routed_events.iter().filter_map(|routed_event| routed_event.brand.clone()).collect();
        let brands = &self.loader.load_brands(caller, brand_ids).await?;
        let routes = routed_events.iter().filter_map(|routed_event| rules.routes.get(&routed_event.route_name));
        let template_names = routes.map(|route| route.template.clone()).collect();
        let templates = &self.loader.load_templates(&caller.owner(), template_names).await?;
        let mut candidates = Vec::with_capacity(routed_events.len());
        for group in routed_events.chunks(8) {
            let context = RequestContext { caller, recipients: &recipients, brands, templates };
            let preparations: Vec<_> =
                group.iter().map(|routed_event| self.prepare_routed_event(context, rules, routed_event)).collect();
            candidates.extend(futures::future::try_join_all(preparations).await?);
            // Yield, because each candidate renders its template, and a login code must not wait for a hundred of them.
            tokio::task::yield_now().await;
        }
        Ok(candidates)
    }

    async fn prepare_routed_event(
        &self,
        context: RequestContext<'_>,
        rules: &SourceRules,
        routed_event: &RoutedEvent,
    ) -> Result<Candidate> {
        // Parsing cannot fail: this text is part of an event that was just parsed, and is nested no deeper.
        let event_node = json::parse(routed_event.fingerprint_json.as_bytes())
            .map_err(|_| StoreError::Corrupt("invalid event JSON".into()))?;
        let event_fingerprint = fingerprint(&self.platform.secret, &event_node, None);
        let (policy, now) = ((self.platform.policy)(), self.platform.clock.now());
        let to_refusal = |problem| Refusal { too_old: false, transient: true, errors: vec![problem] };
        let planned = async {
            let json_text = routed_event.request.as_ref().map_err(|problem| to_refusal(problem.clone()))?;
            let node = json::parse(json_text.as_bytes())
                .map_err(|_| to_refusal(FieldProblem::new("/data", "is nested too deeply")))?;
            let validation = self.intake.validation_context(&policy, context, now);
            let submission = ValidationContext { id: Some(routed_event.id), ..validation }.validate(&node).await?;
            // Reject expired events; otherwise yesterday's login codes would be sent when an outage or a pause ends.
            if !rules.accepts_expired && is_expired(submission.class, routed_event.time.max(submission.send_at), now) {
                return Err(to_refusal(FieldProblem::new(
                    "/time",
                    "is older than the class's expiry, so the event has expired",
                )));
            }
            let arrival =
                Arrival { key: String::new(), via: EntryPoint::Queue, traceparent: routed_event.traceparent.clone() };
            let plan_context =
                PlanContext { policy: &policy, secret: &self.platform.secret, caller: context.caller, now };
            let mut new_notification =
                self.intake.plan(submission, routed_event.id, &arrival, event_fingerprint.clone(), plan_context);
            new_notification.notification.event_id.clone_from(&routed_event.event_id);
            Ok(new_notification)
        }
        .await;
        Ok(Candidate::from_derived_intent(routed_event.id, routed_event.entry_point, event_fingerprint, planned))
    }
}

/// Returns the first events that fit [`MAX_GROUP_BYTES`], and at least one.
fn take_size_limited_group(events: &[ReceivedMessage]) -> &[ReceivedMessage] {
    let mut total_bytes = 0;
    let first_excess_index = events.iter().position(|event| {
        total_bytes += event.body.len();
        total_bytes > MAX_GROUP_BYTES
    });
    &events[..first_excess_index.map_or(events.len(), |index| index.max(1))]
}

/// Whether the class's expiry has passed since the time at which the message would have been sent, had the event
/// arrived immediately.
pub(super) fn is_expired(class: &Class, due_at: Option<UnixMs>, now: UnixMs) -> bool {
    due_at.is_some_and(|due_at| due_at.plus(class.expiry) <= now)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn large_events_are_accepted_a_few_at_a_time() {
        let group_len = |sizes: &[usize]| {
            let event = |size: &usize| ReceivedMessage { body: vec![0; *size], ..ReceivedMessage::default() };
            take_size_limited_group(&sizes.iter().map(event).collect::<Vec<_>>()).len()
        };
        let half = MAX_GROUP_BYTES / 2;
        assert_eq!([group_len(&[100; 128]), group_len(&[half; 3]), group_len(&[3 * half, 1])], [128, 2, 1]);
    }
}
