//! The second stage of an attempt: builds the message, finds its current address and reserves what its call needs.

use std::time::Duration;

use belfry_core::message::OutgoingMessage;
use belfry_domain::delivery::DeferReason;
use belfry_domain::{Delivery, DeliveryEvent};

use super::{Admitted, Attempt};
use crate::caps::CapReservations;
use crate::devices::{DeviceLookup, ResolvedDevice};
use crate::endpoints::{EndpointLookup, ResolvedEndpoint};
use crate::refusals::{CallRefusals, ResendTrial};
use crate::services::{ServiceCall, ServiceSlotGuard};
use crate::settle::{ClaimedDelivery, NoCall};
use crate::{destinations, provider_lookup, render, sender_stop};

/// A rendered message, with what must be held during its call.
pub(super) struct Prepared<'a> {
    pub attempt: &'a Attempt<'a>,
    pub admitted: Admitted,
    pub outgoing: OutgoingMessage,
    pub device: Option<ResolvedDevice>,
    pub endpoint: Option<ResolvedEndpoint>,
    pub service: Option<ServiceSlotGuard<'a>>,
    _resend_trial: Option<ResendTrial<'a>>,
    pub reservations: Option<CapReservations<'a>>,
}

impl<'a> Prepared<'a> {
    /// Also stores what a crash during the call must not lose: a lookup's result and a device's new token.
    pub async fn new(
        attempt: &'a Attempt<'a>,
        admitted: Admitted,
        claimed: &mut ClaimedDelivery<'_>,
    ) -> Result<Self, NoCall> {
        let &Attempt { engine, claim, class, provider, route, .. } = attempt;
        if provider_lookup::is_needed(provider, &claimed.delivery) {
            Box::pin(provider_lookup::look_up_earlier_call(engine, claim, provider, claimed)).await?;
        }
        let device = DeviceLookup { engine, claim, delivery: &claimed.delivery }.resolve().await?;
        if let Some(event) = device.as_ref().and_then(|device| device.token_change(&claimed.delivery)) {
            Box::pin(engine.record_address_change(claimed, event)).await?;
        }

        let mut outgoing = render::render_message(engine, claim, provider, &mut claimed.delivery).await?;
        let delivery = &*claimed.delivery;
        if let Ok(consent) = admitted.consents.get(delivery.id) {
            sender_stop::check(engine, provider, route, attempt.subject(delivery), &outgoing, consent)?;
        }
        if attempt.peers.is_empty() && !route.is_empty() {
            // The first render failed, so the capable providers were unknown.
            attempt.require_provider_in(&engine.policy().capable_routes(
                route,
                &outgoing.message,
                &outgoing.address,
            ))?;
        }

        if let Some(device) = &device {
            outgoing.address = device.address().clone();
        }
        destinations::resolve(engine, claim, provider, delivery, &mut outgoing).await?;
        let endpoint = EndpointLookup { engine, claim, provider, delivery }.resolve(&mut outgoing).await?;

        let notification = &claim.notification;
        let refusals = CallRefusals { engine, provider, class, notification, delivery, outgoing: &outgoing };
        let failover = attempt.failover(delivery, &admitted.consents);
        let resend_trial = refusals.check_resend(&failover)?;
        refusals.check_circuits(&failover)?;
        sender_stop::record_recent_send(engine, claim, provider, &outgoing).await?;

        let service = ServiceCall { engine, provider, delivery }.acquire(&outgoing.address, endpoint.as_ref()).await?;
        let reservations = match attempt.caps {
            Some(caps) => CapReservations::take(engine, caps, notification, claimed, &outgoing.address).await?,
            None => None,
        };
        charge_retry_budget(attempt, delivery)?;
        Ok(Self { attempt, admitted, outgoing, device, endpoint, service, _resend_trial: resend_trial, reservations })
    }
}

/// Counts the upcoming call in the retry budget, or returns a deferral if the budget is exhausted. Must run last: a
/// delivery deferred for another reason must neither count as traffic nor consume the budget.
fn charge_retry_budget(&Attempt { engine, class, .. }: &Attempt<'_>, delivery: &Delivery) -> Result<(), DeliveryEvent> {
    let now = engine.deps.clock.monotonic();
    if delivery.is_new_to_provider() {
        engine.health.record_first_attempt(&delivery.lane, now);
    } else if !class.budget_exempt && !engine.health.try_acquire_retry(&delivery.lane, now) {
        let wait = belfry_domain::retry::backoff(&class.retry, 1, None, engine.deps.rng.jitter());
        return Err(engine.defer_for(wait.max(Duration::from_millis(100)), DeferReason::Budget));
    }
    Ok(())
}
