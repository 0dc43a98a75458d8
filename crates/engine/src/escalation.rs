//! Decides whether a later escalation stage may be sent. The earlier stages are checked at every claim, until a call
//! for the later stage may have reached the provider.

use belfry_core::observe::TelemetryEvent;
use belfry_core::ports::deliveries::{Claim, Owner};
use belfry_domain::DeliveryEvent;
use belfry_domain::delivery::DeferReason;
use belfry_domain::escalation::decide_escalation;

use crate::EngineState;
use crate::deferrals::STORE_RETRY_DELAY;

impl EngineState {
    /// Returns the event to settle instead of calling, if the escalation does not allow this stage to be sent now.
    pub(super) async fn check_escalation(&self, claim: &Claim) -> Option<DeliveryEvent> {
        let Claim { delivery, notification, .. } = claim;
        delivery.pending_stage()?;
        let due_at = notification.send_at.map_or(delivery.created_at, |send_at| send_at.max(delivery.created_at));
        let mut delay = STORE_RETRY_DELAY;
        match self.deps.deliveries.read(&Owner::from_notification(notification), notification.id).await {
            Ok(Some(record)) => {
                return decide_escalation(
                    delivery,
                    &record.deliveries,
                    |earlier_delivery| !self.is_healthy(&earlier_delivery.lane.provider),
                    due_at,
                    self.deps.clock.now(),
                )
                .map(DeliveryEvent::Escalation);
            }
            Ok(None) => {}
            Err(error) => {
                delay = self.yield_if_newer(claim, &error).unwrap_or(delay);
                self.deps.telemetry.record(&TelemetryEvent::StoreUnavailable { operation: "read", error });
            }
        }
        (self.deps.clock.now() < delivery.expires_at).then(|| self.defer_for(delay, DeferReason::Escalation))
    }
}
