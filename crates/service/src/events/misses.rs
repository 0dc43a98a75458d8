//! Reports the events that should have sent a required message, and became dead letters instead.

use belfry_core::observe::misses::Miss;
use belfry_core::policy::event_routes::{EventRoute, SourceRules};
use belfry_core::policy::wildcard_match;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::events::ReceivedMessage;
use belfry_domain::ending::{Rejection, Subject};

use super::dead_type::read_type;
use super::{EventOutcome, EventService, Result};
use crate::required_classes::UNKNOWN_CLASS;

/// What one of the routes that match an event did with it.
#[derive(Clone)]
pub(super) struct RouteResult {
    route_name: String,
    category: Option<String>,
    state: RouteState,
}

#[derive(Clone, Copy)]
enum RouteState {
    Accepted,
    /// The event is a duplicate, or belongs to another region.
    Skipped,
    Rejected(Rejection),
}

impl RouteResult {
    /// The route counts as rejected until [`ProcessedEvent::record`] says otherwise, since the event can fail before that.
    pub fn new(route_name: &str, category: Option<String>) -> Self {
        Self { route_name: route_name.to_owned(), category, state: RouteState::Rejected(Rejection::InvalidRequest) }
    }
}

#[derive(Clone)]
pub(super) struct ProcessedEvent {
    pub outcome: EventOutcome,
    /// Empty if no route matches, or if the event failed before its routes were chosen.
    pub routes: Vec<RouteResult>,
}

impl ProcessedEvent {
    /// Records one route's outcome. `rejection` is set if validation refused the route's request.
    pub fn record(&mut self, route_name: &str, outcome: EventOutcome, rejection: Option<Rejection>) {
        if let Some(result) = self.routes.iter_mut().find(|result| result.route_name == route_name) {
            result.state = match outcome {
                EventOutcome::Accepted => RouteState::Accepted,
                EventOutcome::DeadLetter(_) | EventOutcome::Failed(_) => {
                    RouteState::Rejected(rejection.unwrap_or(Rejection::InvalidRequest))
                }
                _ => RouteState::Skipped,
            };
        }
        self.outcome = outcome.max(self.outcome.clone());
    }

    fn is_dead(&self) -> bool {
        matches!(self.outcome, EventOutcome::DeadLetter(_))
    }
}

/// Returns the routes for the type of an event that failed before it was routed. Their `if` cannot be evaluated, and an
/// unknown type matches only `*`.
fn routes_by_type(message: &ReceivedMessage, rules: &SourceRules) -> Vec<RouteResult> {
    let event_type = read_type(message, rules).unwrap_or_default();
    let routes = rules.routes.iter().filter(|(_, route)| wildcard_match(&route.kind, &event_type));
    routes.map(|(name, route)| RouteResult::new(name, route.category.clone())).collect()
}

impl EventService {
    /// Reports the misses of a batch whose dead letters are stored, and counts its events for their routes' rates.
    /// Reports nothing if it fails, so that a retry counts nothing twice.
    pub(super) async fn report_misses(
        &self,
        rules: &SourceRules,
        messages: &[ReceivedMessage],
        events: &mut [ProcessedEvent],
    ) -> Result<()> {
        let policy = (self.platform.policy)();
        let mut tried_routes = Vec::new();
        let mut misses = Vec::new();
        for (message, event) in messages.iter().zip(events) {
            let is_dead = event.is_dead();
            if is_dead && event.routes.is_empty() {
                event.routes = routes_by_type(message, rules);
            }
            for RouteResult { route_name, category, state } in &event.routes {
                let Some(route) = rules.routes.get(route_name).filter(|route| !route.cancel) else { continue };
                match *state {
                    // A route without a class may be required. To look that up would cost each event a store call.
                    RouteState::Accepted if route.class.is_empty() || policy.is_required(&route.class) => {
                        tried_routes.push((route_name, None));
                    }
                    RouteState::Rejected(rejection) if is_dead => {
                        let owner = rules.owner.current(&self.platform.vault).await?;
                        if let Some(cause) = Subject::RejectedEvent(rejection).miss_cause()
                            && let Some(class) = self.required_class(&owner, route, category.as_deref()).await?
                        {
                            tried_routes.push((route_name, Some(cause)));
                            misses.push(Miss::new(owner, &class, cause));
                        }
                    }
                    _ => {}
                }
            }
        }
        if let Some(counter) = self.platform.telemetry.outcome_counter() {
            for (route_name, cause) in tried_routes {
                counter.add_route_event(&rules.owner, route_name, cause, self.platform.clock.now());
            }
        }
        self.platform.telemetry.report_misses(misses);
        Ok(())
    }

    /// Returns the required class in which a route sends, if there is one.
    pub(super) async fn required_class(
        &self,
        owner: &Owner,
        route: &EventRoute,
        category: Option<&str>,
    ) -> Result<Option<String>> {
        let class = match &route.workflow {
            Some(workflow) => self.required_classes.of_workflow(owner, workflow).await,
            None => self.required_classes.resolve(owner, &route.class, category).await,
        };
        match class {
            // No retry can read the record, and the source's other events must not wait for it.
            Err(StoreError::Corrupt(_)) => Ok(Some(UNKNOWN_CLASS.to_owned())),
            class => class,
        }
    }
}
