//! Handles a claimed delivery that is still waiting for its digest: the digest was never created, or the write that
//! recorded its creation was lost.

use std::time::Duration;

use belfry_core::observe::TelemetryEvent;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::digests::DueSlot;
use belfry_domain::delivery::DeferReason;
use belfry_domain::digest::DigestSlot;
use belfry_domain::{Delivery, DeliveryEvent};

use crate::attempt::Attempt;

/// Retry delay when the digest slot cannot be written.
const SLOT_RETRY_DELAY: Duration = Duration::from_secs(5);

impl Attempt<'_> {
    /// Puts the delivery back into its digest slot, which is due.
    pub(super) async fn rejoin_digest_slot(&self, delivery: &Delivery, slot: DigestSlot) -> DeliveryEvent {
        let due_slot = DueSlot { slot, owner: Owner::from_notification(&self.claim.notification) };
        match self.engine.deps.digests.rejoin_digest_slot(due_slot, delivery.id).await {
            Ok(()) => DeliveryEvent::JoinedDigestSlot(slot),
            Err(error) => {
                self.engine.deps.telemetry.record(&TelemetryEvent::StoreUnavailable { operation: "gatherings", error });
                self.engine.defer_for(SLOT_RETRY_DELAY, DeferReason::Gathering)
            }
        }
    }
}
