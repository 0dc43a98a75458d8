//! Trace spans, following OpenTelemetry's messaging conventions. Attributes hold only ids, configured names and members
//! of fixed sets, never a recipient or text from a caller or provider.

pub mod config;
mod export;
mod ids;

use std::sync::{Arc, Weak};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use belfry_core::observe::{AcceptTrace, TelemetrySink, Tracer};
use belfry_core::ports::clock::Clock;
use belfry_core::ports::deliveries::{AcceptResult, Claim};
use belfry_domain::step::StepTelemetry;
use belfry_domain::timeline::{EntryPoint, TimelineEvent};
use belfry_domain::{Delivery, NotificationId, Outcome, UnixMs};
use opentelemetry::trace::{Link, SpanContext, SpanId, SpanKind, Status};
use opentelemetry::{InstrumentationScope, KeyValue};
use opentelemetry_sdk::trace::{SpanData, SpanEvents, SpanLinks};

use self::export::TraceExporter;
use crate::Recorder;
use crate::traces::config::TracesConfig;

pub use self::export::TracesError;

pub(super) struct Traces {
    exporter: TraceExporter,
    sample_ratio: f64,
    scope: InstrumentationScope,
    clock: Arc<dyn Clock>,
}

/// A span's operation: the first word of its name, its `messaging.operation.type`, and its kind.
type SpanOperation = (&'static str, &'static str, SpanKind);

const ACCEPT_OPERATION: SpanOperation = ("accept", "create", SpanKind::Producer);
const CLAIM_OPERATION: SpanOperation = ("claim", "process", SpanKind::Consumer);
const ATTEMPT_OPERATION: SpanOperation = ("attempt", "send", SpanKind::Client);
const RECEIPT_OPERATION: SpanOperation = ("receipt", "process", SpanKind::Consumer);

impl Recorder {
    /// Starts exporting traces, if an endpoint is configured. Blocks, so it must not be called on an async runtime
    /// thread.
    ///
    /// # Errors
    /// Returns [`TracesError`] if the exporter cannot be built.
    pub fn start_traces(self: &Arc<Self>, config: &TracesConfig, node_id: &str) -> Result<(), TracesError> {
        let Some(url) = config.url() else { return Ok(()) };
        let telemetry: Weak<Self> = Arc::downgrade(self);
        let exporter = TraceExporter::start(config, (url, node_id), telemetry as Weak<dyn TelemetrySink>)?;
        let scope = InstrumentationScope::builder("belfry").with_version(env!("CARGO_PKG_VERSION")).build();
        self.traces.get_or_init(|| Traces { exporter, sample_ratio: config.sample, scope, clock: self.clock.clone() });
        Ok(())
    }

    /// Flushes queued spans and stops the exporter. Blocks briefly.
    pub fn shutdown_traces(&self) {
        if let Some(traces) = self.traces.get() {
            traces.exporter.shutdown();
        }
    }
}

impl Traces {
    fn is_sampled(&self, id: NotificationId, traceparent: Option<&str>) -> bool {
        ids::sampling_value(id) < self.sample_ratio || ids::caller_context(traceparent).is_some()
    }

    fn is_claim_sampled(&self, Claim { notification, .. }: &Claim) -> bool {
        self.is_sampled(notification.id, notification.traceparent.as_deref())
    }

    /// Builds a span that ends now.
    fn build_span(
        &self,
        (name, operation_type, kind): SpanOperation,
        destination: &str,
        context: SpanContext,
        started_at: UnixMs,
    ) -> SpanData {
        SpanData {
            span_context: context,
            parent_span_id: SpanId::INVALID,
            parent_span_is_remote: false,
            span_kind: kind,
            name: format!("{name} {destination}").into(),
            start_time: to_system_time(started_at),
            end_time: to_system_time(self.clock.now().max(started_at)),
            attributes: vec![
                KeyValue::new("messaging.system", "belfry"),
                KeyValue::new("messaging.operation.name", name),
                KeyValue::new("messaging.operation.type", operation_type),
                KeyValue::new("messaging.destination.name", destination.to_owned()),
            ],
            dropped_attributes_count: 0,
            events: SpanEvents::default(),
            links: SpanLinks::default(),
            status: Status::Unset,
            instrumentation_scope: self.scope.clone(),
        }
    }

    fn build_delivery_span(
        &self,
        operation: SpanOperation,
        delivery: &Delivery,
        context: SpanContext,
        started_at: UnixMs,
    ) -> SpanData {
        let mut span = self.build_span(operation, &delivery.lane.provider, context, started_at);
        span.attributes.extend([
            KeyValue::new("messaging.message.id", delivery.notification.to_string()),
            KeyValue::new("belfry.class", delivery.class.clone()),
            KeyValue::new("belfry.delivery", delivery.id.to_string()),
            KeyValue::new("belfry.channel", delivery.channel.name()),
            KeyValue::new("belfry.send", i64::from(delivery.send)),
        ]);
        span
    }
}

fn to_system_time(timestamp: UnixMs) -> SystemTime {
    UNIX_EPOCH + timestamp.since(UnixMs(0))
}

impl Tracer for Traces {
    fn record_accept(
        &self,
        AcceptTrace { id, class, entry_point, accepted_at, traceparent }: &AcceptTrace,
        outcome: &AcceptResult,
    ) {
        if !self.is_sampled(*id, traceparent.as_deref()) {
            return;
        }
        let caller_context = ids::caller_context(traceparent.as_deref());
        let duplicate_context = || {
            let parts = [
                id.0.as_bytes().as_slice(),
                &accepted_at.0.to_be_bytes(),
                traceparent.as_deref().unwrap_or("").as_bytes(),
            ];
            ids::with_parent(caller_context.as_ref(), ids::derive_root_context(&parts))
        };
        let (context, original_traceparent) = match outcome {
            AcceptResult::Created => (ids::accept_context(*id, traceparent.as_deref()), None),
            AcceptResult::Duplicate(record) => (duplicate_context(), Some(record.notification.traceparent.as_deref())),
            AcceptResult::Tombstoned(_) => (duplicate_context(), None),
        };
        let mut span = self.build_span(ACCEPT_OPERATION, class, context, *accepted_at);
        if let Some(caller_context) = &caller_context {
            (span.parent_span_id, span.parent_span_is_remote) = (caller_context.span_id(), true);
        }
        let original_traceparent =
            original_traceparent.filter(|original_traceparent| self.is_sampled(*id, *original_traceparent));
        span.links.links.extend(
            original_traceparent
                .map(|original_traceparent| Link::with_context(ids::accept_context(*id, original_traceparent))),
        );
        span.attributes.extend([
            KeyValue::new("messaging.message.id", id.to_string()),
            KeyValue::new("belfry.class", class.clone()),
            KeyValue::new("belfry.via", *entry_point),
            KeyValue::new("belfry.repeat", !matches!(outcome, AcceptResult::Created)),
        ]);
        self.exporter.push(span);
    }

    fn record_claim(&self, claim: &Claim, started_at: UnixMs, settled_delivery: Option<&Delivery>) {
        if !self.is_claim_sampled(claim) {
            return;
        }
        let Claim { delivery, notification, token, .. } = claim;
        let mut span = self.build_delivery_span(
            CLAIM_OPERATION,
            delivery,
            ids::claim_context(delivery.id, token.fence),
            started_at,
        );
        // A digest is created internally and has no accept span.
        if notification.entry_point != EntryPoint::Digest {
            let accept_context = ids::accept_context(notification.id, notification.traceparent.as_deref());
            span.links.links.push(Link::with_context(accept_context));
        }
        span.attributes.push(KeyValue::new("belfry.priority", delivery.lane.priority.name()));
        span.attributes.extend(
            settled_delivery
                .map(|settled_delivery| KeyValue::new("belfry.state", settled_delivery.state.name().name())),
        );
        self.exporter.push(span);
    }

    fn record_call(&self, claim: &Claim, duration: Duration, outcome: &Outcome) {
        if !self.is_claim_sampled(claim) {
            return;
        }
        let (delivery, fence, reason) = (&claim.delivery, claim.token.fence, outcome.reason().code.name());
        let started_at = self.clock.now().minus(duration);
        let mut span =
            self.build_delivery_span(ATTEMPT_OPERATION, delivery, ids::attempt_context(delivery.id, fence), started_at);
        span.parent_span_id = ids::claim_context(delivery.id, fence).span_id();
        span.attributes.extend([
            KeyValue::new("belfry.attempt", i64::from(delivery.attempts) + 1),
            KeyValue::new("belfry.outcome", outcome.kind().name()),
        ]);
        if !matches!(outcome, Outcome::Accepted { .. }) {
            span.attributes.push(KeyValue::new("error.type", reason));
            span.status = Status::error(reason);
        }
        self.exporter.push(span);
    }

    fn record_transition(&self, delivery: &Delivery, event: &StepTelemetry) {
        let StepTelemetry::ReceiptApplied { kind } = event else { return };
        // Sample by id only: the caller's `traceparent` is on the notification, which is not loaded for a receipt.
        if !self.is_sampled(delivery.notification, None) {
            return;
        }
        let context = ids::derive_root_context(&[b"receipt", delivery.id.0.as_bytes(), &delivery.rev.to_be_bytes()]);
        let mut span = self.build_delivery_span(RECEIPT_OPERATION, delivery, context, self.clock.now());
        let last_attempt_fence = delivery.timeline.entries.iter().rev().find_map(|entry| {
            if let TimelineEvent::Attempt { claim, .. } = &entry.event { Some(claim.fence) } else { None }
        });
        span.links.links.extend(
            last_attempt_fence
                .map(|last_attempt_fence| Link::with_context(ids::attempt_context(delivery.id, last_attempt_fence))),
        );
        span.attributes.push(KeyValue::new("belfry.receipt", kind.name()));
        self.exporter.push(span);
    }

    fn call_traceparent(&self, claim: &Claim) -> Option<String> {
        let span_context =
            self.is_claim_sampled(claim).then(|| ids::attempt_context(claim.delivery.id, claim.token.fence))?;
        Some(format!("00-{}-{}-01", span_context.trace_id(), span_context.span_id()))
    }
}
