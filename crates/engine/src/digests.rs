//! Handles a claimed delivery that is still waiting for its digest: the digest was never created, or the write that
//! recorded its creation was lost.

use std::time::Duration;

use belfry_core::observe::TelemetryEvent;
use belfry_core::ports::deliveries::{Claim, Owner};
use belfry_core::ports::digests::DueSlot;
use belfry_domain::DeliveryEvent;
use belfry_domain::delivery::DeferReason;
use belfry_domain::digest::DigestSlot;

use crate::EngineState;

/// Retry delay when the digest slot cannot be written.
const SLOT_RETRY_DELAY: Duration = Duration::from_secs(5);

/// Puts the delivery back into its digest slot, which is due.
pub(super) async fn rejoin_slot(engine: &EngineState, claim: &Claim, slot: DigestSlot) -> DeliveryEvent {
    let due_slot = DueSlot { slot, owner: Owner::from_notification(&claim.notification) };
    match engine.deps.digests.rejoin_digest_slot(due_slot, claim.delivery.id).await {
        Ok(()) => DeliveryEvent::JoinedDigestSlot(slot),
        Err(error) => {
            engine.deps.telemetry.record(&TelemetryEvent::StoreUnavailable { operation: "digests", error });
            engine.defer_for(SLOT_RETRY_DELAY, DeferReason::Gathering)
        }
    }
}
