//! Builds the events that make a claimed delivery wait.

use std::time::Duration;

use belfry_core::observe::{ProviderEvent, TelemetryEvent};
use belfry_core::ports::StoreError;
use belfry_domain::delivery::DeferReason;
use belfry_domain::outcome::ThrottleScope;
use belfry_domain::retry::MAX_RETRY_AFTER;
use belfry_domain::timeline::TimelineEvent;
use belfry_domain::{ChannelKind, Delivery, DeliveryEvent, Outcome};

use crate::EngineState;

/// Retry delay when something that the call needs cannot be read from the store.
pub(crate) const STORE_RETRY_DELAY: Duration = Duration::from_secs(1);
const MIN_BACKOFF: Duration = Duration::from_secs(1);
/// Maximum backoff for a delivery whose service is failing.
pub(crate) const MAX_BACKOFF: Duration = Duration::from_secs(60);

impl EngineState {
    /// Reports a failed store call, and returns the event that retries the delivery.
    pub(crate) fn defer_for_unreadable(&self, operation: &'static str, error: StoreError) -> DeliveryEvent {
        self.deps.telemetry.record(&TelemetryEvent::StoreUnavailable { operation, error });
        self.defer_for(STORE_RETRY_DELAY, DeferReason::Retry)
    }

    pub(crate) fn defer_for(&self, delay: Duration, reason: DeferReason) -> DeliveryEvent {
        DeliveryEvent::Deferred { until: self.deps.clock.now().plus(delay), reason }
    }

    /// Defers the delivery by at least `min_delay`, with jitter, doubling the delay on each consecutive deferral. Each
    /// retry costs a claim and a write, and one delivery is enough to detect that the service has recovered.
    pub(crate) fn defer_with_backoff(
        &self,
        delivery: &Delivery,
        min_delay: Duration,
        reason: DeferReason,
    ) -> DeliveryEvent {
        let deferral_count = match delivery.timeline.entries.last().map(|entry| &entry.event) {
            Some(TimelineEvent::Deferred { reason: previous_reason, count, .. }) if *previous_reason == reason => {
                (*count).min(6)
            }
            _ => 0,
        };
        let delay = MIN_BACKOFF.saturating_mul(1 << deferral_count).min(MAX_BACKOFF).max(min_delay);
        let jitter_range = if reason == DeferReason::Pace { delay.min(MAX_BACKOFF) } else { delay };
        let range_ms = u64::try_from(jitter_range.as_millis()).unwrap_or(u64::MAX).max(1);
        let jitter = Duration::from_millis(self.deps.rng.jitter() % range_ms / 2);
        // For a busy but working service, spread the retries over the whole range so that it is not idle between
        // bursts.
        let delay = if reason == DeferReason::Pace { min_delay.max(MIN_BACKOFF) + jitter * 2 } else { delay + jitter };
        self.defer_for(delay, reason)
    }

    /// Remembers a delay that the provider requested for the delivery's address.
    pub(crate) fn record_retry_after(&self, delivery: &Delivery, outcome: &Outcome) {
        let requested_delay = outcome.retry_after();
        if let Some(requested_delay) = requested_delay.filter(|requested_delay| *requested_delay > MAX_RETRY_AFTER) {
            let event = ProviderEvent::RetryAfterCapped { requested: requested_delay };
            self.emit_provider_event(&delivery.lane.provider, event);
        }
        let applies_to_address = match delivery.channel {
            // A registered endpoint tracks its own delay, because another tenant may use the same name.
            ChannelKind::Webhook => delivery.endpoint_name().is_none(),
            _ => matches!(outcome, Outcome::Throttled { scope: ThrottleScope::Recipient, .. }),
        };
        if let Some(delay) = requested_delay.filter(|_| applies_to_address) {
            let now = self.deps.clock.monotonic();
            let until = now + delay.min(MAX_RETRY_AFTER);
            self.tokens.set_retry_after(&delivery.lane.provider, &delivery.address_hash, until, now);
        }
    }

    /// Returns a deferral if such a delay is still in effect.
    pub(crate) fn check_retry_after(&self, delivery: &Delivery) -> Result<(), DeliveryEvent> {
        let now = self.deps.clock.monotonic();
        let remaining_delay = self.tokens.remaining_delay(&delivery.lane.provider, &delivery.address_hash, now);
        remaining_delay.map_or(Ok(()), |delay| Err(self.defer_for(delay, DeferReason::Pace)))
    }
}
