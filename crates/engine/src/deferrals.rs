//! Builds the events that make a claimed delivery wait.

use belfry_core::observe::TelemetryEvent;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::Claim;
use belfry_core::stored::newer_retry_delay;
use belfry_domain::DeliveryEvent;
use belfry_domain::delivery::DeferReason;

use crate::EngineState;

impl EngineState {
    /// Reports a [`StoreError::Newer`], and defers the delivery so that an upgraded node can take it.
    pub(crate) fn defer_for_newer_version(&self, claim: &Claim, error: StoreError) -> DeliveryEvent {
        self.deps.telemetry.record(&TelemetryEvent::StoreUnavailable { operation: "read", error });
        self.defer_for(self.yield_claim(claim), DeferReason::Retry)
    }

    /// If `error` is [`StoreError::Newer`], gives upgraded nodes their turn and returns how long the delivery waits.
    pub(crate) fn yield_if_newer(&self, claim: &Claim, error: &StoreError) -> Option<std::time::Duration> {
        matches!(error, StoreError::Newer(_)).then(|| self.yield_claim(claim))
    }

    fn yield_claim(&self, claim: &Claim) -> std::time::Duration {
        self.deps.telemetry.record(&TelemetryEvent::AwaitingUpgrade { delivery: claim.delivery.id });
        self.deps.deliveries.yield_to_upgraded_nodes();
        newer_retry_delay(claim.token.fence)
    }

    pub(crate) fn defer_for(&self, delay: std::time::Duration, reason: DeferReason) -> DeliveryEvent {
        DeliveryEvent::Deferred { until: self.deps.clock.now().plus(delay), reason }
    }
}
