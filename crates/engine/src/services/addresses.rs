//! Call limits for the addresses of one service, where each can be slow by itself, as a customer's chat URL can. An
//! address gets one call at a time, and those known to be slow share half of the service's calls.

use std::time::Duration;

use belfry_core::ports::provider::UpstreamService;
use belfry_domain::delivery::DeferReason;
use belfry_domain::{DeliveryEvent, Lane, Outcome, Priority, ReasonCode};

use super::{ServiceCall, ServiceSlotGuard};
use crate::calls::SlotLimit;

/// The call slots held for one address.
pub(super) struct AddressSlots<'a> {
    pub guard: ServiceSlotGuard<'a>,
    was_slow: bool,
}

impl ServiceSlotGuard<'_> {
    /// Whether an address that was already slow has timed out, which says nothing about the rest of its service.
    pub(crate) fn is_repeated_timeout(&self, outcome: &Outcome) -> bool {
        self.address.as_ref().is_some_and(|address| address.was_slow)
            && outcome.reason().code == ReasonCode::TimedOutAfter
    }
}

impl<'e> ServiceCall<'e, '_> {
    /// Acquires the slots for the delivery's address. `service_lane` and `service_limit` are those of its service.
    pub(super) async fn acquire_address_slots(
        &self,
        service_lane: &Lane,
        service_limit: u16,
    ) -> Result<AddressSlots<'e>, DeliveryEvent> {
        let (services, priority) = (&self.engine.services, self.delivery.lane.priority);
        let lane = Lane::new(format!("{} {}", service_lane.provider, self.delivery.address_hash), priority);
        // The address is busy with an earlier message, which is no failure.
        let defer = || self.engine.defer_with_backoff(self.delivery, Duration::ZERO, DeferReason::Pace);
        let slot = self.wait_for_slot_unless_congested(&lane, SlotLimit::Exclusive).await.map_err(|_| defer())?;
        let was_slow = services.receivers.is_slow(&lane.provider, self.engine.deps.clock.monotonic());
        // Marked as well known, because only the service has to prove that it responds.
        let service =
            UpstreamService { key: lane.provider, name: UpstreamService::REQUEST_SENDER, is_well_known: true };
        let mut guard = ServiceSlotGuard { limiter: services, slots: vec![slot], service, address: None };
        if was_slow {
            let limit = (service_limit / 2).max(1) + u16::from(priority == Priority::High);
            let slot = services.slots.try_acquire_below(&format!("{} slow", service_lane.provider), priority, limit);
            guard.slots.push(slot.ok_or_else(defer)?);
        }
        Ok(AddressSlots { guard, was_slow })
    }
}
