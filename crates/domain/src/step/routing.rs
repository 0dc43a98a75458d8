//! Changes of a delivery's provider, endpoint, device token or address.

use super::{StepError, StepTelemetry, TransitionBuilder};
use crate::address_change::AddressChange;
use crate::delivery::{DeferReason, ParkReason, State};
use crate::failover::{FailoverCause, FailoverTarget};
use crate::lane::Lane;
use crate::timeline::TimelineEvent;

impl TransitionBuilder<'_> {
    /// Moves the delivery to `lane`. A delivery that may have arrived is parked instead, because another provider could
    /// not deduplicate it.
    pub(super) fn on_rerouted(&mut self, lane: Lane) -> Result<(), StepError> {
        self.on_released()?;
        if self.updated.state == State::Queued && !self.updated.maybe_sent {
            self.updated.lane = lane;
        } else if self.updated.state == State::Queued {
            self.end(State::Parked { reason: ParkReason::MayHaveArrived });
        }
        Ok(())
    }

    /// Moves the delivery to another provider: at once if that provider has not been tried, otherwise after the
    /// backoff. Without the backoff, two failing providers would pass it back and forth.
    pub(super) fn fail_over(&mut self, target: FailoverTarget) {
        let delivery = &self.updated;
        if !delivery.state.is_waiting()
            || !delivery.may_fail_over(self.class, target.allowed_after_unknown)
            || delivery.earliest_failback_at(&target.provider) > Some(delivery.due_at)
        {
            return;
        }
        let failback_at = delivery.due_at;
        let cause = if delivery.maybe_sent { FailoverCause::AfterUnknown } else { target.cause };
        if !delivery.has_failed_over_from(&target.provider) {
            self.queue_now();
            // The deferral just recorded no longer applies.
            self.updated.timeline.entries.pop_if(|last_entry| {
                last_entry.at == self.context.now && matches!(last_entry.event, TimelineEvent::Deferred { .. })
            });
        }
        let previous_provider = std::mem::replace(&mut self.updated.lane.provider, target.provider.clone());
        self.telemetry.push(StepTelemetry::FailedOver { previous_provider: previous_provider.clone(), cause });
        self.updated.timeline.push(
            self.context.now,
            TimelineEvent::FailedOver { from: previous_provider, to: target.provider, cause, until: failback_at },
        );
    }

    /// Ends a wait that the provider's failure caused. The due time never moves later, so a delivery that is on hold
    /// after a restore from backup stays on hold.
    pub(super) fn on_provider_overridden(&mut self) -> Result<(), StepError> {
        use DeferReason::{Breaker, Budget, Retry, Sender};
        if !matches!(self.updated.state, State::Deferred { reason: Retry | Budget | Breaker | Sender, .. }) {
            return Err(self.invalid_state());
        }
        self.updated.due_at = self.updated.due_at.min(self.context.now);
        self.requeue();
        Ok(())
    }

    /// Points the delivery at the endpoint's new URL, ending any wait caused by the old URL.
    pub(super) fn on_endpoint_rebound(&mut self, generation: u64) -> Result<(), StepError> {
        if self.updated.endpoint_generation.replace(generation) == Some(generation) {
            return Err(StepError::Duplicate);
        }
        if let State::Deferred {
            reason: DeferReason::Retry | DeferReason::Pace | DeferReason::Breaker | DeferReason::Sender,
            ..
        } = self.updated.state
        {
            self.queue_now();
        }
        Ok(())
    }

    /// Requeues the delivery for its new address. It is parked instead if a call may have arrived at the old one, because
    /// the copies of one send must be identical.
    pub(super) fn on_address_changed(&mut self, change: AddressChange) -> Result<(), StepError> {
        let is_other_address = change.address_hash != self.updated.address_hash;
        if is_other_address && self.updated.this_send_may_have_arrived() {
            return self.on_parked(ParkReason::AddressChanged);
        }
        self.on_released()?;
        if self.updated.state == State::Queued {
            self.updated.apply_address_change(change);
            if is_other_address {
                self.updated.timeline.push(self.context.now, TimelineEvent::TokenChanged);
            }
        }
        Ok(())
    }

    /// Records a new token; the claim continues under the new `rev`. Not allowed after a call that may have arrived.
    pub(super) fn on_token_changed(&mut self, hash: String, mask: String) -> Result<(), StepError> {
        self.require_sending()?;
        if self.updated.this_send_may_have_arrived() {
            return Err(self.invalid_state());
        }
        let previous_hash = std::mem::replace(&mut self.updated.address_hash, hash);
        self.updated.original_address_hash.get_or_insert(previous_hash);
        self.updated.address_mask = mask;
        self.updated.timeline.push(self.context.now, TimelineEvent::TokenChanged);
        Ok(())
    }
}
