//! Helpers for the background loops over queues: incoming events, outgoing events, the archive, dead letter redrives
//! and bounce mailboxes. Each loop may be cancelled safely at any point.

use std::panic::AssertUnwindSafe;
use std::time::Duration;

use belfry_core::observe::{TelemetryEvent, TelemetrySink};
use belfry_core::ports::clock::Clock;
use belfry_core::ports::events::TransportError;
use futures::FutureExt;

pub(crate) const RETRY_DELAY: Duration = Duration::from_secs(1);
/// The sandbox CPU time that one tenant may use in one round of a worker that all tenants share.
pub const TENANT_ROUND_BUDGET: Duration = Duration::from_millis(500);

pub async fn sleep(clock: &dyn Clock, duration: Duration) {
    clock.sleep_until(clock.monotonic() + duration).await;
}

/// Turns a panic in a broker's client library into an error, so that it ends the connection but not the loop.
///
/// # Errors
/// The error of `work`, or a [`TransportError`] if it panicked.
pub async fn catch_panic<T>(
    telemetry: &dyn TelemetrySink,
    work: impl Future<Output = Result<T, TransportError>>,
) -> Result<T, TransportError> {
    AssertUnwindSafe(work).catch_unwind().await.unwrap_or_else(|_| {
        telemetry.record(&TelemetryEvent::TaskPanicked { task: "queues" });
        Err(TransportError("the client library panicked".into()))
    })
}
