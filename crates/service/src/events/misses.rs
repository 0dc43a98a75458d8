//! Reports the events that should have sent a required message, and become dead letters instead.

use belfry_core::observe::misses::Miss;
use belfry_core::policy::event_routes::SourceRules;
use belfry_domain::ending::{Rejection, Subject};

use super::{EventOutcome, EventService, Result, RoutedEvent};

impl EventService {
    /// `rejection` is `None` if the event's content is valid, but its id was used before.
    pub(super) async fn report_if_missed(
        &self,
        rules: &SourceRules,
        event: &RoutedEvent,
        outcome: &EventOutcome,
        rejection: Option<Rejection>,
    ) -> Result<()> {
        if !matches!(outcome, EventOutcome::DeadLetter(_)) || event.is_cancellation {
            return Ok(());
        }
        let classes = &self.required_classes;
        let class = if let Some((workflow, _)) = &event.trigger {
            classes.of_workflow(&rules.owner, workflow).await?
        } else if let Ok(request) = &event.request {
            classes.of_notification(&rules.owner, request).await?
        } else if let Some(route) = rules.routes.get(&event.route_name) {
            classes.resolve(&rules.owner, &route.class, route.category.as_deref()).await?
        } else {
            None
        };
        if let Some(class) = class
            && let Some(cause) = Subject::RejectedEvent(rejection.unwrap_or(Rejection::InvalidRequest)).miss_cause()
        {
            self.platform.telemetry.report_misses([Miss::new(rules.owner.clone(), &class, cause)]);
        }
        Ok(())
    }
}
