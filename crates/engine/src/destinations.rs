//! Deliveries to stored destinations. The destination is read before each call, because a notification does not hold its
//! URL, and so that a deletion on any node applies on all of them.

use std::time::Duration;

use belfry_core::destination::{Destination, DestinationMap};
use belfry_core::message::{Address, OutgoingMessage};
use belfry_core::policy::{ConfiguredProvider, OUTBOX_PROVIDER};
use belfry_core::ports::clock::MonotonicTime;
use belfry_core::ports::deliveries::{Claim, Owner};
use belfry_domain::admission::AdmissionVerdict;
use belfry_domain::{Delivery, DeliveryEvent, Reason, ReasonCode};

use crate::EngineState;

/// If an attempt has taken longer than this, e.g. waiting for a slot, the destination is read again before the call.
const MAX_AGE: Duration = Duration::from_millis(20);

/// Sets the address of `outgoing` from the delivery's stored destination, if it has one.
pub(super) async fn resolve(
    engine: &EngineState,
    claim: &Claim,
    provider: &ConfiguredProvider,
    delivery: &Delivery,
    outgoing: &mut OutgoingMessage,
) -> Result<(), DeliveryEvent> {
    if delivery.destination_id().is_none() {
        return Ok(());
    }
    let address = Box::pin(read_destination(engine, claim, delivery)).await?;
    // Only a provider that calls the URL gets it. An outbox would show it to anyone with read access.
    if provider.adapter.service(&address).is_some() {
        outgoing.address = address;
    }
    Ok(())
}

/// Whether the destination, which was read after `since`, may no longer be called.
pub(super) async fn is_outdated(
    engine: &EngineState,
    claim: &Claim,
    delivery: &Delivery,
    since: MonotonicTime,
) -> bool {
    delivery.destination_id().is_some()
        && engine.deps.clock.monotonic().saturating_sub(since) > MAX_AGE
        && Box::pin(read_destination(engine, claim, delivery)).await.is_err()
}

async fn read_destination(engine: &EngineState, claim: &Claim, delivery: &Delivery) -> Result<Address, DeliveryEvent> {
    let notification = &claim.notification;
    let owner = Owner::from_notification(notification);
    let removed = DeliveryEvent::Admitted(AdmissionVerdict::Suppress(Reason::new(ReasonCode::DestinationRemoved)));
    let (Some(store), Some(recipient)) = (&engine.deps.endpoints, &notification.recipient) else {
        return Err(removed);
    };
    let stored = store.get_destinations(&owner, recipient).await;
    let mut destinations = stored.map_err(|error| engine.defer_for_unreadable("destination", error))?;
    destinations.retain(|_, destination| destination.receives(delivery.channel, notification.brand.as_deref()));
    // Any id will do, because destinations with the same address share one delivery.
    if let Some(same) = destinations.values().find(|destination| destination.hash == delivery.address_hash) {
        return Ok(same.address.clone());
    }
    let may_send = |new: &&Destination| {
        delivery.lane.provider == OUTBOX_PROVIDER
            || engine.policy().may_send(delivery.channel, &notification.environment, &new.address.0)
    };
    let Some(new) = rotation_of(delivery, &destinations).filter(may_send) else { return Err(removed) };
    // One notification reaches a URL once. Of several deliveries that could move to it, the first does.
    let record = engine.deps.deliveries.without_history().read(&owner, notification.id).await;
    let record = record.map_err(|error| engine.defer_for_unreadable("destination", error))?;
    let is_taken = record.iter().flat_map(|record| &record.deliveries).any(|other| {
        let moves_first =
            other.slot < delivery.slot && rotation_of(other, &destinations).is_some_and(|next| next.hash == new.hash);
        other.channel == delivery.channel && (other.address_hash == new.hash || moves_first)
    });
    Err(if is_taken { removed } else { DeliveryEvent::TokenChanged { hash: new.hash.clone(), mask: new.mask.clone() } })
}

/// Returns the delivery's destination if its URL was rotated, and the delivery can follow as it would a device's new token.
fn rotation_of<'a>(delivery: &Delivery, destinations: &'a DestinationMap) -> Option<&'a Destination> {
    destinations.get(delivery.destination_id()?).filter(|new| {
        new.previous_hashes.contains(&delivery.address_hash)
            && delivery.ended_at.is_none()
            && !delivery.this_send_may_have_arrived()
            && destinations.values().all(|other| other.hash != delivery.address_hash)
    })
}
