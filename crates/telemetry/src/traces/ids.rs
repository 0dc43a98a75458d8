//! Trace and span ids are derived by hashing, like all other ids, so a node can link to a span that another node
//! created days ago without anything being stored.
//!
//! Storing span contexts would enlarge every record. Without them, a link can point to a span that was never exported.

use belfry_domain::{DeliveryId, NotificationId, sha256};
use opentelemetry::trace::{SpanContext, SpanId, TraceFlags, TraceId, TraceState};

/// Derives the trace id and span id of a new trace's root span by hashing `parts`.
pub fn derive_root_context(parts: &[&[u8]]) -> SpanContext {
    let hash = sha256(parts.concat());
    let trace_id = TraceId::from_bytes(std::array::from_fn(|index| hash[index]));
    sampled_context(trace_id, SpanId::from_bytes(std::array::from_fn(|index| hash[16 + index])))
}

fn sampled_context(trace_id: TraceId, span_id: SpanId) -> SpanContext {
    SpanContext::new(trace_id, span_id, TraceFlags::SAMPLED, false, TraceState::NONE)
}

/// Moves the span into the trace of `parent`, if there is one.
pub fn with_parent(parent: Option<&SpanContext>, context: SpanContext) -> SpanContext {
    parent.map(|parent| sampled_context(parent.trace_id(), context.span_id())).unwrap_or(context)
}

/// Returns the caller's span if the caller sampled it. A child of an unrecorded span would be an orphan.
pub fn caller_context(traceparent: Option<&str>) -> Option<SpanContext> {
    let mut parts = traceparent?.split('-').skip(1);
    let (trace_id, span_id) = (TraceId::from_hex(parts.next()?).ok()?, SpanId::from_hex(parts.next()?).ok()?);
    let flags = TraceFlags::new(u8::from_str_radix(parts.next()?, 16).ok()?);
    flags.is_sampled().then(|| sampled_context(trace_id, span_id))
}

/// Returns the context of the span in which a notification was accepted. It joins the caller's trace, if sampled.
pub fn accept_context(id: NotificationId, traceparent: Option<&str>) -> SpanContext {
    with_parent(caller_context(traceparent).as_ref(), derive_root_context(&[b"accept", id.0.as_bytes()]))
}

/// Returns the context of the span for one claim of a delivery. `fence` is that claim's fencing token.
pub fn claim_context(id: DeliveryId, fence: u64) -> SpanContext {
    derive_root_context(&[b"claim", id.0.as_bytes(), &fence.to_be_bytes()])
}

/// Returns the context of an attempt's span. The fence identifies the attempt, as a claim makes at most one call.
pub fn attempt_context(id: DeliveryId, fence: u64) -> SpanContext {
    with_parent(
        Some(&claim_context(id, fence)),
        derive_root_context(&[b"attempt", id.0.as_bytes(), &fence.to_be_bytes()]),
    )
}

/// Maps the id to a sampling value in `[0, 1)` that is the same on every node. Uses the id's last bytes, which are a
/// hash, because the first bytes determine the notification's shard.
pub fn sampling_value(id: NotificationId) -> f64 {
    let bytes = id.0.as_bytes();
    f64::from(u32::from_be_bytes([bytes[8], bytes[9], bytes[10], bytes[11]])) / (f64::from(u32::MAX) + 1.0)
}
