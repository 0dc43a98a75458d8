//! Injects the bugs that drop or invent a report, between a node and its telemetry.

use belfry_core::observe::misses::Miss;
use belfry_core::observe::{TelemetryEvent, WorkflowEvent};
use belfry_domain::ending::MissCause;
use belfry_domain::workflow::RunId;

use crate::sim::bugs::Bug;
use crate::sim::scenario::owner;
use crate::sim::workflows::misses::RECIPIENT_WITHOUT_PHONE;

/// Returns what a node with `bug` records instead of `event`.
pub fn with_bug(event: &TelemetryEvent, bug: Option<Bug>) -> Option<TelemetryEvent> {
    use TelemetryEvent::{RequiredMissed, Workflow};
    match (bug, event) {
        (Some(Bug::ExpiredNotReported), RequiredMissed(miss)) if miss.cause == MissCause::Expired => None,
        (Some(Bug::ParkedNotReported), RequiredMissed(miss)) if miss.cause == MissCause::Parked => None,
        (Some(Bug::FallbackIgnored), Workflow(WorkflowEvent::RunEnded { trigger, run, outcome: "completed" }))
            if *run == RunId::new(*trigger, RECIPIENT_WITHOUT_PHONE) =>
        {
            Some(Miss { id: Some(trigger.to_string()), ..Miss::new(owner(), "receipt", MissCause::NoAddress) }.into())
        }
        _ => Some(event.clone()),
    }
}
