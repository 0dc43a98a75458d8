//! Health events that a store reports to operators.

use std::sync::Arc;

use belfry_domain::{DeliveryId, NotificationId, UnixMs};

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StoreHealthEvent {
    /// A shard lost acknowledged writes, for example in a failover. This node's claims and recent settles were
    /// restored; `lost_notifications` lists the notifications that this node accepted and that are gone.
    WritesLost {
        shard: u16,
        since: UnixMs,
        until: UnixMs,
        /// Number of missing writes, from all nodes together.
        missing_writes: u64,
        lost_notifications: Vec<NotificationId>,
    },
    /// A stored delivery cannot be decoded. It is left untouched and not processed.
    Unreadable { delivery: DeliveryId, error: String },
    /// Startup is waiting for the store's servers.
    WaitingForServers { reason: String },
    /// The store's clock differs from this node's by this many milliseconds (positive: the store is ahead).
    ClockSkew { skew_ms: i64 },
    /// This node's clock is this many milliseconds ahead of (negative: behind) the majority of nodes and the store, so
    /// the node has stopped working. `None` means that it has recovered.
    NodeClockSkewed { skew_ms: Option<i64> },
}

/// Receives store health events. Must not block.
pub trait StoreHealthListener: Send + Sync + 'static {
    fn report(&self, event: StoreHealthEvent);

    /// Returns the sink to which the store's background workers report.
    fn telemetry(&self) -> Arc<dyn super::TelemetrySink> {
        Arc::new(super::NoopTelemetry)
    }
}

/// A listener that discards all events.
pub struct NoopHealthListener;

impl StoreHealthListener for NoopHealthListener {
    fn report(&self, _event: StoreHealthEvent) {}
}
