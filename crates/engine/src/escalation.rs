//! Decides whether a later escalation stage may be sent. The earlier stages are checked at every claim, until a call
//! for the later stage may have reached the provider.

use belfry_core::observe::TelemetryEvent;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::{Claim, Owner};
use belfry_domain::delivery::DeferReason;
use belfry_domain::escalation::{EscalationDecision, decide_escalation};
use belfry_domain::{Delivery, DeliveryEvent, Notification};

use crate::EngineState;
use crate::deferrals::STORE_RETRY_DELAY;

impl EngineState {
    /// Returns the event to settle instead of calling, if the escalation does not allow this stage to be sent now.
    pub(super) async fn check_escalation(&self, claim: &Claim) -> Option<DeliveryEvent> {
        match self.decide_escalation(&claim.delivery, &claim.notification).await {
            Ok(decision) => decision.map(DeliveryEvent::Escalation),
            Err(_) => (self.deps.clock.now() < claim.delivery.expires_at)
                .then(|| self.defer_for(STORE_RETRY_DELAY, DeferReason::Escalation)),
        }
    }

    /// Reads the earlier stages and decides. `Ok(None)` means that the delivery proceeds like any other.
    ///
    /// # Errors
    /// The store's error, which has been reported, or the notification's record is missing.
    pub(super) async fn decide_escalation(
        &self,
        delivery: &Delivery,
        notification: &Notification,
    ) -> Result<Option<EscalationDecision>, StoreError> {
        if delivery.pending_stage().is_none() {
            return Ok(None);
        }
        let record = self.deps.deliveries.read(&Owner::from_notification(notification), notification.id).await;
        let record = record.inspect_err(|error| {
            self.deps.telemetry.record(&TelemetryEvent::StoreUnavailable { operation: "read", error: error.clone() });
        });
        let deliveries =
            record?.ok_or_else(|| StoreError::Corrupt("a delivery has no notification".into()))?.deliveries;
        let due_at = notification.send_at.map_or(delivery.created_at, |send_at| send_at.max(delivery.created_at));
        let is_provider_down = |earlier: &Delivery| !self.is_healthy(&earlier.lane.provider);
        Ok(decide_escalation(delivery, &deliveries, is_provider_down, due_at, self.deps.clock.now()))
    }
}
