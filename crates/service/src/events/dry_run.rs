//! Finds out what an event would do, without storing or sending anything. Route tests and redrive previews use it.

use belfry_accept::response::AcceptOutcome;
use belfry_core::policy::event_routes::SourceRules;
use belfry_core::ports::deliveries::PlannedNotification;
use belfry_core::ports::events::ReceivedMessage;
use belfry_domain::UnixMs;
use belfry_request::caller::Caller;

use super::route::{RoutingNotes, route_with_notes};
use super::triggers::to_event_outcome;
use super::{EventOutcome, EventService, Result, RoutedEvent};
use crate::workflows::DerivedOutcome;

/// What an event would create if it were accepted now.
pub struct EventPreview {
    pub outcome: EventOutcome,
    pub routed_events: Vec<RoutedEvent>,
    notes: RoutingNotes,
    /// The notifications, each with the event's own timestamp.
    pub(crate) notifications: Vec<(PlannedNotification, Option<UnixMs>)>,
    /// Whether the event is older than the expiry of a triggered workflow's class.
    pub(crate) has_expired_trigger: bool,
}

impl EventPreview {
    /// Returns the routes for the event's type whose `if` was false.
    #[must_use]
    pub fn skipped_routes(&self) -> &[String] {
        &self.notes.skipped_routes
    }

    /// Explains any outcome but an accepted event and its duplicate.
    #[must_use]
    pub fn reason(&self) -> Option<String> {
        Some(match &self.outcome {
            EventOutcome::DeadLetter(detail) | EventOutcome::Failed(detail) => detail.clone(),
            EventOutcome::Unrouted => match self.skipped_routes() {
                [] => format!(
                    "no route matches the event type {:?}",
                    self.notes.unrouted_type.as_deref().unwrap_or_default()
                ),
                [route] => format!("the `if` of route {route} is false"),
                routes => format!("the `if` is false in each of the routes {}", routes.join(", ")),
            },
            EventOutcome::BeforeStart => "the event is older than its source's start_at".into(),
            EventOutcome::Tombstone => "the message is a tombstone, which has no event".into(),
            EventOutcome::OtherRegion => "the event belongs to another region".into(),
            EventOutcome::Accepted | EventOutcome::Duplicate => return None,
        })
    }
}

impl EventService {
    /// Returns what [`Self::accept`] would do with the event.
    pub async fn preview(&self, source: &str, rules: &SourceRules, event: &ReceivedMessage) -> Result<EventPreview> {
        let rules = &*self.in_current_generation(rules).await?;
        let mut preview = EventPreview {
            outcome: EventOutcome::Unrouted,
            routed_events: Vec::new(),
            notes: RoutingNotes::default(),
            notifications: Vec::new(),
            has_expired_trigger: false,
        };
        let routed_events = match route_with_notes(event, source, rules, self.platform.clock.now(), &mut preview.notes)
        {
            Ok(routed_events) => routed_events,
            Err(outcome) => return Ok(EventPreview { outcome, ..preview }),
        };
        let caller = Caller::background(&rules.owner, source);
        let (triggers, sends): (Vec<_>, Vec<_>) = routed_events.iter().partition(|routed| routed.trigger.is_some());
        for routed in triggers {
            let outcome = self.submit_trigger(&caller, rules, routed, true).await?;
            preview.has_expired_trigger |= matches!(outcome, DerivedOutcome::Created { is_expired: true, .. });
            preview.outcome = preview.outcome.max(to_event_outcome(routed, outcome));
        }
        let foreign_events = (self.platform.policy)().regions.foreign_events;
        let candidates = self.prepare_candidates(&caller, rules, sends.clone()).await?;
        for (routed, candidate) in sends.into_iter().zip(candidates) {
            let convert = |outcome| EventOutcome::from_accept_outcome(routed, outcome, foreign_events);
            let outcome =
                match (self.intake.matches_stored_intent(&caller, &candidate).await?, candidate.into_planned()) {
                    (Some(true), _) => EventOutcome::Duplicate,
                    (Some(false), _) => convert(AcceptOutcome::Mismatch {
                        id: routed.id,
                        hop: routed.entry_point,
                        pointers: Vec::new(),
                    }),
                    (None, Err(refusal)) => convert(AcceptOutcome::Refused(refusal)),
                    (None, Ok(planned)) => {
                        preview.notifications.push((planned, routed.time));
                        EventOutcome::Accepted
                    }
                };
            preview.outcome = preview.outcome.max(outcome);
        }
        Ok(EventPreview { routed_events, ..preview })
    }
}
