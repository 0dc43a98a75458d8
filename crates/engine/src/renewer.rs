//! Renews this worker's leases in batches, once a third of each lease has passed.

use std::collections::HashMap;

use belfry_core::observe::TelemetryEvent;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::{ClaimToken, MAX_BATCH_ITEMS};
use belfry_core::worker::WorkerContext;
use belfry_domain::DeliveryId;

use crate::settle::SharedState;

pub(super) async fn run(engine: SharedState, context: WorkerContext) {
    loop {
        context.sleep(engine.shortest_lease() / 6).await;
        for batch in engine.leases.due_for_renewal().chunks(MAX_BATCH_ITEMS) {
            let requested_at = engine.deps.clock.monotonic();
            let claims: Vec<(DeliveryId, ClaimToken)> = batch.iter().map(|lease| (lease.id, lease.token)).collect();
            match engine.deps.deliveries.renew(claims).await {
                Ok(renewals) => {
                    if renewals.len() < batch.len() {
                        let error = StoreError::Unavailable("some shards are unreachable".into());
                        engine.deps.telemetry.record(&TelemetryEvent::StoreUnavailable { operation: "renew", error });
                    }
                    let still_held: HashMap<DeliveryId, bool> =
                        renewals.iter().map(|renewal| (renewal.id, renewal.is_held)).collect();
                    for lease in batch {
                        match still_held.get(&lease.id) {
                            Some(true) => lease.mark_renewed(requested_at),
                            Some(false) => lease.mark_lost(),
                            None => {}
                        }
                    }
                }
                // The send gate closes on its own once the lease expires on this worker's clock.
                Err(error) => {
                    engine.deps.telemetry.record(&TelemetryEvent::StoreUnavailable { operation: "renew", error })
                }
            }
        }
    }
}
