//! Wakes the workflow runs that wait for a change to a delivery.

use std::time::Duration;

use belfry_core::observe::TelemetryEvent;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::WriteResult;
use belfry_core::timeout::with_store_timeout;
use belfry_domain::Delivery;

use super::DeliveryService;

/// How long a write waits for the store that has the runs. A click must be recorded even if that is down.
const WAKE_TIMEOUT: Duration = Duration::from_millis(500);

impl DeliveryService {
    /// Writes deliveries. Their runs are also woken before the write, because that schedules a second check, which
    /// finds the change if this node crashes right after it.
    pub(super) async fn write_and_wake(&self, deliveries: Vec<Delivery>) -> Result<Vec<WriteResult>, StoreError> {
        let runs = Vec::from_iter(deliveries.iter().filter_map(Delivery::run_to_wake));
        if !runs.is_empty()
            && let Ok(workflows) = self.workflows.get()
            && let Err(error) =
                with_store_timeout(&*self.platform.clock, WAKE_TIMEOUT, workflows.wake_runs(&runs)).await
        {
            self.platform.telemetry.record(&TelemetryEvent::StoreUnavailable { operation: "workflows", error });
        }
        let results = self.deliveries.apply(deliveries).await;
        self.wake_queue.add(runs);
        results
    }
}
