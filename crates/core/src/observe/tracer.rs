//! Tracing hooks for the stages of a notification. While tracing is disabled, no clock is read and nothing is copied
//! for them.

use std::time::Duration;

use belfry_domain::step::StepTelemetry;
use belfry_domain::{Delivery, NotificationId, Outcome, UnixMs};

use crate::ports::deliveries::{AcceptResult, Claim, PlannedNotification};

/// Trace data of an intent, retained while the store call that accepts it is in progress.
pub struct AcceptTrace {
    pub id: NotificationId,
    pub class: String,
    pub entry_point: &'static str,
    pub accepted_at: UnixMs,
    /// The `traceparent` of this request, which may be a duplicate of an earlier one.
    pub traceparent: Option<String>,
}

impl AcceptTrace {
    #[must_use]
    pub fn new(PlannedNotification { notification, .. }: &PlannedNotification) -> Self {
        let (class, traceparent) = (notification.class.clone(), notification.traceparent.clone());
        Self {
            id: notification.id,
            class,
            entry_point: notification.entry_point.name(),
            accepted_at: notification.created_at,
            traceparent,
        }
    }
}

/// Records trace spans. Each method is called when its stage has ended, and never blocks.
pub trait Tracer: Send + Sync {
    fn record_accept(&self, trace: &AcceptTrace, result: &AcceptResult);
    /// Records the span of a claim. `settled` is the delivery as stored when the claim ended, if that write succeeded.
    fn record_claim(&self, claim: &Claim, started_at: UnixMs, settled: Option<&Delivery>);
    fn record_call(&self, claim: &Claim, duration: Duration, outcome: &Outcome);
    /// Records an event of a state transition. Receipts are among these events.
    fn record_transition(&self, delivery: &Delivery, event: &StepTelemetry);
    /// Returns the `traceparent` for the provider call made under this claim, if it is traced.
    fn call_traceparent(&self, claim: &Claim) -> Option<String>;
}

/// Results of exporting spans and sending alerts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MonitoringEvent {
    SpansExported {
        count: usize,
    },
    /// The collector did not accept the spans.
    SpansFailed {
        count: usize,
        error: String,
    },
    /// A span was dropped because the export queue was full.
    SpanDropped,
    /// An alert was sent. `destination` is the name of an `[alerts.to.<name>]` section, and `error` is why it did not
    /// arrive.
    Alert {
        destination: String,
        kind: String,
        subject: String,
        resolved: bool,
        error: Option<String>,
    },
}
