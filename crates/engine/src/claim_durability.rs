//! For at-least-once classes, delays the call until its claim has the store's configured durability. Otherwise a store
//! failover could lose the claim together with the worker, and the next call would be made with no record of an unknown
//! outcome.

use std::time::Duration;

use belfry_core::observe::TelemetryEvent;
use belfry_core::ports::StoreError;
use belfry_core::ports::provider::LeaseGate;

use crate::EngineState;
use crate::leases::HeldLease;

/// Delay between checks of whether a claim is durable.
const RECHECK_DELAY: Duration = Duration::from_millis(200);
/// The attempt holds a permit, which the deliveries of healthy shards need.
const MAX_CHECKS: usize = 2;
/// Minimum duration of a store failover. An older claim may have been lost in one that this node did not see.
const MIN_FAILOVER_TIME: Duration = Duration::from_millis(250);

/// Waits until the claim is durable. Returns whether the call may be made; if not, the claim must be released.
pub(super) async fn wait_until_durable(engine: &EngineState, lease: &HeldLease) -> bool {
    let mut abort_calls = engine.abort_calls.subscribe();
    // A later response may come from a new primary, which confirms only the data it has and may lack this claim.
    let mut may_have_failed_over = engine.deps.clock.monotonic() >= lease.requested_at + MIN_FAILOVER_TIME;
    let ids = [lease.id.0];
    for _ in 0..MAX_CHECKS {
        let durability_result = tokio::select! {
            biased;
            durability_result = engine.deps.deliveries.wait_until_durable_for(&ids) => durability_result,
            _ = abort_calls.wait_for(|aborted| *aborted) => return false,
        };
        // A node that leaves a cut-off primary changes servers without delay, because the failover is already over.
        may_have_failed_over |= engine.deps.loss_gate.server_generation() != lease.server_generation;
        let still_held = match durability_result {
            Ok(()) if may_have_failed_over => is_claim_still_held(engine, lease).await,
            result => result.map(|()| true),
        };
        match still_held {
            Ok(still_held) => return still_held,
            Err(error) => {
                engine.deps.telemetry.record(&TelemetryEvent::StoreUnavailable { operation: "confirm", error })
            }
        }
        may_have_failed_over = true;
        if !lease.allows_call() {
            return false;
        }
        engine.sleep(RECHECK_DELAY).await;
    }
    false
}

async fn is_claim_still_held(engine: &EngineState, lease: &HeldLease) -> Result<bool, StoreError> {
    let renewals = engine.deps.deliveries.renew(vec![(lease.id, lease.token)]).await?;
    // The store returns no entry for a claim in an unavailable shard.
    let renewal = renewals
        .first()
        .ok_or_else(|| StoreError::Unavailable("the shard that holds the claim did not respond".into()))?;
    Ok(renewal.is_held)
}
