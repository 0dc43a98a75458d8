//! Turns telemetry events into the dashboard's counters and annotations (notes about events such as a reload).

use belfry_core::observe::counters::{Counter, OMITTED_ANNOTATIONS, Tally};
use belfry_core::observe::flows::{FlowEvent, FlowSide};
use belfry_core::observe::store_health::StoreHealthEvent;
use belfry_core::observe::{PauseEvent, ProviderEvent, TelemetryEvent, WorkflowEvent};
use belfry_core::ports::provider::UpstreamService;
use belfry_domain::step::StepTelemetry;
use parking_lot::Mutex;

const MAX_ANNOTATIONS: usize = 32;
/// Upper bounds of the buckets for the age of duplicate requests, in seconds.
const DUPLICATE_AGE_BUCKETS: [u64; 9] = [1, 10, 60, 600, 3_600, 86_400, 3 * 86_400, 7 * 86_400, 15 * 86_400];

#[derive(Default)]
pub(super) struct TallyCollector(Mutex<Tally>);

impl TallyCollector {
    /// Returns the tally collected so far and resets it, except for the gauges.
    pub fn take(&self) -> Tally {
        self.with_tally(|tally| std::mem::replace(tally, Tally { gauges: tally.gauges.clone(), ..Tally::default() }))
    }

    fn with_tally<T>(&self, update: impl FnOnce(&mut Tally) -> T) -> T {
        update(&mut self.0.lock())
    }

    fn increment(&self, counter: Counter<'_>, amount: u64) {
        self.0.lock().counters.add(counter, amount);
    }

    pub fn observe(&self, event: &TelemetryEvent) {
        match event {
            TelemetryEvent::IntentAccepted { class, is_test, .. } => {
                self.increment(Counter::Accepted { class }, 1);
                if *is_test {
                    self.increment(Counter::AcceptedInTest { class }, 1);
                }
            }
            TelemetryEvent::TemplateUsed { template, state } => {
                let state = state.map_or("asked", |state| state.name());
                self.increment(Counter::TemplateUses { template, state }, 1);
            }
            TelemetryEvent::DuplicateDetected { hop, age, .. } => {
                self.increment(Counter::Chart("repeat", hop.name()), 1);
                let bucket = DUPLICATE_AGE_BUCKETS.iter().find(|bound| age.as_secs() < **bound);
                self.increment(Counter::Chart("age", &bucket.map_or("more".into(), u64::to_string)), 1);
            }
            TelemetryEvent::Workflow(WorkflowEvent::Triggered { result: "accepted", .. }) => {
                self.increment(Counter::WorkflowTriggers, 1);
            }
            TelemetryEvent::Workflow(WorkflowEvent::RunStarted) => self.increment(Counter::WorkflowRuns, 1),
            TelemetryEvent::FingerprintMismatch { hop, .. } => {
                self.increment(Counter::Chart("mismatch", hop.name()), 1)
            }
            TelemetryEvent::Transitioned {
                provider,
                telemetry: StepTelemetry::Attempted { outcome, duration, .. },
                ..
            } => {
                self.increment(Counter::Calls { provider, outcome: *outcome }, 1);
                self.increment(Counter::Chart("ms", provider), duration.as_millis().try_into().unwrap_or(0));
            }
            TelemetryEvent::Transitioned { telemetry: StepTelemetry::Ended { state, .. }, .. } => {
                self.increment(Counter::Chart("end", state.name()), 1)
            }
            TelemetryEvent::Flow(FlowSide::Source, name, FlowEvent::Events { outcome: event_outcome, count }) => {
                self.increment(Counter::Chart("event", &format!("{name}/{event_outcome}")), *count as u64)
            }
            TelemetryEvent::Provider { provider, event: ProviderEvent::Certificate(expiry) } => {
                self.with_tally(|tally| tally.gauges.certificate_expiries.insert(provider.clone(), expiry.expires_at));
            }
            TelemetryEvent::RateLimitSet { provider, pace, .. } => {
                self.with_tally(|tally| {
                    tally.gauges.rate_limits.insert(provider.clone(), f64::from(pace.rate()) / pace.per().as_secs_f64())
                });
            }
            TelemetryEvent::Provider { provider, event: ProviderEvent::RateLimitRemoved } => {
                self.with_tally(|tally| tally.gauges.rate_limits.remove(provider));
            }
            TelemetryEvent::Store(StoreHealthEvent::ClockSkew { skew_ms }) => {
                self.with_tally(|tally| tally.gauges.skew_ms = *skew_ms)
            }
            other_event => to_annotation(other_event).into_iter().for_each(|annotation| self.annotate(annotation)),
        }
    }

    fn annotate(&self, annotation: (&'static str, String)) {
        let annotations = &mut self.0.lock().annotations;
        if annotations.len() <= MAX_ANNOTATIONS && !annotations.contains(&annotation) {
            let (kind, text) = OMITTED_ANNOTATIONS;
            let is_full = annotations.len() == MAX_ANNOTATIONS;
            annotations.push(if is_full { (kind, text.to_owned()) } else { annotation });
        }
    }
}

/// Returns the `(kind, text)` of the dashboard annotation for this event, if it has one.
fn to_annotation(event: &TelemetryEvent) -> Option<(&'static str, String)> {
    Some(match event {
        TelemetryEvent::Started(startup_info) => ("start", format!("Belfry {} started.", startup_info.version)),
        TelemetryEvent::Reloaded => ("reload", "The configuration and credentials were reloaded.".into()),
        TelemetryEvent::ReloadRejected { problem } => ("reload", format!("A reload was rejected: {problem}")),
        TelemetryEvent::Pause { pause, event: pause_event } => {
            let target = format!("{} {}", pause.kind, pause.name.as_deref().unwrap_or_default());
            (
                "pause",
                match pause_event {
                    PauseEvent::Set { actor } => format!("{actor} paused {target}"),
                    PauseEvent::Lifted { actor } => format!("{actor} resumed {target}"),
                    PauseEvent::Expired => format!("A pause expired: {target}"),
                },
            )
        }
        TelemetryEvent::CircuitOpened { provider, service, reason, .. }
            if is_provider_level_circuit(service.as_ref()) =>
        {
            ("circuit", format!("The circuit for {provider} opened: {}.", reason.hint()))
        }
        TelemetryEvent::CircuitClosed { provider, service } if is_provider_level_circuit(service.as_ref()) => {
            ("circuit", format!("The circuit for {provider} closed; sending resumed."))
        }
        TelemetryEvent::Store(StoreHealthEvent::WritesLost { .. }) => {
            ("failover", "The store has lost acknowledged writes.".into())
        }
        _ => return None,
    })
}

fn is_provider_level_circuit(service: Option<&UpstreamService>) -> bool {
    service.is_none_or(UpstreamService::belongs_to_operator)
}

#[cfg(test)]
mod tests {
    use belfry_domain::Key;
    use belfry_domain::workflow::TriggerId;

    use super::*;

    #[test]
    fn new_triggers_and_runs_are_counted() {
        let collector = TallyCollector::default();
        let triggered = |result| WorkflowEvent::Triggered { trigger: TriggerId(Key::from_bytes([1; 12])), result };
        let started = WorkflowEvent::RunStarted;
        for event in [triggered("accepted"), triggered("duplicate"), started.clone(), started] {
            collector.observe(&TelemetryEvent::Workflow(event));
        }
        let counters = collector.take().counters;
        assert_eq!((counters.get(Counter::WorkflowTriggers), counters.get(Counter::WorkflowRuns)), (1, 2));
    }
}
