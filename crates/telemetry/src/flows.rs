//! Metrics and log lines for event sources and sinks, together called *flows*. Flow names come from the configuration
//! at startup.

use std::collections::BTreeMap;

use belfry_core::observe::flows::{FlowEvent, FlowSide, FlowStatus, FlowStatuses};
use belfry_core::observe::log_throttle::LogThrottle;
use belfry_core::ports::clock::MonotonicTime;
use parking_lot::Mutex;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;
use tracing::{error, info, warn};

const LOG_TARGET: &str = "belfry::events";

type Labels<const N: usize> = [(&'static str, String); N];

#[derive(Default)]
struct FlowMetrics {
    healthy: Family<Labels<1>, Gauge>,
    paused: Family<Labels<1>, Gauge>,
    lag: Family<Labels<1>, Gauge>,
    last_event_age: Family<Labels<1>, Gauge>,
    lost_events: Family<Labels<1>, Counter>,
    events: Family<Labels<2>, Counter>,
}

struct TrackedFlow {
    status: FlowStatus,
    last_event_at: MonotonicTime,
    log_throttle: LogThrottle<String>,
    /// Whether the last log line about this flow reported an error.
    error_logged: bool,
}

impl TrackedFlow {
    /// Logs the current problem, or that the last one has ended.
    fn log_health(&mut self, side: &str, name: &str, now: MonotonicTime) {
        match self.status.first_problem() {
            Some(why) if self.log_throttle.should_log(why.clone(), now) => {
                self.error_logged = true;
                error!(target: LOG_TARGET, fact = "flow_troubled", side, name, why, "event processing may be interrupted; retrying");
            }
            None if std::mem::take(&mut self.error_logged) => {
                info!(target: LOG_TARGET, fact = "flow_recovered", side, name, "event processing has recovered")
            }
            _ => {}
        }
    }
}

#[derive(Default)]
pub(super) struct FlowTracker {
    /// Indexed by `FlowSide`: sources, then sinks.
    metrics: [FlowMetrics; 2],
    flows_by_name: Mutex<BTreeMap<(FlowSide, String), TrackedFlow>>,
}

impl FlowTracker {
    pub fn new(registry: &mut Registry) -> Self {
        let tracker = Self::default();
        for (side, metrics) in [FlowSide::Source, FlowSide::Sink].into_iter().zip(&tracker.metrics) {
            let metric_name = |suffix| format!("{}_{suffix}", side.name());
            registry.register(
                metric_name("healthy"),
                "0 while the source or sink is unavailable, or a broker limit needs attention",
                metrics.healthy.clone(),
            );
            registry.register(metric_name("lag"), "Pending events, or -1 if unknown", metrics.lag.clone());
            registry.register(
                metric_name("last_event_age_seconds"),
                "Time since this node's last event, or since it started",
                metrics.last_event_age.clone(),
            );
            registry.register(
                metric_name("lost"),
                "Events that were removed before they could be processed",
                metrics.lost_events.clone(),
            );
            registry.register(metric_name("events"), "Events, by outcome", metrics.events.clone());
        }
        registry.register(
            "source_paused",
            "1 while the source is paused",
            tracker.metrics[FlowSide::Source as usize].paused.clone(),
        );
        tracker
    }

    pub fn statuses(&self) -> FlowStatuses {
        self.flows_by_name.lock().iter().map(|(name, flow)| (name.clone(), flow.status.clone())).collect()
    }

    pub fn observe(&self, side: FlowSide, name: &str, event: &FlowEvent, now: MonotonicTime) {
        let mut flows = self.flows_by_name.lock();
        let flow = flows.entry((side, name.into())).or_insert_with(|| TrackedFlow {
            status: FlowStatus::default(),
            last_event_at: now,
            log_throttle: LogThrottle::default(),
            error_logged: false,
        });
        let (metrics, side) = (&self.metrics[side as usize], side.name());
        let labels = [(side, name.to_owned())];
        match event {
            FlowEvent::Connection { connection_number, error: Some(error) } => {
                drop(flow.status.errors.insert(*connection_number, error.clone()))
            }
            FlowEvent::Connection { connection_number, error: None } => {
                drop(flow.status.errors.remove(connection_number))
            }
            FlowEvent::Stats(broker_stats) => flow.status.stats = broker_stats.clone(),
            FlowEvent::Paused(paused) => {
                if std::mem::replace(&mut flow.status.paused, *paused) != *paused {
                    info!(target: LOG_TARGET, fact = "source_paused", name, paused, "a source was paused or resumed");
                }
            }
            FlowEvent::ExpiryWarning(warning) => flow.status.expiry_warning.clone_from(warning),
            FlowEvent::Lost(count) => {
                metrics.lost_events.get_or_create(&labels).inc_by(*count);
                if *count > 0 {
                    error!(target: LOG_TARGET, fact = "events_lost", side, name, count, "events were removed before they could be processed");
                }
            }
            FlowEvent::Events { outcome: event_outcome, count } => {
                *flow.status.outcomes.entry(event_outcome).or_default() += *count as u64;
                metrics
                    .events
                    .get_or_create(&[labels[0].clone(), ("fate", (*event_outcome).to_owned())])
                    .inc_by(*count as u64);
                if *count > 0 {
                    flow.last_event_at = now;
                }
            }
            FlowEvent::Unrouted(types) => types.iter().for_each(|unrouted| flow.status.record_unrouted(unrouted)),
            FlowEvent::DeadLetter(position) => {
                warn!(target: LOG_TARGET, fact = "dead_letter", name, position, "an event was not accepted: see belfry dead-letters");
            }
        }
        flow.log_health(side, name, now);
        metrics.healthy.get_or_create(&labels).set(flow.status.first_problem().is_none().into());
        metrics.paused.get_or_create(&labels).set(flow.status.paused.into());
        metrics.lag.get_or_create(&labels).set(flow.status.stats.lag.map_or(-1, u64::cast_signed));
        metrics
            .last_event_age
            .get_or_create(&labels)
            .set(now.saturating_sub(flow.last_event_at).as_secs().cast_signed());
    }
}

pub(super) fn log_redrive(id: &str, state: &str, by: Option<&str>) {
    info!(target: LOG_TARGET, fact = "redrive", id, state, by, "dead letter redrive");
}
