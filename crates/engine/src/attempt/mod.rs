//! Runs one claim from admission to settle: admit, look up an earlier call, render, mark attempted, call, settle.
//!
//! Hundreds of attempts wait at once, and each future is as large as its largest step. The provider call and rarely
//! used steps are boxed so that the futures do not evict each other from the CPU caches.

mod admitted;
mod called;
mod context;
mod pre_send_check;
mod task;

use std::sync::Arc;

pub(super) use admitted::OPEN_CIRCUIT_RETRY_DELAY;
use belfry_core::message::OutgoingMessage;
use belfry_core::policy::routing::capable_substitute;
use belfry_core::policy::{ConfiguredProvider, Route};
use belfry_core::ports::deliveries::{Claim, MarkAttemptedRequest, WriteResult};
use belfry_domain::caps::Cap;
use belfry_domain::{Class, DeliveryEvent, Lane};
pub(super) use task::{class_for_provider, spawn};

use crate::EngineState;
use crate::calls::{CallSlot, SlotLimit};
use crate::caps::CapReservations;
use crate::consent::{BatchConsent, ConsentLookup};
use crate::devices::ResolvedDevice;
use crate::endpoints::ResolvedEndpoint;
use crate::leases::HeldLease;
use crate::rate_limiter::RatePermit;
use crate::refusals::ResendTrial;
use crate::services::ServiceSlotGuard;
use crate::settle::{ClaimedDelivery, DeliverySnapshot};

/// The context of one attempt to send a claimed delivery.
pub(super) struct Attempt<'a> {
    pub(super) engine: &'a EngineState,
    pub(super) claim: &'a Claim,
    pub(super) consent: ConsentLookup,
    pub(super) class: &'a Class,
    /// The caps of the class, if it has any.
    pub(super) caps: Option<&'a [Cap]>,
    pub(super) provider: &'a ConfiguredProvider,
    /// The providers of the delivery's route, including this one. Empty if there is no other.
    pub(super) route: &'a [Route],
    /// Those of them that can send the message, between which it fails over.
    pub(super) peers: &'a [Route],
    /// Whether the provider has peers in any route. Its lanes are then claimed even while its circuit is open.
    pub(super) lane_has_peers: bool,
    pub(super) lease: &'a Arc<HeldLease>,
}

/// The claimed delivery and the event to settle it with, or `None` if nothing is left to settle.
type PendingSettle<'a> = Option<(ClaimedDelivery<'a>, DeliveryEvent)>;

/// A rendered message, with what must be held during its call.
struct PreparedCall<'a> {
    outgoing: OutgoingMessage,
    endpoint: Option<ResolvedEndpoint>,
    service_guard: Option<ServiceSlotGuard<'a>>,
    resend_trial: Option<ResendTrial<'a>>,
}

impl<'a> Attempt<'a> {
    async fn run(&self, claimed: ClaimedDelivery<'a>, rate_permit: Option<RatePermit>) -> PendingSettle<'a> {
        if let Err(event) = self.require_provider_in(self.peers) {
            return Some((claimed, event));
        }
        // Wait for the claim to be durable before taking a call slot, so that the provider is not idle while the claim
        // replicates.
        if self.claim.awaits_durability
            && !self.class.is_at_most_once()
            && !Box::pin(self.wait_until_claim_durable()).await
        {
            return Some((claimed, DeliveryEvent::Released));
        }
        // The consent lookup also completes before a call slot is taken.
        let consents = self.consent.clone().await;
        let _trial_slot = match self.check_failover(&claimed.delivery, &consents) {
            Ok(trial_slot) => trial_slot,
            Err(event) => return Some((claimed, event)),
        };
        let slot = self.acquire_slot().await;
        let (claimed, event) = Box::pin(self.admit_and_call(claimed, &consents, (slot, rate_permit))).await?;
        if matches!(event, DeliveryEvent::TokenChanged { .. }) {
            // The delivery has a new URL or device. The next claim checks that address's suppressions.
            return Some((Box::pin(self.record_address_change(claimed, event)).await?, DeliveryEvent::Released));
        }
        let event = self.failover_after_call(event, &claimed.delivery, &consents);
        Some((claimed, event))
    }

    /// Runs the steps from admission to the provider call.
    async fn admit_and_call(
        &self,
        mut claimed: ClaimedDelivery<'a>,
        consents: &BatchConsent,
        (mut slot, mut rate_permit): (CallSlot, Option<RatePermit>),
    ) -> PendingSettle<'a> {
        if *self.engine.abort_calls.borrow() {
            // Shutdown aborted all calls before this attempt got a slot.
            return Some((claimed, DeliveryEvent::Released));
        }
        let admitted_at = self.engine.deps.clock.monotonic();
        if let Some(event) = self.check_admission_and_digest(&claimed.delivery, consents).await {
            return Some((claimed, event));
        }
        if self.should_look_up(&claimed.delivery) {
            claimed = Box::pin(self.look_up_earlier_call(claimed)).await?;
        }
        let device = match self.resolve_device(&claimed.delivery).await {
            Ok(device) => device,
            Err(event) => return Some((claimed, event)),
        };
        if let Some(device) = &device {
            claimed = Box::pin(self.record_token_change(claimed, device)).await?;
        }
        let PreparedCall { mut outgoing, mut endpoint, service_guard, resend_trial } =
            match self.prepare_call(&mut claimed, consents, device.as_ref()).await {
                Ok(prepared) => prepared,
                Err(event) => return Some((claimed, event)),
            };
        let mut reservations = match self.reserve_caps(&claimed.delivery, &outgoing.address).await {
            Ok(reservations) => reservations,
            Err(event) => return event.map(|event| (claimed, event)),
        };
        if let Some(event) = self.charge_retry_budget(&claimed.delivery) {
            return Some((claimed, event));
        }
        if self.class.is_at_most_once() {
            claimed = self.mark_attempted(claimed).await?;
        }
        if self.writes_before_call() {
            slot = self
                .engine
                .call_slots
                .acquire(&claimed.delivery.lane, SlotLimit::Shared(self.provider.concurrency))
                .await;
        }
        if self.is_destination_outdated(&claimed.delivery, admitted_at).await {
            return Some((claimed, DeliveryEvent::Released));
        }
        if let Err(event) = self.refresh_endpoint(&claimed.delivery, &mut outgoing, &mut endpoint).await {
            return Some((claimed, event));
        }
        if let Err(event) =
            self.pre_send_check(&claimed.delivery, (consents, admitted_at), &reservations, rate_permit.as_mut()).await
        {
            return Some((claimed, event));
        }
        let service = service_guard.as_ref();
        reservations.iter_mut().for_each(CapReservations::mark_call_started);
        let event = self
            .call_provider(&outgoing, &claimed, (device.as_ref(), service), endpoint.as_ref(), reservations.as_ref())
            .await;
        reservations.iter_mut().for_each(|reservations| reservations.mark_call_ended(&event));
        drop((slot, service_guard, resend_trial));
        Some((claimed, event))
    }

    /// Renders the message, resolves its destination and acquires a call slot for the destination's service.
    async fn prepare_call(
        &self,
        claimed: &mut ClaimedDelivery<'a>,
        consents: &BatchConsent,
        device: Option<&ResolvedDevice>,
    ) -> Result<PreparedCall<'_>, DeliveryEvent> {
        let mut outgoing = self.check_sender_stop(self.render_message(claimed).await?, consents)?;
        if self.peers.is_empty() && !self.route.is_empty() {
            // The first render failed, so the capable providers were unknown.
            let capable = self.engine.policy().capable_routes(self.route, &outgoing.message, &outgoing.address);
            self.require_provider_in(&capable)?;
        }
        if let Some(device) = device {
            outgoing.address = device.address().clone();
        }
        self.resolve_destination(&claimed.delivery, &mut outgoing).await?;
        let endpoint = self.resolve_endpoint(&claimed.delivery, &mut outgoing).await?;
        let resend_trial = self.check_resend(&claimed.delivery, &outgoing, consents)?;
        self.check_refusals(&claimed.delivery, &outgoing, consents)?;
        self.record_recent_send(&outgoing).await?;
        let service_guard = match (self.provider.adapter.service(&outgoing.address), &endpoint) {
            (Some(service), Some(endpoint)) => {
                Some(self.acquire_service_slot(&claimed.delivery, endpoint.to_service(service)).await?)
            }
            (Some(service), None) => Some(self.acquire_service_slot(&claimed.delivery, service).await?),
            (None, _) => None,
        };
        Ok(PreparedCall { outgoing, endpoint, service_guard, resend_trial })
    }

    /// Reroutes the delivery if only other providers can send it.
    fn require_provider_in(&self, capable: &[Route]) -> Result<(), DeliveryEvent> {
        let lane = &self.claim.delivery.lane;
        let substitute = capable_substitute(capable, &lane.provider, self.claim.notification.id);
        substitute.map_or(Ok(()), |provider| Err(DeliveryEvent::Rerouted(Lane::new(provider, lane.priority))))
    }

    /// Whether a store write precedes the call: the at-most-once mark or cap reservations.
    fn writes_before_call(&self) -> bool {
        self.class.is_at_most_once() || self.caps.is_some()
    }

    /// Acquires a call slot or, for at-most-once and capped deliveries, a pre-call slot, so that the provider is not
    /// idle during the store write. There are as many pre-call slots as call slots, which bounds how many deliveries a
    /// crash can leave marked as attempted without a call.
    async fn acquire_slot(&self) -> CallSlot {
        let slots = if self.writes_before_call() { &self.engine.pre_call_slots } else { &self.engine.call_slots };
        slots.acquire(&self.claim.delivery.lane, SlotLimit::Shared(self.provider.concurrency)).await
    }

    /// Durably marks an at-most-once delivery as attempted, as late as possible before the call.
    async fn mark_attempted(&self, mut claimed: ClaimedDelivery<'a>) -> Option<ClaimedDelivery<'a>> {
        let request = MarkAttemptedRequest { id: claimed.delivery.id, token: claimed.token, rev: claimed.delivery.rev };
        match self.engine.settler.mark_attempted(request).await? {
            WriteResult::Done => {
                claimed
                    .delivery
                    .update(|delivery| (delivery.marked_attempted, delivery.rev) = (true, delivery.rev + 1));
                Some(claimed)
            }
            WriteResult::Conflict(stored_delivery) => {
                // The delivery was asked to stop (e.g. cancelled) since the claim. The mark was not written, so no call
                // is made.
                claimed.delivery = DeliverySnapshot::Changed(stored_delivery.into());
                Box::pin(self.engine.settle(claimed, DeliveryEvent::Released)).await;
                None
            }
            WriteResult::Stale | WriteResult::NotFound | WriteResult::Unavailable => None,
        }
    }
}
